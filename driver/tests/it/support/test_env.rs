//! The test environment: a state directory, a fake world and a clock, and the drivers that run in
//! it.

use std::{
    collections::BTreeMap,
    fs,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use checkpoint::{local::paths::StatePaths, sqlite::reader::Reader};
use driver::{
    AgentListenConfig, ConfigWatch, DriveError, Driver, Ended, Frontend, Handle, Options,
    Requester, StartError, StartMode, StopReason,
    api::Client,
    config::{ProviderDecl, ProviderRegistry},
    start, system_clock,
    view::{Edit, NodeView, PlanView, Refusal, RefusalKind, RunState, RunView},
};
use executor::{plugin::ProviderFactory, secret::Secrets};
use reconciler_core::{
    desired::{
        BootSpec, ClusterShape, DesiredNodeShape, JoinMode, NodeSpec, Policy, RestartPolicy,
        RunNodeGroupSpec,
    },
    id::{Generation, PlanHash, ProviderName, Uuid},
    time::{Millis, Timestamp},
};
use tempfile::TempDir;
use tokio::{runtime::Runtime, task::JoinHandle};

use super::{
    provider::{Factory, KIND},
    world::{TIMEOUT, World},
};

/// A policy with minimal delays, so that tests wait only for the behaviour under test.
pub(crate) fn fast_policy() -> Policy {
    Policy {
        restart: RestartPolicy {
            initial: Millis::new(1),
            cap: Millis::new(2),
            ..RestartPolicy::default()
        },
        settle: Millis::new(1),
        stable: Millis::new(1),
        ..Policy::default()
    }
}

/// One run. It outlives the drivers that a test starts and kills.
pub(crate) struct TestEnv {
    dir: TempDir,
    pub(crate) world: World,
    pub(crate) policy: Policy,
    pub(crate) parallelism: u32,
    pub(crate) listing_period: Duration,
    pub(crate) follow: Option<ConfigWatch>,
    /// Provider names. The nth group uses the nth provider, or the last one.
    pub(crate) provider_names: Vec<&'static str>,
    /// The secret store that holds the agents' credentials, if nodes join through agents.
    pub(crate) agents: Option<Secrets>,
    clock_offset: Arc<AtomicU64>,
}

impl TestEnv {
    /// Creates a run without a driver. More than `max_leases` leases at once violate an invariant.
    pub(crate) fn new(max_leases: usize) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let world = World::new(dir.path().join("state"), max_leases);
        Self {
            dir,
            world,
            policy: fast_policy(),
            parallelism: 16,
            listing_period: Duration::from_millis(40),
            follow: None,
            provider_names: vec!["fake"],
            agents: None,
            clock_offset: Arc::default(),
        }
    }

    /// Makes nodes that are declared from now on join through agents.
    pub(crate) fn join_by_agents(&mut self) {
        self.agents = Some(Secrets::new(self.dir.path().to_owned()));
    }

    /// The paths of the state directory.
    pub(crate) fn paths(&self) -> StatePaths {
        StatePaths::new(self.dir.path().join("state"))
    }

    /// A path next to the state directory.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// A shape with these groups and counts.
    pub(crate) fn shape(&self, groups: &[(&str, u32)]) -> ClusterShape {
        let groups = groups.iter().enumerate().map(|(index, (group, count))| {
            let provider =
                self.provider_names[index.min(self.provider_names.len() - 1)].parse().unwrap();
            let spec = NodeSpec {
                role: "worker".to_owned(),
                provider,
                shape: DesiredNodeShape::default(),
                boot: BootSpec { command: vec!["serve".to_owned()], ..BootSpec::default() },
                join: if self.agents.is_some() { JoinMode::Agent } else { JoinMode::None },
            };
            RunNodeGroupSpec::new(group.parse().unwrap(), *count, spec, self.policy.clone())
        });
        ClusterShape::new("local".parse().unwrap(), uuid(), Generation::new(1), groups).unwrap()
    }

    /// The edit that declares these counts.
    pub(crate) fn declare(&self, groups: &[(&str, u32)]) -> Edit {
        let digest = format!("{groups:?}");
        Edit::File { shape: Box::new(self.shape(groups)), digest }
    }

    /// The provider declarations.
    pub(crate) fn providers(&self) -> BTreeMap<ProviderName, ProviderDecl> {
        let decl =
            || ProviderDecl { kind: KIND.to_owned(), options: BTreeMap::new(), capacity: None };
        self.provider_names.iter().map(|name| (name.parse().unwrap(), decl())).collect()
    }

    /// The options for starting a driver.
    pub(crate) fn options(&self, begin: StartMode) -> Options {
        let factory: Arc<dyn ProviderFactory> =
            Arc::new(Factory { world: self.world.clone(), listing_period: self.listing_period });
        let (clock_offset, system) = (Arc::clone(&self.clock_offset), system_clock());
        let clock =
            move || Timestamp::after(system(), Millis::new(clock_offset.load(Ordering::SeqCst)));
        Options {
            paths: self.paths(),
            run: "local".parse().unwrap(),
            uuid: uuid(),
            providers: self.providers(),
            catalogue: ProviderRegistry::new([factory]),
            base_dir: self.dir.path().to_owned(),
            secrets: self
                .agents
                .clone()
                .unwrap_or_else(|| Secrets::new(self.dir.path().to_owned())),
            parallelism: self.parallelism,
            pace: Duration::ZERO,
            agents: self.agents.as_ref().map(|_| AgentListenConfig::default()),
            follow: self.follow.clone(),
            begin,
            clock: Arc::new(clock),
        }
    }

    /// Tries to take the run's lock and create a driver.
    pub(crate) fn try_start(&self, begin: StartMode) -> Result<Driver, StartError> {
        start(self.options(begin))
    }

    /// Starts a driver.
    #[track_caller]
    pub(crate) fn drive(&self, begin: StartMode) -> Run {
        self.drive_custom(|_| self.try_start(begin).unwrap())
    }

    /// Starts a driver after `make` has modified it.
    #[track_caller]
    pub(crate) fn drive_with(&self, make: impl FnOnce(Driver) -> Driver) -> Run {
        self.drive_custom(|_| make(self.try_start(StartMode::Driving).unwrap()))
    }

    /// Starts the driver that `make` builds from the default options.
    #[track_caller]
    pub(crate) fn drive_custom(&self, make: impl FnOnce(Options) -> Driver) -> Run {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(2)
            .enable_all()
            .build()
            .unwrap();
        let driver = {
            let _entered = runtime.enter();
            make(self.options(StartMode::Driving))
        };
        let handle = driver.handle();
        let task = runtime.spawn(driver.run());
        Run { runtime, handle, task, socket: self.paths().socket() }
    }

    /// Starts a driver and waits until it has converged on these counts.
    #[track_caller]
    pub(crate) fn up(&self, groups: &[(&str, u32)]) -> Run {
        let run = self.drive(StartMode::Driving);
        run.edit(&self.declare(groups));
        run.converged();
        run
    }

    /// Moves the clock forward. The driver notices when it next wakes.
    pub(crate) fn jump(&self, length: Duration) {
        let millis = u64::try_from(length.as_millis()).unwrap();
        self.clock_offset.fetch_add(millis, Ordering::SeqCst);
    }

    /// Opens the journal for reading.
    pub(crate) fn journal(&self) -> Reader {
        Reader::open(self.paths().dir()).unwrap()
    }

    /// The contents of the journal file and its write-ahead log.
    pub(crate) fn bytes(&self) -> Vec<Vec<u8>> {
        let journal = self.paths().journal();
        let log = PathBuf::from(format!("{}-wal", journal.display()));
        [journal, log].iter().map(|path| fs::read(path).unwrap_or_default()).collect()
    }
}

