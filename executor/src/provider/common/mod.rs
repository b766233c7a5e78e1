//! Helpers for provider authors.

pub(crate) mod ledger;
pub(crate) mod mutex;
pub(crate) mod program;
pub(crate) mod template;
