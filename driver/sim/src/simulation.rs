//! The state of a running simulation: provider resources, the journal, driver processes, the trace
//! and the first violation.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use checkpoint::memory::MemoryStore;
use driver_event_loop::EventLoop;
use driver_protocol::RunState;
use reconciler_core::{
    effect::ExitStatus,
    observed::ClusterState,
    reconcile::{Rule, WaitsFor, Why, outlook, resource_outlook, standing},
    time::Timestamp,
};
use tokio::{sync::mpsc::UnboundedSender, time::Instant};

use super::{
    bugs::{catalog::Bug, defects::Defect},
    coverage::Coverage,
    invariants::{
        history::History,
        registry::{self, Invariant},
        truth::{self, Truth},
    },
    scenario::{
        event::Broken,
        fleet::START_TIME_MS,
        model::{CrashPoint, Input},
        script::{Command, Script, Setup},
    },
    signal::Signal,
    world::{
        attachments::Attachments,
        authority::Certificates,
        config::ConfigFile,
        gateways::Site,
        machines::Machines,
        recovery::Recovery,
        resources::{Resource, Resources},
        secret::Secret,
        standing_orders::Keepers,
    },
};

/// How long the world must be quiet before a run is at rest: enough for two listings of each provider.
const QUIET_MS: u64 = 70_000;

/// Far more readings of the clock than any step of a driver needs.
const CLOCK_READS_MAX: u32 = 20_000;

/// The state of a driver process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ProcessState {
    pub(crate) began_at: u64,
    pub(crate) dead: bool,
    /// True once it has listed every provider. It does nothing before that.
    pub(crate) has_listed: bool,
    /// When its current stall ends, in simulated milliseconds.
    pub(crate) stalled_until: u64,
}

/// The status of the run, as its driver reports it.
#[derive(Clone, Debug, Default)]
pub(crate) struct RunStatus {
    /// When it was read, in simulated milliseconds.
    pub(crate) at: u64,
    pub(crate) state: Option<RunState>,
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
    /// The volumes and networks that make no progress by themselves, each with its reason.
    pub(crate) blocked: Vec<String>,
    /// The reason given for each slot that is not steady.
    pub(crate) reasons: Vec<String>,
}

impl RunStatus {
    /// Reads the status from a driver. The caller holds the simulation's lock, so this must not
    /// call the driver's clock, which takes it too.
    pub(crate) fn of(
        driver: &EventLoop,
        state: RunState,
        quiescent: bool,
        wall: Timestamp,
    ) -> Self {
        let (cluster, shape) = (driver.controller().cluster(), driver.controller().shape());
        let paused = cluster.rollouts().filter(|(_, rollout)| rollout.paused);
        let off = shape.groups().filter(|g| g.power.off_count(g.count) > 0);
        let orphans = cluster.groups().flat_map(|(_, group)| group.orphans());
        let plan = reconciler_core::reconcile::reconcile(cluster, shape, wall);
        let resources = resource_outlook(cluster, shape, wall).into_iter();
        let blocked = resources.filter(|one| one.waits_for != WaitsFor::Itself);
        // The count of gated groups leaves out updates and reruns.
        let is_gated = quiescent
            && outlook(cluster, shape, &plan, wall)
                .outstanding
                .iter()
                .any(|one| matches!(one.why, Why::Rung(Rule::Gate(_))) && one.way_out.is_some());
        Self {
            at: 0,
            blocked: blocked.map(|one| format!("{}: {}", one.id, one.why)).collect(),
            state: Some(state),
            idle: driver.controller().next_due().is_none() && cluster.missing().is_empty(),
            held: held(cluster),
            paused: paused.map(|(group, _)| group.to_string()).collect(),
            off: off.map(|group| group.group.to_string()).collect(),
            gated: standing(cluster, shape).gated.max(is_gated.into()),
            orphans: orphans.map(|(_, orphan)| orphan.lease.id.to_string()).collect(),
            reasons: plan.reasons.iter().map(|(slot, why)| format!("{slot}: {why}")).collect(),
        }
    }

    pub(crate) fn is_converged(&self) -> bool {
        self.state == Some(RunState::Converged)
    }

