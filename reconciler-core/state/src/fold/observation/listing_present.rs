//! Folds the leases that a listing shows: those of recorded attempts, and orphans.
//!
//! `listing` handles missing leases, and `circuit_breaker` handles too many failures at once.

use crate::{
    effect::{ActionKind, HookSight, Inspection, OwnedLease, WorkloadState},
    fold::{
        EventKind, Verdict,
        failure::circuit_breaker::{Signals, shows_exit, suspect},
        observation::listing::ListingContext,
    },
    hold::{HoldCode, forbids_everything},
    id::{AttemptId, GroupId, LogicalNodeId, ProviderName},
    observed::{ClusterState, GroupState, NodeRecord, NodeStage, ProviderMetadata},
    redact::{Redacted, identifier},
    time::{Millis, Timestamp},
};
use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    vec::Vec,
};
use reconciler_node::{
    fold::{failure::classify, observation::inspection::fold_inspection, probe::listed_unready},
    record::job::Release,
};

/// An attempt to hold as a duplicate, with the hold's text, or to release (`None`).
type Duplicate = (LogicalNodeId, AttemptId, Option<Redacted>);

impl ClusterState {
    /// Returns true if a lease was skipped, because the listing is too old to tell whether it is an orphan.
    pub(crate) fn fold_present_leases(
        &mut self,
        round: &ListingContext,
        owned: Vec<OwnedLease>,
        complete: bool,
        now: Timestamp,
    ) -> bool {
        let mut has_skipped = false;
        let needs_check = self.groups_with_mass_exit(round, &owned, now);
        let mut orphans: BTreeMap<GroupId, Vec<OwnedLease>> = BTreeMap::new();
        for lease in owned {
            let record = self.record(&lease.slot).cloned();
            let attempts = || record.iter().flat_map(|record| record.attempts());
            let shown = attempts().find(|one| accounts_for(one, &lease));
            match shown.filter(|one| may_be_listed_by(one, &round.provider, &lease)) {
                // Only the attempt's own provider reports on it.
                Some(one) if one.spec.provider != round.provider => {}
                Some(one) => {
                    let suspected = needs_check.contains(&lease.slot.group);
                    let has_files = lease.lease.handle.has_files();
                    self.fold_host_restarts(one, &lease, round.asked_at, now);
                    self.note_unready(one, &lease, round.asked_at, now);
                    self.seen(one, lease, round, suspected, now);
                    self.release_again(one, round, now);
                    if has_files {
                        self.note_files(one, now);
                    }
                }
                None if record
                    .iter()
                    .flat_map(|record| record.left_behind())
                    .any(|old| old.attempt.uuid == lease.attempt) => {}
                // A listing that predates a record change cannot reveal a new orphan. Known orphans
                // stay.
                None if !self.is_known_orphan(&round.provider, &lease)
                    && (attempts().any(|one| one.since >= round.asked_at)
                        || self.reaped_since(&lease.slot.group, round.asked_at)) =>
                {
                    has_skipped = true;
                }
                None => {
                    orphans.entry(lease.slot.group.clone()).or_default().push(lease);
                }
            }
        }
        self.record_orphans(&round.provider, orphans, complete);
        self.note_sightings(round, complete);
        self.hold_duplicates(&round.provider, now);
        has_skipped
    }

    /// True if `lease` proves that its attempt exists. A copy of a lease does not.
    pub(crate) fn shows_attempt(&self, lease: &OwnedLease) -> bool {
        let knows = |record: &NodeRecord| record.attempts().any(|one| accounts_for(one, lease));
        !lease.site.unproven || self.record(&lease.slot).is_some_and(|record| knows(record))
    }

