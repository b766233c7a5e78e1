//! Follows the containers on an engine, through its events or shared listings.

pub(crate) mod batched_list;
pub(crate) mod events;
pub(crate) mod exit_waiters;
pub(crate) mod list_waiters;