/// The UUID of the run.
pub(crate) fn uuid() -> Uuid {
    Uuid::from_bytes([7; 16])
}

/// The requester of all test edits.
pub(crate) fn source() -> Requester {
    Requester { face: Frontend::Cli, who: "an operator".to_owned(), typed: None }
}

/// An edit that scales these groups.
pub(crate) fn counts(groups: &[(&str, u32)]) -> Edit {
    let counts = groups.iter().map(|(group, count)| (group.parse().unwrap(), *count)).collect();
    Edit::Counts { counts }
}

/// A running driver.
pub(crate) struct Run {
    runtime: Runtime,
    pub(crate) handle: Handle,
    task: JoinHandle<Result<Ended, DriveError>>,
    socket: PathBuf,
}

impl Run {
    /// Blocks on `work`, with a timeout.
    pub(crate) fn block<T>(&self, work: impl Future<Output = T>) -> T {
        let bounded = self.runtime.block_on(async { tokio::time::timeout(TIMEOUT, work).await });
        bounded.expect("timed out waiting for a response")
    }

    /// The latest published view.
    pub(crate) fn view(&self) -> RunView {
        let latest = self.handle.published().borrow().clone();
        latest.view()
    }

    /// The latest view of one slot.
    #[track_caller]
    pub(crate) fn node(&self, slot: &str) -> NodeView {
        self.view().nodes.into_iter().find(|node| node.slot.to_string() == slot).unwrap()
    }

