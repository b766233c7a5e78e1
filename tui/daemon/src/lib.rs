//! Internal: the verbs that run until they are stopped.
//!
//! `supervise` is `levelhead driver`, and `background` the driver that outlives `up`. The others are
//! the processes that a driver starts: the agent, a relay, and the server of a static site.
//!
//! May depend on: `checkpoint`, `driver-api`, `driver-client`, `driver-config`, `driver-controller`,
//! `driver-mailbox`, `driver-protocol`, `driver-runtime`, `executor-agent`, `executor-files`,
//! `executor-os`, `executor-proxy`, `executor-util`, `reconciler-core`, `tui-change`, `tui-inspect`,
//! `tui-server`, `tui-session`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

pub mod agent;
pub mod background;
pub mod hand_over;
pub mod pid1;
pub mod relay;
pub mod serve_files;
mod standby;
pub mod supervise;
