//! A plan together with the cost and the locations of the nodes that it leads to.

use super::{
    header::{PlanInput, Scope},
    lifecycle::LifecyclePlan,
    predict::{dry_run::predict, error::ProjectError},
};
use crate::{cost, observed::ClusterState, placement::Forecast, time::Timestamp};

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
