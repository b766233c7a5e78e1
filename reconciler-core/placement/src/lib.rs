//! Internal: the rules for the machine on which each node runs.
//!
//! [`Placer`] chooses the provider and the site of each new attempt. `loss` gives up a host, and
//! `expulsion` stops the nodes of one that returns.
//!
//! May depend on: `reconciler-effect`, `reconciler-model`, `reconciler-spec`, `reconciler-state`,
//! `reconciler-value`.
#![no_std]
#![deny(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

extern crate alloc;

mod candidates;
mod data;
mod eligibility;
#[doc(hidden)]
pub mod expulsion;
mod forecast;
mod gpus;
mod hosts;
#[doc(hidden)]
pub mod loss;
mod placer;
mod report;
mod usage;

#[doc(hidden)]
pub use data::volume_elsewhere;
pub use data::{has_data, has_slot_data, remember_data};
#[doc(hidden)]
pub use eligibility::barred;
pub use eligibility::is_misplaced;
pub use eligibility::misplaced;
pub use forecast::{Forecast, Unplaced};
#[doc(hidden)]
pub use gpus::assigns_gpus;
pub use placer::Placer;
#[doc(hidden)]
pub use placer::Request;
#[doc(hidden)]
pub use report::{NoPlace, facts};

#[doc(hidden)]
pub use hosts::watched_machines;
use reconciler_effect::resource;
use reconciler_model::ownership;
use reconciler_spec::desired;
use reconciler_state::{observed, run_record};
use reconciler_value::{id, redact, time, util};