    /// Turns `look` into `Absent` if it found an orphan of another revision. An inspection goes by
    /// id alone, so it can find a resource that this attempt did not create.
    pub(crate) fn own_inspection(
        &self,
        slot: &LogicalNodeId,
        attempt: AttemptId,
        inspection: Inspection,
    ) -> Inspection {
        let Inspection::Present { lease, .. } = &inspection else { return inspection };
        let mut orphans = self.group(&slot.group).into_iter().flat_map(|group| group.orphans());
        let shown =
            orphans.find(|(_, one)| one.attempt == attempt.uuid && one.lease.id == lease.id);
        let other = shown.is_some_and(|(_, orphan)| {
            let record = self.record(slot).and_then(|record| record.of_attempt(attempt));
            record.is_some_and(|one| {
                one.stage.lease().is_none() && orphan.is_other_than(one.revision)
            })
        });
        if other { Inspection::Absent } else { inspection }
    }

    /// True if `lease` is already a known orphan at `provider`.
    fn is_known_orphan(&self, provider: &ProviderName, lease: &OwnedLease) -> bool {
        let known = self.group(&lease.slot.group).and_then(|group| group.orphans.get(provider));
        known.into_iter().flatten().any(|one| is_same(one, lease))
    }

    /// The groups in which the listing shows too many exits at once to act on them.
    fn groups_with_mass_exit(
        &mut self,
        round: &ListingContext,
        owned: &[OwnedLease],
        now: Timestamp,
    ) -> BTreeSet<GroupId> {
        let mut ended: BTreeMap<GroupId, Signals> = BTreeMap::new();
        for lease in owned {
            let attempts = self.record(&lease.slot).into_iter().flat_map(|r| r.attempts());
            let Some(record) = attempts.into_iter().find(|one| accounts_for(one, lease)) else {
                continue;
            };
            if record.spec.provider != round.provider || !shows_exit(record, lease, round.asked_at)
            {
                continue;
            }
            let known = self.group(&lease.slot.group).map_or(0, |group| group.len());
            let known = u32::try_from(known).unwrap_or(u32::MAX);
            let limit = record.policy.mass_max(known);
            let signals = ended.entry(lease.slot.group.clone());
            let signals = signals.or_insert(Signals { count: 0, known, limit });
            signals.count = signals.count.saturating_add(1);
        }
        let is_rejected = |(group, signals): &(GroupId, Signals)| {
            !self.accept_signals(group, signals, &round.provider, now)
        };
        ended.into_iter().filter(is_rejected).map(|(group, _)| group).collect()
    }

    /// Folds a listed lease of a recorded attempt. `suspected` is true if a listed exit needs
    /// confirmation.
    fn seen(
        &mut self,
        record: &NodeRecord,
        lease: OwnedLease,
        round: &ListingContext,
        suspected: bool,
        now: Timestamp,
    ) {
        let newer = lease.fence > round.fence;
        // A record change after the listing was requested is newer than the listing.
        let fresh = record.changed_at() < round.asked_at;
        // A lease that was thought to be gone or never created is adopted.
        let late = record.ambiguity.is_some() || fresh;
        let adopts = record.stage.lease().is_none() && record.pending.is_none() && late;
        let ended = matches!(lease.workload, WorkloadState::Exited { .. } | WorkloadState::Absent);
        let ended = ended && fresh;
        let suspected = suspected && shows_exit(record, &lease, round.asked_at);
        let cleared = record.missing_since.or(record.suspect_since).is_some();
        let runs = matches!(lease.workload, WorkloadState::Running { .. });
        let cleared_by_run = runs && fresh && record.suspect_since.is_some() && !record.is_open();
        if !newer && !adopts && !ended && !cleared {
            return;
        }
        let _applied = self.with(&lease.slot.clone(), record.attempt, now, |f| {
            if newer && f.record.blocking_hold().is_none() {
                let text = Redacted::new("a newer driver than this one has created its lease");
                classify::hold(f, HoldCode::NewerFence, &text);
                return Verdict::Applied;
            }
            let workload = if !suspected && (ended || cleared_by_run || adopts) {
                lease.workload
            } else {
                WorkloadState::Unknown
            };
            if let Some(ActionKind::Hook(_)) = f.record.under_way() {
                // A listing says nothing about hooks, so wait for the inspection by id.
                return Verdict::Unchanged;
            }
            let (hook, endpoint) = (HookSight::Untold, lease.endpoint);
            let inspection = Inspection::Present { lease: lease.lease, endpoint, workload, hook };
            let seen = fold_inspection(f, inspection, Millis::ZERO);
            if suspected && suspect(f) == Verdict::Applied { Verdict::Applied } else { seen }
        });
    }

