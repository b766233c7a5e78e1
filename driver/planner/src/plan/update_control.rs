//! Validates edits that pause, resume or roll back a rolling update.

use std::sync::Arc;

use driver_protocol::{Edit, Refusal, RefusalKind, refusal::refuse};
use reconciler_core::{
    desired::ClusterShape,
    fold::Fact,
    id::GroupId,
    observed::{RollbackUnavailable, Rollout},
    release::{going_back_together, jobs_released_with},
};

use crate::state::StateRef;

/// The facts with which `edit` pauses or resumes updates.
pub fn pauses(edit: &Edit) -> impl Iterator<Item = Fact> + '_ {
    let (groups, paused) = match edit {
        Edit::Pause { groups } => (groups.as_slice(), true),
        // A rollback also resumes a paused update.
        Edit::Resume { groups } | Edit::Rollback { groups } => (groups.as_slice(), false),
        Edit::None
        | Edit::Counts { .. }
        | Edit::File { .. }
        | Edit::Down
        | Edit::Stop { .. }
        | Edit::Start { .. }
        | Edit::Restart { .. }
        | Edit::Run { .. }
        | Edit::Restore { .. }
        | Edit::Recover { .. }
        | Edit::Remove { .. }
        | Edit::RollingRestart { .. }
        | Edit::Variables(_)
        | Edit::ClearExpiry { .. }
        | Edit::CancelDeferred
        | Edit::Hosts { .. }
        | Edit::Orphans { .. }
        | Edit::MoveVolume(_)
        | Edit::Migrate { .. } => (&[] as &[GroupId], false),
    };
    groups.iter().map(move |group| Fact::Paused(group.clone(), paused))
}

impl StateRef<'_> {
    /// Checks that each of `groups` has an update to pause or resume, and returns the live shape.
    pub(crate) fn may_pause(
        &self,
        groups: &[GroupId],
        paused: bool,
    ) -> Result<Arc<ClusterShape>, Refusal> {
        self.all_known(groups)?;
        for group in groups {
            let message = match self.cluster.rollout(group) {
                None => format!("`{group}` has no update in progress"),
                Some(rollout) if rollout.paused && paused => {
                    format!("the update of `{group}` is already paused")
                }
                Some(rollout) if !rollout.paused && !paused => {
                    format!("the update of `{group}` is not paused")
                }
                Some(_) => continue,
            };
            let hint = Some(self.updates());
            return Err(Refusal { hint, ..refuse(RefusalKind::Invalid, message) });
        }
        Ok(Arc::clone(self.shape))
    }

    /// Lists the updates in progress, for a hint.
    fn updates(&self) -> String {
        let describe = |(group, rollout): (&GroupId, &Rollout)| {
            format!("{group}{}", if rollout.paused { " (paused)" } else { "" })
        };
        let known: Vec<String> = self.cluster.rollouts().map(describe).collect();
        if known.is_empty() {
            return "no update is in progress; run `levelhead status` to see the groups".to_owned();
        }
        format!("updates in progress: {}", known.join(", "))
    }

    /// The live shape with `groups` at the revisions that they had before their updates. A
    /// scheduled job has no update, and can go back only with one that it was deployed with. With
    /// `atomic`, so can a group whose own update has finished.
    pub(crate) fn rolled_back(&self, groups: &[GroupId]) -> Result<ClusterShape, Refusal> {
        self.all_known(groups)?;
        let mut specs = Vec::new();
        let mut shape = ClusterShape::clone(self.shape);
        let updates = groups.iter().filter(|group| self.cluster.rollout(group).is_some());
        let mut jobs = going_back_together(self.cluster, self.shape);
        jobs.extend(updates.flat_map(|group| jobs_released_with(self.shape, group)));
        for group in groups {
            if let Some(job) = jobs.iter().find(|job| job.group == *group) {
                shape = shape.with_own(group, &job.policy.probes, &job.policy.hooks);
                specs.push((group.clone(), Arc::clone(&job.spec)));
                continue;
            }
            let (rollout, live) = (self.cluster.rollout(group), self.shape.group(group));
            let Some((rollout, live)) = rollout.zip(live) else {
                let message = format!("`{group}` has no update in progress to roll back");
                let hint = format!("to undo a finished update, run `levelhead rollback {group}`");
                return Err(Refusal { hint: Some(hint), ..refuse(RefusalKind::Invalid, message) });
            };
            let prior = rollout.rollback_target(live.revision).map_err(|none| {
                let message = format!("the update of `{group}` cannot be rolled back: {none}");
                let hint = "fix the group in the config file and apply it".to_owned();
                let hint = (none == RollbackUnavailable::NothingServed).then_some(hint);
                Refusal { hint, ..refuse(RefusalKind::Invalid, message) }
            })?;
            shape = shape.with_own(group, &prior.probes, &prior.hooks);
            specs.push((group.clone(), Arc::clone(&prior.spec)));
        }
        Ok(shape.with_specs(specs))
    }
}
