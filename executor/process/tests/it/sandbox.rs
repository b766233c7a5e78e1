//! A process provider in a temporary directory, which kills its nodes when it is dropped.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

use executor_plugin::{
    EffectContext, Leased, Provider, ProviderEnv, SessionObservation, StartRequest,
};
use executor_process::ProcessProvider;
use executor_secret::Secrets;
use reconciler_core::{
    desired::{BootSpec, DesiredNodeShape, JoinMode, NodeSpec, VerifyCommand},
    effect::{
        ActionKind, CommandKind, EffectFailure, ExitStatus, Inspection, NodeRequest, WorkloadState,
        idempotency_key,
    },
    id::{
        AttemptId, AttemptOrdinal, Fence, Generation, LogicalNodeId, OperationId, RevisionDigest,
        SessionId, StepId, Uuid,
    },
    observed::{ProviderMetadata, SessionStage},
    time::Millis,
};
use rustix::process::{Pid, Signal, kill_process_group};
use tempfile::TempDir;

/// Timeout for every wait.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(20);

/// A process provider with its own state directory and run.
pub(crate) struct Sandbox {
    pub(crate) provider_env: ProviderEnv,
    pub(crate) provider: Arc<ProcessProvider>,
    pub(crate) run: Uuid,
    pub(crate) fence: Fence,
    reports: Arc<Mutex<Vec<SessionObservation>>>,
    started: Mutex<Vec<ProviderMetadata>>,
    _dir: TempDir,
}

/// One attempt and its request.
#[derive(Clone)]
pub(crate) struct Node {
    pub(crate) slot: LogicalNodeId,
    pub(crate) attempt: AttemptId,
    pub(crate) request: NodeRequest,
}

pub(crate) fn argv(words: &[&str]) -> Vec<String> {
    words.iter().map(|&word| word.to_owned()).collect()
}

/// A boot spec that runs a shell script.
pub(crate) fn script(text: &str) -> BootSpec {
    BootSpec { command: argv(&["sh", "-c", text]), ..BootSpec::default() }
}

/// A boot spec that runs for longer than any test.
pub(crate) fn sleeper() -> BootSpec {
    BootSpec { command: argv(&["sleep", "120"]), ..BootSpec::default() }
}

pub(crate) fn verifying(commands: &[(&[&str], u64)]) -> BootSpec {
    let verify = commands
        .iter()
        .map(|(words, ms)| VerifyCommand { argv: argv(words), timeout: Millis::new(*ms) });
    BootSpec { verify: verify.collect(), ..sleeper() }
}

impl Sandbox {
    pub(crate) fn new() -> Self {
        Self::with_log_cap(10 * 1024 * 1024)
    }

    pub(crate) fn with_log_cap(cap: u64) -> Self {
        let dir = TempDir::new().unwrap();
        let provider_env = ProviderEnv {
            state_dir: dir.path().join("state").join("process"),
            base_dir: dir.path().to_owned(),
            secrets: Secrets::new(dir.path().to_owned()),
        };
        Self {
            provider: Arc::new(ProcessProvider::new(provider_env.clone(), cap)),
            provider_env,
            run: fresh_run(),
            fence: Fence::new(5),
            reports: Arc::default(),
            started: Mutex::default(),
            _dir: dir,
        }
    }

    /// Replaces the provider and raises the fence, as a driver restart does.
    pub(crate) fn restart(&mut self) {
        let cap = 10 * 1024 * 1024;
        self.provider = Arc::new(ProcessProvider::new(self.provider_env.clone(), cap));
        self.fence = self.fence.next();
    }

    pub(crate) fn node(&self, index: u32, boot: BootSpec) -> Node {
        self.attempt(index, 1, boot)
    }

