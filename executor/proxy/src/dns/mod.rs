//! Answers DNS queries for the ready nodes of a run, from the zone that the driver sent last.

mod answer;
mod server;

pub(super) use server::Dns;
