//! Internal: the driver's upkeep of the machines of a run.
//!
//! - `conditions`, `supports` and `standby_count` check their disks, ports, tunnels and standbys.
//! - `standing_orders`, `journal_copies` and `code` prepare for the loss of the driver's server.
//! - `expulsions`, `revocations`, `replaced` and `retirement` deal with machines that the run has given up.
//! - `cluster_repairs` keeps the objects of a cluster's groups at the shape.
//! - `renamed` keeps it from giving up one that only has a new name.
//! - `reverted` handles a server that returns from a snapshot, and `journal_files` replaces its journal.
//!
//! May depend on: `checkpoint`, `driver-config`, `driver-controller`, `driver-documents`,
//! `driver-event-loop`, `driver-gateway`, `driver-mailbox`, `driver-planner`, `driver-protocol`,
//! `driver-relocation`, `driver-work`, `executor-plugin`, `executor-proxy`, `executor-source`, `executor-util`,
//! `executor-volume`, `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

pub mod cluster_repairs;
pub mod code;
pub mod conditions;
pub mod expulsions;
pub mod feature;
pub mod journal_copies;
pub mod journal_files;
pub mod renamed;
pub mod replaced;
pub mod retirement;
pub mod reverted;
pub mod revocations;
pub mod standby_count;
pub mod standing_orders;
pub mod supports;
