//! One simulated driver process. It steps the real event loop until it is killed, is stopped or
//! fails.

use std::{collections::BTreeMap, path::PathBuf, sync::Arc, time::Duration};

use checkpoint::local::paths::StatePaths;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

use super::{
    bugs::{catalog::Bug, provider::faulty},
    invariants::registry,
    scenario::{
        event::Event,
        fleet::{PARALLELISM, RUN, run_name},
    },
    simulation::{Fortune, Scene, Seen, Stage},
    world::{operator::Operator, provider::grounds, store::SimStore},
};
use crate::{
    Backends, ConfigWatch, Content, Options, StartMode, config::ProviderRegistry,
    mailbox::message::Message, runtime::event_loop::EventLoop, snapshot::published::Snapshot,
    start_on,
};

/// How long the world must be quiet before a run counts as settled: enough for two listings of each
/// provider.
const QUIET_MS: u64 = 70_000;

pub(crate) struct Life {
    pub(crate) number: usize,
    pub(crate) inbox: UnboundedSender<Message>,
}

/// Starts a driver that takes over the run. The supervisor is notified when it exits.
#[expect(clippy::disallowed_methods, reason = "each simulated driver is a task")]
pub(crate) fn begin(stage: &Stage) -> Life {
    let number = stage.with(|scene| {
        scene.lives.push(Fortune::default());
        scene.lives.len() - 1
    });
    let driver = start_on(options(stage), |_, wake| Ok::<_, ()>(ground(stage, number, wake)));
    let (driver, inbox) = match driver {
        Ok(driver) => driver.into_parts(),
        // Unreachable: building the simulated backends cannot fail.
        Err(()) => return Life { number, inbox: unbounded_channel().0 },
    };
    stage.with(|scene| {
        let fence = scene.disk.fence();
        scene.tell(&format!("driver {number} starts with fence {fence}"));
    });
    drop(inbox.send(Message::FileChanged));
    let stage = stage.clone();
    let operator = Operator::new(stage.clone(), inbox.clone());
    tokio::spawn(async move {
        run_event_loop(&stage, number, driver, operator).await;
        stage.with(|scene| {
            scene.kill(number);
            scene.ended.send(number).unwrap_or_default();
        });
    });
    Life { number, inbox }
}

fn ground(stage: &Stage, number: usize, wake: crate::StoreWake) -> Backends {
    let (store, recovered) = SimStore::take(stage, number, wake);
    let (mine, frozen) = stage.with(|s| (s.disk.fence(), s.bug == Some(Bug::StaleFence)));
    let reader = stage.clone();
    let fence =
        Arc::new(move || if frozen { mine } else { reader.with(|scene| scene.disk.fence()) });
    let providers = grounds(stage, number).into_iter();
    let providers = providers.map(|(name, ground)| (name, faulty(stage, ground))).collect();
    Backends { store: Box::new(store), recovered, fence, providers }
}

fn options(stage: &Stage) -> Options {
    let file = stage.clone();
    let load = move || {
        let (number, shape) = file.with(|scene| scene.file.clone());
        let shape = shape.ok_or("the file cannot be read")?;
        let shape = reconciler_core::desired::ClusterShape::clone(&shape);
        let digest = format!("content {number}");
        Ok(Content { shape, providers: BTreeMap::new(), digest, auto: true })
    };
    Options {
        paths: StatePaths::new(PathBuf::from("sim")),
        run: run_name(),
        uuid: RUN,
        providers: BTreeMap::new(),
        catalogue: ProviderRegistry::new([]),
        base_dir: PathBuf::from("sim"),
        secrets: executor::secret::Secrets::default(),
        parallelism: PARALLELISM,
        pace: Duration::ZERO,
        agents: None,
        follow: Some(ConfigWatch { path: PathBuf::from("sim.toml"), load: Arc::new(load) }),
        begin: StartMode::Driving,
        clock: stage.clock(),
    }
}

/// Steps the event loop until the driver exits.
async fn run_event_loop(stage: &Stage, number: usize, mut driver: EventLoop, mut operator: Operator) {
    let mut news = stage.with(|scene| scene.news.subscribe());
    stage.with(|scene| registry::check(scene, &Event::Began { driver: &driver }));
    driver.begin();
    loop {
        if stage.is_dead(number) {
            return;
        }
        if let Some(reason) = driver.stop_reason() {
            let ended = driver.finish(reason).await;
            return stage.with(|scene| scene.tell(&format!("driver {number} ended: {ended:?}")));
        }
        tokio::select! {
            biased;
            changed = news.changed() => drop(changed),
            wake = driver.woken() => {
                stall(stage, number).await;
                if stage.is_dead(number) {
                    return;
                }
                if let Err(error) = driver.step(wake) {
                    return stage.with(|scene| scene.tell(&format!("driver {number} failed: {error}")));
                }
                driver.log_events();
            }
        }
        if stage.is_dead(number) {
            return;
        }
        operator.turn(number, &driver);
        stage.with(|scene| stepped(scene, number, &driver));
    }
}

/// Sleeps for as long as the scenario stalls this driver.
async fn stall(stage: &Stage, number: usize) {
    loop {
        let left = stage.with(|scene| {
            let until = scene.lives.get(number).map_or(0, |fortune| fortune.stalled_until);
            until.saturating_sub(scene.now())
        });
        if left == 0 {
            return;
        }
        tokio::time::sleep(Duration::from_millis(left)).await;
    }
}

/// Checks the invariants after a step, and records the run's status if the liveness phase needs it.
fn stepped(scene: &mut Scene, number: usize, driver: &EventLoop) {
    let now = scene.now();
    scene.book.stepped(now);
    registry::check(scene, &Event::Stepped { life: number, driver });
    if scene.broken.is_some() {
        // A spinning driver would keep the simulation from ending.
        return scene.kill(number);
    }
    if number + 1 < scene.lives.len() || scene.seen.is_none() {
        return;
    }
    let published = driver.snapshot(scene.wall());
    let resting = driver.is_idle();
    // Treat a rolled-back run as converged.
    let shape = published.shape.as_ref().clone().with_failed_updates([]);
    let published = Snapshot { shape: shape.into(), ..published };
    let seen = Seen::of(driver, published.state(), resting, scene.wall());
    if scene.settles && seen.settled() && scene.now() - scene.stirred_at >= QUIET_MS {
        registry::check(scene, &Event::Settled { driver });
        scene.over = true;
    }
    scene.seen = Some(seen);
}
