//! The driver: the stateful loop that keeps a run at its desired shape.
//!
//! It connects the pure decider (`reconciler-core`) to the journal (`checkpoint`) and the providers
//! (`executor`), and serves the result to front ends.
//!
//! # Embedding
//!
//! Build [`Options`], [`start()`] a [`Driver`], and send it edits through a [`Handle`]. See
//! `examples/embed.rs` for a complete program with a custom provider.
//!
//! ```no_run
//! # use driver::{Frontend, Options, Requester, StopReason, view::Edit};
//! # async fn example(options: Options, edit: Edit) -> Result<(), Box<dyn std::error::Error>> {
//! let driver = driver::start(options)?;
//! let handle = driver.handle();
//! let running = tokio::spawn(driver.run());
//!
//! let plan = handle.plan(edit.clone()).await?;
//! let requester = Requester { face: Frontend::Cli, who: "me".to_owned(), typed: None };
//! handle.apply(edit, plan.hash, requester).await?;
//! handle.published().wait_for(|snapshot| snapshot.standing().converged).await?;
//!
//! handle.stop(StopReason::Done);
//! running.await??;
//! # Ok(())
//! # }
//! ```
//!
//! # Layers
//!
//! Each module uses only those below it, except that `backend` writes its files with a helper from
//! `api`.
//!
//! ```text
//! sim          the deterministic simulator
//! client       how front ends reach a run: in process, over the API, or from the journal alone
//! start        builds a driver
//! runtime      the event loop, with agents, probes, inventory, reload and requests
//! api          the HTTP server and client, and the agent listener
//! mailbox      messages to the event loop, and the handle that sends them
//! usage        measures the CPU and memory of nodes while a client asks
//! past         rebuilds earlier states of a slot from the journal
//! snapshot     the immutable state that clients read
//! controller   synchronous state: passes, plans and operations
//! backend      ties each provider to the backend of its leases
//! options      the settings of a driver
//! config, view, util
//! ```
//!
//! # One pass
//!
//! ```text
//! providers, probes, agents
//!         │ reports
//!         ▼
//!    fact queue ─▶ apply_facts ─▶ decide ─▶ finish_pass ─▶ journal ─▶ dispatcher ─▶ providers
//!                                                │         (sync)
//!                                                └─▶ snapshot
//! ```
//!
//! 1. The event loop turns reports into facts and queues them.
//! 2. `apply_facts` folds them into the observed state.
//! 3. `decide` runs the decider on the slots that changed, and turns its commands into intents.
//! 4. `finish_pass` collects all changes into one commit.
//! 5. The intents are dispatched only once that commit is durable. No other pass runs until then,
//!    so after a crash the journal has every effect that may have been sent.
//!
//! Only the event loop starts a pass. Before it answers a request to plan or apply, it applies the
//! queued facts without deciding, so that the plan reflects everything that is known.

pub mod api;
mod backend;
mod client;
mod compat;
pub mod config;
mod controller;
mod mailbox;
mod options;
mod past;
mod runtime;
#[cfg(feature = "sim")]
pub mod sim;
mod snapshot;
mod standby;
mod start;
mod usage;
mod util;
pub mod view;

pub use backend::ConfirmedBackend;
pub use client::{
    connection::DriverClient,
    history::events::events_after,
    inspected::Inspected,
    logs::LogStream,
    offline::{Offline, OfflineError, events},
    watcher::Watcher,
};
pub use config::sections::agent::AgentListenConfig;
pub use mailbox::{handle::Handle, message::StopReason};
pub use options::{ConfigWatch, Content, Load, Options, OptionsBuilder, StartMode};
pub use past::{explain::explain_past, trace::read_trace};
pub use runtime::{
    election::candidate::{Candidate, Duties, Role},
    event_loop::{DriveError, Ended},
    shared::{applied::Applied, files::Shared, sharing::Sharing},
};
pub use snapshot::published::Snapshot;
pub use standby::Standby;
pub use start::{
    Backends, Driver, LeadError, StartError, StoreWake, start, start_leading, start_on,
};
pub use usage::sampler::UsageSampler;
pub use util::clock::{Clock, system_clock};
pub use view::{
    consent::Consent,
    requester::{Frontend, Requester},
};

#[doc(hidden)]
pub use crate::compat::root::*;