    /// Repeats the release of a completed job whose machine is listed again, as after a late create.
    fn release_again(&mut self, record: &NodeRecord, round: &ListingContext, now: Timestamp) {
        let job = record.job().filter(|_| record.is_released() && record.is_completed());
        if job.is_some_and(|job| round.asked_at.since(job.switched_at) > round.grace) {
            let _due = self.with(&record.slot, record.attempt, now, |f| {
                f.record.job_mut().release = Release::Due;
                Verdict::Applied
            });
        }
    }

    fn note_unready(
        &mut self,
        record: &NodeRecord,
        listed: &OwnedLease,
        asked_at: Timestamp,
        now: Timestamp,
    ) {
        let is_unready = listed.lease.handle.get(ProviderMetadata::UNREADY).is_some();
        if is_unready && record.is_live() && !record.is_open() {
            let _noted =
                self.with(&record.slot, record.attempt, now, |f| listed_unready(f, asked_at));
        }
    }

    /// Records that the data directory of `record` has files, which a surge would leave behind.
    fn note_files(&mut self, record: &NodeRecord, now: Timestamp) {
        if record.is_open() || record.stage.lease().is_none_or(|lease| lease.handle.has_files()) {
            return;
        }
        let _noted = self.with(&record.slot, record.attempt, now, |f| {
            let Some(lease) = f.record.stage.lease_mut() else { return Verdict::Unchanged };
            lease.handle = lease.handle.with_files();
            Verdict::Applied
        });
    }

    /// Restores previously reported orphans, for a caller that decides without a fresh listing.
    pub fn recall_orphans(
        &mut self,
        orphans: impl IntoIterator<Item = (ProviderName, OwnedLease)>,
    ) {
        for (provider, owned) in orphans {
            if let Some(state) = self.group_mut(&owned.slot.group) {
                state.orphans.entry(provider).or_default().push(owned);
            }
        }
    }

    fn record_orphans(
        &mut self,
        provider: &ProviderName,
        mut found: BTreeMap<GroupId, Vec<OwnedLease>>,
        complete: bool,
    ) {
        let known = self.groups().map(|(group, _)| group);
        let groups: BTreeSet<GroupId> = known.chain(found.keys()).cloned().collect();
        for group in groups {
            let mut listed = found.remove(&group).unwrap_or_default();
            let before = self.group(&group).and_then(|g| g.orphans.get(provider)).cloned();
            if !complete {
                // An orphan that a partial listing omits may still exist.
                let is_adopted = |orphan: &OwnedLease| {
                    let mut attempts =
                        self.record(&orphan.slot).into_iter().flat_map(|it| it.attempts());
                    attempts.any(|one| {
                        one.spec.provider == *provider
                            && one.stage.lease().is_some()
                            && accounts_for(one, orphan)
                    })
                };
                let hidden = before
                    .iter()
                    .flatten()
                    .filter(|old| !listed.iter().any(|one| is_same(one, old)) && !is_adopted(old));
                listed.extend(hidden.cloned().collect::<Vec<_>>());
            }
            let gone = before.as_ref().is_some_and(|b| !b.is_empty());
            if listed.is_empty() && !gone {
                continue;
            }
            if before.as_ref() == Some(&listed) {
                continue;
            }
            for orphan in &listed {
                if !before.iter().flatten().any(|known| is_same(known, orphan)) {
                    let event = EventKind::Orphan(provider.clone(), orphan.description());
                    self.emit(&orphan.slot, event);
                }
            }
            for gone in before.into_iter().flatten() {
                if !listed.iter().any(|one| is_same(one, &gone)) {
                    let lease = identifier(gone.lease.id.as_str());
                    self.emit(&gone.slot, EventKind::OrphanGone(provider.clone(), lease));
                }
            }
            let Some(state) = self.group_mut(&group) else { continue };
            if listed.is_empty() {
                state.orphans.remove(provider);
            } else {
                state.orphans.insert(provider.clone(), listed);
            }
            self.mark_group(&group, 0);
        }
    }

