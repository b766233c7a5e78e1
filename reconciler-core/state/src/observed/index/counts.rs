//! Counters over a group's records, updated on every change.

use crate::{desired::ProbeKind, id::RevisionDigest};
use alloc::vec::Vec;
use reconciler_node::record::{
    node::{AttemptSide, NodeRecord},
    stage::StageName,
};

/// A property of a record that is counted in addition to its stage.
#[derive(Clone, Copy, Debug)]
#[repr(u8)]
pub(crate) enum Count {
    /// The node is ready.
    Ready,
    /// An attempt of the slot is held.
    Held,
    /// An attempt of the slot is being deleted.
    Deleting,
    /// That attempt is a job or has a rented machine.
    DeletingJob,
    /// An effect is in flight, or its outcome is unknown.
    Busy,
    /// The slot has failed and is not ready again yet.
    Failing,
    /// A workload has exited with 0 before it was stable, and the slot is not ready again yet.
    ExitedEarly,
    /// The current attempt may own a lease.
    Owning,
    /// The node is missing from a listing, reported as exited without proof, or failing liveness.
    Doubted,
    /// The workload is running or has completed.
    Started,
    /// The job's workload exited successfully, and its outputs are fetched.
    Completed,
    /// The slot has a second attempt.
    Seconds,
    /// The second attempt may own a lease.
    OwningSeconds,
    /// The second attempt is held because it failed too often or was refused.
    StuckSeconds,
    /// The node is ready, but its liveness probe does not pass.
    LivenessPending,
    /// The node still counts as ready, although a probe has failed that ends its attempt.
    GivingUp,
    /// The workload was running when its site became unreachable.
    CutOff,
    /// The current attempt is destroyed.
    Gone,
    /// The current attempt is held because it failed too often or was refused.
    Stuck,
}

const COUNTS: usize = Count::Stuck as usize + 1;

/// The properties of a slot, one bit per [`Count`].
fn bits(record: &NodeRecord) -> u32 {
    let own = own_bits(record);
    let Some(second) = record.side(AttemptSide::Second) else { return own };
    let shared = [
        Count::Held,
        Count::Deleting,
        Count::DeletingJob,
        Count::Busy,
        Count::Failing,
        Count::ExitedEarly,
        Count::Doubted,
    ];
    let shared = shared.into_iter().fold(0, |all, count| all | bit(count, true));
    own | (own_bits(second) & shared)
        | bit(Count::Seconds, true)
        | bit(Count::OwningSeconds, second.may_own())
        | bit(Count::StuckSeconds, second.is_stuck())
}

const fn bit(count: Count, if_so: bool) -> u32 {
    (if_so as u32) << (count as u8)
}

/// The properties of a single attempt.
#[inline]
fn own_bits(record: &NodeRecord) -> u32 {
    let mut bits = bit(Count::Deleting, record.deletion.is_some())
        | bit(Count::Busy, record.is_open() || record.is_releasing())
        | bit(Count::Failing, is_failing(record))
        | bit(Count::ExitedEarly, has_exited_early(record))
        | bit(Count::Owning, record.may_own())
        | bit(Count::Doubted, is_doubted(record))
        | bit(Count::Started, record.is_started())
        | bit(Count::Gone, record.is_destroyed());
    if record.is_ready() {
        bits |= bit(Count::Ready, true)
            | bit(Count::Completed, record.is_completed() && !record.has_unfetched_outputs())
            | bit(Count::LivenessPending, record.is_liveness_pending())
            | bit(Count::GivingUp, record.gives_up().is_some() && !record.stage.is_completed());
    }
    if record.deletion.is_some() {
        bits |= bit(Count::DeletingJob, record.is_of_job() || record.has_machine());
    }
    if record.is_cut_off() {
        bits |= bit(Count::CutOff, record.is_started());
    }
    if record.hold.is_some() {
        bits |= bit(Count::Held, true) | bit(Count::Stuck, record.is_stuck());
    }
    bits
}

/// A ready or completed node is not failing, although its failure count is kept until it is stable.
fn is_failing(record: &NodeRecord) -> bool {
    record.backoff.failures > 0 && !record.is_ready() && !record.is_completed()
}

fn has_exited_early(record: &NodeRecord) -> bool {
    record.backoff.failures == 0 && record.backoff.not_before.is_some() && !record.is_ready()
}

fn is_doubted(record: &NodeRecord) -> bool {
    let unseen = record.missing_since.or(record.suspect_since).is_some();
    unseen || (record.gives_up() == Some(ProbeKind::Liveness) && record.outage.is_none())
}