    /// Waits until the published view satisfies `predicate`.
    #[track_caller]
    pub(crate) fn until(&self, what: &str, predicate: impl Fn(&RunView) -> bool) {
        let mut published = self.handle.published();
        let wait = published.wait_for(|p| predicate(&p.view()));
        let shown = self.runtime.block_on(async { tokio::time::timeout(TIMEOUT, wait).await });
        match shown.ok() {
            Some(Ok(_)) => {}
            Some(Err(_gone)) => panic!("the driver ended before: {what}"),
            None => panic!("timed out waiting until: {what}; {:#?}", self.view()),
        }
    }

    /// Waits until the run has converged and nothing is due.
    #[track_caller]
    pub(crate) fn converged(&self) {
        self.until("converged", |view| view.state == RunState::Converged && view.due.is_none());
    }

    /// Waits until a failed update is rolled back, and nothing else is left to do.
    #[track_caller]
    pub(crate) fn rolled_back(&self) {
        self.until("rolled back", |view| {
            let only = matches!(&view.outstanding[..], [one] if one.is_rollback());
            only && view.state == RunState::Held && view.due.is_none()
        });
    }

    pub(crate) fn plan(&self, edit: &Edit) -> Result<PlanView, Refusal> {
        self.block(self.handle.plan(edit.clone()))
    }

    pub(crate) fn apply(&self, edit: &Edit, hash: PlanHash) -> Result<Generation, Refusal> {
        self.block(self.handle.apply(edit.clone(), hash, source()))
    }

    /// Plans and applies, retrying if the plan became stale in between.
    #[track_caller]
    pub(crate) fn edit(&self, edit: &Edit) {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let plan = self.plan(edit).unwrap();
            match self.apply(edit, plan.hash) {
                Ok(_) => return,
                Err(refusal) => assert_eq!(refusal.kind, RefusalKind::Stale, "{refusal:?}"),
            }
            assert!(Instant::now() < deadline, "the plan was stale on every try");
        }
    }

    /// A client of the control socket.
    pub(crate) fn client(&self) -> Client {
        eventually("the socket is served", || {
            std::os::unix::net::UnixStream::connect(&self.socket).is_ok()
        });
        Client::new(&self.socket)
    }

    /// Kills the driver and all of its tasks, as a crash would.
    pub(crate) fn kill(self) {
        self.task.abort();
        self.runtime.shutdown_timeout(TIMEOUT);
    }

    /// Shuts the driver down gracefully, and returns how it ended.
    #[track_caller]
    pub(crate) fn stop(self) -> Ended {
        self.handle.stop(StopReason::Terminated);
        let Self { runtime, task, .. } = self;
        let ended = runtime.block_on(async { tokio::time::timeout(TIMEOUT, task).await });
        let ended = ended.unwrap().unwrap().unwrap();
        runtime.shutdown_timeout(TIMEOUT);
        ended
    }
}

/// Polls until `predicate` is true.
#[track_caller]
pub(crate) fn eventually(what: &str, predicate: impl Fn() -> bool) {
    let deadline = Instant::now() + TIMEOUT;
    while !predicate() {
        assert!(Instant::now() < deadline, "timed out waiting until: {what}");
        std::thread::park_timeout(Duration::from_millis(3));
    }
}
