//! Connects the command line to the console.

pub(crate) mod accessible;
pub(crate) mod feed;
pub(crate) mod local_access;
