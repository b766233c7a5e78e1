//! The state of a running simulation: provider resources, the journal, driver processes, the trace
//! and the first violation.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use checkpoint::memory::MemoryStore;
use reconciler_core::{
    effect::ExitStatus, observed::ClusterState, reconcile::standing, time::Timestamp,
};
use tokio::{
    sync::{mpsc::UnboundedSender, watch},
    time::Instant,
};

use super::{
    bugs::catalog::Bug,
    invariants::history::Book,
    scenario::{
        event::Broken,
        fleet::DAWN_MS,
        model::{Input, Moment, Scenario},
    },
    world::resources::{Land, Thing},
};
use crate::{runtime::event_loop::EventLoop, view::RunState};

/// The state of a driver process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Fortune {
    pub(crate) dead: bool,
    /// When its current stall ends, in simulated milliseconds.
    pub(crate) stalled_until: u64,
}

/// The status of the run, as its driver reports it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Seen {
    pub(crate) converged: bool,
    /// True if no work is in flight or waiting for a decision.
    pub(crate) resting: bool,
    /// True if no timer is pending.
    pub(crate) idle: bool,
    /// Slots and groups on hold.
    pub(crate) held: Vec<String>,
    /// Groups whose update is paused.
    pub(crate) paused: Vec<String>,
    /// Groups that are stopped, fully or in part.
    pub(crate) off: Vec<String>,
    /// The number of groups waiting for a dependency.
    pub(crate) gated: u32,
    /// The lease IDs of the reported orphans.
    pub(crate) orphans: Vec<String>,
    /// The reason given for each slot that is not steady.
    pub(crate) reasons: Vec<String>,
}

impl Seen {
    /// Reads the status from a driver. The caller holds the simulation's lock, so this must not
    /// call the driver's clock, which takes it too.
    pub(crate) fn of(driver: &EventLoop, state: RunState, resting: bool, wall: Timestamp) -> Self {
        let (cluster, shape) = (driver.controller().cluster(), driver.controller().shape());
        let paused = cluster.rollouts().filter(|(_, rollout)| rollout.paused);
        let off = shape.groups().filter(|g| g.power.off_count(g.count) > 0);
        let orphans = cluster.groups().flat_map(|(_, group)| group.orphans());
        let plan = reconciler_core::reconcile::reconcile(cluster, shape, wall);
        Self {
            converged: state == RunState::Converged,
            resting,
            idle: driver.controller().next_due().is_none() && cluster.missing().is_empty(),
            held: held(cluster),
            paused: paused.map(|(group, _)| group.to_string()).collect(),
            off: off.map(|group| group.group.to_string()).collect(),
            gated: standing(cluster, shape).gated,
            orphans: orphans.map(|(_, orphan)| orphan.lease.id.to_string()).collect(),
            reasons: plan.reasons.iter().map(|(slot, why)| format!("{slot}: {why}")).collect(),
        }
    }

    /// Returns true if the run has converged and nothing more will happen.
    pub(crate) const fn settled(&self) -> bool {
        self.converged && self.resting && self.idle
    }

    /// Returns true if the driver gives a reason why the run has not converged.
    pub(crate) fn explained(&self) -> bool {
        !(self.held.is_empty() && self.paused.is_empty() && self.orphans.is_empty())
            || self.gated > 0
    }
}

fn held(cluster: &ClusterState) -> Vec<String> {
    let mut held = Vec::new();
    for (name, group) in cluster.groups() {
        if group.hold().is_some() {
            held.push(name.to_string());
        }
        let slots = group.records().filter(|r| r.attempts().any(|one| one.hold.is_some()));
        held.extend(slots.map(|record| record.slot.to_string()));
    }
    held
}

pub(crate) struct Scene {
    pub(crate) seed: u64,
    pub(crate) bug: Option<Bug>,
    begun: Instant,
    /// The offset of the wall clock from simulated time, in milliseconds.
    pub(crate) skew: i64,
    pub(crate) land: Land,
    /// The durable content of the journal.
    pub(crate) disk: MemoryStore,
    /// When the current driver took over, in simulated milliseconds.
    pub(crate) taken_at: u64,
    pub(crate) lives: Vec<Fortune>,
    /// The point at which the driver crashes next.
    pub(crate) doom: Option<Moment>,
    /// How long the driver stalls after journaling its next intents, in milliseconds, while another
    /// takes over.
    pub(crate) usurped: Option<u64>,
    /// Tells the supervisor that a driver exited or should be taken over.
    pub(crate) ended: UnboundedSender<usize>,
    /// The duration of the next write in milliseconds, and whether it fails.
    pub(crate) slow_write: Option<u64>,
    pub(crate) full: bool,
    /// The version and content of the watched file. The content is `None` if it is unreadable.
    pub(crate) file: (u64, Option<Arc<reconciler_core::desired::ClusterShape>>),
    /// The queue of operator requests. The first one is in progress.
    pub(crate) asks: VecDeque<Input>,
    /// Wakes the drivers when one is killed or a request is queued.
    pub(crate) news: watch::Sender<u64>,
    /// The latest status of the run. It is tracked only in the liveness phase.
    pub(crate) seen: Option<Seen>,
    /// Whether the simulation ends when the run settles, and whether it has ended.
    pub(crate) settles: bool,
    pub(crate) over: bool,
    /// When the world last changed, in simulated milliseconds.
    pub(crate) stirred_at: u64,
    pub(crate) book: Book,
    pub(crate) trace: String,
    pub(crate) broken: Option<Broken>,
}

