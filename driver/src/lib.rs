//! The driver: the stateful loop around the pure decider, and what it shows to the faces.
//!
//! `run` owns every wait; `pass` is synchronous and owns every write of observed state; between them stand the
//! journal's barrier and the dispatcher. The faces talk to a [`Handle`] and read [`view`]s.
//!
//! Not here: decisions (`reconciler-core`), storage (`checkpoint`), providers (`executor`).

pub mod api;
mod backend;
mod client;
mod compat;
pub mod config;
mod controller;
mod mailbox;
mod options;
mod runtime;
#[cfg(feature = "sim")]
pub mod sim;
mod snapshot;
mod start;
mod util;
pub mod view;

pub use backend::ConfirmedBackend;
pub use client::{
    connection::DriverClient,
    inspected::Inspected,
    offline::{Offline, OfflineError, events},
    watcher::Watcher,
};
pub use config::sections::agent::AgentListenConfig;
pub use mailbox::{handle::Handle, message::StopReason};
pub use options::{ConfigWatch, Content, Load, Options, OptionsBuilder, StartMode};
pub use runtime::event_loop::{DriveError, Ended};
pub use snapshot::published::Snapshot;
pub use start::{Backends, Driver, StartError, StoreWake, start, start_on};
pub use util::clock::{Clock, system_clock};
pub use view::{
    consent::Consent,
    requester::{Frontend, Requester},
};

#[doc(hidden)]
pub use crate::compat::root::*;
