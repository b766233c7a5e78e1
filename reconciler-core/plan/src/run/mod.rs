//! The decisions about a whole run, which change more than one slot's record.
//!
//! [`reconcile`](crate::reconcile) decides each slot. A [`RunReconciler`] decides the rest, by its
//! [rules](RunRule): it expires groups, ends jobs at their time limit, fires schedules, checks images
//! before nodes are stopped, commits migrations and cleans up orphans. It is pure and
//! level-triggered too, and a call takes time proportional to the number of groups, orphans, held
//! nodes of expired groups, and nodes of jobs with a schedule or a time limit.
//!
//! Pass each [`RunDecision`] to [`fold_run`](crate::observed::ClusterState::fold_run), which applies its effect on the observed
//! state. Then do the rest that its variant describes, such as making a new shape live.
//!
//! ```
//! # use reconciler_core::{cost::Ledger, desired::ClusterShape, id::Fence};
//! # use reconciler_core::{observed::ClusterState, run::*, time::Timestamp};
//! fn expire(observed: &mut ClusterState, desired: &mut ClusterShape, ledger: &Ledger, now: Timestamp) {
//!     let run = RunReconciler::new(observed, desired, ledger, Fence::new(1));
//!     for decision in run.decide_by(RunRule::Expiry, now) {
//!         observed.fold_run(&decision, now);
//!         if let RunDecision::Expire(expiration) = decision {
//!             *desired = expiration.target;
//!         }
//!     }
//! }
//! ```

mod autoscale;
mod expiry;
mod exposure;
mod images;
mod migration;
pub(crate) mod orphans;
mod reconciler;
mod rule;
mod schedule;
mod time_limit;

pub use reconciler::RunReconciler;
pub use rule::RunRule;
pub use schedule::Calendar;

pub use crate::{
    fold::run::{Expiration, RunDecision, ScheduleChange, Spared},
    observed::image_checks::ImageCheck,
};
