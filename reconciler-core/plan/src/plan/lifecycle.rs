//! A complete plan, and the hash that confirms it.

use alloc::{collections::BTreeMap, string::String, vec::Vec};

use super::{
    change::Change,
    graph::steps::{Graph, GraphError},
    header::PlanHeader,
    impact::Impact,
    step::PlanStep,
    stored::{Specs, write_plan},
};
use crate::{
    id::{GroupId, LogicalNodeId, PlanHash},
    reconcile::Reason,
};

/// The predicted steps of a change, bound by a hash to the inputs they were computed from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LifecyclePlan {
    /// The inputs that the plan is bound to.
    pub header: PlanHeader,
    /// The redacted node spec of each revision that the steps use.
    pub specs: Specs,
    /// The steps in a stable topological order (Kahn's algorithm, smallest key first).
    pub steps: Vec<PlanStep>,
    /// The change to each slot that does not stay as it is.
    pub changes: Vec<Change>,
    /// The slots that cannot progress, each with the reason.
    pub blocked: Vec<(LogicalNodeId, Reason)>,
    /// The effect on availability, for each group whose nodes are replaced.
    pub impacts: Vec<Impact>,
    /// The node count of each group before and after.
    pub counts: BTreeMap<GroupId, (u32, u32)>,
    /// The hash of the header, specs, steps and impacts.
    pub hash: PlanHash,
}

impl LifecyclePlan {
    /// The plan's canonical text; its SHA-256 is the hash.
    pub fn canonical(&self) -> String {
        let mut text = String::new();
        let Self { header, specs, steps, impacts, .. } = self;
        write_plan(header, specs, steps, impacts, |part| text.push_str(part));
        text
    }

    /// The wave of each step. A wave has at most `parallelism` steps, and all predecessors of a
    /// step are in earlier waves.
    ///
    /// # Errors
    ///
    /// Fails if the steps do not form an acyclic graph. That cannot happen for an unmodified plan.
    pub fn waves(&self) -> Result<Vec<u32>, GraphError> {
        Ok(Graph::new(&self.steps)?.waves(self.header.parallelism as usize))
    }

    /// True if the plan has no steps and changes no slot.
    pub fn is_empty(&self) -> bool {
        self.steps.is_empty() && self.changes.is_empty()
    }
}
