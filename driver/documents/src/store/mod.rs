//! The stores behind a state directory's documents.

mod access;
pub(crate) mod command;
pub(crate) mod editor;
pub(crate) mod owner;
