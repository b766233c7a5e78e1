//! Moves the lease of a rented machine from one attempt to another.
//!
//! Both records change in one fold, and so in one commit. The provider learns of it afterwards, through
//! a chore. Until then it lists the machine under the earlier attempt.

use crate::{
    desired::LogicalNodeSpec,
    effect::{OwnedLease, WorkloadState},
    fold::{Transition, Verdict},
    id::{AttemptId, LogicalNodeId, ProviderName},
    observed::{ClusterState, LeaseFacts, NodeRecord, NodeStage, ProviderMetadata},
    time::Timestamp,
};
use alloc::{collections::BTreeMap, vec::Vec};
use reconciler_node::{
    fold::{advance::advance, node_update::NodeUpdate, stages},
    record::job::Release,
};

/// A machine between two attempts.
struct Machine {
    lease: LeaseFacts,
    destroys_at: Option<Timestamp>,
}

impl ClusterState {
    fn machine_of(&self, slot: &LogicalNodeId, attempt: AttemptId) -> Option<Machine> {
        let record = self.record(slot).filter(|record| record.attempt == attempt)?;
        if record.is_released() || record.is_open() {
            return None;
        }
        let destroys_at = record.job()?.destroys_at;
        Some(Machine { lease: record.stage.lease()?.clone(), destroys_at })
    }

    /// Gives the machine of a completed trial to `heir`, which has no lease yet.
    pub(super) fn pass_on(
        &mut self,
        slot: &LogicalNodeId,
        attempt: AttemptId,
        heir: &LogicalNodeId,
        now: Timestamp,
    ) -> Verdict {
        let is_new = |record: &NodeRecord| matches!(record.stage, NodeStage::New);
        let Some(machine) = self.machine_of(slot, attempt) else { return Verdict::Stale };
        if !self.record(heir).is_some_and(|record| is_new(record)) {
            return Verdict::Stale;
        }
        let _applied = self.with(slot, attempt, now, |f| {
            f.record.job_mut().release = Release::Due;
            stages::lease_gone(f, f.record.stage.clone());
            Verdict::Applied
        });
        self.with_current(heir, now, |f| inherit(f, machine))
    }

    /// Ends an attempt that is being deleted, and begins `next` on its machine.
    pub(super) fn succeed(
        &mut self,
        slot: &LogicalNodeId,
        attempt: AttemptId,
        next: LogicalNodeSpec,
        now: Timestamp,
    ) -> Verdict {
        let Some(machine) = self.machine_of(slot, attempt) else { return Verdict::Stale };
        let ended = self.with(slot, attempt, now, |f| {
            if f.record.deletion.is_none() {
                return Verdict::Stale;
            }
            stages::lease_gone(f, f.record.stage.clone());
            advance(f, &Transition::MarkDestroyed)
        });
        if ended != Verdict::Applied {
            return ended;
        }
        let _applied = self.restart(slot, next, now);
        self.with_current(slot, now, |f| inherit(f, machine))
    }

    /// Names the attempt that has each listed machine now. What the listing says of the workload
    /// of an earlier attempt is dropped.
    pub(super) fn follow_handovers(&self, provider: &ProviderName, owned: &mut [OwnedLease]) {
        if !self.prices().providers.contains_key(provider) {
            return;
        }
        let records = self.groups().flat_map(|(_, group)| group.records());
        let heirs: Vec<_> = records
            .flat_map(|record| record.attempts())
            .filter(|one| one.spec.provider == *provider && one.may_own())
            .filter(|one| one.job().is_some_and(|job| job.is_inherited))
            .collect();
        let heirs: BTreeMap<_, _> =
            heirs.into_iter().filter_map(|heir| Some((&heir.stage.lease()?.id, heir))).collect();
        for listed in owned {
            let Some(heir) = heirs.get(&listed.lease.id) else { continue };
            if heir.attempt.uuid == listed.attempt || self.has_created(listed) {
                continue;
            }
            listed.slot = heir.slot.clone();
            listed.attempt = heir.attempt.uuid;
            listed.revision = None;
            listed.endpoint = None;
            if listed.lease.handle.get(ProviderMetadata::LOST).is_none() {
                listed.workload = WorkloadState::Unknown;
            }
        }
    }

    /// True if the attempt of `listed` may own it. A provider may give a new machine the id of one that vanished.
    fn has_created(&self, listed: &OwnedLease) -> bool {
        let mut attempts =
            self.record(&listed.slot).into_iter().flat_map(|record| record.attempts());
        attempts.any(|one| one.attempt.uuid == listed.attempt && one.may_own())
    }
}

fn inherit(f: &mut NodeUpdate<'_>, Machine { mut lease, destroys_at }: Machine) -> Verdict {
    let job = f.record.job_mut();
    job.is_inherited = true;
    job.destroys_at = destroys_at;
    lease.handle = lease.handle.with_mark(ProviderMetadata::UNCLAIMED, true);
    f.record.backoff.not_before = None;
    f.enter(NodeStage::LeaseCreated { lease, endpoint: None, probe_at: None });
    Verdict::Applied
}