    /// A node with the given attempt ordinal.
    pub(crate) fn attempt(&self, index: u32, ordinal: u64, boot: BootSpec) -> Node {
        let slot = LogicalNodeId::new("web".parse().unwrap(), index);
        let attempt =
            AttemptId::derive(self.run, &slot, Generation::new(1), AttemptOrdinal::new(ordinal));
        let spec = NodeSpec {
            role: "web".to_owned(),
            provider: "process".parse().unwrap(),
            shape: DesiredNodeShape::default(),
            boot,
            join: JoinMode::None,
        };
        let request = NodeRequest {
            run: self.run,
            slot: slot.clone(),
            attempt,
            revision: spec.revision(),
            spec: Arc::new(spec),
        };
        Node { slot, attempt, request }
    }

    pub(crate) fn context(
        &self,
        node: &Node,
        kind: impl Into<ActionKind>,
        detail: &str,
    ) -> EffectContext {
        EffectContext {
            run: self.run,
            slot: node.slot.clone(),
            attempt: node.attempt,
            operation: OperationId::new(1),
            step: StepId::new(1),
            key: idempotency_key(node.attempt.uuid, kind, detail),
            fence: self.fence,
            deadline: Instant::now() + TIMEOUT,
        }
    }

    pub(crate) async fn create(&self, node: &Node) -> Result<Leased, EffectFailure> {
        let ctx = self.context(node, CommandKind::CreateLease, "");
        self.provider.create_lease(&ctx, &node.request).await
    }

    /// Starts session `session` on a lease.
    pub(crate) async fn start(
        &self,
        node: &Node,
        leased: &Leased,
        session: u64,
    ) -> Result<ProviderMetadata, EffectFailure> {
        let ctx = self.context(node, CommandKind::StartBootstrap, &session.to_string());
        let start = StartRequest {
            request: node.request.clone(),
            lease: leased.lease.clone(),
            endpoint: leased.endpoint.clone().unwrap(),
            session: SessionId::new(session),
            timeout: TIMEOUT,
        };
        self.reports.lock().unwrap().clear();
        let reports = Arc::clone(&self.reports);
        let sink = Arc::new(move |report| reports.lock().unwrap().push(report));
        let result = self.provider.start_bootstrap(&ctx, &start, sink).await;
        self.started.lock().unwrap().extend(result.iter().cloned());
        result
    }

    /// Creates a lease and starts its workload.
    pub(crate) async fn up(&self, node: &Node) -> (Leased, ProviderMetadata) {
        let leased = self.create(node).await.unwrap();
        let workload = self.start(node, &leased, 1).await.unwrap();
        (leased, workload)
    }

    pub(crate) async fn cancel(
        &self,
        node: &Node,
        leased: &Leased,
        workload: &ProviderMetadata,
        grace: Duration,
    ) -> Result<(), EffectFailure> {
        let ctx = self.context(node, CommandKind::CancelBootstrap, "");
        self.provider.cancel_bootstrap(&ctx, &leased.lease, workload, grace).await
    }

    /// Closes the session of a workload.
    pub(crate) async fn complete(
        &self,
        node: &Node,
        leased: &Leased,
        workload: &ProviderMetadata,
    ) -> Result<(), EffectFailure> {
        let ctx = self.context(node, CommandKind::BootstrapConvergenceObserved, "");
        self.provider.complete_bootstrap(&ctx, &leased.lease, workload).await
    }

    pub(crate) async fn destroy(&self, node: &Node, leased: &Leased) -> Result<(), EffectFailure> {
        let ctx = self.context(node, CommandKind::DestroyLease, "");
        self.provider.destroy_lease(&ctx, &leased.lease).await
    }

    pub(crate) async fn inspect(&self, node: &Node, leased: Option<&Leased>) -> Inspection {
        let lease = leased.map(|leased| &leased.lease);
        self.provider.inspect(self.run, &node.slot, node.attempt, lease).await
    }

    pub(crate) async fn workload(&self, node: &Node) -> WorkloadState {
        match self.inspect(node, None).await {
            Inspection::Present { workload, .. } => workload,
            inspection @ (Inspection::Absent | Inspection::Unknown { .. }) => {
                panic!("the lease is gone: {inspection:?}")
            }
        }
    }

