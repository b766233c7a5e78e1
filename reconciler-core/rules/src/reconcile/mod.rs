//! The reconciler: compares observed with desired state and decides at most one step per attempt.

mod blocked;
mod budget;
#[doc(hidden)]
pub mod dependencies;
#[doc(hidden)]
pub mod deploy_jobs;
mod explain;
#[doc(hidden)]
pub mod node;
mod pass;
mod resources;
mod restart_budget;
mod rollout;
mod shutdown;
mod wait;

pub use blocked::{Parked, Parking};
pub use dependencies::{DependencyStatus, Lack, held_back, held_dependency, lacks};
pub use explain::{
    blockers::Blocker,
    cluster::{Outlook, Outstanding, WaitsFor, Why, outlook},
    converged::{ConvergenceStatus, group_converged, nodes_converged, ready_on, standing},
    inputs::Known,
    node::{Explanation, explain},
    reason::{Reason, Rule},
};
pub use node::rules::reconcile_node;
pub use pass::{Pass, ReconcilePlan, Start, decide, decide_some, reconcile, reconcile_some};
pub use reconciler_model::routing::{connection_wait, serving, serving_without_ssh};
pub use resources::{
    demand::{resource_demand, resource_steps},
    outlook::{OutstandingResource, resource_outlook},
};
#[doc(hidden)]
pub use rollout::{
    backends::{backends, has_visitors},
    errors::{ErrorComparison, MAX_ERRORS, judging},
    evidence::ErrorVerdict,
    neighbours::{awaits_assets, only_with_assets},
};
pub use rollout::{
    caution::{completes_canary, is_unproven},
    migration::{MigrationObstacle, check_migration, is_migrated},
    progress::next_update_change,
};
pub use shutdown::Shutdown;
pub use wait::{HostNeed, HostWait, PlaceWait, Wait, WaitCode, Waits};

#[doc(hidden)]
pub use crate::compat::reconcile::*;
pub use crate::{compat::Decision, cost::gate::MoneyWait, fold::RolloutChange};
