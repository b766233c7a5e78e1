//! A backend agrees with a bare in-memory store after each of many random commits.

use checkpoint::{
    memory::MemoryStore,
    model::{
        event::Subject,
        operation::{OperationWrite, Outcome},
        operation_lease::LeaseRow,
        record::{GroupWrite, RecordWrite, RolloutWrite},
        step::StepWrite,
    },
    store::{Commit, ReadStore, Store},
};
use reconciler_core::{
    checkpoint::StepMark,
    desired::HookPoint,
    effect::{Certainty, FailureClass, FailureKind},
    hold::{Hold, HoldCode},
    id::{OperationId, RevisionDigest, StepId},
    observed::{DeadlinePause, Hooked, Rollout},
    ownership::Ownership,
    time::{Millis, Timestamp},
};

use super::rig::Run;
use crate::support::builders::{
    asked, event, facts, intent, opened, pass, plan, put, shape_row, slot, used,
};

/// A small deterministic random generator (xorshift).
struct Generator(u64);

impl Generator {
    fn below(&mut self, n: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0 % n
    }

    fn one_in(&mut self, n: u64) -> bool {
        self.below(n) == 0
    }

    /// Picks one of `some`, or occasionally `wrong`.
    fn pick<T: Copy>(&mut self, some: &[T], wrong: T) -> Option<T> {
        let n = usize::try_from(self.below(64)).unwrap();
        if n == 63 { Some(wrong) } else { some.get(n % some.len().max(1)).copied() }
    }

    fn index(&mut self) -> u32 {
        u32::try_from(self.below(5)).unwrap()
    }
}

/// A random commit that is usually valid for the model's state.
fn random_commit(rng: &mut Generator, n: u64, model: &MemoryStore) -> Commit {
    let fence = model.fence();
    let known = model.recovered();
    let steps: Vec<_> = model.steps().map(|row| row.step).collect();
    let open: Vec<_> = known.open_operations.iter().map(|open| open.row.id).collect();
    let mut commit = Commit { at: Timestamp::from_millis(n * 20_000), ..Commit::default() };
    commit.pass = rng.one_in(2).then(|| pass(n));
    commit.shape = rng.one_in(8).then(|| shape_row(1 + n / 10 + rng.below(3), rng.index()));
    commit.used_plan = rng.one_in(6).then(|| used(rng.below(40)));
    if rng.one_in(4) {
        commit.operations.push(opened(known.next_operation.get() - rng.below(8) / 7));
    }
    let closed = rng.pick(&open, OperationId::new(1)).filter(|_| rng.one_in(8));
    if let Some(id) = closed {
        let outcomes =
            [Outcome::Succeeded, Outcome::Failed, Outcome::Interrupted, Outcome::Compensated];
        commit.operations.push(OperationWrite::Close {
            id,
            outcome: outcomes[usize::try_from(rng.below(4)).unwrap()],
            superseded_by: rng.one_in(2).then(|| OperationId::new(99)),
        });
    }
    commit.operations.extend(operation_change(rng, n, &open));
    for _ in 0..rng.below(3) {
        let marks = StepMark::ALL;
        let Some(step) = rng.pick(&steps, StepId::new(3)) else { continue };
        commit.steps.push(StepWrite {
            step,
            mark: marks[usize::try_from(rng.below(marks.len() as u64)).unwrap()],
            failure: rng.one_in(3).then_some(FailureKind {
                class: FailureClass::TimedOut,
                certainty: Certainty::Ambiguous,
            }),
            result: "said".into(),
            finished_at: rng.one_in(2).then(|| Timestamp::from_millis(n)),
        });
    }
    for k in 0..rng.below(3) {
        let Some(operation) = rng.pick(&open, OperationId::new(1)) else { continue };
        commit.intents.push(intent(n * 10 + k, operation.get(), rng.index(), fence));
    }
    if rng.one_in(2) {
        let write = if rng.one_in(2) { asked } else { put };
        commit.records.push(write(rng.index(), n));
    }
    if rng.one_in(4) {
        commit.records.push(RecordWrite::Remove(slot(rng.index())));
    }
    if rng.one_in(5) {
        let text = "too many at once".into();
        let hold = Hold { code: HoldCode::Implausible, text, since: Timestamp::from_millis(n) };
        let hold = rng.one_in(2).then_some(hold);
        commit.groups.push(GroupWrite { group: slot(0).group, hold });
    }
    commit.rollouts.extend(rollout_write(n));
    for _ in 0..rng.below(3) {
        let subject = if rng.one_in(2) { Subject::Run } else { Subject::Slot(slot(0)) };
        commit.events.push(event(subject, ["this", "that"][usize::from(rng.one_in(2))], n));
    }
    commit
}

