//! The HTTP client.

pub(crate) mod error;
pub(crate) mod http;
mod leader;
pub(crate) mod logs;
mod send;
pub(crate) mod tls;
mod traces;
pub(crate) mod transport;
pub(crate) mod watch;
