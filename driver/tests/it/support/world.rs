//! A scripted world: what the fake provider holds, which calls it saw, how it is to answer, and the laws that it
//! watches at every effect. It outlives the driver, so that a second start meets the same world.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    sync::{Arc, Condvar, Mutex, MutexGuard},
    time::{Duration, Instant},
};

use checkpoint::sqlite::reader::Reader;
use executor::plugin::EffectContext;
use reconciler_core::{
    desired::ProbeKind,
    effect::{CommandKind, EffectFailure, ExitStatus, FailureClass, LeaseRevision},
    id::{AttemptId, Fence, IdempotencyKey, LogicalNodeId},
};
use tokio::sync::watch;

/// How long any predicate may take to come true; far longer than it ever needs.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(40);

/// Something that the world holds for an attempt.
#[derive(Clone, Debug)]
pub(crate) struct Lease {
    pub(crate) provider: String,
    pub(crate) slot: LogicalNodeId,
    pub(crate) attempt: AttemptId,
    pub(crate) fence: Fence,
    pub(crate) revision: LeaseRevision,
    /// The session whose workload was started.
    pub(crate) session: Option<u64>,
    pub(crate) exit: Option<ExitStatus>,
}

/// An effect as the provider saw it.
#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub(crate) kind: CommandKind,
    pub(crate) slot: LogicalNodeId,
    pub(crate) attempt: AttemptId,
    pub(crate) key: IdempotencyKey,
}

/// How a call is answered.
#[derive(Clone, Debug)]
pub(crate) enum Fault {
    /// It surely fails.
    Fail(FailureClass),
    /// The answer is lost; the thing was done or not.
    LoseResponse { done: bool },
    /// The provider's code crashes, before or after it was done.
    Panic { done: bool },
    /// It reports success and does nothing.
    FalseSuccess,
    /// It waits for the gate, then does it.
    Block,
}

/// Which calls an act is for, and how often.
struct Rule {
    kind: CommandKind,
    slot: Option<String>,
    left: usize,
    act: Fault,
}

/// What listings show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ListingMode {
    /// What there is, with its workloads.
    Accurate,
    /// What there is, but not before the gate is open.
    Delayed,
    /// What there is, and nothing of workloads.
    LeasesOnly,
    /// What there is, with the claim that every workload has ended.
    AllExited,
    /// Nothing, with the claim that this is all.
    Empty,
    /// An error.
    Failing,
}

/// What happens to the driver's process in the middle of an effect.
#[derive(Clone, Copy, Debug)]
struct Death {
    after: usize,
    done: bool,
}

/// The state of the world.
#[expect(clippy::struct_excessive_bools, reason = "independent switches of a test double")]
pub(crate) struct WorldState {
    pub(crate) leases: BTreeMap<String, Lease>,
    pub(crate) calls: Vec<Call>,
    pub(crate) listings: usize,
    pub(crate) listing: ListingMode,
    /// True if a look by id can tell nothing.
    pub(crate) inspect_fails: bool,
    /// True if an inspection shows a lease without the state of its workload.
    pub(crate) hides_workloads: bool,
    /// The kinds of probe that fail.
    pub(crate) failing: BTreeSet<ProbeKind>,
    /// Every probe that was run, with its slot.
    pub(crate) probed: Vec<(String, ProbeKind)>,
    /// True once a driver has closed its provider.
    pub(crate) closed: bool,
    /// True if ends of workloads are reported.
    pub(crate) watched: bool,
    pub(crate) busy: BTreeSet<AttemptId>,
    pub(crate) busiest: usize,
    /// Most leases that may be there at once.
    pub(crate) most: usize,
    /// How many leases a slot may have beside the first: one while a candidate stands beside what serves.
    pub(crate) surge: usize,
    /// True once the driver that is served is to be dead.
    pub(crate) dead: bool,
    faults: Vec<String>,
    script: Vec<Rule>,
    death: Option<Death>,
    journal: PathBuf,
}

impl WorldState {
    /// How many calls of `kind` there were.
    pub(crate) fn count(&self, kind: CommandKind) -> usize {
        self.calls.iter().filter(|call| call.kind == kind).count()
    }

    /// The calls of `kind` for `slot`.
    pub(crate) fn calls_for(&self, kind: CommandKind, slot: &str) -> Vec<Call> {
        let mine = |call: &&Call| call.kind == kind && call.slot.to_string() == slot;
        self.calls.iter().filter(mine).cloned().collect()
    }

