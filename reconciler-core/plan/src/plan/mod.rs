//! Plans a change by running the reconciler on a predicted state until nothing is left to do.
//!
//! Planning and execution share the same rules, so a plan shows what the driver would do if every
//! effect succeeded. Start with [`project`].

mod blocked;
mod change;
mod coverage;
mod disruption;
mod graph;
mod guardrails;
mod header;
mod images;
mod impact;
mod key;
mod lifecycle;
mod listings;
mod placed;
pub(crate) mod predict;
mod resources;
mod saves;
mod step;
mod stored;
mod supervision;
mod text;

pub use change::{Change, ChangeKind};
pub use disruption::disruptions;
pub use graph::{predecessors::After, steps::GraphError};
pub use guardrails::{Breach, Demanded, judge, judge_with_deletions};
pub use header::{PlanHeader, PlanInput, Scope, capability_digest, observation_text};
pub use images::{ImageNeed, image_needs, revisions_in_use};
pub use impact::Impact;
pub use key::StepKey;
pub use lifecycle::LifecyclePlan;
pub use placed::{Projection, project_placed, project_run};
pub use predict::{dry_run::project, error::ProjectError};
pub use resources::{
    change::{ResourceChange, ResourceChangeKind, ResourceRefusal, project_resources},
    deletion::{DeleteVolumes, Deletions},
};
pub use step::{Condition, PlanStep};
pub use stored::{Specs, StoredPlan, StoredPlanError};

pub use crate::effect::kind::inverse;
#[doc(hidden)]
pub use coverage::{Coverage, OtherEffects};
#[doc(hidden)]
pub use guardrails::{Guarded, judge_actions};
#[doc(hidden)]
pub use listings::{ended_groups, providers_of_group, providers_to_list, unlisted_provider};
#[doc(hidden)]
pub use saves::{NeedsUp, needs_up};
#[doc(hidden)]
pub use supervision::{NeedsDriver, needs_driver};
