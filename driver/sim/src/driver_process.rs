//! One simulated driver process. It steps the real event loop until it is killed, is stopped or
//! fails.

use std::{collections::BTreeMap, path::PathBuf, sync::Arc, time::Duration};

use checkpoint::local::paths::StatePaths;
use driver_controller::{ConfigWatch, Content, Options, StartMode, snapshot::published::Snapshot};
use driver_data::{seals::Seals, tasks::DataTasks, volume_moves::VolumeMoves};
use driver_event_loop::{EventLoop, assemble::Backends};
use driver_gateway::Hub;
use driver_hosts::feature::Hosts;
use driver_jobs::feature::Jobs;
use driver_mailbox::message::Message;
use driver_runtime::start_on;
use driver_sections::ProviderRegistry;
use tokio::sync::{
    mpsc::{UnboundedSender, unbounded_channel},
    watch,
};

use super::{
    bugs::{catalog::Bug, defects::Defect, provider::faulty},
    invariants::{deploys::oracle, registry, traffic},
    scenario::{
        event::Event,
        fleet::{PARALLELISM, RUN, digest, run_name},
    },
    simulation::{ProcessState, RunStatus, SharedSim, Simulation},
    world::{
        attachments::SimHandler, images::SimCheck, operator::Operator, provider::sim_providers,
        recovery, store::SimStore, work::Worker,
    },
};

/// The time between two readings of the run's status, in milliseconds. One costs more than a step.
const STATUS_PERIOD_MS: u64 = 10_000;

pub(crate) struct DriverProcess {
    pub(crate) number: usize,
    pub(crate) inbox: UnboundedSender<Message>,
}

/// Starts a driver that takes over the run. The supervisor is notified when it exits.
#[expect(clippy::disallowed_methods, reason = "each simulated driver is a task")]
pub(crate) fn begin(shared: &SharedSim) -> DriverProcess {
    let number = shared.with(|sim| {
        let began_at = sim.now();
        sim.processes.push(ProcessState { began_at, ..ProcessState::default() });
        sim.processes.len() - 1
    });
    let driver = start_on(options(shared), |_, wake| Ok::<_, ()>(backends(shared, number, wake)));
    // Unreachable: building the simulated backends cannot fail.
    let Ok(driver) = driver else { return DriverProcess { number, inbox: unbounded_channel().0 } };
    // A restore makes its fence that of the journal's last owner.
    let restored = shared.with(|sim| sim.recovery.awaits_up.then(|| sim.disk.fence()));
    let driver = if let Some(fence) = restored { driver.planning_under(fence) } else { driver };
    let published = driver.handle().published();
    let check = SimCheck { shared: shared.clone(), process: number };
    let (mut driver, inbox) = driver.with_preflight(Arc::new(check)).into_parts();
    simulate_io(&mut driver, shared, number);
    driver.set_service_handler(Arc::new(SimHandler { shared: shared.clone(), process: number }));
    shared.with(|sim| {
        let fence = sim.disk.fence();
        sim.log(&format!("driver {number} starts with fence {fence}"));
    });
    drop(inbox.send(Message::FileChanged));
    let shared = shared.clone();
    let operator = Operator::new(shared.clone(), inbox.clone());
    tokio::spawn(async move {
        Box::pin(run_event_loop(&shared, number, (driver, published), operator)).await;
        shared.with(|sim| {
            sim.kill(number);
            sim.ended.send(number).unwrap_or_default();
        });
    });
    DriverProcess { number, inbox }
}

/// Replaces the I/O of the features, which needs files, threads or a network.
fn simulate_io(driver: &mut EventLoop, shared: &SharedSim, number: usize) {
    let worker = Worker { shared: shared.clone(), process: number };
    let features = &mut driver.cx.features;

    let jobs = features.get_mut::<Jobs>();
    jobs.transport = crate::world::training::transport(worker.clone());
    jobs.gpu_reader = crate::world::training::gpu_reader(worker.clone());

    let gateways = &mut features.get_mut::<Hub>().around;
    gateways.storage = Arc::new(worker.clone());
    gateways.authority = Arc::new(worker.clone());
    // Only the simulated hosts can reach each other.
    gateways.dial = |_| Box::pin(std::future::ready(false));

    features.get_mut::<VolumeMoves>().copier = worker.clone().copier();
    features.get_mut::<Seals>().sealer = worker.clone().sealer();
    features.get_mut::<DataTasks>().worker = worker.data_worker();
    features.get_mut::<Hosts>().is_on_server =
        shared.with(|sim| sim.setup().is_some_and(|setup| setup.standing_orders));

    if shared.with(|sim| sim.setup().is_some_and(|setup| setup.cluster.is_some())) {
        driver_hosts::supports::register(driver);
    }
    if shared.with(|sim| sim.setup().is_some_and(|setup| setup.exposed.is_some())) {
        driver_hosts::conditions::register_port_checks(driver);
    }
}

fn backends(
    shared: &SharedSim,
    number: usize,
    wake: driver_event_loop::assemble::StoreWake,
) -> Backends {
    let (store, recovered) = SimStore::take(shared, number, wake);
    let mine = recovered.fence;
    let frozen = shared
        .with(|sim| sim.bug == Some(Bug::StaleFence) || sim.defect == Some(Defect::PermitUnfenced));
    let reader = shared.clone();
    let fence = Arc::new(move || if frozen { mine } else { reader.with(|sim| sim.disk.fence()) });
    let providers = sim_providers(shared, number).into_iter();
    let providers = providers.map(|(name, backends)| (name, faulty(shared, backends))).collect();
    Backends { store: Box::new(store), recovered, fence, providers }
}

