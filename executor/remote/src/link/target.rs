//! The address of an SSH host.

use std::{fmt, net::Ipv6Addr, str::FromStr};

use serde::{Deserialize, Serialize};

/// `[USER@]HOST[:PORT]`. The user's SSH config supplies the parts that are left out.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Target {
    user: Option<String>,
    host: String,
    port: Option<u16>,
}

/// `ssh` may expand these names into a `ProxyCommand`, so they must mean nothing to a shell.
fn is_name(text: &str, also: &str) -> bool {
    let is_legal = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c) || also.contains(c);
    !text.is_empty() && !text.starts_with('-') && text.chars().all(is_legal)
}

impl Target {
    /// Checks the parts of an address. The error is a lower-case fragment.
    pub(crate) fn new(user: Option<&str>, host: &str, port: Option<u16>) -> Result<Self, String> {
        if let Some(user) = user.filter(|user| !is_name(user, "@")) {
            // The text may be `user:password`.
            let name = user.split(':').next().unwrap_or_default();
            return Err(if name == user {
                format!("{user:?} is not a user name")
            } else {
                "an SSH address cannot have a password; use a key".to_owned()
            });
        }
        if !is_name(host, "") && host.parse::<Ipv6Addr>().is_err() {
            return Err(format!("{host:?} is not a host name or address"));
        }
        if port == Some(0) {
            return Err("the port must be a number from 1 to 65535".to_owned());
        }
        Ok(Self { user: user.map(str::to_owned), host: host.to_owned(), port })
    }

    /// The host name, address or alias.
    pub fn host(&self) -> &str {
        &self.host
    }

    /// The settings of `ssh` that this address does not give.
    pub(super) fn left_to_config(&self) -> impl Iterator<Item = &'static str> + use<> {
        let user = self.user.is_none().then_some("user");
        user.into_iter().chain(self.port.is_none().then_some("port"))
    }

    /// The last arguments of `ssh` before the remote command.
    pub(super) fn arguments(&self) -> Vec<String> {
        let user = self.user.iter().flat_map(|user| ["-l".to_owned(), user.clone()]);
        let port = self.port.iter().flat_map(|port| ["-p".to_owned(), port.to_string()]);
        user.chain(port).chain(["--".to_owned(), self.host.clone()]).collect()
    }
}

impl FromStr for Target {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.strip_prefix("ssh://").unwrap_or(text);
        let (user, rest) = text.rsplit_once('@').map_or((None, text), |(a, b)| (Some(a), b));
        let has_port = rest.parse::<Ipv6Addr>().is_err() && !rest.ends_with(']');
        let (host, port) = match rest.rsplit_once(':').filter(|_| has_port) {
            Some((host, port)) => (host, Some(port.parse().unwrap_or(0))),
            None => (rest, None),
        };
        let bare = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
        Self::new(user, bare.unwrap_or(host), port)
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(user) = &self.user {
            write!(f, "{user}@")?;
        }
        match self.port {
            Some(port) if self.host.contains(':') => write!(f, "[{}]:{port}", self.host),
            Some(port) => write!(f, "{}:{port}", self.host),
            None => f.write_str(&self.host),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Target;

    #[test]
    fn addresses_round_trip_and_options_are_not_addresses() {
        for text in ["box", "me@box:22", "me@corp@10.0.0.1", "::1", "me@[fe80::1]:2222"] {
            assert_eq!(text.parse::<Target>().unwrap().to_string(), text);
        }
        for text in ["", "-oX=y", "-l@box", "a b", "box:0", "box:ssh", "me@", "$(x)", "me:pw@box"] {
            assert!(!text.parse::<Target>().unwrap_err().contains("pw"), "{text}");
        }
    }

    #[test]
    fn the_host_is_passed_after_all_options() {
        let arguments = |text: &str| text.parse::<Target>().unwrap().arguments();
        assert_eq!(arguments("box"), ["--", "box"]);
        assert_eq!(
            arguments("ssh://me@corp@[::1]:2222"),
            ["-l", "me@corp", "-p", "2222", "--", "::1"]
        );
    }
}
