//! Applies the core's rules for a release as a whole to an edit: what waits, and what a rollback restores.

use std::collections::BTreeMap;

use driver_protocol::{Edit, RecoveryVerb, Refusal, RefusalKind, refusal::refuse};
use reconciler_core::{
    desired::{ClusterShape, NodeSpec},
    id::GroupId,
    release::{self, Course, Kind, Outcome, Rollback, Scope, Stage},
};

use super::releases::{DEPLOY_EARLIER, no_rollback, variables_note};
use crate::state::StateRef;

const JOB_STAYS: &str =
    "This job does not run again, and what it changed, such as a schema, is not undone.";
const KEEPS_CODE: &str = "Warning: it stays on the code that the other groups leave. To take it back too, check out the earlier version and run `up --allow newer-release`.";
const OTHER_PROVIDER: &str =
    "Warning: it keeps its code, because that release ran on another provider.";
const ONLY_CODE: &str =
    "Warning: the routes and groups of that release were not kept, so only the code goes back.";

impl StateRef<'_> {
    /// A rollback that is impossible has no course, and [`Self::restored`] refuses it.
    pub(crate) fn course(&self, edit: &Edit) -> Course {
        self.try_course(edit).unwrap_or(Course::Aside)
    }

    fn try_course(&self, edit: &Edit) -> Result<Course, Refusal> {
        let by = if self.is_automatic { Kind::AutomaticRollback } else { Kind::Rollback };
        if let Edit::Restore { groups, to } = edit {
            let course = release::course_of_rollback(self.cluster, self.shape, by, groups, *to);
            return course.map_err(|why| no_rollback(&why));
        }

        Ok(
            if let Edit::Rollback { groups } = edit
                && (self.is_automatic || !groups.is_empty())
            {
                release::course_of_reversal(self.shape, by, groups)
            } else if let Edit::Recover { verb: RecoveryVerb::Rollback, .. } = edit
                && let Some(group) = self.recovered_group(edit)
            {
                release::course_of_reversal(self.shape, by, &[group])
            } else if matches!(edit, Edit::File { .. }) {
                Course::Deploy
            } else {
                Course::Aside
            },
        )
    }

    pub fn stage(&self, edit: &Edit, target: &ClusterShape) -> Stage {
        Stage::of(self.cluster, [self.shape, target], self.course(edit), self.is_room_limited())
    }

    /// True if a capacity or a budget may leave no room for a further node.
    pub fn is_room_limited(&self) -> bool {
        let mut sites = self.shape.placement().pools.values().flat_map(|pool| pool.sites.values());
        !self.providers.declared().is_empty()
            || self.shape.budget().max_per_hour.is_some()
            || sites.any(|site| site.capacity.is_some())
    }

    /// `target` with the earlier release, if `edit` restores one.
    pub(super) fn restored(
        &self,
        edit: &Edit,
        target: ClusterShape,
    ) -> Result<ClusterShape, Refusal> {
        let course = self.try_course(edit)?;
        let Some(rollback) = course.rollback() else { return Ok(target) };
        let target = release::restore(self.cluster, [self.shape, &target], rollback)
            .map_err(|why| no_rollback(&why))?;
        if rollback.scope == Scope::Code {
            return Ok(target);
        }

        let is_declared = |name| self.providers.capabilities().contains_key(name);
        if let Some(group) =
            target.groups().find(|group| group.count > 0 && !is_declared(&group.spec.provider))
        {
            let message = format!(
                "`{}` ran on provider `{}`, which is no longer declared",
                group.group, group.spec.provider
            );
            return Err(refuse(RefusalKind::Invalid, message).with_hint(DEPLOY_EARLIER));
        }
        Ok(target)
    }

    /// The number with which a later rollback has the target that `edit` has now without one.
    pub(super) fn returns_to(&self, edit: &Edit) -> Option<u64> {
        let Edit::Restore { to: None, .. } = edit else { return None };
        let course = self.course(edit);
        let Rollback { release, groups, .. } = course.rollback()?;

        self.shape.origin().releases.get(*release)?;
        groups.values().all(|source| source == release).then_some(*release)
    }

    /// Says what a rollback does to each group.
    pub(super) fn rollback_notes(
        &self,
        edit: &Edit,
        target: &ClusterShape,
    ) -> Vec<(GroupId, String)> {
        let course = self.course(edit);
        let Some(rollback) = course.rollback() else { return Vec::new() };
        let is_of_run = matches!(edit, Edit::Restore { groups, .. } if groups.is_empty());

        // The last note for a group wins.
        let mut notes = BTreeMap::new();
        for name in &rollback.newer {
            notes.insert(
                name.clone(),
                "It stays, although that release did not have it.".to_owned(),
            );
        }
        if is_of_run {
            notes.extend(
                self.left_on_code(target).map(|name| (name.clone(), KEEPS_CODE.to_owned())),
            );
        }

        let mut jobs: Vec<_> = rollback.jobs.iter().collect();
        for group in target.groups().filter(|group| !group.spec.is_one_off()) {
            let name = &group.group;
            let number = rollback.groups.get(name).copied().unwrap_or(rollback.release);

            if self.shape.group(name).is_none_or(|live| live.revision != group.revision) {
                notes.insert(name.clone(), self.return_note(name, &group.spec, number));
                // A job that the named groups wait for is left alone too.
                jobs.extend(group.policy.after.keys().filter(|_| rollback.scope == Scope::Code));
            } else if let Some(kept) = self.shape.origin().releases.shape(number)
                && rollback.groups.contains_key(name)
                && kept
                    .shape
                    .group(name)
                    .is_some_and(|old| old.spec.provider != group.spec.provider)
            {
                notes.insert(name.clone(), OTHER_PROVIDER.to_owned());
            }
        }
        for job in jobs.into_iter().filter(|job| release::runs_at_deploy(target, job)) {
            notes.insert(job.clone(), JOB_STAYS.to_owned());
        }

        let mut notes: Vec<_> = notes.into_iter().collect();
        if rollback.scope == Scope::Everything {
            notes.extend(self.login_note(rollback.release, target));
        } else if is_of_run && let Some((group, _)) = notes.first() {
            notes.push((group.clone(), ONLY_CODE.to_owned()));
        }
        notes
    }

    /// The note for the group `name`, which goes back to `spec` of release `number`.
    fn return_note(&self, name: &GroupId, spec: &NodeSpec, number: u64) -> String {
        let releases = &self.shape.origin().releases;
        let known_as = releases.known_as(number);
        let release = known_as
            .map_or("its previous release".to_owned(), |number| format!("release {number}"));

        // Another group may have failed that release, and this one has then served in it.
        let brought = releases.step_at(name, number).and_then(|step| releases.get(step.brought_by));
        let has_served =
            releases.last_of(name).is_some_and(|(_, step)| step.parent == Some(number));
        let has_failed = !has_served
            && brought
                .is_some_and(|release| self.cluster.result_of(release) == Some(Outcome::Failed));
        let warning = if has_failed { ", which failed" } else { "" };

        let variables = variables_note(self.cluster, self.shape, name, spec, known_as);
        format!("It goes back to {release}{warning}.{variables}")
    }

    /// The groups that keep a snapshot which others leave for `target`, such as a renamed one.
    fn left_on_code<'a>(&self, target: &'a ClusterShape) -> impl Iterator<Item = &'a GroupId> {
        let mut left = Vec::new();
        for group in self.shape.groups() {
            let next = target.group(&group.group).map(|next| snapshot_of(&next.spec));
            if next.is_some_and(|next| next != snapshot_of(&group.spec)) {
                left.extend(snapshot_of(&group.spec));
            }
        }

        let staying = target
            .groups()
            .filter(move |group| snapshot_of(&group.spec).is_some_and(|id| left.contains(&id)));
        staying.map(|group| &group.group)
    }

    fn login_note(&self, number: u64, target: &ClusterShape) -> Option<(GroupId, String)> {
        let kept = self.shape.origin().releases.shape(number)?;
        let name = release::loosened_login(target, &kept.shape)?;
        let (_, service) = target.services().find(|(other, _)| *other == name)?;
        Some((
            service.group.clone(),
            format!("Service `{name}` keeps its login; only `up` removes one."),
        ))
    }

    /// A saved file ships no code, so the code that is meant to replace a login may not be there yet.
    pub(super) fn refuse_lost_login(&self, file: &ClusterShape) -> Result<(), Refusal> {
        let has_code =
            self.shape.groups().any(|group| group.spec.source().is_some() || group.spec.is_built());
        if file.origin().options.keeps_release
            && has_code
            && !self.shape.origin().down
            && let Some(service) = release::loosened_login(self.shape, file)
        {
            let message = format!(
                "service `{service}` would lose its login; run `levelhead up` to deploy that with its code"
            );
            return Err(refuse(RefusalKind::Invalid, message));
        }
        Ok(())
    }
}

fn snapshot_of(spec: &NodeSpec) -> Option<String> {
    spec.source()?.snapshot
}
