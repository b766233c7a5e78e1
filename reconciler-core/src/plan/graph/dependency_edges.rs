//! The edges that gates make in a plan: which steps of other groups come before a step.
//!
//! A step that a gate held back follows the steps that opened it; one that had to wait for those that depend on it
//! follows their last ones. Both are kept per group, so that a plan stays linear in its steps.

use alloc::{collections::BTreeMap, sync::Arc, vec::Vec};

use super::predecessors::After;
use crate::{
    desired::{ClusterShape, GateCondition, HookPoint, RunNodeGroupSpec, Waiters},
    effect::{ActionKind, CommandKind},
    id::GroupId,
    limits,
    observed::{DeleteReason, NodeRecord},
    plan::{key::StepKey, step::PlanStep},
};

/// What a step does for those that wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Opens {
    /// A workload runs.
    Started,
    /// A node is ready.
    Ready,
    /// A workload is gone.
    Gone,
}

/// The steps of a plan so far that may open a gate, by group.
#[derive(Debug)]
pub(crate) struct Openers<'a> {
    /// Who waits for whom: without gates nothing needs to be remembered.
    waiters: Waiters<'a>,
    steps: BTreeMap<(GroupId, Opens), Vec<StepKey>>,
}

impl<'a> Openers<'a> {
    /// No step was taken on the way from `base` to `target` yet.
    pub(crate) fn new(base: &'a ClusterShape, target: &'a ClusterShape) -> Self {
        let dropped = base.groups().filter(|spec| target.group(&spec.group).is_none());
        let gates = target.groups().chain(dropped).map(|spec| (&spec.group, &spec.policy.after));
        Self { waiters: Waiters::of(gates), steps: BTreeMap::new() }
    }

    /// Notes a step that was taken.
    pub(crate) fn note(&mut self, step: &PlanStep) {
        if self.waiters.is_empty() {
            return;
        }
        let ActionKind::Command(command) = step.action else { return };
        let opens = match command {
            CommandKind::StartBootstrap => Opens::Started,
            CommandKind::BootstrapConvergenceObserved => Opens::Ready,
            CommandKind::CancelBootstrap => Opens::Gone,
            CommandKind::CreateLease | CommandKind::LookupEndpoint | CommandKind::DestroyLease => {
                return;
            }
        };
        self.steps.entry((step.slot.group.clone(), opens)).or_default().push(step.key());
    }

    /// The steps of other groups that the step of `record` waited for, sorted.
    ///
    /// Of a larger group the last ones are named: in the order of a plan the others come before them.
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
        let mut add = |group: &GroupId, opens| {
            let steps = self.steps.get(&(group.clone(), opens)).into_iter().flatten().rev();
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
        let (slot, goes) = (&record.slot, record.deletion.as_ref().map(|going| going.reason));
        if starts || (ends && goes == Some(DeleteReason::Replaced)) {
            let gates = target.group(&slot.group).map(|spec| &spec.policy.after);
            for (on, condition) in gates.into_iter().flatten() {
                let opens = match condition {
                    GateCondition::Started => Opens::Started,
                    GateCondition::Ready | GateCondition::Completed => Opens::Ready,
                };
                add(on, opens);
            }
        }
        let rests = |spec: &Arc<RunNodeGroupSpec>| goes.is_none() && spec.power.is_off(slot.index);
        if ends && target.wanted(slot).is_none_or(rests) {
            let ended = |name: &GroupId| self.steps.contains_key(&(name.clone(), Opens::Gone));
            for name in self.waiters.nearest(&slot.group, ended) {
                add(name, Opens::Gone);
            }
        }
        after.sort();
        after.into_iter().collect()
    }
}
