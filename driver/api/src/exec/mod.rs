//! `POST /v1/exec`: a command in a node, over a connection that is upgraded to frames.

pub(super) mod client;
mod frame;
pub(super) mod server;
