//! Applies a scenario's inputs on schedule, and starts a new driver whenever one exits.

use std::{sync::Arc, time::Duration};

use reconciler_core::desired::{ClusterShape, RunNodeGroupSpec};
use tokio::{sync::mpsc::UnboundedReceiver, time::Instant};

use super::{
    driver_process::{Life, begin},
    scenario::{
        fleet,
        fleet::changed,
        model::{Input, Moment, Scenario},
    },
    simulation::{Scene, Stage},
    world::faults,
};
use crate::mailbox::message::{Message, StopReason};

/// The default delay before restarting a driver, in milliseconds.
const RESTART_MS: u64 = 1_000;

pub(crate) struct Cast {
    pub(crate) stage: Stage,
    begun: Instant,
    life: Life,
    ended: UnboundedReceiver<usize>,
    /// The delay before the next driver starts, in milliseconds.
    pause: u64,
    /// When the next driver starts.
    next_life: Option<Instant>,
}

impl Cast {
    /// Starts the first driver.
    pub(crate) fn begin(stage: &Stage, story: &Scenario, ended: UnboundedReceiver<usize>) -> Self {
        let shape = fleet::shape(&story.groups).ok().map(Arc::new);
        stage.with(|scene| scene.file = (1, shape));
        Self {
            stage: stage.clone(),
            begun: Instant::now(),
            life: begin(stage),
            ended,
            pause: RESTART_MS,
            next_life: None,
        }
    }

    /// Applies all inputs. Returns false if an invariant was violated.
    pub(crate) async fn play(&mut self, story: &Scenario) -> bool {
        for timed in &story.inputs {
            self.until(self.begun + Duration::from_millis(timed.at)).await;
            if self.is_broken() {
                return false;
            }
            self.happens(&timed.input);
        }
        true
    }

    pub(crate) fn is_broken(&self) -> bool {
        self.stage.with(|scene| scene.broken.is_some())
    }

    /// Runs the simulation until `at`, restarting drivers as they exit.
    pub(crate) async fn until(&mut self, at: Instant) {
        loop {
            let next_life = self.next_life.unwrap_or(at);
            tokio::select! {
                biased;
                ended = self.ended.recv() => {
                    if ended != Some(self.life.number) {
                        continue;
                    }
                    if self.stage.is_dead(self.life.number) {
                        let pause = std::mem::replace(&mut self.pause, RESTART_MS);
                        self.next_life = Some(Instant::now() + Duration::from_millis(pause));
                    } else {
                        // The driver is stalled, not dead: start another one to take over.
                        self.life = begin(&self.stage);
                    }
                }
                () = tokio::time::sleep_until(next_life.min(at)) => {
                    if self.next_life.is_some_and(|next| next <= Instant::now()) {
                        self.next_life = None;
                        self.life = begin(&self.stage);
                    }
                    if Instant::now() >= at {
                        return;
                    }
                }
            }
        }
    }

    fn happens(&mut self, input: &Input) {
        self.stage.with(|scene| scene.tell(&format!("> {input:?}")));
        match input {
            Input::Crash(moment, pause) => {
                self.pause = *pause;
                self.stage.with(|scene| match moment {
                    Moment::Now => scene.kill(self.life.number),
                    Moment::BeforeCommit
                    | Moment::AfterCommit
                    | Moment::BeforeEffect
                    | Moment::DuringEffect
                    | Moment::AfterEffect => scene.doom = Some(*moment),
                });
            }
            Input::Takeover(length) => self.stage.with(|scene| scene.usurped = Some(*length)),
            Input::Quit(pause) => {
                self.pause = *pause;
                drop(self.life.inbox.send(Message::Stop(StopReason::Terminated)));
            }
            Input::Stall(length) => self.stage.with(|scene| {
                let until = scene.now() + length;
                if let Some(fortune) = scene.lives.last_mut() {
                    fortune.stalled_until = until;
                }
            }),
            Input::File(..) | Input::BadFile => {
                self.stage.with(|scene| file(scene, input));
                drop(self.life.inbox.send(Message::FileChanged));
            }
            Input::Scale(..)
            | Input::Revise(..)
            | Input::Restart(..)
            | Input::Stop(..)
            | Input::Start(..)
            | Input::Pause(..)
            | Input::Resume(..)
            | Input::Rollback(..)
            | Input::Release(..) => self.stage.with(|scene| scene.ask(input.clone())),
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
            | Input::FullDisk => self.stage.with(|scene| faults::happens(scene, input)),
        }
    }
}

fn file(scene: &mut Scene, input: &Input) {
    let (number, content) = &scene.file;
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
    scene.file = (number + 1, next.and_then(keeps));
}
