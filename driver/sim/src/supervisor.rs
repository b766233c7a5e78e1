//! Applies a scenario's inputs on schedule, and starts a new driver whenever one exits.

use std::{sync::Arc, time::Duration};

use driver_mailbox::message::{Message, StopReason};
use reconciler_core::desired::{ClusterShape, RunNodeGroupSpec};
use tokio::{sync::mpsc::UnboundedReceiver, time::Instant};

use super::{
    driver_process::{DriverProcess, begin},
    scenario::{
        fleet::{self, changed},
        model::{CrashPoint, Input, Scenario},
        script::{Action, Script},
    },
    simulation::{SharedSim, Simulation},
    world::{faults, standing_orders},
};
use crate::invariants::autoscale;

/// The default delay before restarting a driver, in milliseconds.
const RESTART_MS: u64 = 1_000;

enum Step<'a> {
    Input(&'a Input),
    Action(&'a Action),
}

pub(crate) struct Supervisor {
    pub(crate) shared: SharedSim,
    begun: Instant,
    process: DriverProcess,
    ended: UnboundedReceiver<usize>,
    /// The delay before the next driver starts, in milliseconds.
    pause: u64,
    /// When the next driver starts.
    next_start: Option<Instant>,
}

impl Supervisor {
    /// Starts the first driver.
    pub(crate) fn begin(
        shared: &SharedSim,
        scenario: &Scenario,
        ended: UnboundedReceiver<usize>,
    ) -> Self {
        let shape = fleet::shape(&scenario.groups, scenario.seed).ok().map(Arc::new);
        shared.with(|sim| {
            sim.file = (1, shape);
            sim.edit_config(|_| ());
            if sim.config.is_some() && sim.file.1.is_none() {
                sim.fail("converges", "the script tests nothing: its file is invalid".to_owned());
            }
        });
        if shared.with(|sim| sim.setup().is_some_and(|setup| setup.host_nodes.is_some())) {
            standing_orders::begin(shared.clone());
        }
        Self {
            shared: shared.clone(),
            begun: Instant::now(),
            process: begin(shared),
            ended,
            pause: RESTART_MS,
            next_start: None,
        }
    }

    /// Applies all inputs and actions. Returns false if an invariant was violated.
    pub(crate) async fn play(&mut self, script: &Script) -> bool {
        let inputs =
            script.scenario.inputs.iter().map(|timed| (timed.at, Step::Input(&timed.input)));
        let actions = script.actions.iter().map(|(at, action)| (*at, Step::Action(action)));
        let mut steps: Vec<_> = inputs.chain(actions).collect();
        steps.sort_by_key(|(at, _)| *at);
        for (at, step) in steps {
            self.until(self.begun + Duration::from_millis(at)).await;
            if self.is_broken() {
                return false;
            }
            match step {
                Step::Input(input) => self.apply_input(input),
                Step::Action(action) => self.shared.with(|sim| {
                    sim.log(&format!("> {action:?}"));
                    faults::act(sim, action);
                    if let Some(reading) = autoscale::reading(sim, action) {
                        drop(self.process.inbox.send(reading));
                    }
                }),
            }
        }
        true
    }

    pub(crate) fn is_broken(&self) -> bool {
        self.shared.with(|sim| sim.broken.is_some())
    }

    /// Runs the simulation until `at`, restarting drivers as they exit.
    pub(crate) async fn until(&mut self, at: Instant) {
        loop {
            let next_start = self.next_start.unwrap_or(at);
            tokio::select! {
                biased;
                ended = self.ended.recv() => {
                    if self.is_broken() {
                        return;
                    }
                    if ended != Some(self.process.number) {
                        continue;
                    }
                    if self.shared.is_dead(self.process.number) {
                        let pause = std::mem::replace(&mut self.pause, RESTART_MS);
                        self.next_start = Some(Instant::now() + Duration::from_millis(pause));
                    } else {
                        // The driver is stalled, not dead: start another one to take over.
                        self.process = begin(&self.shared);
                    }
                }
                () = tokio::time::sleep_until(next_start.min(at)) => {
                    if self.next_start.is_some_and(|next| next <= Instant::now()) {
                        self.next_start = None;
                        self.process = begin(&self.shared);
                    }
                    if Instant::now() >= at {
                        return;
                    }
                }
            }
        }
    }

    pub(crate) fn apply_input(&mut self, input: &Input) {
        self.shared.with(|sim| sim.log(&format!("> {input:?}")));
        match input {
            Input::Crash(moment, pause) => {
                self.pause = *pause;
                self.shared.with(|sim| match moment {
                    CrashPoint::Now => sim.kill(self.process.number),
                    CrashPoint::BeforeCommit
                    | CrashPoint::AfterCommit
                    | CrashPoint::BeforeEffect
                    | CrashPoint::DuringEffect
                    | CrashPoint::AfterEffect => sim.crash_at = Some(*moment),
                });
            }
            Input::Takeover(length) => self.shared.with(|sim| sim.takeover = Some(*length)),
            Input::Quit(pause) => {
                self.pause = *pause;
                drop(self.process.inbox.send(Message::Stop(StopReason::Terminated)));
            }
            Input::Stall(length) => self.shared.with(|sim| {
                let until = sim.now() + length;
                if let Some(state) = sim.processes.last_mut() {
                    state.stalled_until = until;
                }
            }),
            Input::Revise(..) if self.shared.with(|sim| sim.config.is_none()) => {
                self.shared.with(|sim| sim.request(input.clone()));
            }
            Input::Revise(..) | Input::File(..) | Input::BadFile => {
                self.shared.with(|sim| file(sim, input));
                drop(self.process.inbox.send(Message::FileChanged));
            }
            Input::Scale(..)
            | Input::Restart(..)
            | Input::Stop(..)
            | Input::Start(..)
            | Input::Pause(..)
            | Input::Resume(..)
            | Input::Rollback(..)
            | Input::Release(..) => self.shared.with(|sim| sim.request(input.clone())),
            Input::Fault(..)
            | Input::Listing(..)
            | Input::BlindLook
            | Input::Exit(..)
            | Input::Ill(..)
            | Input::Mute(..)
            | Input::Vanish(..)
            | Input::Foreign(..)
            | Input::Clock(..)
            | Input::SlowDisk(..)
            | Input::FullDisk => self.shared.with(|sim| faults::inject(sim, input)),
        }
    }
}

fn file(sim: &mut Simulation, input: &Input) {
    if sim.config.is_some() && *input != Input::BadFile {
        return sim.edit_config(|config| {
            if let Input::File(name, count) = input
                && let Some((group, _)) = config.group_mut(name)
            {
                group.count = *count;
            } else if let Input::Revise(name, new) = input
                && let Some((_, revision)) = config.group_mut(name)
            {
                *revision = *new;
            }
        });
    }
    let (number, content) = &sim.file;
    let next = if let Input::File(group, count) = input {
        content.as_deref().and_then(|shape| {
            let count =
                |spec: &RunNodeGroupSpec| RunNodeGroupSpec { count: *count, ..spec.clone() };
            changed(shape, group, count).ok()
        })
    } else {
        None
    };
    let keeps = |shape: ClusterShape| Some(Arc::new(shape));
    sim.file = (number + 1, next.and_then(keeps));
    sim.history.answers.saved_at = sim.now();
}
