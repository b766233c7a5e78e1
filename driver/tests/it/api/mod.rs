//! The HTTP API, over the control socket and over TLS.

mod limits;
mod queries;
mod records;
mod schema;
mod socket;
mod tls;
mod watch;
