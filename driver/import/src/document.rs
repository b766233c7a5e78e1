//! Writes TOML in the style of the manual: dotted keys, and inline values where they fit a line.

use reconciler_core::redact::shows;

const LINE_MAX: usize = 100;

/// A TOML value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Value {
    Text(String),
    Number(i64),
    Flag(bool),
    List(Vec<Value>),
    Table(Vec<(String, Value)>),
}

impl Value {
    pub(super) fn text(text: impl Into<String>) -> Self {
        Self::Text(text.into())
    }

    /// A number if `text` is the usual spelling of one, or else a string.
    pub(super) fn scalar(text: impl Into<String>) -> Self {
        let text = text.into();
        let number = text.parse().ok().filter(|number: &i64| number.to_string() == text);
        number.map_or(Self::Text(text), Self::Number)
    }

    /// An inline table of those fields that have a value.
    pub(super) fn fields<const N: usize>(fields: [(&str, Option<Self>); N]) -> Self {
        let given = fields.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?)));
        Self::Table(given.collect())
    }

    /// An item of `env_file` that may be missing.
    pub(super) fn optional_file(path: impl Into<String>) -> Self {
        Self::fields([("path", Some(Self::text(path))), ("required", Some(Self::Flag(false)))])
    }

    /// An item of `env_file` with a `format`.
    pub(super) fn env_file(path: impl Into<String>, is_required: bool, format: &str) -> Self {
        Self::fields([
            ("path", Some(Self::text(path))),
            ("format", Some(Self::text(format))),
            ("required", (!is_required).then_some(Self::Flag(false))),
        ])
    }

    /// A value of `env` that passes the variable of the same name, if it is set.
    pub(super) fn passed_through() -> Self {
        Self::fields([("optional", Some(Self::Flag(true)))])
    }

    /// A probe of the port with that name.
    pub(super) fn tcp_probe(port: &str) -> Self {
        Self::fields([("tcp", Some(Self::text(port))), ("interval", Some(Self::text("1s")))])
    }

    pub(super) fn texts(texts: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self::List(texts.into_iter().map(Self::text).collect())
    }

    fn inline(&self) -> String {
        match self {
            Self::Text(text) => quoted(text),
            Self::Number(number) => number.to_string(),
            Self::Flag(flag) => flag.to_string(),
            Self::List(items) => {
                format!("[{}]", items.iter().map(Self::inline).collect::<Vec<_>>().join(", "))
            }
            Self::Table(entries) => {
                let entry =
                    |(name, value): &(String, Self)| format!("{} = {}", key(name), value.inline());
                format!("{{ {} }}", entries.iter().map(entry).collect::<Vec<_>>().join(", "))
            }
        }
    }

    /// The lines that set the dotted key `path`.
    fn lines(&self, path: &str) -> Vec<String> {
        let line = format!("{path} = {}", self.inline());
        let fits = line.len() <= LINE_MAX && !line.contains('\n');
        match self {
            // A script brings its own line breaks.
            Self::List(_)
                if line.contains('\n')
                    && line.lines().next().is_some_and(|first| first.len() <= LINE_MAX) =>
            {
                vec![line]
            }
            Self::List(items) if !fits => {
                let items = items.iter().map(|item| format!("  {},", item.inline()));
                [format!("{path} = [")].into_iter().chain(items).chain(["]".to_owned()]).collect()
            }
            Self::Table(entries) if !fits => {
                let entry =
                    |(name, value): &(String, Self)| value.lines(&format!("{path}.{}", key(name)));
                entries.iter().flat_map(entry).collect()
            }
            Self::Text(_) | Self::Number(_) | Self::Flag(_) | Self::List(_) | Self::Table(_) => {
                vec![line]
            }
        }
    }
}

/// The lines of one table.
#[derive(Debug, Default)]
pub(super) struct Table {
    lines: Vec<String>,
}

