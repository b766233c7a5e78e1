//! Classifies the failures of `ssh`, whose exit code is 255 for all of them.

use reconciler_model::{
    effect::{Certainty, EffectFailure, FailureClass},
    redact::Redacted,
};

use super::target::Target;

/// Why a host could not be used. None of these says anything about the nodes on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LinkErrorKind {
    /// There is no connection.
    Unreachable,
    /// The host refused the login.
    Denied,
    /// The host's key is unknown or has changed.
    HostKey,
    /// The options, this machine or the host must be changed first.
    Unusable,
    /// A driver with another journal holds the run there.
    Held,
}

/// A failure to reach or prepare a host. The message names the host and gives advice.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub(crate) struct LinkError {
    pub(crate) kind: LinkErrorKind,
    pub(crate) message: String,
}

impl LinkError {
    pub(crate) fn unreachable(message: String) -> Self {
        Self { kind: LinkErrorKind::Unreachable, message }
    }

    pub(crate) fn unusable(message: String) -> Self {
        Self { kind: LinkErrorKind::Unusable, message }
    }

    /// The message, for an inspection or a listing.
    pub(crate) fn why(&self) -> Redacted {
        Redacted::new(&self.message)
    }

    /// The failure of an effect that was therefore not sent.
    pub(crate) fn failure(&self) -> EffectFailure {
        let class = match self.kind {
            LinkErrorKind::Unreachable | LinkErrorKind::Held => FailureClass::Unavailable,
            LinkErrorKind::Denied | LinkErrorKind::HostKey => FailureClass::Auth,
            LinkErrorKind::Unusable => FailureClass::Invalid,
        };
        EffectFailure { certainty: Certainty::Definite, class, message: self.why() }
    }

    /// Classifies a failed login by what `ssh` wrote. `pin` says how to forget the key of a rented
    /// machine.
    pub(super) fn of_login(target: &Target, stderr: &str, pin: Option<&str>) -> Self {
        let has = |text: &str| stderr.contains(text);
        let (kind, message) = if has("IDENTIFICATION HAS CHANGED") || has("REVOKED HOST KEY") {
            (LinkErrorKind::HostKey, changed_key(target, stderr, pin))
        } else if has("Host key verification failed") {
            let message = format!(
                "the host key of {target} is not known; connect once with ssh and check its \
                 fingerprint, or set trust_on_first_use = true; a driver on a server learns your \
                 known keys from `levelhead driver -d` or `up`"
            );
            (LinkErrorKind::HostKey, message)
        } else if has("Permission denied (") || has("Too many authentication failures") {
            let advice = if has("UNPROTECTED PRIVATE KEY") {
                "others can read your key file, so run chmod 600 on it"
            } else {
                "check the user name, and load your key with ssh-add or set `identity_file`; with \
                 [driver] host, run `levelhead up`"
            };
            (LinkErrorKind::Denied, format!("{target} refused the login; {advice}"))
        } else if has("command-line") || has("bad configuration") || has("config file") {
            let first = stderr.lines().next().unwrap_or_default().trim();
            let advice = "check `ssh_options` and your SSH config";
            (LinkErrorKind::Unusable, format!("ssh rejected its settings ({first}); {advice}"))
        } else {
            (LinkErrorKind::Unreachable, format!("cannot reach {target}: {}", reason(stderr)))
        };
        Self { kind, message }
    }
}

/// True if a connection has reached the host, whose firewall may have counted it.
pub(super) fn is_turned_away(stderr: &str) -> bool {
    ["Connection refused", "Connection reset", "Connection closed"]
        .iter()
        .any(|text| stderr.contains(text))
}

fn changed_key(target: &Target, stderr: &str, pin: Option<&str>) -> String {
    // tidy: reads the output of ssh
    let place = stderr.lines().find_map(|line| line.strip_prefix("Offending ")?.split_once(" in "));
    let place = place.and_then(|(_, place)| place.trim().rsplit_once(':'));
    let fix = match (pin, place) {
        (Some(pin), _) => pin.to_owned(),
        (None, Some((file, line))) => format!("replace line {line} of {file}"),
        (None, None) => "replace it in your known_hosts file".to_owned(),
    };
    format!("the host key of {target} has changed, so it is not trusted; if you expect that, {fix}")
}

/// The last line that a program wrote, without the prefixes of `ssh`.
pub(super) fn reason(stderr: &str) -> &str {
    // tidy: reads the output of ssh
    let last = stderr.lines().map(str::trim).rfind(|line| !line.is_empty());
    let last = last.unwrap_or("the connection was closed");
    let last = last.strip_prefix("ssh: ").unwrap_or(last);
    let cause = last.strip_prefix("connect to host ").and_then(|rest| rest.split_once(": "));
    cause.map_or(last, |(_, cause)| cause)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_login_is_classified_and_names_its_fix() {
        let target = "me@box".parse().unwrap();
        let changed = "REMOTE HOST IDENTIFICATION HAS CHANGED!\nOffending ED25519 key in /etc/hosts.known:3\r\nHost key verification failed.";
        for (stderr, pin, class, ending) in [
            (changed, None, FailureClass::Auth, "replace line 3 of /etc/hosts.known"),
            (changed, Some("remove pins/7"), FailureClass::Auth, "that, remove pins/7"),
            (
                "Host key verification failed.",
                None,
                FailureClass::Auth,
                "learns your known keys from `levelhead driver -d` or `up`",
            ),
            (
                "me@box: Permission denied (publickey).",
                None,
                FailureClass::Auth,
                "`identity_file`; with [driver] host, run `levelhead up`",
            ),
            (
                "UNPROTECTED PRIVATE KEY\nPermission denied (publickey).",
                None,
                FailureClass::Auth,
                "chmod 600 on it",
            ),
            ("command-line: line 0: Bad option", None, FailureClass::Invalid, "your SSH config"),
            (
                "ssh: connect to host box port 22: No route\r\n\n",
                None,
                FailureClass::Unavailable,
                "cannot reach me@box: No route",
            ),
            ("", None, FailureClass::Unavailable, "the connection was closed"),
        ] {
            let error = LinkError::of_login(&target, stderr, pin);
            let failure = error.failure();
            assert_eq!(
                (failure.certainty, failure.class),
                (Certainty::Definite, class),
                "{stderr}"
            );
            assert!(error.message.ends_with(ending), "{error}");
        }
    }
}
