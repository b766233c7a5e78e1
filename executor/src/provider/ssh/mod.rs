//! Runs nodes on other machines, through SSH.

pub(crate) mod link;
