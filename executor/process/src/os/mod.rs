//! Linux primitives that need no unsafe code.

pub(crate) mod blocking_pool;
pub(crate) mod exit_status;
pub(crate) mod identity;
pub(crate) mod user;
