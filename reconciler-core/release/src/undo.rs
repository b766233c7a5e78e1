//! Restores the groups, routes and schedules of an earlier shape. It deletes no data and runs no job.

use alloc::{sync::Arc, vec::Vec};

use super::{
    Course, Earlier, Kind, NoRollback, deploy_jobs::is_kept_volume, restore::last_in_effect,
    routes, runs_at_deploy,
};
use crate::{
    desired::{ClusterShape, Resources, RunNodeGroupSpec},
    id::GroupId,
    observed::ClusterState,
};

/// The course of a rollback of `groups`, or without names of the whole run, to release `to`.
pub fn course_of_rollback(
    live: &ClusterShape,
    by: Kind,
    groups: &[GroupId],
    to: Option<u64>,
) -> Course {
    let releases = &live.origin().releases;
    let is_whole =
        groups.is_empty() || (by == Kind::AutomaticRollback && releases.baseline().is_some());
    let rejects =
        releases.pending.is_some() && (is_whole || groups.iter().any(|name| releases.awaits(name)));
    if rejects
        && to.is_none()
        && let Some(baseline) = releases.baseline()
    {
        return Course::Reject(by, Some(Arc::clone(baseline)));
    }
    if groups.is_empty()
        && (by == Kind::AutomaticRollback || live.run_settings().strict)
        && let Some(earlier) = shape_at(live, to)
    {
        return Course::Return(Arc::clone(earlier));
    }
    if rejects { Course::Reject(by, None) } else { Course::Aside }
}

/// The shape of release `to`, or else that from before the last deploy which is in effect.
fn shape_at(live: &ClusterShape, to: Option<u64>) -> Option<&Arc<Earlier>> {
    let releases = &live.origin().releases;
    let Some(number) = to else {
        let (deploy, _) = last_in_effect(live, None).ok()?;
        let has_only_jobs = deploy.groups.keys().all(|name| runs_at_deploy(live, name));
        if has_only_jobs && !deploy.reshapes {
            return None;
        }
        return releases.earlier.iter().rfind(|earlier| earlier.until <= deploy.number);
    };
    for next in releases.split_after(number).1 {
        let replaced = releases.earlier.iter().find(|earlier| earlier.until == next.number);
        let left_it_as_it_was =
            next.refresh.is_some() || next.end.is_some() || next.kind == Kind::AutomaticRollback;
        if replaced.is_some() || !left_it_as_it_was {
            return replaced;
        }
    }
    None
}

/// A return to an earlier shape.
pub struct Undo<'a> {
    pub observed: &'a ClusterState,
    pub live: &'a ClusterShape,
    pub earlier: &'a Earlier,
    pub by: Kind,
    /// False for a group that must keep its revision, because it is left to an operator.
    pub may_return: &'a dyn Fn(&GroupId) -> bool,
}

impl Undo<'_> {
    /// The next generation. `base` is the live shape, in which some groups may have gone back already.
    ///
    /// # Errors
    /// Fails if the data of a group that returns is gone, or if its dependencies cannot be restored.
    pub fn applied_to(&self, base: &ClusterShape) -> Result<ClusterShape, NoRollback> {
        let before = &self.earlier.shape;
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
        if self.by == Kind::Rollback || has_new_service {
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
        let mut later =
            origin.releases.list.iter().filter(|release| release.number >= self.earlier.until);
        let was_deployed = later.any(|release| {
            release.refresh.is_none()
                && release.kind != Kind::AutomaticRollback
                && release.groups.contains_key(name)
        });
        let went_back = self.live.group(name).is_some_and(|live| live.revision != group.revision);
        if went_back || !was_deployed || old.spec.is_unbuilt() {
            returned.spec = Arc::clone(&group.spec);
            returned.revision = group.revision;
        } else if old.revision != group.revision
            && (old.spec.provider != group.spec.provider || !(self.may_return)(name))
        {
            return None;
        }
        let declared = origin.groups.get(name).zip(self.earlier.shape.origin().groups.get(name));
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
        let old = self.earlier.shape.group(&job.group);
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
        let mut resources = self.earlier.shape.resources().clone();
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
        for (name, backup) in &self.earlier.shape.run_settings().backups {
            if shape.volume(name).is_some() && self.live.volume(name).is_none() {
                settings.backups.insert(name.clone(), backup.clone());
            }
        }
        shape.with_run_settings(settings)
    }
}
