//! What is done to an update that is under way: paused, let go on, taken back by an operator or, when it failed, by
//! the driver itself under a plan of its own (D4, D10).

use std::sync::Arc;

use checkpoint::store::Commit;
use reconciler_core::{
    desired::ClusterShape,
    fold::Fact,
    hold::HoldCode,
    id::GroupId,
    observed::{RollbackUnavailable, Rollout},
    reconcile::RolloutChange,
    redact::Redacted,
    time::Timestamp,
};

use crate::{
    controller::{pass::Tally, state::Controller},
    runtime::event_loop::EventLoop,
    view::{
        Edit, Refusal, RefusalKind,
        refusal::refuse,
        requester::{Frontend, Requester},
    },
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

impl Controller {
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
        Ok(Arc::clone(&self.shape))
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

    /// Pauses updates, or lets them go on, as a confirmed edit says.
    pub(crate) fn pause(&mut self, edit: &Edit, now: Timestamp, commit: &mut Commit) {
        let mut changed = false;
        for fact in pauses(edit) {
            changed |= self.fold(fact, now);
        }
        if changed {
            // The pause is durable before anyone is told of it; the slots that it marked are the next pass's.
            self.journal_changes(&[], now, commit, &mut Tally::default());
        }
    }

    /// The live shape with `groups` at what served before their updates.
    pub(crate) fn rolled_back(&self, groups: &[GroupId]) -> Result<ClusterShape, Refusal> {
        self.all_known(groups)?;
        let mut specs = Vec::new();
        let mut shape = ClusterShape::clone(&self.shape);
        for group in groups {
            let (rollout, live) = (self.cluster.rollout(group), self.shape.group(group));
            let Some((rollout, live)) = rollout.zip(live) else {
                let message = format!("there is no update of `{group}` under way to take back");
                let hint =
                    "to undo one that is over, put the old file back and apply it".to_owned();
                return Err(Refusal { hint: Some(hint), ..refuse(RefusalKind::Invalid, message) });
            };
            let prior = rollout.way_back(live.revision).map_err(|none| {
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

    /// Takes back updates that failed, each for its reason, under a plan of its own; the answer is to be journaled.
    ///
    /// Until that is durable the update is as failed as before, so a driver that dies in between does it again.
    pub(crate) fn revert(
        &mut self,
        failed: &[(GroupId, Redacted)],
        now: Timestamp,
    ) -> Result<Commit, Refusal> {
        let told = failed.iter().map(|(group, text)| format!("in {group} {text}"));
        let who = format!("the driver, because {}", told.collect::<Vec<_>>().join("; "));
        let groups = failed.iter().map(|(group, _)| group.clone()).collect();
        let source = Requester { face: Frontend::Driver, who, typed: None };
        let mut commit = self.confirm_own(&Edit::Rollback { groups }, &source, now)?.commit;
        self.note_failed_updates(failed, &mut commit);
        Ok(commit)
    }
}

impl EventLoop {
    /// Takes back updates that failed; one that cannot be taken back is held as it stands.
    pub(crate) fn take_back(&mut self, failed: Vec<(GroupId, Redacted)>) {
        if failed.is_empty() {
            return;
        }
        let now = self.now();
        match self.state.revert(&failed, now) {
            Ok(commit) => drop(self.submit(commit)),
            Err(refusal) => {
                let text =
                    format!("the update failed, and cannot be taken back: {}", refusal.message);
                let text = Redacted::new(&text);
                for (group, _) in failed {
                    let change =
                        RolloutChange::Fail { code: HoldCode::UpdateStalled, text: text.clone() };
                    self.facts.push(Fact::Rollout { group, change });
                }
            }
        }
    }
}
