//! The command line: one file per verb, and what they share.
//!
//! Data goes to stdout, everything else to stderr; the exit codes are those of `exit`.

mod args;
mod change;
pub(crate) mod commands;
pub(crate) mod interactive;
pub(crate) mod output;
mod run;
pub(crate) mod session;

pub use run::main;
