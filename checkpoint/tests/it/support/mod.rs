//! Helpers shared by the tests.

pub(crate) mod builders;
pub(crate) mod etcd;