    /// Returns true if the driver gives a reason why the run has not converged.
    pub(crate) fn explained(&self) -> bool {
        !(self.held.is_empty() && self.paused.is_empty() && self.orphans.is_empty())
            || self.gated > 0
            || !self.blocked.is_empty()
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

#[expect(clippy::struct_excessive_bools, reason = "the conditions are independent")]
pub(crate) struct Simulation {
    pub(crate) seed: u64,
    pub(crate) bug: Option<Bug>,
    pub(crate) defect: Option<Defect>,
    /// The config file, if the script has a setup.
    pub(crate) config: Option<ConfigFile>,
    begun: Instant,
    /// The offset of the wall clock from simulated time, in milliseconds.
    pub(crate) skew: i64,
    pub(crate) resources: Resources,
    pub(crate) attachments: Attachments,
    pub(crate) machines: Machines,
    pub(crate) keepers: Keepers,
    pub(crate) site: Site,
    pub(crate) certificates: Certificates,
    pub(crate) secret: Secret,
    /// The durable content of the journal.
    pub(crate) disk: MemoryStore,
    pub(crate) recovery: Recovery,
    /// When the current driver took over, in simulated milliseconds.
    pub(crate) taken_at: u64,
    pub(crate) processes: Vec<ProcessState>,
    /// The point at which the driver crashes next.
    pub(crate) crash_at: Option<CrashPoint>,
    /// How long the driver stalls after journaling its next intents, in milliseconds, while another
    /// takes over.
    pub(crate) takeover: Option<u64>,
    /// Tells the supervisor that a driver exited or should be taken over.
    pub(crate) ended: UnboundedSender<usize>,
    /// The duration of the next write in milliseconds, and whether it fails.
    pub(crate) slow_write: Option<u64>,
    /// The end of the last slow write.
    pub(crate) slow_until: u64,
    /// The disk is full until this time.
    pub(crate) full_until: u64,
    /// True if a driver sees that before a write fails.
    pub(crate) is_seen_full: bool,
    /// False if the driver was woken only for the operator, and has not looked at the disk.
    pub(crate) has_stepped: bool,
    /// The version and content of the watched file. The content is `None` if it is unreadable.
    pub(crate) file: (u64, Option<Arc<reconciler_core::desired::ClusterShape>>),
    /// The queue of operator requests. The first one is in progress.
    pub(crate) requests: VecDeque<Command>,
    /// Wakes the drivers when one is killed or a request is queued.
    pub(crate) wakeups: Signal,
    /// The latest status of the run. It is tracked only in the liveness phase.
    pub(crate) status: Option<RunStatus>,
    /// Whether the simulation ends when the run settles, and whether it has ended.
    pub(crate) settles: bool,
    pub(crate) over: bool,
    /// When the world last changed, in simulated milliseconds.
    pub(crate) last_activity: u64,
    /// The invariants that are checked.
    pub(crate) invariants: Vec<&'static Invariant>,
    pub(crate) coverage: Coverage,
    pub(crate) history: History,
    pub(crate) truth: Truth,
    pub(crate) trace: String,
    pub(crate) broken: Option<Broken>,
}

/// A shared handle to the simulation.
#[derive(Clone)]
pub(crate) struct SharedSim(Arc<Mutex<Simulation>>);

impl SharedSim {
    /// Creates the initial state. Call it on the simulation's runtime.
    pub(crate) fn new(script: &Script, ended: UnboundedSender<usize>) -> Self {
        let Script { scenario, setup, defect, .. } = script;
        let sim = Simulation {
            seed: scenario.seed,
            bug: scenario.bug.or(defect.and_then(Defect::bug)),
            defect: *defect,
            config: setup.as_ref().map(|setup| ConfigFile::new(setup, &scenario.groups, *defect)),
            begun: Instant::now(),
            skew: 0,
            resources: Resources::default(),
            attachments: Attachments::default(),
            machines: Machines::default(),
            keepers: Keepers::new(),
            site: Site::default(),
            certificates: Certificates::default(),
            secret: Secret::new(),
            disk: MemoryStore::new(),
            recovery: Recovery::default(),
            taken_at: 0,
            processes: Vec::new(),
            crash_at: None,
            takeover: None,
            ended,
            slow_write: None,
            slow_until: 0,
            full_until: 0,
            is_seen_full: false,
            has_stepped: false,
            file: (0, None),
            requests: VecDeque::new(),
            wakeups: Signal::default(),
            status: None,
            settles: false,
            over: false,
            last_activity: 0,
            invariants: registry::of_script(script),
            coverage: Coverage::default(),
            history: History::default(),
            truth: Truth::default(),
            trace: String::new(),
            broken: None,
        };
        Self(Arc::new(Mutex::new(sim)))
    }

    fn lock(&self) -> MutexGuard<'_, Simulation> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs `change` with the state locked.
    pub(crate) fn with<T>(&self, change: impl FnOnce(&mut Simulation) -> T) -> T {
        change(&mut self.lock())
    }

    pub(crate) fn is_dead(&self, process: usize) -> bool {
        self.with(|sim| sim.is_dead(process))
    }

    /// Returns the simulated wall clock.
    pub(crate) fn clock(&self) -> driver_controller::Clock {
        let shared = self.clone();
        Arc::new(move || {
            shared.with(|sim| {
                // A step that never ends can only be left from within.
                sim.history.clock_reads += 1;
                if sim.history.clock_reads > CLOCK_READS_MAX {
                    sim.history.clock_reads = 0;
                    sim.fail("sleeps", "a step of the driver does not end".to_owned());
                    std::panic::resume_unwind(Box::new("the driver spins"));
                }
                sim.wall()
            })
        })
    }
}

impl Simulation {
    /// Returns the simulated milliseconds since the start.
    pub(crate) fn now(&self) -> u64 {
        u64::try_from((Instant::now() - self.begun).as_millis()).unwrap_or(u64::MAX)
    }

    pub(crate) fn wall(&self) -> Timestamp {
        Timestamp::from_millis((START_TIME_MS + self.now()).saturating_add_signed(self.skew))
    }

    /// Returns true for a resource that is not visible yet after a clock jump. Visibility delays
    /// are measured on the wall clock, so the driver may conclude too early that it is gone.
    pub(crate) fn hides(&self, resource: &Resource) -> bool {
        self.history.jumped && resource.visible_at > self.now()
    }

    /// Returns true if the world had been quiet for long at the time of `status`, and no timer or
    /// request is pending.
    pub(crate) fn is_quiet(&self, status: &RunStatus) -> bool {
        status.at >= self.last_activity + QUIET_MS && status.idle && self.requests.is_empty()
    }

    /// Records that the world changed.
    pub(crate) fn record_activity(&mut self) {
        self.last_activity = self.now();
        self.resources.notify_changed();
        truth::count_spend(self);
    }

    /// The rules and limits that the file declares.
    pub(crate) fn setup(&self) -> Option<&Setup> {
        self.config.as_ref().map(|config| &config.setup)
    }

    /// Changes the config file, and parses it.
    pub(crate) fn edit_config(&mut self, edit: impl FnOnce(&mut ConfigFile)) {
        let Some(config) = &mut self.config else { return };
        edit(config);
        let shape = config.load().map_err(|why| self.log(&format!("the file is invalid: {why}")));
        self.file = (self.file.0 + 1, shape.ok().map(Arc::new));
        self.history.answers.saved_at = self.now();
    }

    /// Queues an operator request, unless it is already queued.
    pub(crate) fn request(&mut self, input: Input) {
        self.command(Command::Plain(input));
    }

    pub(crate) fn command(&mut self, command: Command) {
        if !self.requests.contains(&command) {
            self.requests.push_back(command);
            self.wakeups.raise();
        }
    }

    /// Returns true if the request in progress need not wait for a maintenance window.
    pub(crate) fn overrides_maintenance(&self) -> bool {
        let is_asked = self.settles || matches!(self.requests.front(), Some(Command::Override(_)));
        is_asked && self.config.is_some()
    }

    /// Returns true if the current driver has just taken a step, and has journaled all that was due.
    pub(crate) fn has_had_turn(&self, process: usize, driver: &EventLoop) -> bool {
        self.has_stepped
            && process + 1 == self.processes.len()
            && driver.first_round_over()
            && !driver.is_paused()
            && !driver.has_open_commits()
            && !self.is_dead(process)
    }

    pub(crate) fn is_dead(&self, process: usize) -> bool {
        self.processes.get(process).is_none_or(|state| state.dead)
    }

    /// Kills a driver. Its unsynced commits are lost, and its effects in flight continue.
    pub(crate) fn kill(&mut self, process: usize) {
        if let Some(state) = self.processes.get_mut(process).filter(|state| !state.dead) {
            state.dead = true;
            self.wakeups.raise();
            self.log(&format!("driver {process} dies"));
        }
    }

    /// Kills the driver and returns true if it is the current one and is due to crash at `moment`.
    pub(crate) fn dies_at(&mut self, moment: CrashPoint, process: usize) -> bool {
        let now = self.crash_at == Some(moment) && process + 1 == self.processes.len();
        if now {
            self.crash_at = None;
            self.kill(process);
        }
        now
    }

    /// If a takeover is pending, stalls the driver that just journaled intents and has another one
    /// started.
    pub(crate) fn start_takeover(&mut self, process: usize) {
        let Some(length) = self.takeover.filter(|_| process + 1 == self.processes.len()) else {
            return;
        };
        self.takeover = None;
        let until = self.now() + length;
        self.processes[process].stalled_until = until;
        self.ended.send(process).unwrap_or_default();
    }

    /// Records a violation, unless there is an earlier one.
    pub(crate) fn fail(&mut self, law: &'static str, why: String) {
        let at = self.now();
        self.log(&format!("BROKEN {law}: {why}"));
        self.broken.get_or_insert(Broken { law, why, at });
    }

    /// Appends a line to the trace.
    pub(crate) fn log(&mut self, line: &str) {
        let now = self.now();
        let line = format!("{now:>9} {line}\n");
        self.trace.push_str(&line);
    }

    /// Makes the workload of a lease exit, if it is running.
    pub(crate) fn exit(&mut self, id: &str, code: i32) {
        let Some(resource) = self.resources.leases.get_mut(id).filter(|resource| resource.runs())
        else {
            return;
        };
        resource.exit = Some(ExitStatus::Code(code));
        let attempt = resource.attempt;
        self.history.causes.insert(attempt);
        self.log(&format!("{id} exits with {code}"));
        self.record_activity();
    }
}
