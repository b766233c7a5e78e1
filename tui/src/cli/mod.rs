//! The command line.
//!
//! Data goes to stdout and everything else to stderr. To add a verb, declare and dispatch it in
//! one file of `verbs/`, describe it in `args/help.txt` and implement it under `commands/`.

mod args;
mod change;
pub(crate) mod commands;
pub(crate) mod interactive;
pub(crate) mod output;
mod run;
pub(crate) mod session;
mod verbs;

pub use run::main;
