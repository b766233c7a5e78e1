//! The connection to the API server, and the objects that come over it.

pub(crate) use executor_kubernetes_api::{client, connect, error};

pub(crate) mod cache;
pub(crate) mod objects;