fn options(shared: &SharedSim) -> Options {
    let declared = shared.with(|sim| {
        sim.config.as_ref().map(|config| (config.providers.clone(), config.registry.clone()))
    });
    let (providers, catalogue) =
        declared.unwrap_or_else(|| (BTreeMap::new(), ProviderRegistry::new([])));
    let (file, in_file) = (shared.clone(), providers.clone());
    let load = move || {
        let (number, shape) = file.with(|sim| sim.file.clone());
        let auto = file.with(|sim| !sim.recovery.awaits_up);
        let shape = shape.ok_or("the file cannot be read")?;
        let shape = reconciler_core::desired::ClusterShape::clone(&shape);
        Ok(Content { shape, providers: in_file.clone(), digest: digest(number), auto })
    };
    let defect = shared.with(|sim| sim.defect);
    let secrets = shared.with(|sim| sim.setup()?.has_secret.then(|| sim.secret.vault.clone()));
    let only_observes = shared.with(|sim| {
        sim.recovery.awaits_up || (defect == Some(Defect::PolicyStale) && sim.processes.len() > 1)
    });
    Options {
        paths: StatePaths::new(PathBuf::from("sim")),
        run: run_name(),
        uuid: RUN,
        providers,
        catalogue,
        base_dir: PathBuf::from("sim"),
        secrets: secrets.unwrap_or_default(),
        parallelism: if defect == Some(Defect::ParallelismIgnored) { 64 } else { PARALLELISM },
        pace: Duration::ZERO,
        agents: None,
        follow: Some(ConfigWatch { path: PathBuf::from("sim.toml"), load: Arc::new(load) }),
        begin: if only_observes { StartMode::Waiting } else { StartMode::Driving },
        clock: shared.clock(),
    }
}

/// Steps the event loop until the driver exits.
async fn run_event_loop(
    shared: &SharedSim,
    number: usize,
    (mut driver, mut published): (EventLoop, watch::Receiver<Arc<Snapshot>>),
    mut operator: Operator,
) {
    let mut wakeups = shared.with(|sim| sim.wakeups.subscribe());
    shared.with(crate::invariants::truth::note_takeover);
    shared.with(|sim| registry::check(sim, &Event::Began { driver: &driver }));
    shared.with(Simulation::record_activity);
    driver.begin();
    loop {
        if shared.is_dead(number) {
            return;
        }
        if let Some(reason) = driver.stop_reason() {
            let ended = driver.finish(reason).await;
            return shared.with(|sim| sim.log(&format!("driver {number} ended: {ended:?}")));
        }
        let mut has_stepped = false;
        tokio::select! {
            biased;
            changed = wakeups.changed() => drop(changed),
            wake = driver.woken() => {
                stall(shared, number).await;
                if shared.is_dead(number) {
                    return;
                }
                shared.with(|sim| recovery::report_code(sim, &mut driver));
                if let Err(error) = driver.step(wake) {
                    return shared.with(|sim| sim.log(&format!("driver {number} failed: {error}")));
                }
                driver.log_events();
                has_stepped = true;
            }
        }
        if shared.is_dead(number) {
            return;
        }
        operator.turn(number, &driver);
        shared.with(|sim| {
            sim.has_stepped = has_stepped;
            traffic::route(sim, number, &mut published);
            stepped(sim, number, &driver);
        });
    }
}

/// Sleeps for as long as the scenario stalls this driver.
async fn stall(shared: &SharedSim, number: usize) {
    loop {
        let left = shared.with(|sim| {
            let until = sim.processes.get(number).map_or(0, |state| state.stalled_until);
            until.saturating_sub(sim.now())
        });
        if left == 0 {
            return;
        }
        tokio::time::sleep(Duration::from_millis(left)).await;
    }
}

/// Checks the invariants after a step, and records the run's status if the liveness phase needs it.
fn stepped(sim: &mut Simulation, number: usize, driver: &EventLoop) {
    let now = sim.now();
    sim.history.stepped(now);
    sim.processes[number].has_listed = driver.first_round_over();
    // A run whose first deploy has failed has no hosts yet.
    let has_hosts = !driver.controller().shape().placement().pools.is_empty();
    if !driver.first_round_over() || driver.is_paused() || sim.recovery.awaits_up || !has_hosts {
        sim.truth.hindered_at = now;
    }
    oracle::read_reports(sim, number, driver);
    registry::check(sim, &Event::Stepped { process: number, driver });
    if sim.broken.is_some() {
        // A spinning driver would keep the simulation from ending.
        return sim.kill(number);
    }
    let Some(last) = sim.status.as_ref().filter(|_| number + 1 == sim.processes.len()) else {
        return;
    };
    // Prefer a moment at which the driver is idle, since only then can the run be settled.
    let quiescent = driver.is_idle() || sim.defect == Some(Defect::PolicyStale);
    if now - last.at < STATUS_PERIOD_MS * if quiescent { 1 } else { 2 } {
        return;
    }
    let published = driver.snapshot(sim.wall());
    // Treat a rolled-back run as converged.
    let shape = published.shape.as_ref().clone().with_failed_updates([]);
    let published = Snapshot { shape: shape.into(), ..published };
    let status = RunStatus::of(driver, published.state(), quiescent, sim.wall());
    let status = RunStatus { at: now, ..status };
    let awaits_release =
        || reconciler_core::job::next_due(&published.cluster, &published.shape).is_some();
    if status.is_converged() && quiescent && sim.is_quiet(&status) && !awaits_release() {
        registry::check(sim, &Event::Settled { driver });
        (sim.over, sim.truth.last_settled) = (true, Some(driver.controller().shape().generation));
    }
    sim.status = Some(status);
}
