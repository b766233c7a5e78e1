//! Builds the view of a run from a snapshot. The reasons in it come from the decider.

use std::collections::BTreeMap;

use driver_operations::{
    release_hold::{group_hold_view, slot_hold_view},
    rollback,
};
use driver_protocol::{
    DriftView, GroupView, HoldView, OutstandingKind, OutstandingView, ProviderView, RunView,
    UnreachableHost, UpdateView, VIEW_SCHEMA, WaitsForView, released,
};
use reconciler_core::{
    desired::{GroupKind, RunNodeGroupSpec},
    drift::classify,
    id::{GroupId, ProviderName, RevisionDigest},
    observed::{GroupState, NodeRecord, ProviderState, Rollout, StageName},
    reconcile::{
        Outstanding, OutstandingResource, Pass, Rule, Wait, Waits, WaitsFor, Why, decide,
        held_back, ready_on,
    },
    redact::{Redacted, arguments},
};

use super::{
    hosts::host_wait,
    node_view::{last_error, nodes},
    published::Snapshot,
};

impl Snapshot {
    /// Builds the full view. This takes time proportional to the number of nodes, so readers do it,
    /// and never a pass.
    pub fn view(&self) -> released::RunView {
        self.run_view().into()
    }

    #[doc(hidden)]
    pub fn run_view(&self) -> RunView {
        run_view(self)
    }

    /// The decider's verdict on every slot. Commands beyond the parallelism limit count as waiting.
    pub(crate) fn decided(&self) -> Pass {
        let mut pass = decide(&self.cluster, &self.shape, self.at);
        let groups = self.cluster.groups().filter(|(_, group)| group.busy() > 0);
        let records = groups.flat_map(|(_, group)| group.records());
        let in_flight: Vec<_> = records.filter(|record| record.pending.is_some()).collect();
        let limits = &self.shape.run_settings().limits;
        let mut own = limits.providers.clone();
        let mut take = |record: &NodeRecord| {
            let Some(left) = own.get_mut(&record.spec.provider) else { return true };
            std::mem::replace(left, left.saturating_sub(1)) > 0
        };
        for record in &in_flight {
            take(record);
        }
        pass.plan.admit_where(|slot, side| {
            self.cluster.record(slot).and_then(|record| record.side(side)).is_none_or(&mut take)
        });
        let all = || {
            limits.providers.values().fold(self.parallelism, |sum, own| sum.saturating_add(*own))
        };
        let places = usize::try_from(limits.total.unwrap_or_else(all)).unwrap_or(usize::MAX);
        pass.plan.admit(places.saturating_sub(in_flight.len()));
        pass
    }
}

fn run_view(snapshot: &Snapshot) -> RunView {
    let Snapshot { cluster, shape, history, .. } = snapshot;
    let standing = snapshot.standing();
    let (ribbons, mut outages) = (history.ribbons(), snapshot.unreachable_hosts());
    let pass = snapshot.decided();
    let outlook = snapshot.outlook(&pass);
    // While a rollback is checked, a command must not think that only a listing is missing.
    let is_shown =
        |one: &&Outstanding| !(snapshot.verifying && matches!(one.why, Why::Unobserved(_)));
    let items = outlook
        .outstanding
        .iter()
        .filter(is_shown)
        .map(|one| outstanding(snapshot, &pass.waits, one));
    let items = snapshot.outstanding_resources().into_iter().map(outstanding_resource).chain(items);
    let items = items.chain(driver_planner::listings::outstanding(cluster));
    let items = items.chain(unconfirmed(snapshot));
    RunView {
        schema: VIEW_SCHEMA,
        run: shape.run.clone(),
        uuid: shape.uuid,
        driver: snapshot.driver.clone(),
        generation: shape.generation,
        requested: Some(shape.requested_generation()).filter(|it| *it != shape.generation),
        autoscales: shape.autoscaled().next().is_some(),
        changed_by: snapshot.source.map(|source| source.as_str().to_owned()),
        changed_who: snapshot.who.as_deref().map(str::to_owned),
        pass: snapshot.pass,
        at: snapshot.at,
        state: snapshot.state_by(&outlook),
        want: standing.want,
        ready: standing.ready,
        due: snapshot.due,
        ribbon_len: u32::try_from(ribbons.passes()).unwrap_or(0),
        file: snapshot.file_view(),
        groups: groups(snapshot),
        nodes: nodes(snapshot, &pass, &ribbons),
        holds: holds(snapshot),
        outstanding: items.chain(rollback::rows(shape)).chain(snapshot.expired()).collect(),
        passes: history.passes().cloned().collect(),
        events: history.events().collect(),
        orphans: snapshot.orphans(),
        providers: cluster
            .providers()
            .iter()
            .map(|(name, state)| {
                provider_view(name, state, outages.remove(name).unwrap_or_default())
            })
            .collect(),
        drift: classify(cluster, shape, snapshot.fence())
            .iter()
            .map(DriftView::from)
            .chain(snapshot.warning_drift())
            .chain(snapshot.store_warning.as_deref().cloned())
            .collect(),
    }
}

