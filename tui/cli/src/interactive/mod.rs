//! Connects the command line to the console.

pub(crate) mod accessible;
pub(crate) mod console;
pub(crate) mod dev;
pub(crate) mod edits;
pub(crate) mod fact_feed;
pub(crate) mod feed;
pub(crate) mod file_copy;
mod line_diff;
pub(crate) mod link;
pub(crate) mod local_access;
pub(crate) mod log_feed;
pub(crate) mod opening;
pub(crate) mod programs;
pub(crate) mod reports;
