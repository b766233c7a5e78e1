//! Applies the core's rules for a release as a whole to an edit: what waits, and what a rollback restores.

use driver_protocol::{Edit, RecoveryVerb, Refusal, RefusalKind, refusal::refuse};
use reconciler_core::{
    desired::ClusterShape,
    id::GroupId,
    release::{self, Course, Kind, Stage, Undo},
};

use super::releases::no_rollback;
use crate::state::StateRef;

impl StateRef<'_> {
    pub(crate) fn course(&self, edit: &Edit) -> Course {
        let by = if self.is_automatic { Kind::AutomaticRollback } else { Kind::Rollback };
        if let Edit::Restore { groups, to } = edit {
            release::course_of_rollback(self.shape, by, groups, *to)
        } else if let Edit::Rollback { groups } = edit
            && (self.is_automatic || !groups.is_empty())
        {
            release::course_of_rollback(self.shape, by, groups, None)
        } else if let Edit::Recover { verb: RecoveryVerb::Rollback, .. } = edit
            && let Some(group) = self.recovered_group(edit)
        {
            release::course_of_rollback(self.shape, by, &[group], None)
        } else if matches!(edit, Edit::File { .. }) {
            Course::Deploy
        } else {
            Course::Aside
        }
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

    /// `target` with the rest of the earlier shape, if `edit` restores one.
    pub(super) fn with_earlier_shape(
        &self,
        edit: &Edit,
        target: ClusterShape,
    ) -> Result<ClusterShape, Refusal> {
        let course = self.course(edit);
        let Some(earlier) = course.earlier() else { return Ok(target) };
        let may_return = &|group: &GroupId| {
            matches!(edit, Edit::Restore { .. })
                || release::can_go_back(self.cluster, self.shape, group)
        };
        let by = if let Course::Reject(by, _) = course { by } else { Kind::Rollback };
        let undo = Undo { observed: self.cluster, live: self.shape, earlier, by, may_return };
        let target = undo.applied_to(&target).map_err(|why| no_rollback(&why))?;
        let is_declared = |name| self.providers.capabilities().contains_key(name);
        if let Some(group) =
            target.groups().find(|group| group.count > 0 && !is_declared(&group.spec.provider))
        {
            let message = format!(
                "`{}` ran on provider `{}`, which is no longer declared",
                group.group, group.spec.provider
            );
            return Err(refuse(RefusalKind::Invalid, message)
                .with_hint("check out that version, and run `levelhead up`"));
        }
        Ok(target)
    }

    pub(super) fn rollback_notes(
        &self,
        edit: &Edit,
        target: &ClusterShape,
    ) -> Vec<(GroupId, String)> {
        if let Some(earlier) = self.course(edit).earlier() {
            return notes(self.shape, target, earlier);
        }
        let Edit::Restore { groups, to } = edit else { return Vec::new() };
        let mut notes = super::releases::rollback_notes(self.cluster, self.shape, groups, *to);
        if self.shape.run_settings().strict
            && groups.is_empty()
            && let Some((group, _)) = notes.first()
        {
            let note = "Warning: the routes and groups of that release were not kept, so only the code goes back.";
            notes.push((group.clone(), note.to_owned()));
        }
        notes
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

/// Says what a return to an earlier shape does to each group.
fn notes(
    live: &ClusterShape,
    target: &ClusterShape,
    earlier: &release::Earlier,
) -> Vec<(GroupId, String)> {
    let mut notes = Vec::new();
    for group in target.groups().filter(|group| !group.spec.is_one_off()) {
        let name = &group.group;
        let has_other = |shape: &ClusterShape| {
            shape.group(name).is_none_or(|other| other.revision != group.revision)
        };
        let note = if has_other(live) {
            let revision = release::restored_revision(live, group).unwrap_or(group.revision);
            let number = live.origin().releases.number_of(name, revision, u64::MAX);
            let release = number
                .map_or("its previous release".to_owned(), |number| format!("release {number}"));
            format!(
                "It goes back to {release}.{}",
                super::releases::variables_note(live, name, &group.spec, number)
            )
        } else if has_other(&earlier.shape) && release::runs_at_deploy(target, name) {
            super::releases::JOB_STAYS.to_owned()
        } else if earlier
            .shape
            .group(name)
            .is_some_and(|old| old.spec.provider != group.spec.provider)
        {
            "Warning: it keeps its code, because that release ran on another provider.".to_owned()
        } else {
            continue;
        };
        notes.push((name.clone(), note));
    }
    if let Some(name) = release::loosened_login(target, &earlier.shape)
        && let Some((_, service)) = target.services().find(|(other, _)| *other == name)
    {
        notes.push((
            service.group.clone(),
            format!("Service `{name}` keeps its login; only `up` removes one."),
        ));
    }
    notes
}