fn provider_view(
    name: &ProviderName,
    state: &ProviderState,
    unreachable_hosts: Vec<UnreachableHost>,
) -> ProviderView {
    let lines: Vec<_> = unreachable_hosts.iter().map(ToString::to_string).collect();
    let outages = (!lines.is_empty()).then(|| lines.join("\n"));
    ProviderView {
        name: name.clone(),
        listed_at: state.listed_at,
        trouble: outages.or_else(|| state.trouble.as_ref().map(ToString::to_string)),
        paused_until: state.paused_until,
        unreachable_hosts,
    }
}

fn groups(snapshot: &Snapshot) -> Vec<GroupView> {
    let mut views: BTreeMap<GroupId, GroupView> = BTreeMap::new();
    for spec in snapshot.shape.groups() {
        views.insert(spec.group.clone(), declared(snapshot, spec));
    }
    for (name, group) in snapshot.cluster.groups() {
        let view = views.remove(name).or_else(|| undeclared(name, group));
        if let Some(view) = view {
            let spec = snapshot.shape.group(name).map(AsRef::as_ref);
            let wanted = spec.map(|spec| spec.revision);
            let rollout = snapshot.cluster.rollout(name);
            let update = rollout.map(|rollout| update(rollout, group, wanted));
            views.insert(name.clone(), GroupView { update, ..observed(view, group, spec) });
        }
    }
    for view in views.values_mut() {
        snapshot.note_schedule(view);
    }
    views.into_values().collect()
}

