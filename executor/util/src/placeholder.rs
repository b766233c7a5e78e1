//! Finds placeholders in a text. The config reader and the providers share this parser, so that a
//! file that validates also starts.
//!
//! A placeholder is a lower-case name in braces, such as `{slot}`, or `{port:NAME}`. Other braces
//! (JSON, Go templates) and the shell's `${name}` are plain text. Placeholders stay in the spec as
//! written, so that its revision does not depend on the machine.

use std::ops::Range;

use reconciler_model::desired::BootSpec;

/// The placeholders that every node can fill.
const ALWAYS: [&str; 5] = ["slot", "group", "index", "attempt", "levelhead"];

/// The name of the placeholder for the slot's data directory.
pub const DATA: &str = "data";

/// The name of the placeholder for the node's first port.
pub const PORT: &str = "port";

/// The name of the placeholder for an opening brace. The config loader uses it to keep text from
/// being read as a placeholder.
pub const BRACE: &str = "brace";

/// The prefixes of the placeholders that name something, such as `{port:http}`.
pub const PREFIXES: [&str; 5] = ["port", "service", "nodes", "volume", "secret"];

/// The prefix of the `secret_env` variables that hold credentials for `{secret:NAME}` alone.
pub const EMBEDDED_PREFIX: &str = "LEVELHEAD_SECRET_";

/// The names of the placeholders that are one word.
pub fn words() -> impl Iterator<Item = &'static str> {
    ALWAYS.into_iter().chain([DATA, PORT, BRACE])
}

/// One placeholder in a text, known or not.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Placeholder<'a> {
    /// Its bytes in the text, with one pair of braces.
    pub span: Range<usize>,
    /// The text between the braces.
    pub name: &'a str,
    /// True if it has a second pair of braces, as in `{{name}}`.
    pub doubled: bool,
}

/// A placeholder for the address of other nodes. It is filled before a provider sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Address<'a> {
    /// `{service:NAME}`, with the part after a dot, such as `host`.
    Service(&'a str, Option<&'a str>),
    /// `{nodes:GROUP}`, with the port name after a dot.
    Nodes(&'a str, Option<&'a str>),
}

impl<'a> Placeholder<'a> {
    /// The address that it stands for, if any.
    pub fn address(&self) -> Option<Address<'a>> {
        let (kind, rest) = self.name.split_once(':')?;
        let legal = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-' | '.');
        let (name, part) = rest.split_once('.').map_or((rest, None), |(a, b)| (a, Some(b)));
        match kind {
            _ if name.is_empty() || !rest.chars().all(legal) => None,
            "service" => Some(Address::Service(name, part)),
            "nodes" => Some(Address::Nodes(name, part)),
            _ => None,
        }
    }

    /// True if every node can fill it.
    pub fn is_always_filled(&self) -> bool {
        ALWAYS.contains(&self.name)
    }

    /// The `NAME` of `{port:NAME}`.
    pub fn port_name(&self) -> Option<&'a str> {
        self.name.strip_prefix("port:")
    }

    /// The `NAME` of `{volume:NAME}`.
    pub fn volume_name(&self) -> Option<&'a str> {
        self.name.strip_prefix("volume:")
    }

    /// The `NAME` of `{matrix:NAME}`. It is text unless the group has a `matrix`.
    pub fn matrix_name(&self) -> Option<&'a str> {
        if self.doubled { None } else { self.name.strip_prefix("matrix:") }
    }

    /// The `NAME` of `{secret:NAME}`.
    pub fn secret_name(&self) -> Option<&'a str> {
        self.name.strip_prefix("secret:")
    }

    /// True if it has the form of a placeholder that exists, unlike `{print}` or `{port: 80}`.
    pub fn is_known(&self) -> bool {
        match self.name.split_once(':') {
            Some((prefix, rest)) => PREFIXES.contains(&prefix) && !rest.contains([' ', ',']),
            None => words().any(|word| word == self.name),
        }
    }

    /// True if the name is one word. A port name such as `22/tcp` is not.
    pub fn is_word(&self) -> bool {
        let legal = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-' | ':');
        self.name.starts_with(|c: char| c.is_ascii_lowercase()) && self.name.chars().all(legal)
    }
}

