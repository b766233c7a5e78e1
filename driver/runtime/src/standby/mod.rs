//! The work of a standby driver, and the leader's wait for it.

pub(crate) mod drains;
pub(crate) mod driver;
pub(crate) mod follow;
