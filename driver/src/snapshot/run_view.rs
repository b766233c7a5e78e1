//! Builds the view of a run from a snapshot. The reasons in it come from the decider.

use std::collections::BTreeMap;

use reconciler_core::{
    desired::{GroupKind, RunNodeGroupSpec},
    drift::classify,
    id::{GroupId, LogicalNodeId, RevisionDigest},
    observed::{
        AttemptSide, Endpoint, GroupState, NodeRecord, NodeStage, Remains, Rollout, StageName,
    },
    reconcile::{
        Outstanding, Reason, ReconcilePlan, Rule, WaitsFor, Why, held_back, ready_on, reconcile,
    },
    redact::arguments,
};

use super::published::Snapshot;
use crate::{
    controller::{
        history::{Ribbons, letter},
        operation::{
            release_hold::{group_hold_view, slot_hold_view},
            rollback,
        },
    },
    view::{
        DriftView, GroupView, HoldView, NodeView, OutstandingView, ProviderView, RunView,
        SurgeView, UpdateView, VIEW_SCHEMA, WaitsForView,
    },
};

impl Snapshot {
    /// Builds the full view. This takes time proportional to the number of nodes, so readers do it,
    /// and never a pass.
    pub fn view(&self) -> RunView {
        run_view(self)
    }

    /// The decider's verdict on every slot. Commands beyond the parallelism limit count as waiting.
    pub(crate) fn decided(&self) -> ReconcilePlan {
        let mut plan = reconcile(&self.cluster, &self.shape, self.at);
        let groups = self.cluster.groups().filter(|(_, group)| group.busy() > 0);
        let records = groups.flat_map(|(_, group)| group.records());
        let in_flight = records.filter(|record| record.pending.is_some()).count();
        let places = usize::try_from(self.parallelism).unwrap_or(usize::MAX);
        plan.admit(places.saturating_sub(in_flight));
        plan
    }
}

fn run_view(published: &Snapshot) -> RunView {
    let Snapshot { cluster, shape, history, .. } = published;
    let standing = published.standing();
    let ribbons = history.ribbons();
    let plan = published.decided();
    let outlook = published.outlook(&plan);
    let items = outlook.outstanding.iter().map(|one| outstanding(published, one));
    RunView {
        schema: VIEW_SCHEMA,
        run: shape.run.clone(),
        uuid: shape.uuid,
        driver: published.driver.clone(),
        generation: shape.generation,
        changed_by: published.source.map(|source| source.as_str().to_owned()),
        changed_who: published.who.as_deref().map(str::to_owned),
        pass: published.pass,
        at: published.at,
        state: published.state_by(&outlook),
        want: standing.want,
        ready: standing.ready,
        due: published.due,
        ribbon_len: u32::try_from(ribbons.len()).unwrap_or(0),
        file: published.file.as_deref().cloned(),
        groups: groups(published),
        nodes: nodes(published, &plan, &ribbons),
        holds: holds(published),
        outstanding: items.chain(rollback::rows(shape)).collect(),
        passes: history.passes().cloned().collect(),
        events: history.events().collect(),
        orphans: published.orphans(),
        providers: cluster
            .providers()
            .iter()
            .map(|(name, provider)| ProviderView {
                name: name.clone(),
                listed_at: provider.listed_at,
                trouble: provider.trouble.as_ref().map(ToString::to_string),
                paused_until: provider.paused_until,
            })
            .collect(),
        drift: classify(cluster, shape, published.fence())
            .iter()
            .map(DriftView::from)
            .chain(published.warning_drift())
            .collect(),
    }
}

fn groups(published: &Snapshot) -> Vec<GroupView> {
    let mut views: BTreeMap<GroupId, GroupView> = BTreeMap::new();
    for spec in published.shape.groups() {
        views.insert(spec.group.clone(), declared(published, spec));
    }
    for (name, group) in published.cluster.groups() {
        let view = views.remove(name).or_else(|| undeclared(name, group));
        if let Some(view) = view {
            let spec = published.shape.group(name).map(AsRef::as_ref);
            let wanted = spec.map(|spec| spec.revision);
            let rollout = published.cluster.rollout(name);
            let update = rollout.map(|rollout| update(rollout, group, wanted));
            views.insert(name.clone(), GroupView { update, ..observed(view, group, spec) });
        }
    }
    views.into_values().collect()
}

