//! A journal file that is a copy of a replicated log.
//!
//! The leader writes its copy like any journal, and appends the changed rows to the log before each
//! transaction commits. Other machines apply those rows to their copies.

pub mod capture;
pub mod copy;
pub mod detach;
pub mod rows;
