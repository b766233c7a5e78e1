//! Duration settings that come from the file or from a default, and errors for settings that
//! conflict.

use std::ops::Range;

use reconciler_core::time::Millis;

use super::{quantity, reader::At};
use crate::diagnostics::diagnostic::{Diagnostic, Report};

/// A duration and its key. `span` is `None` if the value is the default.
pub struct Setting {
    pub key: &'static str,
    pub value: Millis,
    pub span: Option<Range<usize>>,
}

impl Setting {
    pub fn new(key: &'static str, given: Option<&At<Millis>>, default: Millis) -> Self {
        let value = given.map_or(default, |given| given.value);
        Self { key, value, span: given.map(|given| given.span.clone()) }
    }

    pub fn label(&self) -> String {
        let origin = if self.span.is_some() { "" } else { " by default" };
        format!("`{}` is {}{origin}", self.key, quantity::show(self.value))
    }

    /// Reports an error if the file sets the value to zero. `why` explains the consequence.
    pub fn reject_zero(&self, why: &str, out: &mut Report) {
        if let (Millis::ZERO, Some(span)) = (self.value, &self.span) {
            let message = format!("`{}` must not be zero: {why}", self.key);
            let hint = "use a longer duration, or remove the key to use the default";
            out.push(Diagnostic::new(span.clone(), message).hint(hint));
        }
    }
}

/// Reports that `large` must exceed `small`, at whichever of the two the file sets.
pub fn report_conflict(small: &Setting, large: &Setting, message: &str, out: &mut Report) {
    let (primary, other) = if large.span.is_some() { (large, small) } else { (small, large) };
    let Some(span) = primary.span.clone() else { return };
    let diagnostic = Diagnostic::new(span, message).label(primary.label());
    let hint = format!("{}; raise `{}` or lower `{}`", other.label(), large.key, small.key);
    let diagnostic = diagnostic.hint(hint);
    out.push(match &other.span {
        Some(span) => diagnostic.related(span.clone(), other.label()),
        None => diagnostic,
    });
}
