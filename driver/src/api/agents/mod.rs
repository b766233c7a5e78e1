//! The driver's door to agents: TLS with a certificate of its own that they pin, and a token for each attempt.

mod connection;
mod identity;
mod listener;

pub(super) use listener::serve;
