//! A constructor for refusals.

use reconciler_core::redact::excerpt;

use super::{Refusal, RefusalKind};

/// Creates a refusal without a hint. A long message is truncated.
pub fn refuse(kind: RefusalKind, message: impl Into<String>) -> Refusal {
    Refusal { kind, message: excerpt(&message.into()).into_owned(), moved: Vec::new(), hint: None }
}
