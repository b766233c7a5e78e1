//! The state behind the fake provider: its leases, the calls it received and the scripted faults.
//!
//! It checks invariants at every effect, and outlives the driver, so that a restarted driver finds
//! the same resources.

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

/// Timeout for every wait, far longer than any should take.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(40);

/// The resource of one attempt.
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

/// An effect that the provider received.
#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub(crate) kind: CommandKind,
    pub(crate) slot: LogicalNodeId,
    pub(crate) attempt: AttemptId,
    pub(crate) key: IdempotencyKey,
}

/// A scripted fault.
#[derive(Clone, Debug)]
pub(crate) enum Fault {
    /// The call fails definitely.
    Fail(FailureClass),
    /// The response is lost. `done` says whether the effect happened.
    LoseResponse { done: bool },
    /// The provider panics, after the effect if `done` and otherwise before it.
    Panic { done: bool },
    /// The call reports success and does nothing.
    FalseSuccess,
    /// The call waits until the gate opens, and then succeeds.
    Block,
}

/// A fault, the calls that it applies to, and how many more times.
struct Rule {
    kind: CommandKind,
    slot: Option<String>,
    left: usize,
    act: Fault,
}

/// How the provider responds to listings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ListingMode {
    /// All leases with their workloads.
    Accurate,
    /// Like `Accurate`, but only once the gate is open.
    Delayed,
    /// All leases, with unknown workloads.
    LeasesOnly,
    /// All leases, with every workload wrongly reported as exited.
    AllExited,
    /// A complete listing that is wrongly empty.
    Empty,
    /// An error.
    Failing,
}

/// A scheduled crash of the driver during an effect.
#[derive(Clone, Copy, Debug)]
struct Crash {
    after: usize,
    done: bool,
}

#[expect(clippy::struct_excessive_bools, reason = "independent switches of a test double")]
pub(crate) struct WorldState {
    pub(crate) leases: BTreeMap<String, Lease>,
    pub(crate) calls: Vec<Call>,
    pub(crate) listings: usize,
    pub(crate) listing: ListingMode,
    /// True if inspections return `Unknown`.
    pub(crate) inspect_fails: bool,
    /// True if inspections answer only once the gate is open.
    pub(crate) inspect_waits: bool,
    /// True if an inspection shows a lease without the state of its workload.
    pub(crate) hides_workloads: bool,
    /// The kinds of probe that fail.
    pub(crate) failing: BTreeSet<ProbeKind>,
    /// Every probe that was run, with its slot.
    pub(crate) probed: Vec<(String, ProbeKind)>,
    /// True once a driver has closed its provider.
    pub(crate) closed: bool,
    /// True if the provider reports exits through watches.
    pub(crate) watched: bool,
    pub(crate) busy: BTreeSet<AttemptId>,
    pub(crate) busiest: usize,
    /// The most leases that may exist at once.
    pub(crate) max_leases: usize,
    /// Extra leases that a slot may have: one during an update with surge.
    pub(crate) surge: usize,
    /// True once the scheduled crash has happened. Effects then hang.
    pub(crate) dead: bool,
    violations: Vec<String>,
    script: Vec<Rule>,
    crash: Option<Crash>,
    /// `None` if the caller is no driver, and so has no journal and never lists.
    journal: Option<PathBuf>,
}

impl WorldState {
    /// The number of calls of `kind`.
    pub(crate) fn count(&self, kind: CommandKind) -> usize {
        self.calls.iter().filter(|call| call.kind == kind).count()
    }

    /// The calls of `kind` for `slot`.
    pub(crate) fn calls_for(&self, kind: CommandKind, slot: &str) -> Vec<Call> {
        let mine = |call: &&Call| call.kind == kind && call.slot.to_string() == slot;
        self.calls.iter().filter(mine).cloned().collect()
    }

