//! Views of the journal: its content, and the operations that await recovery.

pub(crate) mod content;
pub(crate) mod recovery;
