//! Internal: the rules by which a run changes its server.
//!
//! [`steps`] decides how a run moves, how it is recovered, and how its old server is retired.
//! [`keys`] records the hosts that accept a server's SSH key, and revokes it.
//! [`peer`] carries the list of expelled hosts, and [`place`] is the mark of a server that was left.
//!
//! May depend on: `executor-plugin`, `executor-remote`, `executor-secret`, `executor-util`,
//! `executor-volume`, `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

pub mod keys;
pub mod peer;
pub mod place;
pub mod steps;
