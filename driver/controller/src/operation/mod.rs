//! Open operations, with their rollback and recovery.

pub mod handoff;
pub(crate) mod lifecycle;
pub(crate) mod manual_recovery;
pub mod release_hold;
pub(crate) mod resume;
pub mod rollback;
pub(crate) mod table;
