//! Builds the view of each slot.

use std::collections::BTreeMap;

use driver_operations::history::{Ribbons, letter};
use driver_protocol::{NodeView, SurgeView};
use executor_util::placeholder::uses_port;
use reconciler_core::{
    desired::ProbeCheck,
    hold::HoldCode,
    id::LogicalNodeId,
    observed::{
        AttemptSide, Endpoint, NodeRecord, NodeStage, ProviderMetadata, Remains, StageName,
    },
    reconcile::{Pass, Reason, Rule, Wait},
    tree::CollectTree as _,
};

use super::{hosts::host_wait, published::Snapshot};

/// The view of every slot.
pub(crate) fn nodes(snapshot: &Snapshot, pass: &Pass, ribbons: &Ribbons) -> Vec<NodeView> {
    let Pass { plan, waits, .. } = pass;
    let reasons: BTreeMap<&LogicalNodeId, &Reason> =
        plan.reasons.iter().map(|(slot, reason)| (slot, reason)).collect_tree();
    let beside: BTreeMap<&LogicalNodeId, &Reason> =
        plan.second_reasons.iter().map(|(slot, reason)| (slot, reason)).collect_tree();
    let known = snapshot.cluster.groups().flat_map(|(_, group)| group.records());
    let mut views: Vec<NodeView> = known
        .map(|record| {
            let reason = reasons.get(&record.slot).copied();
            let second = record.side(AttemptSide::Second);
            let second = second.map(|one| second_view(one, beside.get(&record.slot).copied()));
            let ribbon = ribbons.of(&record.slot, letter(Some(record)));
            let wait = waits.of(&record.slot, AttemptSide::Present);
            let node = snapshot.between_runs(record, node(snapshot, record, reason, wait, ribbon));
            let wait =
                node.wait.or_else(|| waits.of(&record.slot, AttemptSide::Second).map(Wait::code));
            NodeView { second, wait, ..node }
        })
        .collect();
    let mut missing: Vec<NodeView> = plan
        .to_start
        .iter()
        .map(|spec| absent(snapshot, &spec.slot, ribbons.of(&spec.slot, letter(None))))
        .collect();
    if !missing.is_empty() {
        views.append(&mut missing);
        views.sort_by(|a, b| a.slot.cmp(&b.slot));
    }
    views
}

/// A slot without a record.
pub(crate) fn absent(snapshot: &Snapshot, slot: &LogicalNodeId, ribbon: String) -> NodeView {
    NodeView {
        slot: slot.clone(),
        stage: StageName::New,
        reached: StageName::New,
        ready: false,
        deleting: false,
        off: is_off(snapshot, slot),
        completed: false,
        hold: None,
        attempt: 0,
        since: snapshot.at,
        running_since: None,
        pending: None,
        failures: 0,
        due: None,
        reason: Rule::Insert.to_string(),
        wait: None,
        blocked_by: None,
        unsupervised: snapshot.driver.is_none(),
        location: None,
        last_error: None,
        exit: None,
        pid: None,
        endpoint: None,
        published: None,
        lease: None,
        second: None,
        ribbon,
    }
}

fn is_off(snapshot: &Snapshot, slot: &LogicalNodeId) -> bool {
    snapshot.shape.wanted(slot).is_some_and(|spec| spec.power.is_off(slot.index))
}

fn second_view(record: &NodeRecord, reason: Option<&Reason>) -> SurgeView {
    SurgeView {
        attempt: record.attempt.ordinal.get(),
        stage: record.stage.name(),
        deleting: record.deletion.is_some(),
        reason: reason.map_or_else(|| Rule::Steady.to_string(), ToString::to_string),
        last_error: last_error(record),
        lease: record.stage.lease().map(|lease| lease.id.to_string()),
    }
}

pub(super) fn last_error(record: &NodeRecord) -> Option<String> {
    let failure = match &record.stage {
        NodeStage::Failed { failure, .. } | NodeStage::Destroyed { failure: Some(failure), .. } => {
            Some(failure.message.to_string())
        }
        NodeStage::New
        | NodeStage::LeaseRequested
        | NodeStage::LeaseCreated { .. }
        | NodeStage::EndpointKnown { .. }
        | NodeStage::BootstrapRunning { .. }
        | NodeStage::SwactorJoined { .. }
        | NodeStage::HandedOff { .. }
        | NodeStage::Dormant { .. }
        | NodeStage::Destroyed { failure: None, .. } => None,
    };
    failure.or_else(|| record.retry.as_ref().map(|retry| retry.message.to_string()))
}

