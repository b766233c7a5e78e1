//! The HTTP client.

pub(crate) mod error;
pub(crate) mod http;
pub(crate) mod logs;
pub(crate) mod tls;
pub(crate) mod transport;
pub(crate) mod watch;