/// A shared handle to the simulation.
#[derive(Clone)]
pub(crate) struct Stage(Arc<Mutex<Scene>>);

impl Stage {
    /// Creates the initial state. Call it on the simulation's runtime.
    pub(crate) fn new(story: &Scenario, ended: UnboundedSender<usize>) -> Self {
        let scene = Scene {
            seed: story.seed,
            bug: story.bug,
            begun: Instant::now(),
            skew: 0,
            land: Land::default(),
            disk: MemoryStore::new(),
            taken_at: 0,
            lives: Vec::new(),
            doom: None,
            usurped: None,
            ended,
            slow_write: None,
            full: false,
            file: (0, None),
            asks: VecDeque::new(),
            news: watch::Sender::new(0),
            seen: None,
            settles: false,
            over: false,
            stirred_at: 0,
            book: Book::default(),
            trace: String::new(),
            broken: None,
        };
        Self(Arc::new(Mutex::new(scene)))
    }

    fn lock(&self) -> MutexGuard<'_, Scene> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs `change` with the state locked.
    pub(crate) fn with<T>(&self, change: impl FnOnce(&mut Scene) -> T) -> T {
        change(&mut self.lock())
    }

    pub(crate) fn is_dead(&self, life: usize) -> bool {
        self.with(|scene| scene.is_dead(life))
    }

    /// Returns the simulated wall clock.
    pub(crate) fn clock(&self) -> crate::Clock {
        let stage = self.clone();
        Arc::new(move || stage.with(|scene| scene.wall()))
    }
}

impl Scene {
    /// Returns the simulated milliseconds since the start.
    pub(crate) fn now(&self) -> u64 {
        u64::try_from((Instant::now() - self.begun).as_millis()).unwrap_or(u64::MAX)
    }

    pub(crate) fn wall(&self) -> Timestamp {
        Timestamp::from_millis((DAWN_MS + self.now()).saturating_add_signed(self.skew))
    }

    /// Returns true for a resource that is not visible yet after a clock jump. Visibility delays
    /// are measured on the wall clock, so the driver may conclude too early that it is gone.
    pub(crate) fn hides(&self, thing: &Thing) -> bool {
        self.book.jumped && thing.visible_at > self.now()
    }

    /// Records that the world changed.
    pub(crate) fn stir(&mut self) {
        self.stirred_at = self.now();
        self.land.moved();
    }

    /// Queues an operator request, unless it is already queued.
    pub(crate) fn ask(&mut self, input: Input) {
        if !self.asks.contains(&input) {
            self.asks.push_back(input);
            self.news.send_modify(|n| *n += 1);
        }
    }

    pub(crate) fn is_dead(&self, life: usize) -> bool {
        self.lives.get(life).is_none_or(|fortune| fortune.dead)
    }

    /// Kills a driver. Its unsynced commits are lost, and its effects in flight continue.
    pub(crate) fn kill(&mut self, life: usize) {
        if let Some(fortune) = self.lives.get_mut(life).filter(|fortune| !fortune.dead) {
            fortune.dead = true;
            self.news.send_modify(|n| *n += 1);
            self.tell(&format!("driver {life} dies"));
        }
    }

    /// Kills the driver and returns true if it is the current one and is due to crash at `moment`.
    pub(crate) fn dies_at(&mut self, moment: Moment, life: usize) -> bool {
        let now = self.doom == Some(moment) && life + 1 == self.lives.len();
        if now {
            self.doom = None;
            self.kill(life);
        }
        now
    }

    /// If a takeover is pending, stalls the driver that just journaled intents and has another one
    /// started.
    pub(crate) fn usurp(&mut self, life: usize) {
        let Some(length) = self.usurped.filter(|_| life + 1 == self.lives.len()) else { return };
        self.usurped = None;
        let until = self.now() + length;
        self.lives[life].stalled_until = until;
        self.ended.send(life).unwrap_or_default();
    }

    /// Appends a line to the trace.
    pub(crate) fn tell(&mut self, line: &str) {
        let now = self.now();
        let line = format!("{now:>9} {line}\n");
        self.trace.push_str(&line);
    }

    /// Makes the workload of a lease exit, if it is running.
    pub(crate) fn exit(&mut self, id: &str, code: i32) {
        let Some(thing) = self.land.things.get_mut(id).filter(|thing| thing.runs()) else { return };
        thing.exit = Some(ExitStatus::Code(code));
        let attempt = thing.attempt;
        self.book.causes.insert(attempt);
        self.tell(&format!("{id} exits with {code}"));
        self.stir();
    }
}
