//! The model's restart budget and hourly limit. They only turn steps into waits.

use std::cmp::Reverse;

use reconciler_core::{
    cost::Money,
    desired::{HookPoint, RestartBudget, RunNodeGroupSpec},
    effect::{ActionKind, CommandKind},
    observed::{ClusterState, LeaseFacts, NodeRecord, NodeStage, ProviderMetadata},
    reconcile::Rule,
    time::Timestamp,
};

use super::{
    compare::Answers,
    group::{GroupView, attempts, is_behind, second, should_run},
    hosts::Hosts,
    node::{Answer, Cause, awaits, has_workload, is_cut_off, is_live, is_open, may_own},
    update::covers_for_candidate,
};

/// An attempt and its answer.
struct Entry<'a> {
    record: &'a NodeRecord,
    is_beside: bool,
    answer: &'a mut Answer,
}

/// Applies both limits to the answers for the current attempts and for the surge attempts.
pub(super) fn limit(hosts: &Hosts<'_>, sides: [&mut Answers; 2], now: Timestamp) {
    let mut entries = Vec::new();
    for (answers, is_beside) in sides.into_iter().zip([false, true]) {
        entries.extend(answers.iter_mut().filter_map(|(slot, answer)| {
            let record = hosts.state.record(slot)?;
            let record = if is_beside { second(record)? } else { record };
            Some(Entry { record, is_beside, answer })
        }));
    }
    if let Some(budget) = &hosts.shape.run_settings().restart_budget {
        limit_restarts(hosts, budget, &mut entries, now);
    }
    limit_price(hosts, &mut entries);
}

/// Whether the workload ran and failed, and no operator has stopped or restarted it since.
fn has_crashed(record: &NodeRecord, spec: &RunNodeGroupSpec) -> bool {
    let has_failed = matches!(
        record.stage,
        NodeStage::Failed { .. } | NodeStage::Destroyed { failure: Some(_), .. }
    );
    let handle = record.stage.lease().map(|lease| &lease.handle);
    let in_place = handle.is_some_and(|it| it.get(ProviderMetadata::RESTARTS_IN_PLACE).is_some())
        && record.retry.as_ref().is_some_and(|retry| retry.tries == 1)
        && record.backoff.failures > 0
        && is_live(record)
        && !has_workload(record);
    let has_run = record.next_session.get() > 1;
    has_run && (has_failed || in_place) && should_run(spec, record) && !is_behind(spec, record)
}

/// Queues the crashed nodes, and gives each the first time at which the window has room for it.
fn limit_restarts(
    hosts: &Hosts<'_>,
    budget: &RestartBudget,
    entries: &mut [Entry<'_>],
    now: Timestamp,
) {
    let mut queue = Vec::new();
    for Entry { record, is_beside, answer } in entries {
        let spec = hosts.shape.wanted(&record.slot).filter(|spec| has_crashed(record, spec));
        let Some(spec) = spec else { continue };
        let view = GroupView::of(hosts, &record.slot.group, now);
        let is_current = record.revision == spec.revision;
        let keeps = view.keeps() || covers_for_candidate(record, spec);
        let starts = [CommandKind::StartBootstrap.into(), ActionKind::Hook(HookPoint::PreStart)];
        let is_due = starts.map(Rule::Step).contains(&answer.why.rung)
            || (answer.why.rung == Rule::Restart && (is_current || keeps));
        // During its cleanup and backoff, a node keeps its place before lower priorities.
        let is_coming = !*is_beside
            && is_current
            && view.hold().is_none()
            && record.hold.is_none()
            && !is_cut_off(record)
            && !(is_live(record) && is_open(record));
        if is_due || is_coming {
            let priority = budget.priorities.get(&record.slot.group).copied().unwrap_or(0);
            let turn = (Reverse(priority), !is_due, record.since, record.slot.clone(), *is_beside);
            queue.push((turn, is_due, answer));
        }
    }
    queue.sort_by(|one, other| one.0.cmp(&other.0));
    let mut times = hosts.state.restarts().to_vec();
    for (_, is_due, answer) in queue {
        let oldest = times.iter().rev().nth(budget.attempts as usize - 1);
        let turn = oldest.map_or(now, |at| now.max(at.after(budget.window)));
        times.push(turn);
        if is_due && now < turn {
            **answer = awaits(Cause::RestartBudget, Some(turn));
        }
    }
}

/// The hourly price of an attempt's lease in millionths of a dollar: the reported one, or else the
/// highest possible one. `None` if neither is known.
pub(super) fn price(state: &ClusterState, record: &NodeRecord) -> Option<u64> {
    let highest = match state.prices().providers.get(&record.spec.provider) {
        Some(revisions) => revisions.get(&record.revision).copied(),
        None => Some(Money::ZERO),
    };
    record.stage.lease().and_then(LeaseFacts::price).or(highest).map(Money::micros)
}

/// The hourly price of all leases that are not confirmed gone, including orphans.
pub(super) fn hourly_price(state: &ClusterState) -> u64 {
    let leases = attempts(state).filter(|one| may_own(one)).filter_map(|one| price(state, one));
    let orphans = state.groups().flat_map(|(_, group)| group.orphans());
    let orphans = orphans.filter_map(|(at, _)| state.prices().providers.get(at)?.values().max());
    leases.chain(orphans.map(|price| price.micros())).sum()
}

/// Admits the creates in order, each if it fits beside those before it.
fn limit_price(hosts: &Hosts<'_>, entries: &mut [Entry<'_>]) {
    let (budget, mut admitted) = (hosts.shape.budget(), 0);
    let create = Rule::Step(CommandKind::CreateLease.into());
    for Entry { record, answer, .. } in entries.iter_mut().filter(|it| it.answer.why.rung == create)
    {
        let cause = match (price(hosts.state, record), budget.max_per_hour) {
            (Some(0), _) => continue,
            _ if budget.expiry.exhausted_at.is_some() => Cause::TotalReached,
            (_, None) => continue,
            (None, Some(_)) => Cause::NoPrice,
            (Some(price), Some(limit)) => {
                if hourly_price(hosts.state) + admitted + price <= limit.micros() {
                    admitted += price;
                    continue;
                }
                Cause::HourlyLimit
            }
        };
        **answer = awaits(cause, None);
    }
}
