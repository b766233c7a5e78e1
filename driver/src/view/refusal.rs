//! How a refusal is made: one word for its kind, and what to tell.

use reconciler_core::redact::excerpt;

use super::{Refusal, RefusalKind};

/// A refusal of `kind`.
pub(crate) fn refuse(kind: RefusalKind, message: impl Into<String>) -> Refusal {
    Refusal { kind, message: excerpt(&message.into()).into_owned(), moved: Vec::new(), hint: None }
}
