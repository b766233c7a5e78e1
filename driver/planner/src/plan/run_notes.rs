//! Words the decisions about the whole run that follow from a plan.

use driver_calendar::cron;
use driver_protocol::{Plan, PlanGroupView};
use reconciler_core::{
    desired::{ClusterShape, ExpiryCause, GroupKind},
    gateways::{IsCluster, callers_left_behind, has_gateway, is_on_cluster},
    id::{GroupId, ProviderName, ResourceId},
    observed::ClusterState,
    run::RunDecision,
    run_record::{DataTask, RunRecord},
    time::Timestamp,
};

/// Adds a sentence to each group that one of `decisions` changes.
pub(super) fn add(plan: &mut Plan, decisions: &[RunDecision]) {
    let mut add = |group: &GroupId, note| add_note(plan, group, note);
    for decision in decisions {
        if let RunDecision::Expire(expiration) = decision {
            for (group, expired) in expiration.groups.iter().filter(|(_, one)| one.count > 0) {
                let is_ttl = expired.cause == ExpiryCause::Ttl;
                let limit = if is_ttl { "its ttl" } else { "budget.max_total" };
                add(
                    group,
                    format!("It has reached {limit}, so a driver destroys its nodes at once."),
                );
            }
        } else if let RunDecision::CommitMigration { group, .. } = decision {
            add(group, "The migration is committed once the old nodes are gone.".to_owned());
        } else if let RunDecision::DestroyOrphans(orphans) = decision {
            for (provider, orphan) in orphans {
                let note = format!(
                    "Orphan {} at provider {provider} has outlasted orphans.destroy_after, so the \
                     driver destroys it at once.",
                    orphan.description()
                );
                add(&orphan.slot.group, note);
            }
        }
    }
}

/// Names the open restores. No plan lists them, but the driver that applies one also finishes them.
pub(super) fn add_restores(plan: &mut Plan, record: &RunRecord, target: &ClusterShape) {
    let open = record.open_tasks().filter(|task| task.action.is_restore() && !task.is_cancelled);
    for volume in open.filter_map(DataTask::volume) {
        let id = ResourceId::volume(volume.clone());
        for group in target.groups().filter(|group| group.spec.resources().contains(&id)) {
            let note = format!(
                "A restore of volume `{volume}` is not finished, and a driver goes on with it; \
                 `levelhead volume restore {volume} --cancel` ends it."
            );
            add_note(plan, &group.group, note);
        }
    }
}

/// Says when a new or changed scheduled job runs, and where an update pauses.
pub(super) fn add_timing(
    plan: &mut Plan,
    base: &ClusterShape,
    target: &ClusterShape,
    goes_back: bool,
    now: Timestamp,
) {
    for group in target.groups().filter(|group| group.count_on() > 0) {
        let name = &group.group;
        let old = base.group(name).filter(|old| old.count > 0);
        let is_revised = old.is_some_and(|old| old.revision != group.revision);
        let canary = target.settings(name).and_then(|it| it.canary).filter(|_| !goes_back);
        if let Some(nodes) = canary.filter(|nodes| is_revised && *nodes < group.count_on()) {
            let count = group.count;
            add_note(plan, name, format!("An update pauses after {nodes} of {count} nodes."));
        } else if canary.is_some() && is_revised {
            add_note(
                plan,
                name,
                "Warning: this update does not pause, because `canary` covers all nodes."
                    .to_owned(),
            );
        }

        let Some(schedule) = target.schedule(name) else { continue };
        if old.is_none() || is_revised || base.schedule(name) != Some(schedule) {
            let next =
                schedule.cron.as_ref().and_then(|it| Some(cron::local(it, cron::next(it, now)?)));
            let when = next.map_or_else(|| "on request".to_owned(), |at| format!("on {at}"));
            add_note(plan, name, format!("It does not run now, but {when}."));
        }
    }
}

/// Gives the range of each group whose `autoscale` begins or changes. That needs a confirmation
/// even if no node changes now.
pub(super) fn add_autoscale(plan: &mut Plan, base: &ClusterShape, target: &ClusterShape) {
    for (name, settings) in
        target.autoscaled().filter(|(name, new)| base.autoscale_in_force(name) != Some(new))
    {
        let (min, max) = (settings.min, settings.max);
        add_note(plan, name, format!("A running driver scales it between {min} and {max} nodes."));
        plan.empty = false;
    }
}

/// Says why a group that the file gives nodes gets none.
pub(super) fn add_expired(plan: &mut Plan, target: &ClusterShape) {
    for (name, expired) in target.budget().expiry.withheld() {
        let limit = expired.cause.as_str();
        let note = format!("It reached {limit}, and has no nodes until `levelhead budget clear`.");
        add_note(plan, name, note);
    }
}