/// Counters over a group's records.
#[derive(Clone, Debug, Default)]
#[doc(hidden)]
pub struct Counters {
    stages: [u32; StageName::ALL.len()],
    /// Records per restart round. There are few rounds at a time.
    rounds: Vec<(u32, u32)>,
    /// Counters per revision. There are few revisions at a time.
    revisions: Vec<RevisionCounters>,
}

/// Counters over the slots whose current attempt has one revision.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RevisionCounters {
    pub(crate) revision: RevisionDigest,
    pub(crate) records: u32,
    counts: [u32; COUNTS],
}

impl RevisionCounters {
    pub(crate) fn get(&self, count: Count) -> u32 {
        self.counts.get(count as usize).copied().unwrap_or(0)
    }

    fn step(&mut self, mut bits: u32, step: Step) {
        while bits != 0 {
            if let Some(count) = self.counts.get_mut(bits.trailing_zeros() as usize) {
                *count = step(*count, 1);
            }
            bits &= bits.wrapping_sub(1);
        }
    }
}

/// How a record was counted before a change, and the index of its revision.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Counted {
    stage: StageName,
    round: u32,
    bits: u32,
    share: usize,
}

/// Increments or decrements a counter.
type Step = fn(u32, u32) -> u32;

impl Counters {
    /// Adds a record to the counters.
    pub(crate) fn add(&mut self, record: &mut NodeRecord) {
        record.counted = bits(record);
        let counted = self.counted(record);
        if counted.share == self.revisions.len() {
            let revision = record.revision;
            self.revisions.push(RevisionCounters { revision, records: 0, counts: [0; COUNTS] });
        }
        self.step(counted, u32::saturating_add);
    }

    /// Removes a record from the counters.
    pub(crate) fn take(&mut self, record: &NodeRecord) {
        self.step(self.counted(record), u32::saturating_sub);
    }

    /// How a record is counted now. A new revision gets the next free index.
    #[inline]
    pub(crate) fn counted(&self, record: &NodeRecord) -> Counted {
        let share = self.revisions.iter().take_while(|it| it.revision != record.revision).count();
        debug_assert_eq!(record.counted, bits(record));
        Counted { stage: record.stage.name(), round: record.round, bits: record.counted, share }
    }

    /// Updates the counters after a record changed.
    pub(crate) fn change(&mut self, before: Counted, record: &mut NodeRecord) {
        let same = |it: &&mut RevisionCounters| {
            it.revision == record.revision && before.round == record.round
        };
        let Some(share) = self.revisions.get_mut(before.share).filter(same) else {
            self.step(before, u32::saturating_sub);
            return self.add(record);
        };
        record.counted = bits(record);
        share.step(before.bits & !record.counted, u32::saturating_sub);
        share.step(record.counted & !before.bits, u32::saturating_add);
        if before.stage != record.stage.name() {
            self.step_stage(before.stage, u32::saturating_sub);
            self.step_stage(record.stage.name(), u32::saturating_add);
        }
    }

    fn step(&mut self, Counted { stage, round, bits, share: position }: Counted, step: Step) {
        self.step_stage(stage, step);
        step_key(&mut self.rounds, round, step);
        let Some(share) = self.revisions.get_mut(position) else { return };
        share.records = step(share.records, 1);
        share.step(bits, step);
        if share.records == 0 {
            self.revisions.swap_remove(position);
        }
    }

    fn step_stage(&mut self, stage: StageName, step: Step) {
        if let Some(stage) = self.stages.get_mut(stage as usize) {
            *stage = step(*stage, 1);
        }
    }

    pub(crate) fn in_stage(&self, stage: StageName) -> u32 {
        self.stages.get(stage as usize).copied().unwrap_or(0)
    }

    pub(crate) fn get(&self, count: Count) -> u32 {
        self.revisions.iter().map(|share| share.get(count)).fold(0, u32::saturating_add)
    }

    /// Each restart round, with its number of records.
    pub(crate) fn rounds(&self) -> &[(u32, u32)] {
        &self.rounds
    }

    /// The counters of each revision.
    pub(crate) fn shares(&self) -> &[RevisionCounters] {
        &self.revisions
    }
}

/// Steps the counter of one key in a short list, and drops the key at zero.
fn step_key<K: PartialEq>(counts: &mut Vec<(K, u32)>, of: K, step: Step) {
    let Some(position) = counts.iter().position(|(known, _)| *known == of) else {
        return counts.push((of, step(0, 1)));
    };
    let Some((_, n)) = counts.get_mut(position) else { return };
    *n = step(*n, 1);
    if *n == 0 {
        counts.swap_remove(position);
    }
}