fn declared(published: &Snapshot, spec: &RunNodeGroupSpec) -> GroupView {
    let lacks = held_back(&published.cluster, &published.shape, spec);
    GroupView {
        group: spec.group.clone(),
        role: spec.spec.role.clone(),
        provider: spec.spec.provider.clone(),
        want: spec.count,
        ready: 0,
        held: 0,
        deleting: 0,
        failing: 0,
        orphans: 0,
        off: spec.power.off_count(spec.count),
        completed: (spec.policy.kind == GroupKind::Job).then_some(0),
        after: spec.policy.after.clone(),
        waits_for: lacks.iter().map(ToString::to_string).collect(),
        revision: spec.revision.short(),
        command: arguments(spec.spec.boot.command.iter().map(String::as_str)).collect(),
        stages: Vec::new(),
        update: None,
    }
}

/// A group that is no longer declared, and whose nodes are being removed.
fn undeclared(name: &GroupId, group: &GroupState) -> Option<GroupView> {
    let record = group.records().next()?;
    Some(GroupView {
        group: name.clone(),
        role: record.spec.role.clone(),
        provider: record.spec.provider.clone(),
        want: 0,
        ready: 0,
        held: 0,
        deleting: 0,
        failing: 0,
        orphans: 0,
        off: 0,
        completed: (record.policy.kind == GroupKind::Job).then_some(0),
        after: record.policy.after.clone(),
        waits_for: Vec::new(),
        revision: record.revision.short(),
        command: arguments(record.spec.boot.command.iter().map(String::as_str)).collect(),
        stages: Vec::new(),
        update: None,
    })
}

fn observed(view: GroupView, group: &GroupState, spec: Option<&RunNodeGroupSpec>) -> GroupView {
    let stages = StageName::ALL.into_iter().map(|stage| (stage, group.in_stage(stage)));
    GroupView {
        ready: spec.map_or(0, |spec| ready_on(group, spec)),
        held: group.held() + u32::from(group.hold().is_some()),
        deleting: group.deleting(),
        failing: group.failing(),
        completed: view.completed.map(|_| group.completed()),
        orphans: group.strays(),
        stages: stages.filter(|(_, n)| *n > 0).collect(),
        ..view
    }
}

fn update(rollout: &Rollout, group: &GroupState, wanted: Option<RevisionDigest>) -> UpdateView {
    // Until the first pass after a rollback is confirmed, the rollout is still the failed update.
    let back = wanted.map_or(rollout.reverts, |wanted| rollout.goes_back(wanted));
    UpdateView {
        target: rollout.target.short(),
        prior: rollout.prior.as_ref().map(|prior| prior.revision.short()),
        reverts: back,
        paused: rollout.paused,
        ready: group.ready_at(rollout.target),
        deadline: rollout.deadline,
    }
}

/// The last error of a slot that is in backoff.
fn cause(published: &Snapshot, one: &Outstanding) -> Option<String> {
    let slot = one.slot.as_ref().filter(|_| matches!(one.why, Why::Rung(Rule::Backoff { .. })))?;
    // The error of a failed creation is only in the events.
    last_error(published.cluster.record(slot)?).or_else(|| {
        let subject = checkpoint::model::event::Subject::Slot(slot.clone()).to_string();
        let mut events = published.history.events();
        Some(events.find(|event| event.kind == "failure" && event.subject == subject)?.text)
    })
}

fn outstanding(published: &Snapshot, one: &Outstanding) -> OutstandingView {
    let cause = cause(published, one).map(|cause| format!(": {cause}")).unwrap_or_default();
    OutstandingView {
        subject: one.slot.as_ref().map_or_else(|| one.group.to_string(), ToString::to_string),
        count: one.count,
        why: format!("{}{cause}", one.why),
        waits_for: match one.waits_for {
            WaitsFor::Itself => WaitsForView::Itself,
            WaitsFor::Others => WaitsForView::Others,
            WaitsFor::Person => WaitsForView::Person,
        },
        way_out: one.way_out.clone(),
    }
}

