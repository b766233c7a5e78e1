//! Makes a Compose project fit for a server, by rewriting its tree before it is converted.

mod application;
pub(crate) mod backing;
mod credentials;
mod front;
mod roles;
mod stack;

pub(crate) use stack::{Stack, is_compose};
