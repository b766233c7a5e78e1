//! Holds back the removals, routes and schedules of a release until its nodes have succeeded.
//!
//! The plan shows the whole change. Its confirmation makes an interim shape live, which has the new
//! revisions beside the rest of the old application, and journals the difference as [`Pending`].

use alloc::{collections::BTreeSet, sync::Arc, vec::Vec};

use super::{Outcome, Pending, deploy_jobs, outcome::Progress, rename, routes};
use crate::{
    desired::{Claim, ClusterShape, Cron, GroupKind, RunNodeGroupSpec, ShapeError},
    id::GroupId,
    observed::ClusterState,
    placement::remember_data,
    util::tree::CollectTree as _,
};

/// The groups that have to succeed before `target` counts as deployed.
pub(super) fn awaited(
    observed: &ClusterState,
    live: &ClusterShape,
    target: &ClusterShape,
) -> BTreeSet<GroupId> {
    let migrations = deploy_jobs::pending(observed, target);
    let mut awaited = BTreeSet::new();
    for group in target.groups().filter(|group| group.count_on() > 0 && !group.spec.is_one_off()) {
        let name = &group.group;
        let is_open = live.group(name).is_none_or(|old| old.revision != group.revision)
            || live.origin().releases.awaits(name)
            || migrations.contains(name)
            || observed.rollout(name).is_some_and(|update| !update.reverts);
        if is_open && target.schedule(name).is_none() {
            awaited.insert(name.clone());
        }
    }
    awaited
}

/// `target` with the groups and resources that it removes from `live`, and with the routes and
/// schedules of that.
pub(super) fn interim(
    live: &ClusterShape,
    target: &ClusterShape,
    is_room_limited: bool,
) -> Result<ClusterShape, ShapeError> {
    let mut staying: Vec<_> = live.groups().filter(|group| can_stay(group, live, target)).collect();
    // The plan has counted on their room.
    if is_room_limited {
        staying.retain(|group| live.schedule(&group.group).is_some());
    }
    let groups = target.groups().chain(staying.iter().copied());
    let mut shape = target.with_only_groups(groups.map(|group| (**group).clone()).collect())?;
    for group in staying {
        shape = shape.with_rules_of(&group.group, live);
    }
    for group in target.groups().filter(|group| target.schedule(&group.group).is_some()) {
        shape = shape.with_cron(&group.group, cron_of(live, &group.group).cloned());
    }
    let mut resources = shape.resources().clone();
    for (id, spec) in live.resources().iter().filter(|(_, spec)| spec.as_service().is_none()) {
        resources.entry(id.clone()).or_insert_with(|| Arc::clone(spec));
    }
    let mut settings = shape.run_settings().clone();
    settings.backups.clone_from(&live.run_settings().backups);
    Ok(routes::held_back(live, &shape.with_resources(resources).with_run_settings(settings)))
}

/// True for a group that `target` removes, and whose place no new node needs.
fn can_stay(group: &RunNodeGroupSpec, live: &ClusterShape, target: &ClusterShape) -> bool {
    let name = &group.group;
    if target.group(name).is_some() || group.count == 0 {
        return false;
    }
    let baseline = live.origin().releases.baseline();
    let is_of_open_release = baseline.is_some_and(|kept| kept.shape.group(name).is_none());
    let claims = live.claims_of(&group.spec);
    let of_services = target.services().map(|(_, service)| Claim::Port(service.port_spec()));
    let mut needed =
        target.groups().flat_map(|other| target.claims_of(&other.spec)).chain(of_services);
    let is_in_the_way = group.spec.shape.gpus.is_some()
        || needed.any(|claim| claims.iter().any(|own| own.clashes_with(&claim, false)));
    // A finished job holds nothing, and would run again if it returned.
    let holds_claims = group.policy.kind == GroupKind::Service;
    !(is_of_open_release || (is_in_the_way && holds_claims) || rename::has_heir(name, live, target))
}

pub(super) fn cron_of<'a>(shape: &'a ClusterShape, job: &GroupId) -> Option<&'a Cron> {
    shape.schedule(job)?.cron.as_ref()
}

