//! Backends of providers: their identity, their listings, and the data that passes through them.

mod account;
mod moved;
mod protocol;
mod unrecorded;
