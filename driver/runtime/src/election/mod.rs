//! Several drivers of one run in etcd: standing by, and the term of a leader.

mod alarm;
pub(crate) mod candidate;
mod checker;
mod checks;
pub(crate) mod succession;
pub(crate) mod term;
