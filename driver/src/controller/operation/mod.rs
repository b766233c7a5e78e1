//! Open operations, with their rollback and recovery.

pub(crate) mod context;
pub(crate) mod handoff;
pub(crate) mod lifecycle;
pub(crate) mod manual_recovery;
pub(crate) mod release_hold;
pub(crate) mod rollback;
pub(crate) mod table;
