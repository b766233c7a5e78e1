//! The types that a journal stores.

#[doc(hidden)]
pub mod document;
pub mod event;
pub mod operation;
pub mod operation_lease;
pub mod owner;
pub mod ownership;
pub mod record;
pub mod recovered;
pub mod retention;
pub mod step;
pub mod unreadable;
