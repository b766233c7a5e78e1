//! Rejects placeholders that cannot be filled when a node starts.

use driver_syntax::{
    diagnostics::{
        diagnostic::{Diagnostic, Report},
        suggest::listed,
    },
    parse::reader::At,
};
use executor_plugin::Capabilities;
use executor_util::placeholder::{BRACE, DATA, PORT, Placeholder, below_data, below_volume, find};

/// The known placeholders, for hints.
const ALL: &str = "`{port}`, `{port:NAME}`, `{slot}`, `{group}`, `{index}`, `{attempt}`, `{data}`, `{levelhead}`, `{volume:NAME}`, `{service:NAME}`, `{nodes:GROUP}`";

/// The longest name that an error quotes, in characters.
const QUOTED_MAX: usize = 40;

/// Where a group's nodes run, as far as placeholders depend on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Host {
    /// As a process, here or on a host. Every node has a data directory.
    Local,
    /// In an image. A node has a data directory if its `boot` uses one.
    Image,
    /// Wherever the user's own program puts them. That program names the ports, and there is no
    /// data directory.
    External,
}

impl Host {
    pub(crate) fn of(capabilities: Option<&Capabilities>) -> Self {
        match capabilities {
            Some(provider) if provider.kind == "exec" => Self::External,
            Some(provider) if provider.images => Self::Image,
            Some(_) | None => Self::Local,
        }
    }
}

/// The values that are available to the placeholders in a string.
pub(crate) struct Scope<'a> {
    pub(crate) host: Host,
    /// The declared ports; `None` if they could not be read.
    pub(crate) ports: Option<&'a Vec<String>>,
    pub(crate) has_port: bool,
    pub(crate) has_data: bool,
}

impl Scope<'_> {
    /// Checks one word of a command or one environment value.
    pub(crate) fn check(&self, text: &At<&str>, out: &mut Report) {
        // Doubled braces are either filled or an escape.
        let is_lenient = out.rules.lenient_placeholders;
        for found in find(text.value).filter(|it| !it.doubled && (it.is_known() || !is_lenient)) {
            if let Some((message, hint)) = self.problem(&found) {
                out.push(Diagnostic::new(text.span.clone(), message).hint(hint));
            }
        }
    }

    /// Checks a `workdir`, in which only a leading `{data}` is filled. Returns true if it is valid.
    pub(crate) fn check_workdir(&self, workdir: &At<&str>, out: &mut Report) -> bool {
        let below = below_data(workdir.value);
        let rest = below.or_else(|| Some(below_volume(workdir.value)?.1));
        let problem = if find(rest.unwrap_or(workdir.value)).any(|found| !found.doubled) {
            let hint = "use a literal path, optionally starting with `{data}/` or `{volume:NAME}/`";
            Some(("`workdir` does not support this placeholder".to_owned(), hint.to_owned()))
        } else {
            below.and_then(|_| self.data_problem())
        };
        let Some((message, hint)) = problem else { return true };
        out.push(Diagnostic::new(workdir.span.clone(), message).hint(hint));
        false
    }

    /// Returns an error message and a hint if `found` cannot be filled.
    fn problem(&self, found: &Placeholder<'_>) -> Option<(String, String)> {
        let name: String = found.name.chars().take(QUOTED_MAX).collect();
        let escape = format!("write `{{{{{name}}}}}` for the literal text");
        match (found.name, found.port_name()) {
            (DATA, _) => self.data_problem(),
            (PORT, _) => (!self.has_port).then(|| {
                let message = "`{port}` is used here, but the node has no port";
                (message.to_owned(), "add one to `ports` in [group.NAME.boot]".to_owned())
            }),
            // A name such as `22/tcp` cannot be declared, but the user's program may report it.
            (_, Some(port))
                if self.host == Host::External && !found.is_word() && !port.contains(' ') =>
            {
                None
            }
            (_, Some(port)) => {
                let ports = self.ports.filter(|ports| ports.iter().all(|known| known != port))?;
                let declared = listed(ports.iter().map(String::as_str));
                let message = format!("`{{{name}}}` names a port that is not declared");
                Some((message, format!("declared ports: {declared}; {escape}")))
            }
            (_, None) if found.is_always_filled() || found.name == BRACE => None,
            // It is checked with the `matrix`, and is text without one.
            (_, None) if found.matrix_name().is_some() => None,
            // Secrets are checked when variables are filled.
            (_, None) if found.secret_name().is_some() => None,
            // Addresses are checked once all groups and services are known.
            (_, None) if found.address().is_some() => None,
            // The reader of `boot.volumes` checks these.
            (_, None) if found.volume_name().is_some() => None,
            (_, None) => Some((
                format!("`{{{name}}}` is not a placeholder"),
                format!("expected one of {ALL}; {escape}"),
            )),
        }
    }

    fn data_problem(&self) -> Option<(String, String)> {
        let (message, hint) = match self.host {
            Host::External => (
                "`{data}` is not available with an `exec` provider",
                "write a path on the node's machine, such as \"/var/lib/app/{slot}\"",
            ),
            Host::Image if !self.has_data => (
                "`{data}` is used here, but the node has no data directory",
                "use `{data}` in [group.NAME.boot] too, such as env = { DATA = \"{data}\" }",
            ),
            Host::Image | Host::Local => return None,
        };
        Some((message.to_owned(), hint.to_owned()))
    }
}

/// Returns true if `text` consists only of placeholders.
pub(crate) fn is_all_placeholders(text: &str) -> bool {
    find(text).map(|found| found.span.len()).sum::<usize>() == text.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn detects_text_made_only_of_placeholders() {
        assert!(is_all_placeholders("{port}"));
        assert!(is_all_placeholders(""));
        assert!(!is_all_placeholders("x{port}"));
    }
}
