//! The ingress: serves HTTP, and passes each request to a node of the service that has its domain.

pub(crate) mod access;
mod bodies;
pub(crate) mod connection;
mod dots;
mod headers;
mod request;
pub(crate) mod routes;
pub(crate) mod upstream;