    /// The slots with a running workload.
    pub(crate) fn running(&self) -> Vec<String> {
        let runs = |lease: &&Lease| lease.session.is_some() && lease.exit.is_none();
        let mut slots: Vec<_> =
            self.leases.values().filter(runs).map(|l| l.slot.to_string()).collect();
        slots.sort();
        slots
    }

    /// Decides how a call behaves, and advances the script.
    pub(crate) fn turn(&mut self, call: &EffectContext, kind: CommandKind) -> CallBehavior {
        if self.dead {
            return CallBehavior::Die { done: false };
        }
        if let Some(crash) = &mut self.crash {
            crash.after = crash.after.saturating_sub(1);
            if crash.after == 0 {
                let done = crash.done;
                self.crash = None;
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

    fn violation(&mut self, text: String) {
        self.violations.push(text);
    }
}

/// The behaviour of one call.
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
    changed_signal: Condvar,
    changes: watch::Sender<u64>,
    gate: watch::Sender<bool>,
}

/// A shared handle to the [`WorldState`].
#[derive(Clone)]
pub(crate) struct World(Arc<Shared>);

impl World {
    /// An empty world. Every effect must first be recorded in the journal at `journal`.
    pub(crate) fn new(journal: PathBuf, max_leases: usize) -> Self {
        let state = WorldState {
            leases: BTreeMap::new(),
            calls: Vec::new(),
            listings: 0,
            listing: ListingMode::Accurate,
            inspect_fails: false,
            inspect_waits: false,
            hides_workloads: false,
            failing: BTreeSet::new(),
            probed: Vec::new(),
            closed: false,
            watched: true,
            busy: BTreeSet::new(),
            busiest: 0,
            max_leases,
            surge: 0,
            dead: false,
            violations: Vec::new(),
            script: Vec::new(),
            crash: None,
            journal: Some(journal),
        };
        Self(Arc::new(Shared {
            state: Mutex::new(state),
            changed_signal: Condvar::new(),
            changes: watch::Sender::new(0),
            gate: watch::Sender::new(false),
        }))
    }

    /// An empty world for a `ClusterManager`.
    pub(crate) fn without_driver(max_leases: usize) -> Self {
        let world = Self::new(PathBuf::new(), max_leases);
        world.with(|state| state.journal = None);
        world
    }

    fn lock(&self) -> MutexGuard<'_, WorldState> {
        self.0.state.lock().unwrap()
    }

    /// Reads or changes the world.
    pub(crate) fn with<T>(&self, change: impl FnOnce(&mut WorldState) -> T) -> T {
        let result = change(&mut self.lock());
        self.0.changed_signal.notify_all();
        self.0.changes.send_modify(|n| *n += 1);
        result
    }

    /// Waits until the state satisfies `predicate`.
    #[track_caller]
    pub(crate) fn until(&self, what: &str, predicate: impl Fn(&WorldState) -> bool) {
        let deadline = Instant::now() + TIMEOUT;
        let mut state = self.lock();
        while !predicate(&state) {
            let left = deadline.saturating_duration_since(Instant::now());
            assert!(!left.is_zero(), "timed out waiting until: {what}; {:#?}", state.calls);
            state = self.0.changed_signal.wait_timeout(state, left).unwrap().0;
        }
    }

    /// Applies `act` to the next `times` calls of `kind` for `slot`, or for any slot.
    pub(crate) fn script(&self, kind: CommandKind, slot: Option<&str>, times: usize, act: Fault) {
        let slot = slot.map(str::to_owned);
        self.with(|state| state.script.push(Rule { kind, slot, left: times, act }));
    }

    /// Removes all scripted faults and lets blocked calls through.
    pub(crate) fn clear_faults(&self) {
        self.with(|state| state.script.clear());
        self.0.gate.send_replace(true);
    }

    /// Lets blocked calls through, and keeps the other faults.
    pub(crate) fn open(&self) {
        self.0.gate.send_replace(true);
    }

    /// Closes the gate and blocks the next call of `kind`.
    pub(crate) fn block(&self, kind: CommandKind) {
        self.0.gate.send_replace(false);
        self.script(kind, None, 1, Fault::Block);
    }

    /// Schedules a crash at the `nth` effect from now: after the effect if `done`, otherwise
    /// before.
    pub(crate) fn kill_at(&self, nth: usize, done: bool) {
        self.with(|state| state.crash = Some(Crash { after: nth, done }));
    }

    /// Clears the crash, so that a new driver's calls are served.
    pub(crate) fn revive(&self) {
        self.with(|state| {
            state.dead = false;
            state.crash = None;
        });
    }

    /// Makes the workload of `slot` exit with `code`.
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

    /// Waits until the workload of the lease exits.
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

    /// Records a call and checks three invariants: its step is journaled as pending, the provider
    /// was listed before, and the attempt has no other effect in flight.
    pub(crate) fn enter(&self, ctx: &EffectContext, kind: CommandKind) -> Busy {
        let journal = self.lock().journal.clone();
        let durable = journal.as_ref().map(|journal| check_journaled(journal, ctx, kind));
        self.with(|state| {
            if let Some(Err(why)) = durable {
                state.violation(format!("{kind:?} of {} came before its intent: {why}", ctx.slot));
            }
            if state.listings == 0 && journal.is_some() {
                state.violation(format!("{kind:?} of {} came before any listing", ctx.slot));
            }
            if !state.busy.insert(ctx.attempt) {
                state.violation(format!("two effects of one attempt of {} at once", ctx.slot));
            }
            state.busiest = state.busiest.max(state.busy.len());
            let (slot, attempt, key) = (ctx.slot.clone(), ctx.attempt, ctx.key);
            state.calls.push(Call { kind, slot, attempt, key });
        });
        Busy { world: self.clone(), attempt: ctx.attempt }
    }

    /// Records a new lease, and checks the limits per slot and in total.
    pub(crate) fn made(state: &mut WorldState, id: String, lease: Lease) {
        let others = state.leases.values().filter(|other| other.slot == lease.slot).count();
        if others > state.surge {
            state.violation(format!("one lease too many of {}", lease.slot));
        }
        state.leases.insert(id, lease);
        if state.leases.len() > state.max_leases {
            state.violation(format!(
                "{} leases, but the limit is {}",
                state.leases.len(),
                state.max_leases
            ));
        }
    }

    /// Panics if an invariant was ever violated.
    #[track_caller]
    pub(crate) fn assert_invariants(&self) {
        let violations = self.lock().violations.clone();
        assert!(violations.is_empty(), "{violations:#?}");
    }
}

/// Checks that the step of an effect is journaled as pending, with the same identity.
fn check_journaled(journal: &Path, ctx: &EffectContext, kind: CommandKind) -> Result<(), String> {
    let reader = Reader::open(journal).map_err(|error| error.to_string())?;
    let steps = reader.steps(500).map_err(|error| error.to_string())?;
    let step = steps.iter().find(|row| row.step == ctx.step).ok_or("no such step")?;
    let mark = step.checkpoint.as_ref().map_err(ToString::to_string)?.mark;
    let journaled = (&step.slot, step.attempt, step.command, step.key, step.fence, step.operation);
    let same =
        journaled == (&ctx.slot, ctx.attempt, kind.into(), ctx.key, ctx.fence, ctx.operation);
    if mark == step.direction.pending() && same {
        Ok(())
    } else {
        Err(format!("journaled as {mark:?}, identity matches: {same}"))
    }
}

/// Marks an effect as in flight until it is dropped, which also happens when the driver is killed.
pub(crate) struct Busy {
    world: World,
    attempt: AttemptId,
}

impl Drop for Busy {
    fn drop(&mut self) {
        self.world.with(|state| state.busy.remove(&self.attempt));
    }
}
