//! Names from release 0.1 that have since been renamed or moved.
//!
//! Each module here is re-exported, hidden from the docs, by the public module of the same name, so
//! that programs written against the release still compile. New code uses the new names.

use checkpoint_journal::store::OpenError;
use reconciler_model::{id::OperationId, redact::Redacted};

use crate::reader::Reader;

impl Reader {
    #[doc(hidden)]
    pub fn operation_as_it_stands(
        &self,
        id: OperationId,
    ) -> Result<Vec<(&'static str, Redacted)>, OpenError> {
        self.raw_operation(id)
    }
}

pub(crate) mod maintenance {
    pub use crate::maintenance::restore as replace;
}
