//! `levelhead ownership`: shows and transfers the ownership of operations.

mod args;
mod handoff;
mod status;

pub(crate) use args::OwnershipVerb;
pub(crate) use args::run;