/// A scheduled job has no nodes that a plan could leave unchanged.
pub(super) fn leave_out_scheduled(plan: &mut Plan, target: &ClusterShape) {
    for group in plan.groups.iter_mut().filter(|it| target.schedule(&it.group).is_some()) {
        plan.unchanged = plan.unchanged.saturating_sub(std::mem::take(&mut group.unchanged));
    }
}

/// Counts the files of each new group's source. Those of other groups are among their changed keys.
pub(super) fn add_new_sources(plan: &mut Plan, base: &ClusterShape, target: &ClusterShape) {
    for (name, files) in &target.origin().options.release.files {
        let group = target.group(name).filter(|_| base.group(name).is_none());
        let Some(source) = group.and_then(|group| group.spec.source()) else { continue };
        let noun = if files.added == 1 { "file" } else { "files" };
        add_note(plan, name, format!("Its source `{}` has {} {noun}.", source.dir, files.added));
    }
}

/// A container has its own copy of `stop_grace`, which cannot change. `with_containers` are the
/// providers that run them.
pub(super) fn add_longer_grace(
    plan: &mut Plan,
    cluster: &ClusterState,
    target: &ClusterShape,
    with_containers: &[ProviderName],
) {
    for group in target.groups().filter(|group| group.spec.shape.image.is_some()) {
        let name = &group.group;
        let mut nodes = cluster.group(name).into_iter().flat_map(|seen| seen.records());
        let keeps_old_grace = nodes.any(|node| {
            node.revision == group.revision
                && node.policy.stop_grace < group.policy.stop_grace
                && node.is_started()
                && !node.is_completed()
                && with_containers.contains(&node.spec.provider)
        });
        if !keeps_old_grace || group.count == 0 {
            continue;
        }

        let warning = "Warning: its containers keep the old `stop_grace` for a shutdown of their engine, or an eviction.";
        let note = match group.policy.kind {
            GroupKind::Job => warning.to_owned(),
            GroupKind::Service => {
                format!("{warning} Afterwards, run `levelhead restart --rolling {name}`.")
            }
        };
        add_note(plan, name, note);
    }
}

/// Explains the restart of each group that calls an updated one.
pub(super) fn add_callers(plan: &mut Plan, base: &ClusterShape, target: &ClusterShape) {
    for (caller, callee) in reconciler_core::release::stale_callers([base, target]) {
        let round = |shape: &ClusterShape| Some(shape.group(&caller)?.power.least_round());
        if round(base) != round(target) {
            let note = format!(
                "It restarts after {callee}, whose address changes. To avoid that, call {callee} \
                 through a service."
            );
            add_note(plan, &caller, note);
        }
    }
}

pub(super) fn add_note(plan: &mut Plan, name: &GroupId, note: String) {
    plan.notes.entry(name.clone()).or_default().push(note);
    // Notes are shown with their group, and that of an orphan may not be declared.
    if let Err(at) = plan.groups.binary_search_by(|known| known.group.cmp(name)) {
        let (group, changes) = (name.clone(), Vec::new());
        let empty = PlanGroupView { group, from: 0, to: 0, changes, unchanged: 0, impact: None };
        plan.groups.insert(at, empty);
    }
}

/// Says when a gateway stays or closes.
pub(super) fn add_gateways(
    plan: &mut Plan,
    base: &ClusterShape,
    target: &ClusterShape,
    is_cluster: IsCluster<'_>,
) {
    for (caller, service) in callers_left_behind(base, target, is_cluster) {
        add_note(plan, &caller, format!("It restarts, because `{service}` leaves the cluster."));
    }
    let mut notes = std::collections::BTreeSet::new();
    for (name, service) in target.services().filter(|(_, service)| service.http.is_some()) {
        let Some(group) = target.group(&service.group).filter(|group| group.count_on() > 0) else {
            continue;
        };
        let Some(old) = base.group(&service.group).filter(|old| old.count > 0) else {
            if is_on_cluster(target, name, is_cluster) {
                notes.insert((&service.group, format!("`up` does not wait for the Ingress of `{name}`; `status` says if it lacks an address or a certificate.")));
            }
            continue;
        };
        let stays = has_gateway(target, name, is_cluster);
        let note = if !stays && has_gateway(base, name, is_cluster) {
            format!(
                "Warning: the gateway of `{name}` closes. Visitors must reach the cluster's Ingress by now."
            )
        } else if !stays || old.revision == group.revision {
            continue;
        } else if is_on_cluster(target, name, is_cluster) {
            format!(
                "The gateway serves the Pods too. Once DNS leads to the cluster, retire it with `ingress.gateway = false` in [service.{name}]."
            )
        } else if is_on_cluster(base, name, is_cluster) {
            format!(
                "Warning: the Ingress of `{name}` goes with the last Pod. Visitors must then reach the gateway."
            )
        } else {
            continue;
        };
        notes.insert((&service.group, note));
    }
    for (group, note) in notes {
        add_note(plan, group, note);
    }
}
