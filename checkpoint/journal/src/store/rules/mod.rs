//! Rules that every store applies to a commit, whatever its storage.
//!
//! A store implements the traits here, which only read and write rows, and calls [`commit::apply`].

pub mod commit;
pub mod operations;
pub mod ownership;
