//! Rules that every store applies to a commit, whatever its storage.

pub(crate) mod ownership;