/// The placeholders of `text` in order.
pub fn find(text: &str) -> impl Iterator<Item = Placeholder<'_>> {
    text.match_indices('{').filter_map(move |(open, _)| {
        let (before, rest) = (text.get(..open)?, text.get(open + 1..)?);
        let (name, rest) = rest.split_at(rest.find(['{', '}'])?);
        let after = rest.strip_prefix('}')?;
        let doubled = before.ends_with('{') && after.starts_with('}');
        let found = Placeholder { span: open..open + name.len() + 2, name, doubled };
        let is_named = found.is_word() || found.port_name().is_some() || found.address().is_some();
        (is_named && !before.ends_with('$')).then_some(found)
    })
}

/// True if `text` asks for the node's first port. `{{port}}` does, and gives the port in braces.
pub fn uses_port(text: &str) -> bool {
    find(text).any(|found| found.name == PORT)
}

/// True if `text` asks for the slot's data directory.
pub fn uses_data(text: &str) -> bool {
    BootSpec::names_data(text)
}

/// The rest of a `workdir` that is in the data directory: empty for `{data}`, `/www` for
/// `{data}/www`.
pub fn below_data(workdir: &str) -> Option<&str> {
    workdir.strip_prefix("{data}").filter(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// The volume in which a `workdir` is, and the rest of the path: `("db", "/www")` for
/// `{volume:db}/www`.
pub fn below_volume(workdir: &str) -> Option<(&str, &str)> {
    let found = workdir.strip_prefix("{volume:")?.split_once('}');
    found.filter(|(_, rest)| rest.is_empty() || rest.starts_with('/'))
}

/// The references in `text` to credentials that came from variables, each with its name in
/// `secret_env`. In labels, logging options and configs, these are the only placeholders.
pub fn embedded_secrets(text: &str) -> impl Iterator<Item = (Range<usize>, &str)> {
    const OPEN: &str = "{secret:";
    text.match_indices(OPEN).filter_map(move |(at, _)| {
        let (name, _) = text[at + OPEN.len()..].split_once('}')?;
        name.starts_with(EMBEDDED_PREFIX).then(|| (at..at + OPEN.len() + name.len() + 1, name))
    })
}

/// True if a label of `spec` refers to a credential.
pub fn has_secret_label(spec: &reconciler_model::desired::NodeSpec) -> bool {
    spec.declared_labels().any(|(_, value)| embedded_secrets(value).next().is_some())
}

/// `text` with the `values` of a trial. Their braces stay text.
pub fn with_matrix(text: &str, values: &std::collections::BTreeMap<String, String>) -> String {
    let mut filled = text.to_owned();
    for found in find(text).collect::<Vec<_>>().into_iter().rev() {
        if let Some(value) = found.matrix_name().and_then(|name| values.get(name)) {
            let mut value = value.clone();
            for brace in
                find(&value).map(|inner| inner.span.start).collect::<Vec<_>>().into_iter().rev()
            {
                value.replace_range(brace..=brace, "{brace}");
            }
            filled.replace_range(found.span, &value);
        }
    }
    filled
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(text: &str) -> Vec<&str> {
        find(text).map(|found| found.name).collect()
    }

    #[test]
    fn names_in_braces_are_placeholders() {
        assert_eq!(names("--port={port}"), ["port"]);
        assert_eq!(names("{levelhead}{port:http}{solt}"), ["levelhead", "port:http", "solt"]);
        assert_eq!(names("listen({port: 80})"), ["port: 80"]);
        let doubled: Vec<_> = find("é{{port}}").collect();
        assert_eq!(doubled, [Placeholder { span: 3..9, name: "port", doubled: true }]);
    }

    #[test]
    fn the_core_finds_the_data_directory_where_this_parser_does() {
        let pieces = ["", "{", "}", "$", "a", "{data}"];
        let pairs =
            || pieces.iter().flat_map(|first| pieces.map(|second| [*first, second].concat()));
        for text in
            pairs().flat_map(|start| pairs().map(move |end| format!("{start}{{data}}{end}")))
        {
            let is_found = find(&text).any(|found| found.name == DATA && !found.doubled);
            assert_eq!(uses_data(&text), is_found, "{text}");
        }
    }

    #[test]
    fn other_braces_and_shell_variables_are_text() {
        let json = r#"{"a": {"b": 1}}"#;
        for text in ["{}", "{ port }", json, "{port", "{a.b}", "}{", "${port}", "${port:-80}"] {
            assert_eq!(names(text), [""; 0], "{text}");
        }
    }
}
