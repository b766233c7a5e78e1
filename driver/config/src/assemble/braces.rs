//! Translates the braces of a file's text into the placeholder syntax of a node's spec.
//!
//! A spec has no file version and keeps the rules of version 1. Text that those rules would change,
//! but that must reach the node as it is, gets `{brace}` for its opening brace.

use std::ops::Range;

use driver_syntax::diagnostics::suggest::nearest;
use executor_util::placeholder::{self, BRACE, EMBEDDED_PREFIX, PREFIXES, Placeholder};

/// The text in a spec that gives a node exactly `value`.
pub(crate) fn as_template(value: &str) -> String {
    let mut text = Mixed::default();
    text.push_value(value);
    text.template(true)
}

/// A text, and the parts of it that are the values of variables.
#[derive(Default)]
pub(super) struct Mixed {
    text: String,
    values: Vec<Range<usize>>,
}

impl Mixed {
    pub(super) fn push_written(&mut self, text: &str) {
        self.text.push_str(text);
    }

    pub(super) fn push_value(&mut self, value: &str) {
        self.values.push(self.text.len()..self.text.len() + value.len());
        self.text.push_str(value);
    }

    pub(super) fn into_text(self) -> String {
        self.text
    }

    fn is_value(&self, offset: usize) -> bool {
        let next = self.values.partition_point(|value| value.end <= offset);
        self.values.get(next).is_some_and(|value| value.contains(&offset))
    }

    /// True if a variable's value supplied one of the braces.
    fn is_from_value(&self, found: &Placeholder<'_>) -> bool {
        self.is_value(found.span.start) || self.is_value(found.span.end - 1)
    }

    /// The placeholders that the file's author wrote with single braces.
    pub(super) fn written(&self) -> impl Iterator<Item = Placeholder<'_>> {
        placeholder::find(&self.text).filter(|found| !found.doubled && !self.is_from_value(found))
    }

    /// The text for a command or a variable. `is_lenient` selects the rules of version 2.
    pub(super) fn template(&self, is_lenient: bool) -> String {
        self.replace(|found| {
            let Placeholder { span, name, doubled, .. } = found;
            let escaped = format!("{{{BRACE}}}{name}}}");
            if self.is_from_value(found) {
                Some((span.clone(), escaped))
            } else if !is_lenient || is_embedded(found) {
                None
            } else if found.is_known() {
                let outer = doubled.then(|| span.start - 1..span.end + 1)?;
                // `${name}` is not a placeholder, and neither would `${brace}` be.
                let is_safe = self.text[..outer.start].ends_with('$');
                Some((outer, if is_safe { format!("{{{name}}}") } else { escaped }))
            } else {
                (*doubled || found.port_name().is_some()).then(|| (span.clone(), escaped))
            }
        })
    }

    /// The text for a `workdir`, in which a second pair of braces is the only escape.
    pub(super) fn workdir(&self, is_lenient: bool) -> String {
        self.replace(|found| {
            let is_text = self.is_from_value(found) || (is_lenient && !found.is_known());
            is_text.then(|| (found.span.clone(), format!("{{{{{}}}}}", found.name)))
        })
    }

    fn replace(&self, edit: impl Fn(&Placeholder<'_>) -> Option<(Range<usize>, String)>) -> String {
        let (mut out, mut done) = (String::new(), 0);
        for (span, text) in placeholder::find(&self.text).filter_map(|found| edit(&found)) {
            out.extend([&self.text[done..span.start], &text]);
            done = span.end;
        }
        out + &self.text[done..]
    }
}

/// True for the placeholder of a credential that the loader itself put in the text.
pub(super) fn is_embedded(found: &Placeholder<'_>) -> bool {
    found.secret_name().is_some_and(|name| name.starts_with(EMBEDDED_PREFIX))
}

/// The placeholder that `found` probably misspells.
pub(super) fn intended(found: &Placeholder<'_>) -> Option<String> {
    if found.is_known() || !found.is_word() {
        return None;
    }
    if let Some((prefix, rest)) = found.name.split_once(':') {
        return nearest(prefix, PREFIXES).map(|prefix| format!("{prefix}:{rest}"));
    }
    nearest(found.name, placeholder::words().filter(|word| *word != BRACE)).map(str::to_owned)
}
