//! Restores an earlier release, for a person or for the driver. That deletes no data and runs no job.

use alloc::{collections::BTreeMap, sync::Arc, vec::Vec};

use super::{
    KEPT, Outcome, atomic::can_go_back, deploy_jobs::is_kept_volume, rotation::with_variables,
    routes, runs_at_deploy, written::with_later_volumes,
};
use crate::{
    desired::{ClusterShape, NodeSpec, Resources, RunNodeGroupSpec, ShapeError},
    id::{GroupId, ProviderName, ResourceId},
    observed::ClusterState,
};

/// The part of a release that a rollback restores.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Scope {
    /// The revisions of groups, with their probes and hooks.
    #[default]
    Code,
    /// Also the list of groups, their policies, the routes and the schedules.
    Everything,
}

/// A return to an earlier release.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rollback {
    pub release: u64,
    pub scope: Scope,
    /// The groups whose code goes back, each with the release that it takes it from. That is another
    /// one than `release` if the groups have last served in different releases.
    pub groups: BTreeMap<GroupId, u64>,
    /// The jobs that keep their revision, because they would run again.
    pub jobs: Vec<GroupId>,
    /// The groups that stay although the earlier release did not have them.
    pub newer: Vec<GroupId>,
    /// True if it accompanies the reversal of an open update, which returns to exactly its old nodes.
    pub reverses_update: bool,
    /// True if the driver undoes a release before it has succeeded, so that its logins go too.
    pub drops_new_logins: bool,
}

/// The reason that there is no rollback.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoRollback {
    #[error("there is no earlier release to go back to")]
    NoRelease,
    #[error("there is no release {0}")]
    Unknown(u64),
    #[error("release {0} did not get past its setup, so no group ever ran it")]
    Unapplied(u64),
    #[error("release {0} needs the job `{1}`, which has not completed")]
    Unmigrated(u64, GroupId),
    #[error("`{0}` has no earlier release to go back to")]
    NoEarlier(GroupId),
    #[error("release {0} failed, and has been rolled back already")]
    RolledBack(u64),
    #[error("that release of `{0}` is no longer kept; a rollback can undo the last {KEPT} deploys")]
    NotKept(GroupId),
    #[error("only the job `{0}` would change, and a rollback does not run a job again")]
    OnlyJob(GroupId),
    #[error("in that release `{0}` ran on provider `{1}`")]
    OtherProvider(GroupId, ProviderName),
    #[error("in that release `{0}` used {1}, which is no longer declared")]
    Undeclared(GroupId, ResourceId),
    #[error("the groups of that release do not fit the jobs that stay: {0}")]
    Shape(ShapeError),
}

/// The next generation of `live`, with `rollback` applied. `base` is `live`, or has its updates reversed.
///
/// # Errors
/// Fails unless every group that would change can go back.
pub fn restore(
    observed: &ClusterState,
    [live, base]: [&ClusterShape; 2],
    rollback: &Rollback,
) -> Result<ClusterShape, NoRollback> {
    let target = match rollback.scope {
        Scope::Code => with_code(base, rollback)?,
        Scope::Everything => {
            let kept = live.origin().releases.shape(rollback.release);
            let earlier = &kept.ok_or(NoRollback::NoRelease)?.shape;
            Undo { observed, live, earlier, rollback }.applied_to(base)?
        }
    };

    let target = if rollback.reverses_update {
        target
    } else {
        with_later_variables(observed, [live, &target], rollback)
    };
    with_later_volumes(observed, [live, &target]).map_err(NoRollback::Shape)
}

/// The next generation of `live`, in which the groups have their earlier code. Counts stay.
fn with_code(live: &ClusterShape, rollback: &Rollback) -> Result<ClusterShape, NoRollback> {
    let mut shape = live.clone();
    let mut specs = Vec::new();

    for (name, number) in &rollback.groups {
        let kept = live.origin().releases.shape(*number).and_then(|kept| kept.shape.group(name));
        let kept = kept.ok_or_else(|| NoRollback::NotKept(name.clone()))?;

        if live.group(name).is_some_and(|group| group.spec.provider != kept.spec.provider) {
            return Err(NoRollback::OtherProvider(name.clone(), kept.spec.provider.clone()));
        }
        let mut used = kept.spec.resources().into_iter();
        if let Some(id) = used.find(|id| !live.resources().contains_key(id)) {
            return Err(NoRollback::Undeclared(name.clone(), id));
        }

        shape = shape.with_own(name, &kept.policy.probes, &kept.policy.hooks);
        specs.push((name.clone(), Arc::clone(&kept.spec)));
    }
    Ok(shape.with_specs(specs))
}

