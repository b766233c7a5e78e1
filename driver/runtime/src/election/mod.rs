//! Several drivers of one run in etcd: standing by, and the term of a leader.

pub(crate) mod candidate;
pub(crate) mod health;
pub(crate) mod term;
