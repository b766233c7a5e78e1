//! Redacts text and JSON for a bundle.
//!
//! A bundle leaves the machine, so these rules are stricter than those of `status` and `logs`: they
//! also remove the values of all variables and headers, and the output that errors quote.

use driver_protocol::legacy::QUOTED_OUTPUT;
use executor_secret::{Secrets, credential::has_token};
use reconciler_core::redact::{MARK, arguments, output_line};
use regex::{Captures, Regex};
use serde_json::Value;

/// The only field of the object that a TOML date is read as.
const TOML_DATE: &str = "$__toml_private_datetime";
/// The text that replaces the output of a node.
const LEFT_OUT: &str = "[node output left out]";
/// The rest of a message, and then the fields that the driver's log adds to an event.
const REST: &str = r#".*?((?: subject=[a-z0-9.-]+ kind="[a-z-]+")?)$"#;
const PRIVATE_KEY: &str =
    r"(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*PRIVATE KEY-----|\z)";
/// A plan shows the old and new value of a variable or a header like this.
const CHANGED_VALUE: &str = "((?:env|headers)[.][A-Za-z0-9_.-]+): ";
const LONG_WORD: &str = "[A-Za-z0-9_.-]{20,}";
/// The start of the tokens that `token add` makes.
const TOKEN_PREFIX: &str = "lh_";

/// True for a table whose values are all hidden.
pub(super) fn is_private_table(name: &str) -> bool {
    matches!(name, "env" | "headers")
}

pub(super) struct Scrubber {
    secrets: Secrets,
    /// `None` if the output of nodes was asked for.
    quoted_output: Option<Regex>,
    private_key: Regex,
    changed_value: Regex,
    long_word: Regex,
}

impl Scrubber {
    pub(super) fn new(secrets: Secrets, keeps_output: bool) -> Self {
        let regex = |pattern: &str| Regex::new(pattern).expect("the literal is a valid pattern");
        Self {
            secrets,
            quoted_output: (!keeps_output).then(|| regex(&[QUOTED_OUTPUT, REST].concat())),
            private_key: regex(PRIVATE_KEY),
            changed_value: regex(&[CHANGED_VALUE, REST].concat()),
            long_word: regex(LONG_WORD),
        }
    }

    /// Redacts `text`, which may have several lines.
    pub(super) fn text(&self, text: &str) -> String {
        let text = self.secrets.cleaned(&self.private_key.replace_all(text, MARK));
        text.split('\n').map(|line| self.line(line)).collect::<Vec<_>>().join("\n")
    }

    fn line(&self, line: &str) -> String {
        let mut line = output_line(line);
        let rests = [(self.quoted_output.as_ref(), LEFT_OUT), (Some(&self.changed_value), MARK)];
        for (pattern, mark) in rests {
            if let Some(pattern) = pattern {
                let cut = |found: &Captures<'_>| format!("{}: {mark}{}", &found[1], &found[2]);
                line = pattern.replace(&line, cut).into_owned();
            }
        }
        let token = |found: &Captures<'_>| {
            let word = &found[0];
            if has_token(word) || word.starts_with(TOKEN_PREFIX) { MARK } else { word }.to_owned()
        };
        self.long_word.replace_all(&line, token).into_owned()
    }

    /// Redacts every string in `value`.
    pub(super) fn json(&self, value: &mut Value) {
        match value {
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
            Value::String(text) => *text = self.text(text),
            Value::Array(items) => {
                let words = items.iter().map(|item| item.as_str().unwrap_or_default());
                let hidden: Vec<bool> = arguments(words).map(|word| word == MARK).collect();
                for (item, is_hidden) in items.iter_mut().zip(hidden) {
                    if is_hidden { *item = MARK.into() } else { self.json(item) }
                }
            }
            Value::Object(fields) => {
                for (name, member) in fields {
                    self.field(name, member);
                }
            }
        }
    }

    fn field(&self, name: &str, value: &mut Value) {
        // A record keeps the last output of a node, and of its probes, in these fields.
        let is_output = matches!(name, "said" | "tail") && self.quoted_output.is_some();
        if let Some(date) = value.get(TOML_DATE).cloned() {
            *value = date;
        }
        if is_output && value.as_str().is_some_and(|text| !text.is_empty()) {
            *value = LEFT_OUT.into();
        } else if let Some(table) = value.as_object_mut().filter(|_| is_private_table(name)) {
            // A group may be named `env`, and its tables are not values.
            for member in table.values_mut() {
                if member.is_object() { self.json(member) } else { *member = MARK.into() }
            }
        } else {
            self.json(value);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_toml_date_stays_readable() {
        let mut file: Value = toml::from_str("expires = 2027-02-01").unwrap();
        Scrubber::new(Secrets::default(), false).json(&mut file);
        assert_eq!(file, serde_json::json!({"expires": "2027-02-01"}));
    }

    #[test]
    fn secrets_of_unknown_value_and_quoted_output_are_removed() {
        let scrubber = Scrubber::new(Secrets::default(), false);
        for (given, want) in [
            ("GET https://ada:pw@host/x failed", "GET https://#@host/x failed"),
            ("sent Authorization: Bearer abc", "sent Authorization: Bearer #"),
            ("got (ghp_0123456789abcdefghij)", "got (#)"),
            ("got lh_0123456789abcdef0123456789abcdef", "got #"),
            ("a\n-----BEGIN EC PRIVATE KEY-----\nMHc\n-----END EC PRIVATE KEY-----\nb", "a\n#\nb"),
            ("web: env.COLOUR: \"red\" -> \"blue\"", "web: env.COLOUR: #"),
            (
                "exited with status 1; last output: hi\nnext",
                "exited with status 1; last output: @\nnext",
            ),
            (
                "the pre-stop hook was killed by signal 9: hi",
                "the pre-stop hook was killed by signal 9: @",
            ),
            ("last output: hi subject=a-0 kind=\"b\"", "last output: @ subject=a-0 kind=\"b\""),
            ("the command exited with 2: hi", "the command exited with 2: @"),
        ] {
            assert_eq!(scrubber.text(given).replace(MARK, "#").replace(LEFT_OUT, "@"), want);
        }
    }
}
