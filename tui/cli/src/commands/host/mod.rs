//! `levelhead host`: lists hosts, and takes them out of service.

mod list;
mod verb;

pub(crate) use verb::HostVerb;