/// Occasionally rolls an operation back, records its restored health, or abandons a group's open
/// operations.
fn operation_change(rng: &mut Generator, n: u64, open: &[OperationId]) -> Option<OperationWrite> {
    let id = rng.pick(open, OperationId::new(1))?;
    match rng.below(16) {
        0 => Some(OperationWrite::TurnBack { id, plan: plan(n) }),
        1 => Some(OperationWrite::Restored { id, proven: rng.one_in(2) }),
        3 if rng.one_in(3) => Some(OperationWrite::Break { id }),
        4 => Some(OperationWrite::GoOn { id }),
        2 if rng.one_in(3) => Some(OperationWrite::Abandon { group: slot(0).group }),
        _ => None,
    }
}

/// A change of an update, in every fifth commit.
fn rollout_write(n: u64) -> Option<RolloutWrite> {
    let rollout = Rollout {
        target: RevisionDigest::of(&n.to_be_bytes()),
        prior: None,
        reverts: n.is_multiple_of(2),
        since: Timestamp::from_millis(n),
        done: 1,
        patience: Millis::from_secs(n),
        deadline: n.is_multiple_of(3).then(|| Timestamp::from_millis(n)),
        paused: n.is_multiple_of(4),
        respite: DeadlinePause::default(),
        failing: None,
        hooked: n.is_multiple_of(2).then(|| Hooked { slot: slot(0), point: HookPoint::PostStart }),
    };
    let rollout = (!n.is_multiple_of(15)).then_some(rollout);
    n.is_multiple_of(5).then(|| RolloutWrite { group: slot(0).group, rollout })
}

/// This also checks that a checkpoint derived from cached steps equals one derived from all steps.
pub(super) fn agrees_with_the_model(run: &Run, seed: u64) {
    let (mut leader, mut model) = (run.lead(), MemoryStore::new());
    let mut rng = Generator(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15));
    let (mut kept, mut refused) = (0, 0);
    for n in 1..=120 {
        let (commit, place) =
            (random_commit(&mut rng, n, &model), format!("seed {seed}, commit {n}"));
        model.submit(commit.clone());
        match (model.poll().unwrap().result, leader.persist(commit)) {
            (Ok(a), Ok(b)) => {
                assert_eq!(format!("{a:?}"), format!("{b:?}"), "{place}");
                kept += 1;
            }
            (Err(a), Err(b)) => {
                assert_eq!(a.to_string(), b.to_string(), "{place}");
                refused += 1;
            }
            (a, b) => panic!("{place}: model {a:?}, backend {b:?}"),
        }
        compare(&mut *run.read(), &model, &place);
    }
    assert!(kept > 15 && refused > 15, "seed {seed}: {kept} kept, {refused} refused");
    let reader = run.read();
    assert!(
        reader.operations(u32::MAX).unwrap().iter().rev().eq(model.operations()),
        "seed {seed}"
    );
    assert!(reader.steps(u32::MAX).unwrap().iter().rev().eq(model.steps()), "seed {seed}");
    drop(leader);
    assert_eq!(facts(run.swapped().lead().recovered), facts(model.recovered()), "seed {seed}");
}

fn compare(reader: &mut dyn ReadStore, model: &MemoryStore, place: &str) {
    assert_eq!(facts(reader.recovered().unwrap()), facts(model.recovered()), "{place}");
    let leases = |rows: Vec<LeaseRow>| -> Vec<_> {
        rows.into_iter().map(|row| (row.operation, row.lease.until)).collect()
    };
    assert_eq!(leases(reader.leases().unwrap()), leases(model.recovered().leases), "{place}");
    let owned = |rows: Vec<Ownership>| -> Vec<_> {
        let part = |row: Ownership| (row.identity, row.tenure.finalizers, row.tenure.deleting_at);
        rows.into_iter().map(part).collect()
    };
    assert_eq!(owned(reader.ownership().unwrap().rows), owned(model.ownership()), "{place}");
}
