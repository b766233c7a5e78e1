//! The HTTP client.

mod change;
pub(crate) mod error;
pub(crate) mod http;
mod leader;
pub(crate) mod logs;
pub(crate) mod old_changes;
mod old_driver;
mod old_keys;
mod reads;
mod send;
pub(crate) mod tls;
pub(crate) mod transport;
pub(crate) mod watch;