fn declared(snapshot: &Snapshot, spec: &RunNodeGroupSpec) -> GroupView {
    let unmet = held_back(&snapshot.cluster, &snapshot.shape, spec);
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
        waits_for: unmet.iter().map(ToString::to_string).collect(),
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
        // The run of an earlier revision does not count for a job that has changed.
        completed: view
            .completed
            .map(|_| spec.map_or_else(|| group.completed(), |it| group.completed_at(it.revision))),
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
fn cause(snapshot: &Snapshot, one: &Outstanding) -> Option<String> {
    let slot = one.slot.as_ref().filter(|_| matches!(one.why, Why::Rung(Rule::Backoff { .. })))?;
    // The error of a failed creation is only in the events.
    last_error(snapshot.cluster.record(slot)?).or_else(|| {
        let subject = checkpoint::model::event::Subject::Slot(slot.clone()).to_string();
        let mut events = snapshot.history.events();
        Some(events.find(|event| event.kind == "failure" && event.subject == subject)?.text)
    })
}

/// The reason for the pause of an update that has come as far as its canary.
fn canary(snapshot: &Snapshot, group: &GroupId) -> Option<String> {
    let nodes = snapshot.shape.settings(group)?.canary?;
    snapshot.cluster.rollout(group).filter(|update| update.done == nodes && !update.reverts)?;
    let noun = if nodes == 1 { "node" } else { "nodes" };
    // Released clients recognise a pause by the last words.
    Some(format!("waiting for you to check the canary of {nodes} new {noun}; the update is paused"))
}

fn outstanding(snapshot: &Snapshot, waits: &Waits, one: &Outstanding) -> OutstandingView {
    let (kind, rule) = match &one.why {
        Why::Rung(rule @ Rule::UpdatePaused) => (OutstandingKind::UpdatePaused, Some(rule)),
        Why::Rung(rule) => (OutstandingKind::Nodes, Some(rule)),
        Why::Hold(_) => (OutstandingKind::GroupHeld, None),
        Why::Orphan(_) => (OutstandingKind::Orphans, None),
        Why::Unobserved(_) => (OutstandingKind::Unobserved, None),
    };
    let wait = one.slot.as_ref().zip(rule).and_then(|(slot, rule)| waits.behind(slot, rule));
    let cause = cause(snapshot, one).map(|cause| format!(": {cause}")).unwrap_or_default();
    let elsewhere = one.slot.as_ref().and_then(|slot| snapshot.on_other_machine(slot));
    let (kind, wait) =
        if elsewhere.is_some() { (OutstandingKind::Nodes, None) } else { (kind, wait) };
    let canary = canary(snapshot, &one.group).filter(|_| kind == OutstandingKind::UpdatePaused);
    let why = elsewhere.or_else(|| host_wait(wait)).or(canary);
    let why = why.unwrap_or_else(|| format!("{}{cause}", one.why));
    OutstandingView {
        subject: one.slot.as_ref().map_or_else(|| one.group.to_string(), ToString::to_string),
        count: one.count,
        kind,
        wait: wait.map(Wait::code),
        why,
        waits_for: party(one.waits_for),
        way_out: one.way_out.clone(),
        releases: None,
    }
}

/// One item for each group with ready nodes whose probes are awaited. It names one that has failed or
/// could not run, if any.
fn unconfirmed(snapshot: &Snapshot) -> impl Iterator<Item = OutstandingView> {
    let groups = snapshot.unconfirmed.chunk_by(|one, other| one.slot.group == other.slot.group);
    groups.filter_map(|checks| {
        let probes = checks.iter().filter_map(|check| {
            let node = snapshot.cluster.record(&check.slot)?.of_attempt(check.attempt)?;
            let status = node.probe_status(check.probe?).cloned().unwrap_or_default();
            node.is_ready().then_some((&check.slot, check.probe?, status))
        });
        let (slot, kind, status) =
            probes.max_by_key(|(.., status)| (status.failures, status.trouble.is_some()))?;

        let failure = if status.failures > 0 { status.said } else { Redacted::default() };
        let said = status.trouble.unwrap_or(failure);
        let why = Why::Rung(Rule::AwaitProbe(kind, status.verdict, said)).to_string();

        // Once only probes that cannot run are left, a command for other groups need not wait.
        let item = if snapshot.verifying {
            OutstandingView::for_operator(slot.to_string(), OutstandingKind::Other, why)
        } else {
            OutstandingView::for_operator(slot.group.to_string(), OutstandingKind::Unobserved, why)
        };
        Some(OutstandingView { waits_for: WaitsForView::Itself, ..item })
    })
}

fn outstanding_resource(one: OutstandingResource) -> OutstandingView {
    let (subject, waits_for) = (one.id.to_string(), party(one.waits_for));
    let kind = OutstandingKind::Resource;
    OutstandingView {
        subject,
        count: 1,
        kind,
        wait: None,
        why: one.why,
        waits_for,
        way_out: one.way_out,
        releases: None,
    }
}

const fn party(waits_for: WaitsFor) -> WaitsForView {
    match waits_for {
        WaitsFor::Itself => WaitsForView::Itself,
        WaitsFor::Others => WaitsForView::Others,
        WaitsFor::Person => WaitsForView::Person,
    }
}

fn holds(snapshot: &Snapshot) -> Vec<HoldView> {
    let mut views = Vec::new();
    for (name, group) in snapshot.cluster.groups() {
        if let Some(hold) = group.hold() {
            views.push(group_hold_view(snapshot.shape.uuid, group, hold, name));
        }
        if group.held() == 0 {
            continue;
        }
        for record in group.records() {
            if let Some(hold) = record.attempts().find_map(|attempt| attempt.hold.as_ref()) {
                views.push(slot_hold_view(snapshot.shape.uuid, &record.slot, hold));
            }
        }
    }
    views
}