    /// The slots whose workload runs.
    pub(crate) fn running(&self) -> Vec<String> {
        let runs = |lease: &&Lease| lease.session.is_some() && lease.exit.is_none();
        let mut slots: Vec<_> =
            self.leases.values().filter(runs).map(|l| l.slot.to_string()).collect();
        slots.sort();
        slots
    }

    /// How a call is to be answered.
    pub(crate) fn turn(&mut self, call: &EffectContext, kind: CommandKind) -> CallBehavior {
        if self.dead {
            return CallBehavior::Die { done: false };
        }
        if let Some(death) = &mut self.death {
            death.after = death.after.saturating_sub(1);
            if death.after == 0 {
                let done = death.done;
                self.death = None;
                self.dead = true;
                return CallBehavior::Die { done };
            }
        }
        let slot = call.slot.to_string();
        let rule = self.script.iter_mut().find(|rule| {
            rule.left > 0 && rule.kind == kind && rule.slot.as_ref().is_none_or(|s| *s == slot)
        });
        let Some(rule) = rule else { return CallBehavior::Do };
        rule.left -= 1;
        match &rule.act {
            Fault::Fail(class) => CallBehavior::Fail(super::provider::failure(*class)),
            Fault::LoseResponse { done } => CallBehavior::LoseResponse { done: *done },
            Fault::Panic { done } => CallBehavior::Panic { done: *done },
            Fault::FalseSuccess => CallBehavior::FalseSuccess,
            Fault::Block => CallBehavior::Block,
        }
    }

    fn fault(&mut self, text: String) {
        self.faults.push(text);
    }
}

/// How one call goes.
pub(crate) enum CallBehavior {
    Do,
    Fail(EffectFailure),
    LoseResponse { done: bool },
    Panic { done: bool },
    FalseSuccess,
    Block,
    Die { done: bool },
}

struct Shared {
    state: Mutex<WorldState>,
    moved: Condvar,
    changes: watch::Sender<u64>,
    gate: watch::Sender<bool>,
}

/// A handle on the world.
#[derive(Clone)]
pub(crate) struct World(Arc<Shared>);

impl World {
    /// An empty world whose effects must stand in the journal at `journal` before they come.
    pub(crate) fn new(journal: PathBuf, most: usize) -> Self {
        let state = WorldState {
            leases: BTreeMap::new(),
            calls: Vec::new(),
            listings: 0,
            listing: ListingMode::Accurate,
            inspect_fails: false,
            hides_workloads: false,
            failing: BTreeSet::new(),
            probed: Vec::new(),
            closed: false,
            watched: true,
            busy: BTreeSet::new(),
            busiest: 0,
            most,
            surge: 0,
            dead: false,
            faults: Vec::new(),
            script: Vec::new(),
            death: None,
            journal,
        };
        Self(Arc::new(Shared {
            state: Mutex::new(state),
            moved: Condvar::new(),
            changes: watch::Sender::new(0),
            gate: watch::Sender::new(false),
        }))
    }

