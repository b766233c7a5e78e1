//! `levelhead orphans`: lists, destroys and adopts leases that the journal has no record of.

mod list;
mod verb;

pub(crate) use verb::OrphansVerb;
