//! Verbs that repair a run.

pub(crate) mod ownership;
pub(crate) mod recovery;
pub(crate) mod release;