impl Table {
    /// Starts the table `[kind.name]`.
    pub(super) fn new(kind: &str, name: &str) -> Self {
        Self { lines: vec![format!("[{kind}.{}]", key(name))] }
    }

    /// Starts the table `[name]`.
    pub(super) fn single(name: &str) -> Self {
        Self { lines: vec![format!("[{name}]")] }
    }

    /// Starts a file.
    pub(super) fn root(run: &str) -> Self {
        let mut table = Self::default();
        table.set("version", Value::Number(2));
        table.set("run", Value::text(run));
        table
    }

    /// Sets a dotted key, unless there is no value or it is an empty table.
    pub(super) fn set(&mut self, path: &str, value: impl Into<Option<Value>>) {
        let value = value.into().filter(|value| *value != Value::Table(Vec::new()));
        self.lines.extend(value.iter().flat_map(|value| value.lines(path)));
    }

    pub(super) fn comment(&mut self, text: &str) {
        self.lines.push(format!("# {text}"));
    }

    /// Sets a table with one line for each entry. An inline table could not be added to by a line.
    pub(super) fn set_each(&mut self, path: &str, entries: Vec<(String, Value)>) {
        for (name, value) in entries {
            self.set(&format!("{path}.{}", key(&name)), value);
        }
    }

    /// Sets a dotted key to a list, unless that is empty.
    pub(super) fn set_list(&mut self, path: &str, items: Vec<Value>) {
        self.set(path, (!items.is_empty()).then_some(Value::List(items)));
    }
}

/// The text of a file with these tables.
pub(super) fn render(tables: impl IntoIterator<Item = Table>) -> String {
    let texts: Vec<String> =
        tables.into_iter().map(|table| table.lines.join("\n") + "\n").collect();
    texts.join("\n")
}

fn key(name: &str) -> String {
    let is_bare = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-');
    if !name.is_empty() && name.chars().all(is_bare) {
        return name.to_owned();
    }
    format!("\"{}\"", escaped(name, false))
}

fn quoted(text: &str) -> String {
    let is_visible = text.chars().all(|c| matches!(c, ' ' | '\n') || shows(c));
    let is_script = text.trim_end().contains('\n');
    if is_script && is_visible && !text.contains("'''") && !text.ends_with('\'') {
        format!("'''\n{text}'''")
    } else if is_visible && text.contains(['"', '\\']) && !text.contains(['\'', '\n']) {
        format!("'{text}'")
    } else if is_script {
        format!("\"\"\"\n{}\"\"\"", escaped(text, true))
    } else {
        format!("\"{}\"", escaped(text, false))
    }
}

/// Escapes for a basic string. Invisible characters are escaped too, so that the file is safe to
/// show on a terminal.
fn escaped(text: &str, keep_lines: bool) -> String {
    let escape = |c: char| match c {
        '\n' if keep_lines => c.to_string(),
        '"' | '\\' | '\n' | '\t' | '\r' => c.escape_default().to_string(),
        c if c == ' ' || shows(c) => c.to_string(),
        '\0'..='\u{ffff}' => format!("\\u{:04X}", u32::from(c)),
        c => format!("\\U{:08X}", u32::from(c)),
    };
    text.chars().map(escape).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_text_is_read_back_unchanged() {
        let texts = [
            "",
            "a\"b\\c",
            "it's \"x\"",
            "a\nb'",
            "\na\n\tb\"",
            "a\n'''\nb",
            "a\r\nb\n",
            "\u{1b}[2J\u{202e}\u{e0041}",
        ];
        for text in texts {
            let mut table = Table::default();
            table.set("a", Value::Table(vec![(text.to_owned(), Value::text(text))]));
            let written = render([table]);
            assert!(written.chars().all(|c| matches!(c, ' ' | '\n') || shows(c)), "{written}");
            let read: toml::Table = written.parse().unwrap();
            assert_eq!(read["a"][text].as_str(), Some(text), "{written}");
        }
    }
}