    fn lock(&self) -> MutexGuard<'_, WorldState> {
        self.0.state.lock().unwrap()
    }

    /// Reads or changes the world.
    pub(crate) fn with<T>(&self, change: impl FnOnce(&mut WorldState) -> T) -> T {
        let result = change(&mut self.lock());
        self.0.moved.notify_all();
        self.0.changes.send_modify(|n| *n += 1);
        result
    }

    /// Waits until the world is so.
    #[track_caller]
    pub(crate) fn until(&self, what: &str, predicate: impl Fn(&WorldState) -> bool) {
        let deadline = Instant::now() + TIMEOUT;
        let mut state = self.lock();
        while !predicate(&state) {
            let left = deadline.saturating_duration_since(Instant::now());
            assert!(!left.is_zero(), "not in time: {what}; {:#?}", state.calls);
            state = self.0.moved.wait_timeout(state, left).unwrap().0;
        }
    }

    /// Answers the next `times` calls of `kind` for `slot`, or for any, with `act`.
    pub(crate) fn script(&self, kind: CommandKind, slot: Option<&str>, times: usize, act: Fault) {
        let slot = slot.map(str::to_owned);
        self.with(|state| state.script.push(Rule { kind, slot, left: times, act }));
    }

    /// Ends the script, so that everything succeeds again, and lets blocked calls through.
    pub(crate) fn clear_faults(&self) {
        self.with(|state| state.script.clear());
        self.0.gate.send_replace(true);
    }

    /// Lets blocked calls through; the script goes on.
    pub(crate) fn open(&self) {
        self.0.gate.send_replace(true);
    }

    /// Blocks the next call of `kind`, also where others were let through before.
    pub(crate) fn block(&self, kind: CommandKind) {
        self.0.gate.send_replace(false);
        self.script(kind, None, 1, Fault::Block);
    }

    /// The driver dies at its `nth` effect from now, before or after it was done.
    pub(crate) fn kill_at(&self, nth: usize, done: bool) {
        self.with(|state| state.death = Some(Death { after: nth, done }));
    }

    /// Serves a new driver; what was planned for the old one is over.
    pub(crate) fn revive(&self) {
        self.with(|state| {
            state.dead = false;
            state.death = None;
        });
    }

    /// The workload of `slot` ends.
    pub(crate) fn exit(&self, slot: &str, code: i32) {
        self.with(|state| {
            for lease in state.leases.values_mut().filter(|l| l.slot.to_string() == slot) {
                lease.exit = Some(ExitStatus::Code(code));
            }
        });
    }

    /// Waits for blocked calls to be let through.
    pub(crate) async fn gate(&self) {
        drop(self.0.gate.subscribe().wait_for(|open| *open).await);
    }

    /// Waits until the world has something to say of the lease, or for ever.
    pub(crate) async fn ended(&self, id: &str) -> ExitStatus {
        let mut changes = self.0.changes.subscribe();
        loop {
            if let Some(exit) = self.lock().leases.get(id).and_then(|lease| lease.exit.clone()) {
                return exit;
            }
            if changes.changed().await.is_err() {
                return std::future::pending().await;
            }
        }
    }

    /// Notes a call, and whether the laws hold at this instant: its step stands in the journal as pending (P2,
    /// R64, R93), its provider was looked at before (R76), and no other effect of the attempt is under way (R66).
    pub(crate) fn enter(&self, ctx: &EffectContext, kind: CommandKind) -> Busy {
        let journal = self.lock().journal.clone();
        let durable = stands(&journal, ctx, kind);
        self.with(|state| {
            if let Err(why) = durable {
                state.fault(format!("{kind:?} of {} came before its intent: {why}", ctx.slot));
            }
            if state.listings == 0 {
                state.fault(format!("{kind:?} of {} came before any look", ctx.slot));
            }
            if !state.busy.insert(ctx.attempt) {
                state.fault(format!("two effects of one attempt of {} at once", ctx.slot));
            }
            state.busiest = state.busiest.max(state.busy.len());
            let (slot, attempt, key) = (ctx.slot.clone(), ctx.attempt, ctx.key);
            state.calls.push(Call { kind, slot, attempt, key });
        });
        Busy { world: self.clone(), attempt: ctx.attempt }
    }

    /// Notes that a lease was made: never one too many of a slot, never more than declared (R68, D10).
    pub(crate) fn made(state: &mut WorldState, id: String, lease: Lease) {
        let others = state.leases.values().filter(|other| other.slot == lease.slot).count();
        if others > state.surge {
            state.fault(format!("one lease too many of {}", lease.slot));
        }
        state.leases.insert(id, lease);
        if state.leases.len() > state.most {
            state.fault(format!("{} leases, at most {} may be", state.leases.len(), state.most));
        }
    }

    /// Fails if a law was broken at any time.
    #[track_caller]
    pub(crate) fn assert_invariants(&self) {
        let faults = self.lock().faults.clone();
        assert!(faults.is_empty(), "{faults:#?}");
    }
}

/// Says why the step of an effect does not stand in the journal as it must.
fn stands(journal: &Path, ctx: &EffectContext, kind: CommandKind) -> Result<(), String> {
    let reader = Reader::open(journal).map_err(|error| error.to_string())?;
    let steps = reader.steps(500).map_err(|error| error.to_string())?;
    let step = steps.iter().find(|row| row.step == ctx.step).ok_or("no such step")?;
    let mark = step.checkpoint.as_ref().map_err(ToString::to_string)?.mark;
    let said = (&step.slot, step.attempt, step.command, step.key, step.fence, step.operation);
    let same = said == (&ctx.slot, ctx.attempt, kind.into(), ctx.key, ctx.fence, ctx.operation);
    if mark == step.direction.pending() && same {
        Ok(())
    } else {
        Err(format!("it stands as {mark:?}, as itself: {same}"))
    }
}

/// An effect under way; it is over when this is dropped, also with a dying driver.
pub(crate) struct Busy {
    world: World,
    attempt: AttemptId,
}

impl Drop for Busy {
    fn drop(&mut self) {
        self.world.with(|state| state.busy.remove(&self.attempt));
    }
}