/// The `target` of a rollback, in which the old code keeps the later changes of `env`.
///
/// Those belong to the run. Without them, old code would lose a new password, or write to a database
/// that has moved.
fn with_later_variables(
    observed: &ClusterState,
    [live, target]: [&ClusterShape; 2],
    rollback: &Rollback,
) -> ClusterShape {
    let releases = &live.origin().releases;
    let mut specs = Vec::new();

    // If no group gets other code, the person can only mean to undo those changes.
    let mut groups = rollback.groups.iter();
    let keeps_code = groups
        .all(|(name, number)| releases.code_of(name) == releases.code_at(name, *number))
        && target.groups().all(|group| live.group(&group.group).is_some());

    for group in target.groups() {
        let name = &group.group;
        let number = rollback.groups.get(name).copied().unwrap_or(rollback.release);
        if live.group(name).is_some_and(|present| keeps_code || present.revision == group.revision)
        {
            continue;
        }

        let mut spec = NodeSpec::clone(&group.spec);
        for later in releases.split_after(number).1 {
            let is_kept =
                matches!(observed.result_of(later), Some(Outcome::Deployed | Outcome::Superseded));
            if !is_kept {
                continue;
            }

            if let Some(step) = later.groups.get(name) {
                step.variables.iter().for_each(|edit| edit.apply(&mut spec));
            } else if was_removed(live, name, later.number) {
                // Only the other groups have recorded that change. A value of `env set` is the same in all.
                let names = &releases.values.current.overriding;
                for edit in later.groups.values().filter_map(|step| step.variables.as_ref()) {
                    edit.replacing(&spec.boot, names).apply(&mut spec);

                    // A group that was added again keeps the variables that it came back with.
                    if let Some(present) = live.group(name) {
                        edit.replacing(&present.spec.boot, names).apply(&mut spec);
                    }
                }
            }
        }
        if spec != *group.spec {
            specs.push((name.clone(), Arc::new(spec)));
        }
    }
    if specs.is_empty() { target.clone() } else { with_variables(target, specs) }
}

/// True if `group` may have been missing from release `number`: it is missing now, or was added later.
fn was_removed(live: &ClusterShape, group: &GroupId, number: u64) -> bool {
    let (_, later) = live.origin().releases.split_after(number);
    match later.iter().find_map(|release| release.groups.get(group)) {
        Some(next) => next.from.is_none(),
        None => live.group(group).is_none(),
    }
}

/// A return to the whole of an earlier shape.
struct Undo<'a> {
    observed: &'a ClusterState,
    live: &'a ClusterShape,
    earlier: &'a ClusterShape,
    rollback: &'a Rollback,
}

