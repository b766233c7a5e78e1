//! Folds the reachability of sites, and leaves attempts behind on unreachable ones.

use crate::{
    desired::{ClusterShape, GroupKind, VolumeSpec},
    effect::OwnedLease,
    fold::{EventKind, StepEnd, Verdict, observation::listing::ListingContext},
    hold::HoldCode,
    id::{LogicalNodeId, ProviderName, ResourceId},
    observed::{
        AttemptSide, ClusterState, DeleteReason, Deletion, NodeRecord, NodeStage, Outage, Outages,
        SurgeAttempt,
    },
    redact::Redacted,
    resource::{ResourceFact, ResourceState},
    time::Timestamp,
};
use alloc::{boxed::Box, collections::BTreeMap, format, string::String, sync::Arc, vec::Vec};
use reconciler_node::{
    fold::{failure::classify, node_update::NodeUpdate},
    record::job::Release,
};

impl ClusterState {
    /// Records which sites of `provider` are `unreachable`, and why. All its other sites are
    /// reachable. Returns the slots whose record changed.
    pub fn fold_sites(
        &mut self,
        provider: &ProviderName,
        unreachable: BTreeMap<String, Redacted>,
        now: Timestamp,
    ) -> Vec<LogicalNodeId> {
        let known = self.outages();
        let outage = |(site, why): (String, Redacted)| {
            let since = known.get(&(provider, site.as_str())).map_or(now, |it| it.since.min(now));
            (site, Outage::new(since, why))
        };
        let sites: BTreeMap<_, _> = unreachable.into_iter().map(outage).collect();
        Arc::make_mut(&mut self.outages).insert(provider.clone(), sites);
        let mut slots = self.slots_where(|one| one.spec.provider == *provider);
        slots.retain(|slot| self.follow_outages(slot, now));
        self.reset_breakers(now);
        slots
    }

    /// Forgets every attempt on a site that will never return. Returns the slots that had one.
    pub fn forget_site(
        &mut self,
        provider: &ProviderName,
        site: &str,
        now: Timestamp,
    ) -> Vec<LogicalNodeId> {
        let is_there = |one: &NodeRecord| {
            one.is_on(provider, site) && !one.is_destroyed() && !one.is_released()
        };
        let slots = self.slots_where(is_there);
        for slot in &slots {
            let may_have_finished = self.record(slot).is_some_and(|job| {
                is_there(job)
                    && job.policy.kind == GroupKind::Job
                    && job.is_live()
                    && job.may_run()
                    && !(job.is_completed() || job.is_resumable())
            });
            for side in [AttemptSide::Present, AttemptSide::Second] {
                if self.record(slot).and_then(|record| record.side(side)).is_some_and(is_there) {
                    let _applied = self.leave_behind(slot, side, now);
                }
            }
            let _applied = self.with_current(slot, now, |f| {
                f.record.left_behind.retain(|old| !is_there(old));
                if may_have_finished {
                    let message =
                        format!("it had started on host {site}, and may have finished there");
                    classify::hold(f, HoldCode::ExitUnknown, &Redacted::new(&message));
                }
                Verdict::Applied
            });
        }
        slots
    }

    /// Gives up the lease of the completed job in `slot`, and keeps its result.
    #[doc(hidden)]
    pub fn keep_result(&mut self, slot: &LogicalNodeId, now: Timestamp) {
        let _applied = self.with_current(slot, now, |f| {
            f.record.outage = None;
            f.record.job_mut().release = Release::Done;
            Verdict::Applied
        });
    }

    /// Forgets the volumes on a site that will never return. Those that `shape` still has a use for are lost.
    #[doc(hidden)]
    pub fn forget_volumes(
        &mut self,
        shape: &ClusterShape,
        provider: &ProviderName,
        site: &str,
        now: Timestamp,
    ) {
        let is_there =
            |it: &VolumeSpec| it.provider == *provider && it.site.as_deref() == Some(site);
        let there = self.resources().filter(|it| it.spec.as_volume().is_some_and(is_there));
        // After a rollback, a group can mount a volume that is not declared.
        let is_mounted = |id| shape.groups().any(|group| group.spec.resources().contains(id));
        let ids: Vec<_> = there.map(|record| record.id.clone()).collect();
        for id in &ids {
            let is_needed = shape.resources().contains_key(id) || is_mounted(id);
            let fact = if is_needed { ResourceFact::HostLost } else { ResourceFact::GivenUp };
            self.fold_resource(id, fact, now);
        }
    }