/// The removals, routes and schedules that lead from `shape` to `target`.
pub(super) fn difference(shape: &ClusterShape, target: &ClusterShape) -> Pending {
    let mut pending =
        Pending { ingress: target.run_settings().ingress.clone(), ..Pending::default() };
    for name in shape.groups().map(|group| &group.group) {
        if target.group(name).is_none() {
            pending.removed_groups.insert(name.clone());
        } else if cron_of(shape, name) != cron_of(target, name) {
            pending.crons.insert(name.clone(), cron_of(target, name).cloned());
        }
    }
    let removed = shape.resources().keys().filter(|id| !target.resources().contains_key(id));
    pending.removed_resources = removed.cloned().collect_tree();
    for (id, spec) in target.resources() {
        if spec.as_service().is_some() && shape.resources().get(id) != Some(spec) {
            pending.services.insert(id.clone(), Arc::clone(spec));
        }
    }
    let old = &shape.run_settings().backups;
    let new = &target.run_settings().backups;
    for volume in old.keys().chain(new.keys()).filter(|name| old.get(name) != new.get(name)) {
        pending.backups.insert(volume.clone(), new.get(volume).cloned());
    }
    pending
}

/// The end of the pending part of a release.
pub struct Conclusion {
    pub shape: ClusterShape,
    /// `None` if that part was dropped, because a group that it waited for has no nodes any more.
    pub applied: Option<Arc<Pending>>,
}

/// Ends the pending part of the live release, if that is due.
pub fn conclusion(
    observed: &ClusterState,
    live: &ClusterShape,
    has_converged: impl Fn() -> bool,
) -> Option<Conclusion> {
    let pending = live.origin().releases.pending.as_ref()?;
    let is_cut_short =
        live.origin().down || pending.awaited.iter().any(|name| !live.needs_image(name));
    if is_cut_short {
        return Some(Conclusion { shape: without_pending(live), applied: None });
    }
    let progress = Progress::of(observed, live);
    if !pending.awaited.iter().all(|name| has_succeeded(&progress, name, &has_converged)) {
        return None;
    }
    let next = applied(live, pending).ok()?;
    let next = if next.same_content(live) {
        live.clone()
    } else {
        remember_data(next.next_aside(), live, observed)
    };
    Some(Conclusion { shape: without_pending(&next), applied: Some(Arc::clone(pending)) })
}

fn has_succeeded(
    progress: &Progress<'_>,
    name: &GroupId,
    has_converged: impl Fn() -> bool,
) -> bool {
    let Progress { observed, live, .. } = *progress;
    let Some(group) = live.group(name) else { return false };
    if group.count > 0 && group.count_on() == 0 {
        return false;
    }
    let ready = observed.group(name).map_or(0, |seen| seen.ready_at(group.revision));
    let is_serving = group.policy.kind == GroupKind::Job || ready >= group.count_on();
    // The update of a group with a stopped node stays open, although the run has converged.
    (is_serving && progress.of_group(name) == Outcome::Deployed) || has_converged()
}

fn applied(live: &ClusterShape, pending: &Pending) -> Result<ClusterShape, ShapeError> {
    let left = live.groups().filter(|group| !pending.removed_groups.contains(&group.group));
    let mut shape = live.with_only_groups(left.map(|group| (**group).clone()).collect())?;
    for (job, cron) in &pending.crons {
        shape = shape.with_cron(job, cron.clone());
    }
    let mut resources = live.resources().clone();
    resources.retain(|id, _| !pending.removed_resources.contains(id));
    resources.extend(pending.services.clone());
    let mut settings = shape.run_settings().clone();
    settings.ingress.clone_from(&pending.ingress);
    for (volume, backup) in &pending.backups {
        match backup {
            Some(backup) => settings.backups.insert(volume.clone(), backup.clone()),
            None => settings.backups.remove(volume),
        };
    }
    Ok(shape.with_resources(resources).with_run_settings(settings))
}

/// `shape` as it stays if the pending part of its release never takes effect.
pub fn without_pending(shape: &ClusterShape) -> ClusterShape {
    let mut origin = shape.origin().clone();
    origin.releases.pending = None;
    origin.job_runs.retain(|name, _| shape.group(name).is_some());
    shape.with_origin(origin)
}
