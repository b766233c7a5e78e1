//! Internal: `[driver] host`, which keeps a run's driver, with its journal, on a server.
//!
//! A command in a checkout opens two SSH sessions there. On the first, `levelhead serve-driver`
//! receives what the command needs. The second runs the command line itself, as a *remote command*.
//!
//! - `checkout`: finds the run, sends the file and the code, authorises the run's key, and moves it.
//!   It also recovers the run of a lost server, and keeps the standbys of a run in etcd current.
//! - `server`: answers those requests, and keeps the driver running afterwards.
//! - `wire` and `messages`: the first session. `code` sends snapshots and images over it.
//! - `mark`: separates the output of the second session from that of the login shell.
//! - `error` and [`failure`]: the failures, each with its exit code and next step.
//! - [`front_end`]: the traits through which a command line loads files, asks, prints and builds.
//! - `journal`: takes a run out of a state directory or puts it into one, on either side.
//!
//! May depend on: `checkpoint`, `driver-client`, `driver-config`, `driver-controller`,
//! `driver-documents`, `driver-gateway`, `driver-hosts`, `driver-protocol`, `driver-relocation`,
//! `driver-sections`, `executor-gateway`, `executor-os`, `executor-plugin`, `executor-proxy`,
//! `executor-remote`, `executor-results`, `executor-secret`, `executor-source`, `executor-util`,
//! `executor-volume`, `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod checkout;
mod code;
mod error;
pub mod failure;
pub mod front_end;
mod hosts;
mod inputs;
mod journal;
pub mod mark;
mod messages;
pub mod remote_command;
mod server;
mod wire;

pub use checkout::{
    Checkout, CommandLine, Deploy, Direction, Forwarded, Kind, ResetFlags, Selection,
};
pub use error::{Outcome, cannot};
pub use messages::Hello;
pub use server::{
    Assignment, RunningCommand, VariablesChange, VariablesRequest, discard_ended_commands, serve,
};
