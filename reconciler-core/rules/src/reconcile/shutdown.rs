//! Decides while the driver's machine shuts down. These rules replace all others.
//!
//! The workloads on that machine stop, dependents first, and keep their leases. The desired state
//! does not change, so the next driver starts again exactly those that should run. Nothing starts,
//! and nodes on other machines take no step.

use alloc::{collections::BTreeSet, sync::Arc};

use super::{
    dependencies::gates_of,
    explain::reason::Rule,
    node::{
        decision::{Decision, wait},
        hooks, rules, run_state,
    },
    pass::ReconcilePlan,
};
use crate::{
    desired::{ClusterShape, Dependents, HookPoint},
    effect::ActionKind,
    hold::{HoldCode, forbids_everything},
    id::{GroupId, LogicalNodeId, ProviderName, Uuid},
    limits,
    observed::{AttemptSide, ClusterState, NodeRecord, Slots},
    time::{Millis, Timestamp},
};

/// How long a shutdown waits for a retry, or for an unknown outcome to be resolved.
const PATIENCE: Millis = Millis::new(10_000);

/// The shutdown of the machine that has the nodes of some providers.
#[derive(Clone, Debug)]
pub struct Shutdown {
    providers: BTreeSet<ProviderName>,
}

impl Shutdown {
    /// A shutdown that stops the nodes of `providers`.
    pub fn new(providers: impl IntoIterator<Item = ProviderName>) -> Self {
        Self { providers: providers.into_iter().collect() }
    }

    /// The attempts that the shutdown still waits for. It is over when there are none.
    pub fn remaining<'a>(
        &'a self,
        observed: &'a ClusterState,
        run: Uuid,
        now: Timestamp,
    ) -> impl Iterator<Item = &'a NodeRecord> {
        let records = observed.groups().flat_map(|(_, group)| group.records());
        let attempts = records.flat_map(|record| record.attempts());
        attempts.filter(move |one| self.can_stop(one) && is_awaited(one, run, now))
    }

    /// The next step of each of `slots`.
    pub fn decide(
        &self,
        observed: &ClusterState,
        desired: &ClusterShape,
        now: Timestamp,
        slots: &Slots,
    ) -> ReconcilePlan {
        let remaining = self.remaining(observed, desired.uuid, now);
        let busy: BTreeSet<&GroupId> = remaining.map(|one| &one.slot.group).collect();
        let gates =
            observed.groups().filter_map(|(name, it)| Some((name, gates_of(desired, name, it)?)));
        let (graph, mut plan) = (Dependents::of(gates), ReconcilePlan::default());
        for (group, row) in slots.rows() {
            // While a dependency is being reversed, the two groups must not wait for each other.
            let one_way = |name: &&GroupId| graph.nearest(name, |other| other == group).is_empty();
            let first = graph.nearest(group, |name| busy.contains(name));
            let first: Arc<[GroupId]> = first.into_iter().filter(one_way).cloned().collect();
            for slot in row.map(|index| LogicalNodeId::new(group.clone(), index)) {
                let Some(record) = observed.record(&slot) else { continue };
                let decide = |side| {
                    let one = record.side(side).filter(|one| self.can_stop(one));
                    let decision = one.and_then(|one| decision(one, &first, desired.uuid, now));
                    decision.unwrap_or(Decision::Steady)
                };
                plan.add_second(&slot, decide(AttemptSide::Second), now);
                plan.add(slot, decide(AttemptSide::Present), desired, now);
            }
        }
        plan
    }

    /// False for an attempt on another machine, or one whose stop is forbidden or keeps failing.
    fn can_stop(&self, record: &NodeRecord) -> bool {
        let refuses = |code| forbids_everything(code) || code == HoldCode::CleanupRefused;
        self.providers.contains(&record.spec.provider)
            && !record.hold.as_ref().is_some_and(|hold| refuses(hold.code))
            && record.retry.as_ref().is_none_or(|retry| retry.tries < limits::EFFECT_TRIES_MAX)
    }
}

/// True while the attempt may have a workload or a hook to finish.
fn is_awaited(record: &NodeRecord, run: Uuid, now: Timestamp) -> bool {
    if record.ambiguity.as_ref().is_some_and(|open| now >= open.since.after(PATIENCE)) {
        return false;
    }
    let runs_hook = matches!(record.under_way(), Some(ActionKind::Hook(_)));
    record.may_run() || runs_hook || step(record, run).is_some()
}

/// Decides an attempt whose group must stop after the groups `first`.
fn decision(
    record: &NodeRecord,
    first: &Arc<[GroupId]>,
    run: Uuid,
    now: Timestamp,
) -> Option<Decision> {
    if record.is_open() {
        return rules::unresolved(record, now);
    }
    let step = step(record, run)?;
    if record.may_run() && !first.is_empty() {
        return Some(wait(Rule::Dependents(Arc::clone(first)), None));
    }
    let retry = record.retry.as_deref().filter(|it| now < it.at && it.at <= now.after(PATIENCE));
    Some(retry.map_or(step, |retry| {
        wait(Rule::Retry { tries: retry.tries, message: retry.message.clone() }, Some(retry.at))
    }))
}

/// The next hook or command of a stop. No hook runs after one whose outcome is unknown.
fn step(record: &NodeRecord, run: Uuid) -> Option<Decision> {
    if record.hooks.doubt.is_some() {
        run_state::cancel(record)
    } else if record.stage.has_workload() {
        run_state::stop(record, run)
    } else {
        hooks::due(record, HookPoint::PostStop, run)
    }
}
