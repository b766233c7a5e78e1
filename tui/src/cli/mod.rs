//! The command line.
//!
//! Data goes to stdout and everything else to stderr. To add a verb, declare it in
//! `args/commands.rs`, describe it in `args/help.txt`, implement it under `commands/` and dispatch
//! it in `run.rs`.

mod args;
mod change;
pub(crate) mod commands;
pub(crate) mod interactive;
pub(crate) mod output;
mod run;
pub(crate) mod session;

pub use run::main;