/// The view of every slot.
pub(crate) fn nodes(
    published: &Snapshot,
    plan: &ReconcilePlan,
    ribbons: &Ribbons,
) -> Vec<NodeView> {
    let reasons: BTreeMap<&LogicalNodeId, &Reason> =
        plan.reasons.iter().map(|(slot, reason)| (slot, reason)).collect();
    let beside: BTreeMap<&LogicalNodeId, &Reason> =
        plan.second_reasons.iter().map(|(slot, reason)| (slot, reason)).collect();
    let known = published.cluster.groups().flat_map(|(_, group)| group.records());
    let mut views: Vec<NodeView> = known
        .map(|record| {
            let reason = reasons.get(&record.slot).copied();
            let second = record.side(AttemptSide::Second);
            let second = second.map(|one| second_view(one, beside.get(&record.slot).copied()));
            let ribbon = ribbons.of(&record.slot, letter(Some(record)));
            NodeView { second, ..node(published, record, reason, ribbon) }
        })
        .collect();
    let mut missing: Vec<NodeView> = plan
        .to_start
        .iter()
        .map(|spec| absent(published, &spec.slot, ribbons.of(&spec.slot, letter(None))))
        .collect();
    if !missing.is_empty() {
        views.append(&mut missing);
        views.sort_by(|a, b| a.slot.cmp(&b.slot));
    }
    views
}

/// A slot without a record.
pub(crate) fn absent(published: &Snapshot, slot: &LogicalNodeId, ribbon: String) -> NodeView {
    NodeView {
        slot: slot.clone(),
        stage: StageName::New,
        reached: StageName::New,
        ready: false,
        deleting: false,
        off: is_off(published, slot),
        completed: false,
        hold: None,
        attempt: 0,
        since: published.at,
        pending: None,
        failures: 0,
        due: None,
        reason: Rule::Insert.to_string(),
        last_error: None,
        endpoint: None,
        lease: None,
        second: None,
        ribbon,
    }
}

fn is_off(published: &Snapshot, slot: &LogicalNodeId) -> bool {
    published.shape.wanted(slot).is_some_and(|spec| spec.power.is_off(slot.index))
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

fn last_error(record: &NodeRecord) -> Option<String> {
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
    published: &Snapshot,
    record: &NodeRecord,
    reason: Option<&Reason>,
    ribbon: String,
) -> NodeView {
    NodeView {
        slot: record.slot.clone(),
        stage: record.stage.name(),
        reached: reached(&record.stage),
        ready: record.is_ready(),
        deleting: record.deletion.is_some(),
        off: is_off(published, &record.slot),
        completed: record.is_completed(),
        hold: record.hold.as_ref().map(|hold| hold.code),
        attempt: record.attempt.ordinal.get(),
        since: record.since,
        pending: record.pending.as_ref().map(|pending| pending.command),
        failures: record.backoff.failures,
        due: reason.filter(|reason| !reason.rung.is_open_ended()).and_then(|reason| reason.until),
        reason: why(published, record, reason),
        last_error: last_error(record),
        endpoint: record.stage.endpoint().map(endpoint),
        lease: record.stage.lease().map(|lease| lease.id.to_string()),
        second: None,
        ribbon,
    }
}

/// The reason for a slot's state. A capacity shortage takes precedence over the decider's reason.
fn why(published: &Snapshot, record: &NodeRecord, reason: Option<&Reason>) -> String {
    let why = match published.short.get(&record.slot) {
        Some(short) => short.clone(),
        None => {
            describe_rule(published, reason.map_or(&Rule::at_rest(record), |reason| &reason.rung))
        }
    };
    if record.misses_agent() { format!("suspect: its agent is not responding; {why}") } else { why }
}

/// Describes `rule`. Without a driver no step is taken, and the next driver inspects the node
/// first.
pub(crate) fn describe_rule(published: &Snapshot, rule: &Rule) -> String {
    if let (Rule::Step(step), None) = (rule, &published.driver) {
        return format!(
            "no driver is running; the next one will inspect the node before {}",
            step.as_str()
        );
    }
    rule.to_string()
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

fn endpoint(endpoint: &Endpoint) -> String {
    let ports: Vec<String> = endpoint
        .ports
        .iter()
        .map(|(name, port)| format!("{name}={}:{port}", endpoint.host))
        .collect();
    if ports.is_empty() { endpoint.host.to_string() } else { ports.join(" ") }
}

fn holds(published: &Snapshot) -> Vec<HoldView> {
    let mut views = Vec::new();
    for (name, group) in published.cluster.groups() {
        if let Some(hold) = group.hold() {
            views.push(group_hold_view(published.shape.uuid, group, hold, name));
        }
        if group.held() == 0 {
            continue;
        }
        for record in group.records() {
            if let Some(hold) = record.attempts().find_map(|attempt| attempt.hold.as_ref()) {
                views.push(slot_hold_view(published.shape.uuid, &record.slot, hold));
            }
        }
    }
    views
}
