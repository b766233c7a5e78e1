//! Writes TOML in the style of the manual: dotted keys, and inline values where they fit a line.

use driver_project::template::Template;
use reconciler_core::redact::shows;

const LINE_MAX: usize = 100;

/// A TOML value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Value {
    /// A key with this value is left out.
    Absent,
    Text(String),
    Number(i64),
    Flag(bool),
    List(Vec<Value>),
    Table(Vec<(String, Value)>),
}

/// Implements `From` for each type, with the function beside it.
macro_rules! conversions {
    ($($from:ty => $convert:expr,)*) => {$(
        impl From<$from> for Value {
            fn from(value: $from) -> Self {
                $convert(value)
            }
        }
    )*};
}

conversions! {
    String => Self::Text,
    &String => |text: &String| Self::Text(text.clone()),
    &str => |text: &str| Self::Text(text.to_owned()),
    Template => |text: Template| Self::Text(text.written()),
    i64 => Self::Number,
    bool => Self::Flag,
}

impl<T: Into<Self>> From<Option<T>> for Value {
    fn from(value: Option<T>) -> Self {
        value.map_or(Self::Absent, Into::into)
    }
}

impl Value {
    /// A number if `text` is the usual spelling of one, or else a string.
    pub(super) fn scalar(text: impl Into<String>) -> Self {
        let text = text.into();
        let number = text.parse().ok().filter(|number: &i64| number.to_string() == text);
        number.map_or(Self::Text(text), Self::Number)
    }

    /// A list, which is absent if it has no items.
    pub(super) fn list(items: impl IntoIterator<Item = impl Into<Self>>) -> Self {
        let items: Vec<_> = items.into_iter().map(Into::into).collect();
        if items.is_empty() { Self::Absent } else { Self::List(items) }
    }

    /// An inline table, which is absent as long as none of its entries has a value.
    pub(super) fn table(
        entries: impl IntoIterator<Item = (impl AsRef<str>, impl Into<Self>)>,
    ) -> Self {
        entries.into_iter().fold(Self::Absent, |table, (key, value)| table.and(key.as_ref(), value))
    }

    /// Starts an inline table.
    pub(super) fn with(key: &str, value: impl Into<Self>) -> Self {
        Self::Absent.and(key, value)
    }

    /// Adds an entry to an inline table.
    pub(super) fn and(self, key: &str, value: impl Into<Self>) -> Self {
        let mut entries = if let Self::Table(entries) = self { entries } else { Vec::new() };
        entries.push((key.to_owned(), value.into()));
        entries.pop_if(|(_, value)| *value == Self::Absent);
        if entries.is_empty() { Self::Absent } else { Self::Table(entries) }
    }

    /// The short form of an inline table: the value of its first entry, if it has no other.
    pub(super) fn or_only_entry(self) -> Self {
        let Self::Table(entries) = &self else { return self };
        if let [(_, only)] = entries.as_slice() { only.clone() } else { self }
    }

    /// An item of `env_file` that may be missing.
    pub(super) fn optional_file(path: &str) -> Self {
        Self::with("path", path).and("required", false)
    }

    /// An item of `env_file` with a `format`.
    pub(super) fn env_file(path: &str, is_required: bool, format: &str) -> Self {
        let required = (!is_required).then_some(false);
        Self::with("path", path).and("format", format).and("required", required)
    }

    /// A probe of the port with that name.
    pub(super) fn tcp_probe(port: &str) -> Self {
        Self::with("tcp", port).and("interval", "1s")
    }

    fn inline(&self) -> String {
        let entry = |(name, value): &(String, Self)| format!("{} = {}", key(name), value.inline());
        let joined = |parts: Vec<String>| parts.join(", ");
        match self {
            Self::Absent => String::new(),
            Self::Text(text) => quoted(text),
            Self::Number(number) => number.to_string(),
            Self::Flag(flag) => flag.to_string(),
            Self::List(items) => format!("[{}]", joined(items.iter().map(Self::inline).collect())),
            Self::Table(all) => format!("{{ {} }}", joined(all.iter().map(entry).collect())),
        }
    }

    /// The lines that set the dotted key `path`.
    fn lines(&self, path: &str) -> Vec<String> {
        let line = format!("{path} = {}", self.inline());
        let first = line.lines().next().unwrap_or_default();
        match self {
            Self::Absent => Vec::new(),
            // A script in a list brings its own line breaks.
            Self::List(items) if first.len() > LINE_MAX => {
                let items = items.iter().map(|item| format!("  {},", item.inline()));
                [format!("{path} = [")].into_iter().chain(items).chain(["]".to_owned()]).collect()
            }
            Self::Table(entries) if line.len() > LINE_MAX || line.contains('\n') => entries
                .iter()
                .flat_map(|(name, value)| value.lines(&format!("{path}.{}", key(name))))
                .collect(),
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
        Self::single(&format!("{kind}.{}", key(name)))
    }

    /// Starts the table `[name]`.
    pub(super) fn single(name: &str) -> Self {
        Self { lines: vec![format!("[{name}]")] }
    }

    /// Sets a dotted key, unless the value is absent.
    pub(super) fn set(&mut self, path: &str, value: impl Into<Value>) {
        self.lines.extend(value.into().lines(path));
    }

    /// Like [`Self::set`], for a chain of calls.
    pub(super) fn with(mut self, path: &str, value: impl Into<Value>) -> Self {
        self.set(path, value);
        self
    }

    /// Sets `boot.env` with one line for each entry. An inline table could not be added to by a line.
    pub(super) fn set_env(&mut self, entries: impl IntoIterator<Item = (String, Value)>) {
        for (name, value) in entries {
            self.set(&format!("boot.env.{}", key(&name)), value);
        }
    }

    /// Adds lines that are TOML already.
    pub(super) fn add_lines(&mut self, text: &str) {
        self.lines.push(text.trim_end().to_owned());
    }
}

/// The text of a file with these tables.
pub(super) fn render(tables: impl IntoIterator<Item = Table>) -> String {
    let texts: Vec<String> =
        tables.into_iter().map(|table| table.lines.join("\n") + "\n").collect();
    texts.join("\n")
}

fn key(name: &str) -> String {
    escaped(name).unwrap_or_else(|| toml_edit::Key::new(name).to_string())
}

fn quoted(text: &str) -> String {
    let is_script = text.trim_end().contains('\n') && escaped(&text.replace('\n', "")).is_none();
    let escaped = if is_script { None } else { escaped(text) };
    escaped.unwrap_or_else(|| toml_edit::Value::from(text).to_string())
}

/// A basic string, if `text` has invisible characters. Escaping them makes the file safe to show on a terminal.
fn escaped(text: &str) -> Option<String> {
    let is_visible = |c| c == ' ' || shows(c);
    let escape = |c: char| match c {
        '"' | '\\' | '\n' | '\t' | '\r' => c.escape_default().to_string(),
        c if is_visible(c) => c.to_string(),
        c if c <= '\u{ffff}' => format!("\\u{:04X}", u32::from(c)),
        c => format!("\\U{:08X}", u32::from(c)),
    };
    let inner: String = text.chars().map(escape).collect();
    (!text.chars().all(is_visible)).then(|| format!("\"{inner}\""))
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
            table.set("a", Value::with(text, text));
            let written = render([table]);
            assert!(written.chars().all(|c| matches!(c, ' ' | '\n') || shows(c)), "{written}");
            let read: toml::Table = written.parse().unwrap();
            assert_eq!(read["a"][text].as_str(), Some(text), "{written}");
        }
    }
}