    /// Forgets the volume `id`, which a release has just removed, if it was lost with a forgotten site.
    /// It was still declared when that site was forgotten, for the case that the release failed.
    #[doc(hidden)]
    pub fn forget_if_lost(&mut self, id: &ResourceId, now: Timestamp) {
        let Some(record) = self.resource(id) else { return };
        let site = record.spec.as_volume().and_then(|volume| volume.site.as_deref());
        let expulsion = site.and_then(|site| self.run_record().expelled.of(site));

        if record.state == ResourceState::Lost && expulsion.is_some_and(|host| host.is_forgotten) {
            self.fold_resource(id, ResourceFact::GivenUp, now);
        }
    }

    /// The slots that have a matching attempt, including those that were left behind.
    fn slots_where(&self, matches: impl Fn(&NodeRecord) -> bool) -> Vec<LogicalNodeId> {
        let records = self.groups().flat_map(|(_, group)| group.records());
        let found = records.filter(|it| it.attempts().chain(it.left_behind()).any(&matches));
        found.map(|record| record.slot.clone()).collect()
    }

    /// Brings the outages in a slot's record up to date, and starts the cleanup of an attempt whose
    /// site is back. Returns true if anything changed.
    pub(crate) fn follow_outages(&mut self, slot: &LogicalNodeId, now: Timestamp) -> bool {
        let Some(record) = self.record(slot) else { return false };
        let attempts = || record.attempts().chain(record.left_behind());
        if !attempts().any(|one| is_stale(one, &self.outages)) && next_to_clean(record).is_none() {
            return false;
        }
        let outages = Arc::clone(&self.outages);
        for side in [AttemptSide::Present, AttemptSide::Second] {
            let _stale_without_second = self.with_side(slot, side, now, |f| {
                if is_stale(f.record, &outages) {
                    release_stalled(f);
                    set_outage(f.record, &outages, now);
                }
                Verdict::Applied
            });
        }
        let verdict = self.with_current(slot, now, |f| {
            for old in f.record.left_behind.iter_mut().filter(|old| is_stale(old, &outages)) {
                set_outage(old, &outages, now);
            }
            if let Some(at) = next_to_clean(f.record) {
                let mut old = f.record.left_behind.remove(at);
                let lease = old.stage.lease().map(|it| it.id.as_str().into()).unwrap_or_default();
                let event = Box::new(EventKind::CameBack(lease));
                f.emit(EventKind::Beside(old.attempt.ordinal, event));
                if old.attempt == f.record.attempt {
                    // It has no successor yet, and a slot's two attempts must have different ids.
                    f.record.deletion = old.deletion;
                    f.enter(old.stage);
                } else {
                    // Its successor owns the slot's results. Its own files stay in the host's slot data.
                    old.job = None;
                    f.record.second = Some(Box::new(SurgeAttempt::new(old)));
                }
            }
            Verdict::Applied
        });
        verdict == Verdict::Applied
    }

    pub(crate) fn has_outage(&self, slot: &LogicalNodeId, side: AttemptSide) -> bool {
        self.record(slot).and_then(|record| record.side(side)?.outage()).is_some()
    }

    /// Ends the attempt on `side` without its site. It is destroyed when the site returns.
    pub(crate) fn leave_behind(
        &mut self,
        slot: &LogicalNodeId,
        side: AttemptSide,
        now: Timestamp,
    ) -> Verdict {
        let mut old = None;
        let verdict = self.with_side(slot, side, now, |f| {
            old = end_without_site(f);
            Verdict::Applied
        });
        let _same = self.with_current(slot, now, |f| {
            f.record.left_behind.extend(old);
            Verdict::Applied
        });
        verdict
    }

