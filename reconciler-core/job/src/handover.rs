//! Decides when a rented machine passes to another attempt, in place of a destroy and a new rental.
//!
//! A completed trial gives it to the first one that waits. An attempt that a new run replaces gives it to
//! the next one of its slot. If anything would keep the heir from starting, the machine is destroyed as
//! usual, because it is billed meanwhile.

use alloc::{boxed::Box, collections::BTreeSet};

use super::{JobChange, JobDecision, chores::has_work, history::result_of};
use crate::{
    cost::Rate,
    desired::{ClusterShape, Location, RunNodeGroupSpec, UpdateMode},
    effect::NodeManagerCommand,
    hold::{HoldCode, forbids_everything},
    id::LogicalNodeId,
    observed::{ClusterState, DeleteReason, NodeRecord, NodeStage, ProviderMetadata, job::Release},
    reconcile::{
        dependencies,
        node::{decision::Decision, next_step::by_stage, run_state::is_behind},
    },
    time::Timestamp,
};

/// The handovers of one pass.
pub(super) struct Handovers<'a> {
    observed: &'a ClusterState,
    desired: &'a ClusterShape,
    now: Timestamp,
    /// The trials that have got a machine.
    heirs: BTreeSet<&'a LogicalNodeId>,
}

impl<'a> Handovers<'a> {
    pub(super) const fn new(
        observed: &'a ClusterState,
        desired: &'a ClusterShape,
        now: Timestamp,
    ) -> Self {
        Self { observed, desired, now, heirs: BTreeSet::new() }
    }

    /// Call it for a completed job whose machine is due to be released.
    pub(super) fn pass_on(&mut self, done: &NodeRecord) -> Option<JobDecision> {
        done.job()?.terms.at_once?;
        let wanted = self.accepting_group(done)?;
        let group = self.observed.group(&wanted.group)?;
        let heir = group.records().find(|trial| {
            self.is_waiting(trial, wanted)
                && !self.heirs.contains(&trial.slot)
                && trial.spec.has_same_machine(&done.spec)
                && trial.spec.location() == done.spec.location()
                && group.squatter(trial).is_none()
        })?;
        self.heirs.insert(&heir.slot);
        Some(JobDecision::new(done, JobChange::PassOn(heir.slot.clone())))
    }

    /// Decides an attempt of which only the destroy of its lease is left.
    pub(super) fn succeed(&self, old: &NodeRecord) -> Option<JobDecision> {
        let reason = old.deletion?.reason;
        let is_kept = old.job()?.kept_until.is_some_and(|until| until > self.now);
        let is_sound = matches!(reason, DeleteReason::Replaced | DeleteReason::Rerun) || is_kept;
        if !is_sound || !may_keep_machine(old, self.desired) || old.has_unfetched_outputs() {
            return None;
        }
        let step = by_stage(old, self.desired.uuid, self.now);
        if !matches!(step, Decision::Command(NodeManagerCommand::DestroyLease(_))) {
            return None;
        }
        if result_of(&old.slot, self.observed, self.desired).is_some() {
            return None;
        }
        let wanted = self.accepting_group(old)?;
        let next = self.desired.stamp(wanted, old.slot.clone(), old.born, old.next_ordinal());
        Some(JobDecision::new(old, JobChange::Succeed(Box::new(next))))
    }

    fn is_waiting(&self, trial: &NodeRecord, wanted: &RunNodeGroupSpec) -> bool {
        let index = trial.slot.index;
        matches!(trial.stage, NodeStage::New)
            && trial.is_live()
            && is_at_rest(trial)
            && trial.hold.is_none()
            && trial.backoff.not_before.is_none_or(|at| at <= self.now)
            && trial.revision == wanted.revision
            && !trial.spec.awaits_place()
            && index < wanted.count
            && !wanted.power.is_off(index)
            && result_of(&trial.slot, self.observed, self.desired).is_none()
    }

    /// The group of `giver`, if its machine works and the group could rent one like it now.
    fn accepting_group(&self, giver: &NodeRecord) -> Option<&'a RunNodeGroupSpec> {
        let Self { observed, desired, .. } = *self;
        let name = &giver.slot.group;
        let wanted = desired.group(name)?;
        let group = observed.group(name)?;
        let at_once = desired.settings(name)?.job.at_once;
        let budget = desired.budget();
        let location = Location::new(giver.spec.provider.clone(), None);
        let resting = group.records().filter(|trial| {
            trial.is_stranded() || (trial.is_machine_stopped() && !has_work(trial, desired))
        });
        let accepts = self.is_usable(giver)
            && group.hold().is_none()
            && observed.freeze(name, wanted.revision).is_none()
            && desired.schedule(name).is_none()
            && desired.placement().mark(&location).is_none()
            && at_once.is_none_or(|limit| {
                (group.owning() as usize).saturating_sub(resting.count()) <= limit as usize
            })
            && budget.expiry.exhausted_at.is_none()
            && budget.max_per_hour.is_none_or(|limit| Rate::committed(observed) <= limit)
            && dependencies::unmet(observed, desired, wanted, true).next().is_none();
        accepts.then_some(wanted)
    }

    fn is_usable(&self, giver: &NodeRecord) -> bool {
        let Some(job) = giver.job() else { return false };
        let ends_at = giver.stage.lease().and_then(|lease| {
            lease.handle.get(ProviderMetadata::ENDS_AT)?.parse().ok().map(Timestamp::from_millis)
        });
        // The heir probably needs as long as its predecessor.
        let needed_until = self.now.after(self.now.since(job.leased_at.unwrap_or(self.now)));
        let is_trusted = |code| !forbids_everything(code) && code != HoldCode::CleanupRefused;
        is_at_rest(giver)
            && giver.lease_has(ProviderMetadata::REUSABLE)
            && !giver.lease_has(ProviderMetadata::UNCLAIMED)
            && !giver.is_machine_stopped()
            && giver.missing_since.is_none()
            && giver.hold.as_ref().is_none_or(|hold| is_trusted(hold.code))
            && job.release == Release::No
            && job.setback.is_none()
            && ends_at.is_none_or(|at| at > needed_until)
    }
}

const fn is_at_rest(record: &NodeRecord) -> bool {
    !record.is_open() && record.retry.is_none() && record.second.is_none()
}

/// True if `desired` replaces `old` with a new run that asks for its machine.
pub fn may_keep_machine(old: &NodeRecord, desired: &ClusterShape) -> bool {
    let name = &old.slot.group;
    let (Some(wanted), Some(settings)) = (desired.wanted(&old.slot), desired.settings(name)) else {
        return false;
    };
    // Without `together`, such an update starts no node before the last old one is gone.
    let waits_for_peers = wanted.policy.update.mode == UpdateMode::Recreate
        && wanted.count > 1
        && !wanted.spec.is_together();
    (settings.job.release_after.is_some() || settings.job.at_once.is_some())
        && (old.revision != wanted.revision || is_behind(old, wanted))
        && old.has_machine()
        && !old.is_machine_stopped()
        && !waits_for_peers
        && !wanted.power.is_off(old.slot.index)
        && !desired.placement().places(name, &wanted.spec)
        && wanted.spec.has_same_machine(&old.spec)
}
