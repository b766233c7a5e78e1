//! The released refusal, which has no code.

use serde::{Deserialize, Serialize};

use crate::{DemandView, OutsideWindow, RefusalCode, RefusalKind};

/// A refused request. Nothing was changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{message}")]
pub struct Refusal {
    /// The category.
    pub kind: RefusalKind,
    /// The error message, in lower case without a full stop.
    pub message: String,
    /// The changes since the plan was made, one line each.
    pub moved: Vec<String>,
    /// A suggested fix.
    pub hint: Option<String>,
}

impl From<crate::Refusal> for Refusal {
    fn from(crate::Refusal { kind, message, moved, hint, code: _ }: crate::Refusal) -> Self {
        Self { kind, message, moved, hint }
    }
}

impl From<Refusal> for crate::Refusal {
    fn from(Refusal { kind, message, moved, hint }: Refusal) -> Self {
        Self { kind, message, moved, hint, code: RefusalCode::Other }
    }
}

impl DemandView {
    /// Checks that `typed` meets this demand.
    ///
    /// # Errors
    /// Fails with the confirmation that is required, and a hint on how to give it.
    pub fn check(&self, typed: Option<&str>) -> Result<(), Refusal> {
        Ok(self.require(typed)?)
    }
}

impl OutsideWindow {
    /// The refusal of the plan.
    pub fn refusal(&self) -> Refusal {
        crate::Refusal::from(self).into()
    }
}
