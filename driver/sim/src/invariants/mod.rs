//! The invariants that every simulation checks.

pub(crate) mod attachments;
mod attempts;
pub(crate) mod autoscale;
pub(crate) mod changes;
pub(crate) mod commits;
pub(crate) mod deploys;
pub(crate) mod effects;
mod handovers;
pub(crate) mod history;
mod jobs;
pub(crate) mod lanes;
pub(crate) mod limits;
pub(crate) mod liveness;
pub(crate) mod machines;
mod outages;
pub(crate) mod placement;
pub(crate) mod quiescence;
pub(crate) mod registry;
mod releases;
mod room;
pub(crate) mod schedules;
mod sites;
pub(crate) mod traffic;
pub(crate) mod truth;
mod work;