impl Undo<'_> {
    /// Fails if the data of a group that returns is gone, or if its dependencies cannot be restored.
    fn applied_to(&self, base: &ClusterShape) -> Result<ClusterShape, NoRollback> {
        let before = self.earlier;
        let mut groups = Vec::new();
        let mut restored = Vec::new();
        let mut has_new_service = false;
        for group in base.groups() {
            let name = &group.group;
            if group.spec.is_one_off() {
                groups.push((**group).clone());
            } else if runs_at_deploy(base, name) || runs_at_deploy(before, name) {
                groups.extend(self.job(group));
            } else if let Some(old) = before.group(name) {
                let returned = self.returned(group, old);
                has_new_service |= returned.is_none();
                restored.extend(returned.is_some().then_some(name));
                groups.push(returned.unwrap_or_else(|| (**group).clone()));
            }
        }
        let missing = before.groups().filter(|old| base.group(&old.group).is_none());
        let missing: Vec<_> = missing
            .filter(|old| !old.spec.is_one_off() && !runs_at_deploy(before, &old.group))
            .collect();
        groups.extend(missing.iter().map(|old| (***old).clone()));

        let mut shape = base.with_only_groups(groups).map_err(NoRollback::Shape)?;
        for name in restored {
            shape = shape.with_settings(name, before.settings(name).cloned().unwrap_or_default());
        }
        for old in missing {
            shape = shape.with_rules_of(&old.group, before);
        }
        let resources = self.resources(&shape)?;
        let mut shape =
            routes::with_ingress_of(self.with_backups(shape.with_resources(resources)), before);
        shape = routes::with_certificate_files_of(&shape, self.live);
        if !self.rollback.drops_new_logins || has_new_service {
            shape = routes::with_logins_of(&shape, self.live);
        }
        Ok(shape.at_generation(self.live.generation.next()))
    }

    /// `old` with the edits that `scale`, `stop` and `restart` have made since.
    fn returned(
        &self,
        group: &RunNodeGroupSpec,
        old: &RunNodeGroupSpec,
    ) -> Option<RunNodeGroupSpec> {
        let name = &group.group;
        let origin = self.live.origin();
        let mut returned = old.clone();
        let was_deployed = self.rollback.groups.contains_key(name);
        let is_left_to_operator =
            self.rollback.reverses_update && !can_go_back(self.observed, self.live, name);
        let went_back = self.live.group(name).is_some_and(|live| live.revision != group.revision);
        if went_back || !was_deployed || old.spec.is_unbuilt() {
            returned.spec = Arc::clone(&group.spec);
            returned.revision = group.revision;
        } else if old.revision != group.revision
            && (old.spec.provider != group.spec.provider || is_left_to_operator)
        {
            return None;
        }
        let declared = origin.groups.get(name).zip(self.earlier.origin().groups.get(name));
        if declared.is_none_or(|(now, then)| now.count == then.count) {
            returned.count = group.count;
        }
        returned.power = if declared.is_none_or(|(now, then)| now.off == then.off) {
            group.power.clone()
        } else {
            old.power.with_rounds_of(&group.power)
        };
        Some(returned)
    }

    /// A job that has begun stays, with its result. One that has not begun must not run any more.
    fn job(&self, job: &RunNodeGroupSpec) -> Option<RunNodeGroupSpec> {
        let old = self.earlier.group(&job.group);
        let seen = self.observed.group(&job.group);
        let mut nodes = seen.into_iter().flat_map(|seen| seen.records());
        let has_begun = nodes.any(|node| {
            node.revision == job.revision
                && (node.has_run()
                    || node.may_run()
                    || node.hold.is_some()
                    || node.backoff.failures > 0)
        });
        if has_begun || old.is_some_and(|old| old.revision == job.revision) {
            return Some(job.clone());
        }
        let old = old?;
        let has_old_result = seen.is_some_and(|seen| seen.completed_at(old.revision) >= old.count);
        Some(if has_old_result {
            RunNodeGroupSpec { power: job.power.clone(), ..(**old).clone() }
        } else {
            RunNodeGroupSpec { count: 0, ..job.clone() }
        })
    }

    /// The earlier services. Volumes stay as they are now, since they may have moved or grown.
    fn resources(&self, shape: &ClusterShape) -> Result<Resources, NoRollback> {
        let mut resources = self.earlier.resources().clone();
        resources.retain(|id, spec| {
            spec.as_volume()
                .is_none_or(|volume| volume.external || is_kept_volume(self.observed, id))
        });
        for (id, spec) in &mut resources {
            if let Some(record) = self.observed.resource(id).filter(|record| record.holds_data()) {
                *spec = Arc::clone(&record.spec);
            }
        }
        for (id, spec) in self.live.resources() {
            let is_used = shape.groups().any(|group| group.spec.resources().contains(id));
            if spec.as_volume().is_some() || (spec.as_network().is_some() && is_used) {
                resources.insert(id.clone(), Arc::clone(spec));
            }
        }
        for group in shape.groups().filter(|group| self.live.group(&group.group) != Some(group)) {
            let mut used = group.spec.resources().into_iter();
            let lost = used.find(|id| {
                !resources.contains_key(id)
                    && self.observed.resource(id).is_none_or(|record| record.is_gone())
            });
            if let Some(id) = lost {
                return Err(NoRollback::Undeclared(group.group.clone(), id));
            }
        }
        Ok(resources)
    }

    /// A volume that is declared again gets its backups again. No backup ends.
    fn with_backups(&self, shape: ClusterShape) -> ClusterShape {
        let mut settings = shape.run_settings().clone();
        for (name, backup) in &self.earlier.run_settings().backups {
            if shape.volume(name).is_some() && self.live.volume(name).is_none() {
                settings.backups.insert(name.clone(), backup.clone());
            }
        }
        shape.with_run_settings(settings)
    }
}
