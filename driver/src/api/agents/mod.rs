//! The driver's door to agents: TLS with a certificate of its own that they pin, and a token for each attempt.

mod connection;
mod identity;
mod listen_request;
mod listener;

pub(crate) use connection::{Heard, Knock, Said, Turned};
pub(crate) use listen_request::{DoorError, Opened, Opening};
pub(super) use listener::serve;
