//! A plan together with its cost, the locations of its nodes and the decisions about the run.

use alloc::vec::Vec;

use super::{
    header::{PlanInput, Scope},
    lifecycle::LifecyclePlan,
    predict::{dry_run::predict, error::ProjectError},
};
use crate::{
    cost::{self, Ledger},
    observed::ClusterState,
    placement::Forecast,
    run::{RunDecision, RunReconciler},
    time::Timestamp,
};

/// Everything that a dry run predicts about a change of the whole run.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Projection {
    /// The steps, and their hash.
    pub plan: LifecyclePlan,
    /// The hourly price before, during and after them.
    pub cost: cost::Forecast,
    /// Where the nodes are afterwards.
    pub placed: Forecast,
    /// The expiries and orphan cleanups that are due as soon as the target is live, and the
    /// migrations that the steps commit. The hash does not cover them, since they depend on the time.
    pub decisions: Vec<RunDecision>,
}

/// Plans the change of the whole run, and applies the [rules for a run](crate::run) to its target.
///
/// # Errors
///
/// Fails where [`project`](super::project) would.
pub fn project_run(
    observed: &ClusterState,
    input: &PlanInput<'_>,
    ledger: &Ledger,
    now: Timestamp,
) -> Result<Projection, ProjectError> {
    let (plan, cost, after) = predict(observed, input, Scope::All, now)?;
    let placed = Forecast::new((observed, input.base), (&after, input.target));
    let updated = ledger.updated(observed, input.target, now);
    let ledger = updated.as_ref().unwrap_or(ledger);
    // A driver that waits for its first plan already holds the fence after the plan's.
    let run = RunReconciler::new(observed, input.target, ledger, input.fence.next());
    Ok(Projection { plan, cost, placed, decisions: run.predict(after, now) })
}

/// Plans the change of the whole run, and predicts its cost and where its nodes are afterwards.
///
/// # Errors
///
/// Fails where [`project`](super::project) would.
pub fn project_placed(
    observed: &ClusterState,
    input: &PlanInput<'_>,
    now: Timestamp,
) -> Result<(LifecyclePlan, cost::Forecast, Forecast), ProjectError> {
    let (plan, cost, after) = predict(observed, input, Scope::All, now)?;
    Ok((plan, cost, Forecast::new((observed, input.base), (&after, input.target))))
}