    /// Polls until the workload has exited, and returns its status and last output.
    pub(crate) async fn exited(&self, node: &Node) -> (ExitStatus, String) {
        let end = Instant::now() + TIMEOUT;
        loop {
            if let WorkloadState::Exited { status, tail } = self.workload(node).await {
                return (status, tail.as_str().to_owned());
            }
            assert!(Instant::now() < end, "the workload does not end");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }

    /// The stages that the last session reported. Asserts that they are numbered from 1.
    pub(crate) fn stages(&self) -> Vec<SessionStage> {
        let reports = self.reports.lock().unwrap();
        assert!(reports.iter().map(|report| report.seq).eq((1..).take(reports.len())));
        reports.iter().map(|report| report.stage).collect()
    }

    pub(crate) fn dir(&self, node: &Node) -> PathBuf {
        self.provider_env.state_dir.join(format!("{}.{}", node.slot, node.attempt.ordinal))
    }

    /// The working directory of the node, which is created here if the node has not started yet.
    pub(crate) fn data(&self, node: &Node) -> PathBuf {
        let dir = self.provider_env.state_dir.join("data").join(node.slot.to_string());
        fs::create_dir_all(&dir).unwrap();
        dir
    }

    /// Waits until a log of the lease, or a file in the working directory, has some content, and
    /// returns it.
    pub(crate) async fn read_output(&self, node: &Node, file: &str) -> String {
        let dir = if file.contains(".log") { self.dir(node) } else { self.data(node) };
        let path = dir.join(file);
        let mut text = String::new();
        until("the workload wrote its file", || {
            text = fs::read_to_string(&path).unwrap_or_default();
            text.ends_with('\n')
        })
        .await;
        text
    }
}

impl Drop for Sandbox {
    fn drop(&mut self) {
        for workload in self.started.lock().unwrap().iter() {
            let pid = pid_of(workload);
            let start = workload.get("start").and_then(|start| start.parse().ok());
            if start.is_some() && start_of(pid) == start {
                let _ended = Pid::from_raw(pid).map(|pid| kill_process_group(pid, Signal::KILL));
            }
        }
    }
}

/// A unique run UUID. Attempt UUIDs derive from it, and processes are found by those.
fn fresh_run() -> Uuid {
    static COUNT: AtomicU64 = AtomicU64::new(1);
    let count = COUNT.fetch_add(1, Ordering::Relaxed);
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    let text = format!("{} {since:?} {count}", std::process::id());
    let digest = RevisionDigest::of(text.as_bytes()).to_string();
    Uuid::from_bytes(digest.as_bytes()[..16].try_into().unwrap())
}

/// The start time of a process, or `None` if it has exited.
pub(crate) fn start_of(pid: i32) -> Option<u64> {
    let stat = executor_os::table::stat(rustix::process::Pid::from_raw(pid)?).unwrap()?;
    (!stat.dead).then_some(stat.start)
}

pub(crate) fn pid_of(workload: &ProviderMetadata) -> i32 {
    workload.get("pid").unwrap().parse().unwrap()
}

pub(crate) fn is_alive(pid: i32) -> bool {
    start_of(pid).is_some()
}

pub(crate) async fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let end = Instant::now() + TIMEOUT;
    while !holds() {
        assert!(Instant::now() < end, "timed out waiting until: {what}");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// Edits the JSON value on the first line of a file.
pub(crate) fn tamper(path: &Path, change: impl FnOnce(&mut serde_json::Value)) {
    let text = fs::read_to_string(path).unwrap();
    let (first, rest) = text.split_once('\n').unwrap_or((&text, ""));
    let mut json = serde_json::from_str(first).unwrap();
    change(&mut json);
    fs::write(path, format!("{json}\n{rest}")).unwrap();
}

pub(crate) fn env(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
    pairs.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect()
}
