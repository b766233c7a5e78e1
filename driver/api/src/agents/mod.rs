//! The listener for agents. It uses TLS with a self-signed certificate that agents pin, and one
//! join token per attempt.

mod connection;
mod identity;
mod listener;

pub(super) use listener::serve;
