//! Formats config values for display: TOML syntax, credentials redacted, bounded length.

use executor_secret::{credential::has_token, written};
use reconciler_core::{
    desired::SecretRef,
    limits,
    redact::{self, MARK, Redacted},
};

/// The most characters of one value that are shown.
const SHOWN_MAX: usize = 100;
/// How many characters are kept before the first difference when a common prefix is cut.
const CONTEXT: usize = 20;

/// The unredacted value of a config key. Values are compared before they are redacted, so a
/// changed credential is still reported.
#[derive(Clone, PartialEq, Eq)]
pub(super) enum Value {
    /// TOML that is safe to show as it is, such as a number.
    Literal(String),
    /// A string that may contain a credential.
    Text(String),
    /// A reference to a secret. It names the source and never contains the secret.
    Reference(SecretRef),
    /// A value with a credential that only its source can find, and the value to show for it.
    Masked { raw: String, shown: Box<Self> },
    /// A string that is never shown.
    Sensitive(String),
    /// A command line or another array of strings.
    List(Vec<String>),
}

impl Value {
    /// The value of an environment variable, label or header called `name`.
    pub(super) fn named(name: &str, text: &str) -> Self {
        if redact::is_secret_key(name) || name.eq_ignore_ascii_case("cookie") {
            Self::Sensitive(text.to_owned())
        } else {
            Self::Text(text.to_owned())
        }
    }

    /// True if a part of it is not shown.
    pub(super) fn has_credential(&self) -> bool {
        self.to_toml().contains(MARK)
    }

    fn to_toml(&self) -> String {
        match self {
            Self::Literal(text) => text.clone(),
            Self::Text(text) => redacted(text, Redacted::new(text).as_str()),
            Self::Reference(reference) => quoted(&written::shown(reference)),
            Self::Masked { shown, .. } => shown.to_toml(),
            Self::Sensitive(_) => quoted(MARK),
            Self::List(items) => {
                let cleaned = redact::arguments(items.iter().map(String::as_str));
                let items = items.iter().zip(cleaned).map(|(raw, clean)| redacted(raw, &clean));
                format!("[{}]", items.collect::<Vec<_>>().join(", "))
            }
        }
    }
}

/// Formats the old and the new value of a key. An absent value is an empty string.
///
/// Long values are cut around their first difference, so that the change stays visible.
pub(super) fn format_pair(old: Option<&Value>, new: Option<&Value>) -> [String; 2] {
    let [old, new] = [old, new].map(|value| value.map(Value::to_toml).unwrap_or_default());
    let common = old.chars().zip(new.chars()).take_while(|(a, b)| a == b).count();
    let is_long = old.chars().count().max(new.chars().count()) > SHOWN_MAX;
    let skip = if is_long && common > SHOWN_MAX / 2 { common - CONTEXT } else { 0 };
    [cut(&old, skip), cut(&new, skip)]
}

fn cut(text: &str, skip: usize) -> String {
    let mut rest = text.chars().skip(skip);
    let shown: String = rest.by_ref().take(SHOWN_MAX).collect();
    let before = if skip > 0 { "..." } else { "" };
    let after = if rest.next().is_some() { "..." } else { "" };
    format!("{before}{shown}{after}")
}

/// Quotes `raw`, or its redacted form `clean` if it may contain a credential.
///
/// Redaction drops control characters, so `raw` is preferred: it can show them as escapes.
fn redacted(raw: &str, clean: &str) -> String {
    if has_token(raw) {
        return quoted(MARK);
    }
    // Redaction truncates long text, and so cannot vouch for the rest of it.
    let is_safe = !clean.contains(MARK) && raw.len() <= limits::TEXT_LEN_MAX;
    quoted(if is_safe { raw } else { clean })
}

/// A TOML basic string. Control and invisible characters become escapes.
pub(super) fn quoted(text: &str) -> String {
    let escape = |c: char| match c {
        '"' | '\\' => format!("\\{c}"),
        '\n' => "\\n".to_owned(),
        '\r' => "\\r".to_owned(),
        '\t' => "\\t".to_owned(),
        _ if c == ' ' || redact::shows(c) => c.to_string(),
        ..='\u{ffff}' => format!("\\u{:04X}", u32::from(c)),
        _ => format!("\\U{:08X}", u32::from(c)),
    };
    format!("\"{}\"", text.chars().map(escape).collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(value: &Value) -> String {
        let [_, new] = format_pair(None, Some(value));
        new
    }

    #[test]
    fn credentials_are_redacted() {
        let token = format!("ghp_{}", "a1".repeat(18));
        for (name, text, expected) in [
            ("VERSION", "2", r#""2""#),
            ("DB_PASSWORD", "hunter2", r#""[redacted]""#),
            ("Cookie", "id=1", r#""[redacted]""#),
            ("URL", "postgres://app:hunter2@db/app", r#""postgres://[redacted]@db/app""#),
            ("OPTS", "-v token=hunter2", r#""-v token=[redacted]""#),
            ("OPTS", "Bearer\thunter2", r#""Bearer [redacted]""#),
            ("GITHUB", token.as_str(), r#""[redacted]""#),
        ] {
            assert_eq!(shown(&Value::named(name, text)), expected, "{name}");
        }
        let command = Value::List(["serve", "--password", "hunter2"].map(String::from).into());
        assert_eq!(shown(&command), r#"["serve", "--password", "[redacted]"]"#);
    }

    #[test]
    fn control_characters_become_escapes() {
        let value = Value::Text("a\n\u{1b}[2J\"\\ \u{202e}\u{e0041}ü".to_owned());
        assert_eq!(shown(&value), r#""a\n\u001B[2J\"\\ \u202E\U000E0041ü""#);
    }

    #[test]
    fn long_values_are_cut_around_the_first_difference() {
        let long = |middle| Value::Text(format!("{}{middle}{}", "a".repeat(150), "z".repeat(150)));
        let expected = |middle| format!("...{}{middle}{}...", "a".repeat(20), "z".repeat(79));
        assert_eq!(format_pair(Some(&long(1)), Some(&long(2))), [expected(1), expected(2)]);
        assert_eq!(shown(&long(1)), format!("\"{}...", "a".repeat(99)));
    }
}