fn node(
    snapshot: &Snapshot,
    record: &NodeRecord,
    reason: Option<&Reason>,
    wait: Option<&Wait>,
    ribbon: String,
) -> NodeView {
    let location = location(snapshot, record);
    let overruled = snapshot
        .on_other_machine(&record.slot)
        .or_else(|| snapshot.shortages.get(&record.slot).cloned());
    let rule = reason.map(|reason| &reason.rung).filter(|_| overruled.is_none());
    let wait = wait.filter(|_| overruled.is_none());
    let why = overruled
        .or_else(|| left_dead(snapshot, record, rule))
        .unwrap_or_else(|| describe_rule(snapshot, rule.unwrap_or(&Rule::at_rest(record)), wait));
    let attempts = used_attempts(record, rule).unwrap_or_default();
    let hint = port_hint(record, rule).unwrap_or_default();
    let is_silent = record.misses_agent() && record.outage().is_none();
    let doubt = if is_silent { "suspect: its agent is not responding; " } else { "" };
    NodeView {
        slot: record.slot.clone(),
        stage: record.stage.name(),
        reached: reached(&record.stage),
        ready: record.is_ready(),
        deleting: record.deletion.is_some(),
        off: is_off(snapshot, &record.slot),
        completed: record.is_completed(),
        hold: record.hold.as_ref().map(|hold| hold.code),
        attempt: record.attempt.ordinal.get(),
        since: record.since,
        running_since: record.running_since(),
        pending: record.pending.as_ref().map(|pending| pending.command),
        failures: record.counted_failures(),
        due: reason
            .filter(|reason| {
                !reason.rung.is_open_ended()
                    || wait.is_some_and(Wait::ends_by_itself)
                    || record.outage().is_some()
            })
            .and_then(|reason| reason.until),
        reason: format!(
            "{}{doubt}{why}{hint}{attempts}",
            NodeView::reason_prefix(location.as_deref())
        ),
        wait: wait.map(Wait::code),
        blocked_by: rule.and_then(blocking_hold),
        unsupervised: snapshot.driver.is_none(),
        location,
        last_error: last_error(record),
        exit: record.failing_exit().cloned(),
        pid: record.pid(),
        endpoint: record.stage.endpoint().map(endpoint),
        published: published(record),
        lease: record.stage.lease().map(|lease| lease.id.to_string()),
        second: None,
        ribbon,
    }
}

/// Advice for a node whose TCP probe fails, if only `$PORT` tells its program the port.
fn port_hint(record: &NodeRecord, rule: Option<&Rule>) -> Option<&'static str> {
    let Some(Rule::AwaitProbe(kind, _, error)) = rule else { return None };
    let ProbeCheck::Tcp { port } = &record.policy.probes.of(*kind)?.check else { return None };
    let boot = &record.spec.boot;
    if error.as_str().is_empty() || boot.ports.len() > 1 || record.spec.port(port).port.is_some() {
        return None;
    }

    // A program that is given its port in another way does not need the variable.
    let names_port = |text: &String| text.contains("PORT") || uses_port(text);
    let variables = boot.env.iter().filter(|(name, _)| *name != "PORT").map(|(_, value)| value);
    let is_passed = boot.command.iter().chain(variables).any(names_port);
    (!is_passed).then_some("; it must listen on the port in $PORT")
}

/// The end of the reason of a job that has failed before. A hold or a backoff gives the count itself.
fn used_attempts(record: &NodeRecord, rule: Option<&Rule>) -> Option<String> {
    let failed = record.failed_attempts()?;
    if failed == 0 || matches!(rule, Some(Rule::Held(..) | Rule::Backoff { .. })) {
        return None;
    }
    Some(format!("; {failed} of {} attempts failed", record.attempt_limit()))
}

/// The reason of a failed node that a driver would replace, while none is running.
fn left_dead(snapshot: &Snapshot, record: &NodeRecord, rule: Option<&Rule>) -> Option<String> {
    let has_failed = matches!(
        record.stage,
        NodeStage::Failed { .. } | NodeStage::Destroyed { failure: Some(_), .. }
    );
    let is_wanted =
        snapshot.shape.wanted(&record.slot).is_some() && !is_off(snapshot, &record.slot);
    let is_held = record.hold.is_some() || rule.and_then(blocking_hold).is_some();
    (snapshot.driver.is_none() && has_failed && is_wanted && !is_held)
        .then(|| "it failed, and no driver is running to restart it".to_owned())
}

fn location(snapshot: &Snapshot, record: &NodeRecord) -> Option<String> {
    let is_placed = || snapshot.shape.placement().groups.contains_key(&record.slot.group);
    let is_there = (record.spec.is_placed() || is_placed()) && !record.spec.awaits_place();
    Some(is_there.then(|| record.spec.location())??.to_string())
}

const fn blocking_hold(rule: &Rule) -> Option<HoldCode> {
    if let Rule::Held(code, _) | Rule::GroupHeld(code) = rule { Some(*code) } else { None }
}

/// Describes `rule`. Without a driver no step is taken, and the next driver inspects the node
/// first.
pub(crate) fn describe_rule(snapshot: &Snapshot, rule: &Rule, wait: Option<&Wait>) -> String {
    if let (Rule::Step(step), None) = (rule, &snapshot.driver) {
        return format!(
            "no driver is running; the next one will inspect the node before {}",
            step.describe()
        );
    }
    host_wait(wait).unwrap_or_else(|| rule.to_string())
}

/// The stage that an attempt reached, so that a failed one can be shown on the stage track.
fn reached(stage: &NodeStage) -> StageName {
    match stage {
        NodeStage::Failed { remains: Remains::Lease { .. }, .. } => StageName::EndpointKnown,
        NodeStage::Failed { remains: Remains::Session { .. }, .. } => StageName::BootstrapRunning,
        NodeStage::Failed { remains: Remains::Nothing, .. } => StageName::New,
        NodeStage::New
        | NodeStage::LeaseRequested
        | NodeStage::LeaseCreated { .. }
        | NodeStage::EndpointKnown { .. }
        | NodeStage::BootstrapRunning { .. }
        | NodeStage::SwactorJoined { .. }
        | NodeStage::HandedOff { .. }
        | NodeStage::Dormant { .. }
        | NodeStage::Destroyed { .. } => stage.name(),
    }
}

fn published(record: &NodeRecord) -> Option<String> {
    let published = record.stage.lease()?.handle.get(ProviderMetadata::PUBLISHED)?;
    (published != endpoint(record.stage.endpoint()?)).then(|| published.to_owned())
}

fn endpoint(endpoint: &Endpoint) -> String {
    let ports: Vec<String> = endpoint
        .ports
        .iter()
        .map(|(name, port)| format!("{name}={}:{port}", endpoint.host))
        .collect();
    if ports.is_empty() { endpoint.host.to_string() } else { ports.join(" ") }
}
