//! The shim: one small process per provider that is the parent of all its nodes and outlives the
//! driver.
//!
//! It starts processes for the driver (`start`), copies their output into bounded log files
//! (`stream`), and records their exit statuses (`reap`). On Linux it inherits their orphans.
//! It exits when it has nothing left to watch. If it is killed the nodes keep running, and the
//! driver (`client`) starts another one that reconnects to their output (`recover`). It makes no
//! decisions and never signals a workload that was started successfully.
//!
//! A workload with `boot.tty` has a `terminal` and a session `leader` in place of pipes, and a person
//! reaches it through an `attachment`.
//!
//! A provider has more than one shim while nodes from an earlier start of a systemd unit run
//! (`address`).

mod address;
mod attachment;
mod client;
mod leader;
mod protocol;
mod reap;
mod recover;
mod server;
mod spawn;
mod start;
mod stream;
mod terminal;

pub(super) use address::PIPES;
pub(super) use attachment::Attachment;
pub(super) use client::{Shim, Spawned};
pub(super) use server::serve;
