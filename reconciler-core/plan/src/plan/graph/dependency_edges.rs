//! Adds the edges that dependencies between groups imply.
//!
//! A step that waited for a dependency follows the steps that satisfied it. A step that waited for
//! dependents to stop follows their last steps. Both are tracked per group, so that the size of a
//! plan stays linear in its steps.

use alloc::{collections::BTreeMap, sync::Arc, vec::Vec};

use super::predecessors::After;
use crate::{
    desired::{ClusterShape, Dependents, GateCondition, HookPoint, RunNodeGroupSpec},
    effect::{ActionKind, CommandKind},
    id::GroupId,
    limits,
    observed::{DeleteReason, NodeRecord},
    plan::{key::StepKey, step::PlanStep},
};

/// The condition that a step brings about for other groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Milestone {
    /// A workload is running.
    Started,
    /// A node is ready.
    Ready,
    /// A workload has stopped.
    Gone,
}

/// The steps so far that other groups may wait for, by group.
#[derive(Debug)]
pub(crate) struct DependencyEdges<'a> {
    /// The dependency graph. If it is empty, no steps are recorded.
    waiters: Dependents<'a>,
    steps: BTreeMap<(GroupId, Milestone), Vec<StepKey>>,
}

impl<'a> DependencyEdges<'a> {
    /// An empty tracker for a plan from `base` to `target`.
    pub(crate) fn new(base: &'a ClusterShape, target: &'a ClusterShape) -> Self {
        let dropped = base.groups().filter(|spec| target.group(&spec.group).is_none());
        let gates = target.groups().chain(dropped).map(|spec| (&spec.group, &spec.policy.after));
        Self { waiters: Dependents::of(gates), steps: BTreeMap::new() }
    }

    /// Records a step.
    pub(crate) fn record(&mut self, step: &PlanStep) {
        if self.waiters.is_empty() {
            return;
        }
        let ActionKind::Command(command) = step.action else { return };
        let milestone = match command {
            CommandKind::StartBootstrap => Milestone::Started,
            CommandKind::BootstrapConvergenceObserved => Milestone::Ready,
            CommandKind::CancelBootstrap => Milestone::Gone,
            CommandKind::CreateLease | CommandKind::LookupEndpoint | CommandKind::DestroyLease => {
                return;
            }
        };
        self.steps.entry((step.slot.group.clone(), milestone)).or_default().push(step.key());
    }

    /// The sorted steps of other groups that the step of `record` waited for.
    ///
    /// Only the last steps of a large group are listed; its other steps precede them in plan order.
    pub(crate) fn edges(
        &self,
        record: &NodeRecord,
        kind: ActionKind,
        target: &ClusterShape,
    ) -> After {
        if self.waiters.is_empty() {
            return After::default();
        }
        let mut after = Vec::new();
        let mut add = |group: &GroupId, milestone| {
            let steps = self.steps.get(&(group.clone(), milestone)).into_iter().flatten().rev();
            after.extend(steps.take(limits::GATE_EDGES_MAX).cloned());
        };
        let (starts, ends) = match kind {
            ActionKind::Command(CommandKind::CreateLease | CommandKind::StartBootstrap)
            | ActionKind::Hook(HookPoint::PreStart) => (true, false),
            ActionKind::Command(CommandKind::CancelBootstrap)
            | ActionKind::Hook(HookPoint::PreStop) => (false, true),
            ActionKind::Command(
                CommandKind::LookupEndpoint
                | CommandKind::BootstrapConvergenceObserved
                | CommandKind::DestroyLease,
            )
            | ActionKind::Hook(HookPoint::PostStart | HookPoint::PostStop) => (false, false),
        };
        let (slot, deletion) = (&record.slot, record.deletion.as_ref().map(|going| going.reason));
        if starts || (ends && deletion == Some(DeleteReason::Replaced)) {
            let gates = target.group(&slot.group).map(|spec| &spec.policy.after);
            for (on, condition) in gates.into_iter().flatten() {
                let milestone = match condition {
                    GateCondition::Started => Milestone::Started,
                    GateCondition::Ready | GateCondition::Completed => Milestone::Ready,
                };
                add(on, milestone);
            }
        }
        let is_stopped =
            |spec: &Arc<RunNodeGroupSpec>| deletion.is_none() && spec.power.is_off(slot.index);
        if ends && target.wanted(slot).is_none_or(is_stopped) {
            let ended = |name: &GroupId| self.steps.contains_key(&(name.clone(), Milestone::Gone));
            for name in self.waiters.nearest(&slot.group, ended) {
                add(name, Milestone::Gone);
            }
        }
        after.sort();
        after.into_iter().collect()
    }
}
