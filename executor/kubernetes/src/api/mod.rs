//! The connection to the API server.

pub(crate) mod cache;
pub(crate) mod client;
pub(crate) mod connect;
pub(crate) mod error;
pub(crate) mod objects;
