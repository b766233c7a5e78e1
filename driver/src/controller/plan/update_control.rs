//! What is done to an update that is under way: paused, let go on, taken back by an operator or, when it failed, by
//! the driver itself under a plan of its own (D4, D10).

use std::sync::Arc;

use reconciler_core::{
    desired::ClusterShape,
    fold::Fact,
    id::GroupId,
    observed::{RollbackUnavailable, Rollout},
};

use crate::{
    controller::state::StateRef,
    view::{Edit, Refusal, RefusalKind, refusal::refuse},
};

/// What an edit does to updates beside the shape.
pub(crate) fn pauses(edit: &Edit) -> impl Iterator<Item = Fact> + '_ {
    let (groups, paused) = match edit {
        Edit::Pause { groups } => (groups.as_slice(), true),
        // What goes back goes on.
        Edit::Resume { groups } | Edit::Rollback { groups } => (groups.as_slice(), false),
        Edit::None
        | Edit::Counts { .. }
        | Edit::File { .. }
        | Edit::Down
        | Edit::Stop { .. }
        | Edit::Start { .. }
        | Edit::Restart { .. }
        | Edit::Run { .. }
        | Edit::Recover { .. }
        | Edit::Remove { .. } => (&[] as &[GroupId], false),
    };
    groups.iter().map(move |group| Fact::Paused(group.clone(), paused))
}

impl StateRef<'_> {
    /// The shape of a pause, which is the live one; refuses to pause what is not under way, or is so already.
    pub(crate) fn may_pause(
        &self,
        groups: &[GroupId],
        paused: bool,
    ) -> Result<Arc<ClusterShape>, Refusal> {
        self.all_known(groups)?;
        for group in groups {
            let message = match self.cluster.rollout(group) {
                None => format!("there is no update of `{group}` under way"),
                Some(rollout) if rollout.paused && paused => {
                    format!("the update of `{group}` is paused already")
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

    /// Which updates are under way, and which of them are paused.
    fn updates(&self) -> String {
        let told = |(group, rollout): (&GroupId, &Rollout)| {
            format!("{group}{}", if rollout.paused { " (paused)" } else { "" })
        };
        let known: Vec<String> = self.cluster.rollouts().map(told).collect();
        if known.is_empty() {
            return "no update is under way; `levelhead status` says how the groups stand"
                .to_owned();
        }
        format!("updates are under way of: {}", known.join(", "))
    }

    /// The live shape with `groups` at what served before their updates.
    pub(crate) fn rolled_back(&self, groups: &[GroupId]) -> Result<ClusterShape, Refusal> {
        self.all_known(groups)?;
        let mut specs = Vec::new();
        let mut shape = ClusterShape::clone(self.shape);
        for group in groups {
            let (rollout, live) = (self.cluster.rollout(group), self.shape.group(group));
            let Some((rollout, live)) = rollout.zip(live) else {
                let message = format!("there is no update of `{group}` under way to take back");
                let hint =
                    "to undo one that is over, put the old file back and apply it".to_owned();
                return Err(Refusal { hint: Some(hint), ..refuse(RefusalKind::Invalid, message) });
            };
            let prior = rollout.rollback_target(live.revision).map_err(|none| {
                let message = format!("the update of `{group}` cannot be taken back: {none}");
                let hint = "declare in the file what is to run, and apply it".to_owned();
                let hint = (none == RollbackUnavailable::NothingServed).then_some(hint);
                Refusal { hint, ..refuse(RefusalKind::Invalid, message) }
            })?;
            shape = shape.with_own(group, &prior.probes, &prior.hooks);
            specs.push((group.clone(), Arc::clone(&prior.spec)));
        }
        Ok(shape.with_specs(specs))
    }
}
