//! The ingress: serves HTTP, and passes each request to a node of the service that has its domain.
//!
//! ```text
//! connection ─▶ request ─▶ forward ─▶ upstream ─▶ a node
//!                  └─────────┴─▶ refusal
//! ```
//!
//! - `clients` has the limits, and closes idle connections. `http1`, `http2` and `http2_urls` have the
//!   parts that only one protocol needs.
//! - `routes`, `dots`, `origin` and `proxy_header` find the service and the visitor. `headers` and `prefix`
//!   tell the node.
//! - `bodies` passes bodies on, and `spool` holds them for `buffer`.
//! - `revisions` counts the answers of old and new nodes, and `checks` sends requests to both. `assets` finds
//!   a file on the other revision.
//! - `access` counts and logs requests.

pub(crate) mod access;
mod assets;
pub(crate) mod bodies;
pub(crate) mod checks;
pub(crate) mod clients;
pub(crate) mod connection;
mod dots;
mod forward;
mod headers;
mod http1;
mod http2;
mod http2_urls;
mod origin;
mod prefix;
mod proxy_header;
mod refusal;
mod request;
pub(crate) mod revisions;
pub(crate) mod routes;
mod spool;
#[cfg(test)]
mod tests;
pub(crate) mod upstream;