    /// Settles the attempts that were left behind while the outcome of their creation was unknown,
    /// by the first listing after their site returned.
    pub(crate) fn find_left_behind(
        &mut self,
        round: &ListingContext,
        owned: &[OwnedLease],
        now: Timestamp,
    ) {
        if !self.knows_sites_of(&round.provider) {
            return;
        }
        let is_open = |old: &NodeRecord| {
            let is_back = old.outage.is_none() && old.since < round.asked_at;
            old.spec.provider == round.provider && is_back && old.stage.lease().is_none()
        };
        let records = self.groups().flat_map(|(_, group)| group.records());
        let open = records.filter(|record| record.left_behind.iter().any(is_open));
        for slot in open.map(|record| record.slot.clone()).collect::<Vec<_>>() {
            let _applied = self.with_current(&slot, now, |f| {
                for old in f.record.left_behind.iter_mut().filter(|old| is_open(old)) {
                    if let Some(found) = owned.iter().find(|it| it.attempt == old.attempt.uuid) {
                        let lease = found.lease.clone();
                        old.stage =
                            NodeStage::LeaseCreated { lease, endpoint: None, probe_at: None };
                    }
                }
                f.record.left_behind.retain(|old| !is_open(old));
                Verdict::Applied
            });
            self.follow_outages(&slot, now);
        }
    }
}

/// The reported outage of the attempt's site.
fn reported<'a>(record: &NodeRecord, outages: &'a Outages) -> Option<&'a Outage> {
    if record.is_destroyed() || record.is_released() {
        return None;
    }
    outages.get(&record.spec.provider)?.get(record.spec.site()?)
}

fn is_stale(record: &NodeRecord, outages: &Outages) -> bool {
    outages.contains_key(&record.spec.provider) && record.outage() != reported(record, outages)
}

/// The index of an attempt that was left behind and can be destroyed now.
fn next_to_clean(record: &NodeRecord) -> Option<usize> {
    let is_due = |old: &NodeRecord| old.outage.is_none() && old.stage.lease().is_some();
    record.left_behind.iter().position(is_due).filter(|_| record.second.is_none())
}

/// Ends a hold on a step that keeps failing, since the outage explains it.
fn release_stalled(f: &mut NodeUpdate<'_>) {
    if let Some(code) = f.record.stalled().map(|hold| hold.code) {
        f.record.hold = None;
        f.emit(EventKind::Released(code));
    }
}

/// Updates the outage. Failed tries and timeouts start again, because the site caused them.
fn set_outage(record: &mut NodeRecord, outages: &Outages, now: Timestamp) {
    record.outage = reported(record, outages).cloned().map(Box::new);
    (record.retry, record.missing_since, record.suspect_since) = (None, None, None);
    if let Some(open) = &mut record.ambiguity {
        (open.looks, open.look_at) = (0, now);
    }
    if !record.stage.is_ready() {
        record.since = now;
    }
}

/// Marks the attempt as destroyed. Returns a copy to clean up later, if it may have a lease.
fn end_without_site(f: &mut NodeUpdate<'_>) -> Option<NodeRecord> {
    let (now, may_own) = (f.now, f.record.may_own());
    let was_working = f.record.is_live() && f.record.may_run() && !f.record.is_completed();
    let site = f.record.spec.site().unwrap_or_default();
    let message = Redacted::new(&format!("left behind on unreachable host {site}"));
    f.settle(StepEnd::Ambiguous, message.clone());
    release_stalled(f);
    (f.record.pending, f.record.ambiguity, f.record.retry) = (None, None, None);
    let mut old = f.record.clone();
    (old.second, old.hold, old.left_behind) = (None, None, Vec::new());
    (old.due, old.settled, old.counted) = (None, false, 0);
    if old.stage.lease().is_none() {
        old.stage = NodeStage::New;
    }
    if old.deletion.is_none() && may_own {
        f.emit(EventKind::Failure { command: None, message: message.clone() });
    }
    if was_working && f.record.counts_whole_run() {
        classify::charge_loss(f, message);
    }
    old.deletion.get_or_insert(Deletion { reason: DeleteReason::Superseded, since: now });
    f.record.served |= matches!(f.record.stage, NodeStage::Dormant { completed: None, .. });
    (f.record.deletion, f.record.outage) = (None, None);
    // The successor of a workload that failed is a restart, wherever it runs.
    let has_run = f.record.next_session.get() > 1;
    let failure = if let NodeStage::Failed { failure, .. } = &f.record.stage {
        has_run.then(|| failure.clone())
    } else {
        None
    };
    f.enter(NodeStage::Destroyed { at: now, failure });
    may_own.then_some(old)
}