    /// Holds each slot whose attempt has two leases, and releases those that no longer do. The
    /// reconciler never guesses which lease is the real node.
    fn hold_duplicates(&mut self, provider: &ProviderName, now: Timestamp) {
        for (slot, attempt, text) in self.duplicates(provider) {
            let _held = self.with(&slot, attempt, now, |f| {
                if let Some(text) = &text {
                    classify::hold(f, HoldCode::DuplicateIdentity, text);
                } else {
                    f.record.hold = None;
                    f.emit(EventKind::Released(HoldCode::DuplicateIdentity));
                }
                Verdict::Applied
            });
        }
    }

    /// The attempts to hold as duplicates, and those to release.
    fn duplicates(&self, provider: &ProviderName) -> Vec<Duplicate> {
        let needs_check = |group: &GroupState| group.held() > 0 || group.orphans().next().is_some();
        let groups = self.groups().map(|(_, group)| group).filter(|group| needs_check(group));
        let mut found = Vec::new();
        for group in groups {
            let attempts = group.records().flat_map(|record| record.attempts());
            for record in attempts.filter(|record| record.spec.provider == *provider) {
                let code = record.hold.as_ref().map(|hold| hold.code);
                match duplicate_leases(group, record) {
                    Some(text) if code.is_none_or(|code| !forbids_everything(code)) => {
                        found.push((record.slot.clone(), record.attempt, Some(text)));
                    }
                    None if code == Some(HoldCode::DuplicateIdentity) => {
                        found.push((record.slot.clone(), record.attempt, None));
                    }
                    Some(_) | None => {}
                }
            }
        }
        found
    }
}

/// The hold text if the record's attempt has further leases.
fn duplicate_leases(group: &GroupState, record: &NodeRecord) -> Option<Redacted> {
    let known = record.stage.lease()?;
    let is_duplicate = |owned: &OwnedLease| {
        let same = owned.slot == record.slot && owned.attempt == record.attempt.uuid;
        same && owned.lease.id != known.id && !owned.site.unproven
    };
    let duplicate_leases = group.orphans().filter(|(_, owned)| is_duplicate(owned));
    let duplicate_leases: Vec<_> =
        duplicate_leases.map(|(_, owned)| identifier(owned.lease.id.as_str())).collect();
    let provider = &record.spec.provider;
    let text = format!(
        "provider {provider} has both {} and {} for the same attempt; remove the unwanted one \
         manually",
        identifier(known.id.as_str()),
        duplicate_leases.join(", ")
    );
    (!duplicate_leases.is_empty()).then(|| Redacted::new(&text))
}

/// True if both describe the same resource.
fn is_same(one: &OwnedLease, other: &OwnedLease) -> bool {
    one.attempt == other.attempt && one.lease.id == other.lease.id
}

/// False if `lease` only has the same attempt id as the record, as after a restore to the time
/// before a migration. Two providers on one backend do list each other's leases.
fn may_be_listed_by(record: &NodeRecord, provider: &ProviderName, lease: &OwnedLease) -> bool {
    record.spec.provider == *provider || (record.may_own() && !lease.is_other_than(record.revision))
}

/// True if the record has this lease or would adopt it. Always false once the attempt is destroyed.
fn accounts_for(record: &NodeRecord, lease: &OwnedLease) -> bool {
    let over = matches!(record.stage, NodeStage::Destroyed { .. });
    let unfit = || lease.site.unproven || lease.is_other_than(record.revision);
    let other = record.stage.lease().map_or_else(unfit, |known| known.id != lease.lease.id);
    record.attempt.uuid == lease.attempt && !over && !other
}
