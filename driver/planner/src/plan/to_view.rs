//! Converts a [`LifecyclePlan`] into the [`Plan`] that front ends display.

use std::collections::{BTreeMap, BTreeSet};

use driver_protocol::{
    BoundView, ChangeKind, ChangeView, ImpactView, Plan, PlanGroupView, StepView, VIEW_SCHEMA,
};
use reconciler_core::{
    canonical::Canon,
    desired::{Claim, ClusterShape},
    effect::CommandKind,
    id::{GroupId, ProviderName},
    observed::ClusterState,
    plan::{Change, ChangeKind as CoreKind, Impact, LifecyclePlan, PlanStep},
    tree::CollectTree as _,
};

/// Converts a plan. The planner fills in drift, changed keys, images and guardrails.
pub(crate) fn plan_view(plan: &LifecyclePlan) -> Plan {
    let mut groups = group_views(plan);
    let mut view = Plan {
        schema: VIEW_SCHEMA,
        hash: plan.hash,
        serial: plan.header.serial,
        base: plan.header.base,
        target: plan.header.target,
        bound: Box::new(bound_view(plan)),
        config_changes: Vec::new(),
        resources: Vec::new(),
        notes: BTreeMap::new(),
        cost: None,
        outside_window: None,
        deletes_history: false,
        not_checked: Vec::new(),
        after_success: Vec::new(),
        returns_to: None,
        covers: None,
        steps: step_views(plan),
        create: 0,
        replace: 0,
        repair: 0,
        destroy: 0,
        stop: 0,
        start: 0,
        restart: 0,
        unchanged: 0,
        waits: 0,
        held: 0,
        empty: plan.is_empty() && plan.header.base == plan.header.target,
        offline: false,
        groups: Vec::new(),
        drift: Vec::new(),
        demand: None,
        images: BTreeMap::new(),
    };
    for group in groups.values_mut() {
        count(&mut view, group);
    }
    view.unchanged = groups.values().map(|group| group.unchanged).sum();
    view.groups = groups.into_values().collect();
    view
}

/// The changes of each group, without its count of unchanged nodes.
fn group_views(plan: &LifecyclePlan) -> BTreeMap<GroupId, PlanGroupView> {
    let mut groups: BTreeMap<GroupId, PlanGroupView> = BTreeMap::new();
    for (group, (from, to)) in &plan.counts {
        let view = PlanGroupView {
            group: group.clone(),
            from: *from,
            to: *to,
            changes: Vec::new(),
            unchanged: 0,
            impact: plan.impacts.iter().find(|i| i.group == *group).map(ImpactView::of),
        };
        groups.insert(group.clone(), view);
    }
    for change in &plan.changes {
        let group = groups.entry(change.slot.group.clone()).or_insert_with(|| PlanGroupView {
            group: change.slot.group.clone(),
            from: 0,
            to: 0,
            changes: Vec::new(),
            unchanged: 0,
            impact: None,
        });
        group.changes.push(change_view(change));
    }
    show_blocked(plan, &mut groups);
    groups
}

/// Notes which data the new node gets, for each surge replacement in the groups `with_data`.
pub(crate) fn note_surge_data(
    view: &mut Plan,
    plan: &LifecyclePlan,
    with_data: &BTreeSet<GroupId>,
    is_rollback: bool,
) {
    // In a surge the new lease is created while the old one still exists.
    let (mut created, mut surging) = (BTreeMap::new(), BTreeSet::new());
    for step in plan.steps.iter().filter(|step| with_data.contains(&step.slot.group)) {
        if step.action == CommandKind::CreateLease {
            created.insert(&step.slot, step.attempt);
        } else if step.action == CommandKind::DestroyLease
            && created.get(&step.slot).is_some_and(|new| *new != step.attempt)
        {
            surging.insert(&step.slot);
        }
    }
    let note = if is_rollback {
        "; surge: the restored node gets its earlier data back, and the newer data is set aside"
    } else {
        "; surge: the new node starts with empty data, and any old data is set aside"
    };
    let changes = view.groups.iter_mut().flat_map(|group| &mut group.changes);
    for change in changes.filter(|change| surging.contains(&change.slot)) {
        change.why.push_str(note);
    }
}

