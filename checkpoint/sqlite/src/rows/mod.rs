//! Converts the types of [`checkpoint_journal::model`] to and from table rows.

pub(crate) mod document;
pub(crate) mod event;
pub(crate) mod event_data;
pub(crate) mod from_row;
pub(crate) mod ledger;
pub(crate) mod operation;
pub(crate) mod operation_lease;
pub(crate) mod owner;
pub(crate) mod ownership;
pub(crate) mod recovered;
pub(crate) mod release;
pub(crate) mod resource;
mod shape;
pub(crate) mod step;
pub(crate) mod unreadable;
