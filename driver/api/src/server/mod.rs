//! The HTTP server.

pub(crate) mod accept;
pub(crate) mod connection_limit;
pub(crate) mod counters;
mod endpoints;
pub(crate) mod history;
mod images;
pub(crate) mod limits;
mod logs;
pub(crate) mod metrics;
pub(crate) mod response;
pub(crate) mod routes;
pub(crate) mod serve;
pub(crate) mod standby;
pub(crate) mod unix_socket;
pub(crate) mod watch;