/// Names each update that causes downtime, with the port or volume that rules out a surge, and
/// warns about rolling restarts without one.
pub(crate) fn downtime_notes(
    plan: &LifecyclePlan,
    base: &ClusterShape,
    target: &ClusterShape,
) -> BTreeMap<GroupId, Vec<String>> {
    let note = |impact: &Impact| {
        let group = target.group(&impact.group)?;
        let settings = target.settings(&impact.group);
        // A default surge is given up only for slot data and GPUs.
        let has_data = settings.is_some_and(|settings| settings.surge_unless_data)
            || group.spec.boot.uses_data();
        let claim = target.claims_of(&group.spec).first().map(Claim::describe);
        let has_gpus = group.spec.shape.gpus.is_some() && !group.spec.boot.uses_data();
        let own = if has_gpus { "the slot's GPUs" } else { "the slot's data" };
        let reason = claim.or_else(|| has_data.then(|| own.to_owned())).map(|claim| {
            format!("only one node at a time can have {claim}, so the old one stops first")
        });
        // Nobody calls a group without ports, such as a worker.
        let note = match reason {
            reason if group.spec.boot.ports.is_empty() => reason?,
            Some(reason) => format!("this update causes downtime: {reason}"),
            None => "this update causes downtime".to_owned(),
        };
        Some((impact.group.clone(), vec![note]))
    };
    let mut notes: BTreeMap<GroupId, Vec<String>> =
        plan.impacts.iter().filter(|impact| impact.downtime).filter_map(note).collect_tree();
    for impact in plan
        .impacts
        .iter()
        .filter(|it| super::deploy::restarts_unprotected(base, target, &it.group))
    {
        let note =
            "without a surge, an old node stops first and cannot return if the new code fails";
        notes.entry(impact.group.clone()).or_default().push(note.to_owned());
    }
    notes
}

/// Warns each group that gets or gives up a lease at one of the providers that are `losing` data.
pub(crate) fn note_lease_data(
    notes: &mut BTreeMap<GroupId, Vec<String>>,
    plan: &LifecyclePlan,
    cluster: &ClusterState,
    target: &ClusterShape,
    losing: &BTreeMap<ProviderName, bool>,
) {
    let at_risk = plan.steps.iter().filter_map(|step| {
        let group = &step.slot.group;
        let providers = if step.action == CommandKind::DestroyLease {
            std::slice::from_ref(
                &cluster.record(&step.slot)?.of_attempt(step.attempt)?.spec.provider,
            )
        } else if step.action == CommandKind::CreateLease {
            target.run_settings().placement.providers_of(group, &target.group(group)?.spec)
        } else {
            return None;
        };
        let has_data = || {
            let old = || Some(&cluster.record(&step.slot)?.spec);
            let mut specs = target.group(group).map(|it| &it.spec).into_iter().chain(old());
            specs.any(|spec| spec.container().has_data_mount() || spec.boot.uses_data())
        };
        // Nobody expects the other files of a container to last.
        let loses = |name: &&ProviderName| {
            losing.get(name).is_some_and(|is_container| !is_container || has_data())
        };
        let has_outputs = target.settings(group).is_some_and(|it| it.job.outputs.is_some());
        Some((group, providers.iter().find(loses).filter(|_| !has_outputs)?))
    });
    for (group, provider) in at_risk.collect_tree::<BTreeSet<_>>() {
        notes.entry(group.clone()).or_default().push(format!(
            "on provider `{provider}`, slot data goes with the lease: a node that is replaced or removed loses its files"
        ));
    }
}

/// Replaces the change of a blocked slot with the reason that it waits or is held.
fn show_blocked(plan: &LifecyclePlan, groups: &mut BTreeMap<GroupId, PlanGroupView>) {
    for (slot, reason) in &plan.blocked {
        if let Some(group) = groups.get_mut(&slot.group) {
            group.changes.retain(|change| change.slot != *slot);
            let kind = if reason.rung.is_hold() { ChangeKind::Held } else { ChangeKind::Waits };
            let (slot, why) = (slot.clone(), reason.to_string());
            group.changes.push(ChangeView { slot, kind, ready: false, why });
            group.changes.sort_by(|a, b| a.slot.cmp(&b.slot));
        }
    }
}

fn count(view: &mut Plan, group: &mut PlanGroupView) {
    let of =
        |kind| u32::try_from(group.changes.iter().filter(|c| c.kind == kind).count()).unwrap_or(0);
    view.create += of(ChangeKind::Create);
    view.replace += of(ChangeKind::Replace);
    view.repair += of(ChangeKind::Repair);
    view.destroy += of(ChangeKind::Destroy);
    view.stop += of(ChangeKind::Stop);
    view.start += of(ChangeKind::Start);
    view.restart += of(ChangeKind::Restart);
    view.waits += of(ChangeKind::Waits);
    view.held += of(ChangeKind::Held);
    let staying = group.to.saturating_sub(of(ChangeKind::Create) + of(ChangeKind::Replace));
    let powered = of(ChangeKind::Stop) + of(ChangeKind::Start) + of(ChangeKind::Restart);
    let blocked = of(ChangeKind::Waits) + of(ChangeKind::Held);
    let moved = powered + of(ChangeKind::Repair) + blocked;
    group.unchanged = staying.saturating_sub(moved);
}

fn change_view(change: &Change) -> ChangeView {
    let kind = match change.kind {
        CoreKind::Create => ChangeKind::Create,
        CoreKind::Replace => ChangeKind::Replace,
        CoreKind::Repair => ChangeKind::Repair,
        CoreKind::Destroy => ChangeKind::Destroy,
        CoreKind::Stop => ChangeKind::Stop,
        CoreKind::Start => ChangeKind::Start,
        CoreKind::Restart => ChangeKind::Restart,
    };
    ChangeView { slot: change.slot.clone(), kind, ready: change.ready, why: change.why.to_owned() }
}

fn bound_view(plan: &LifecyclePlan) -> BoundView {
    let header = &plan.header;
    BoundView {
        run: header.run,
        fence: header.fence,
        parallelism: header.parallelism,
        spec: header.spec_digest,
        observation: header.observation_digest,
        observed: String::new(),
        capability: header.capability_digest,
        specs: plan
            .specs
            .iter()
            .map(|(revision, spec)| (*revision, spec_view(spec)))
            .collect_tree(),
    }
}

fn spec_view(spec: &Canon) -> serde_json::Value {
    // Canonical text is JSON, so parsing cannot fail.
    serde_json::from_str(&spec.write()).unwrap_or_default()
}

fn step_views(plan: &LifecyclePlan) -> Vec<StepView> {
    // The steps of a fresh plan always form an acyclic graph.
    let mut waves = plan.waves().unwrap_or_default().into_iter();
    let view = |step: &PlanStep| StepView {
        key: step.key().to_string(),
        slot: step.slot.clone(),
        action: step.action.as_str().to_owned(),
        after: step.after.iter().map(ToString::to_string).collect(),
        attempt: step.attempt.uuid,
        requires: step.requires.to_string(),
        brings: step.brings.to_string(),
        timeout_ms: step.timeout.get(),
        idempotency_key: step.idempotency_key(),
        inverse: step.inverse.map(|inverse| inverse.as_str().to_owned()),
        revision: step.revision,
        session: step.session,
        wave: waves.next().unwrap_or_default(),
    };
    plan.steps.iter().map(view).collect()
}
