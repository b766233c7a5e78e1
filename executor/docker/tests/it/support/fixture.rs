//! A Docker provider on the local engine, with shorthands for its calls.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use bollard::Docker;
use executor_docker::DockerFactory;
use executor_plugin::{
    EffectContext, Leased, Provider, ProviderEnv, ProviderFactory, ProviderOptions, StartRequest,
};
use executor_secret::Secrets;
use reconciler_core::{
    desired::{BootSpec, DesiredNodeShape, JoinMode, NodeSpec, VerifyCommand},
    effect::{CommandKind, EffectFailure, Inspection, NodeRequest, WorkloadState, idempotency_key},
    id::{
        AttemptId, AttemptOrdinal, Fence, Generation, LogicalNodeId, OperationId, SessionId,
        StepId, Uuid,
    },
    observed::{Endpoint, LeaseFacts, ProviderMetadata},
    time::Millis,
};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::mock::Mock;
use crate::engine::{IMAGE, containers, engine, remove};

pub(crate) const FENCE: Fence = Fence::new(5);
/// Timeout for every wait, long enough for a busy machine.
pub(crate) const TIMEOUT: Duration = Duration::from_mins(1);

/// A provider with its own run.
pub(crate) struct Fixture {
    pub(crate) docker: Docker,
    pub(crate) provider: Arc<dyn Provider>,
    pub(crate) run: Uuid,
    pub(crate) slot: LogicalNodeId,
    pub(crate) spec: NodeSpec,
    pub(crate) provider_env: ProviderEnv,
    _home: TempDir,
}

/// Provider options. Networking is off by default, because it is the slowest part of a start.
pub(crate) fn options(more: &[(&str, Value)]) -> ProviderOptions {
    let mut options = ProviderOptions::from([("networks".to_owned(), json!(["none"]))]);
    options.extend(more.iter().map(|(key, value)| ((*key).to_owned(), value.clone())));
    options
}

/// A random run UUID.
pub(crate) fn fresh_run() -> Uuid {
    let mut bytes = [0; 16];
    fill_random(&mut bytes);
    Uuid::from_bytes(bytes)
}

fn fill_random(bytes: &mut [u8]) {
    use std::io::Read as _;
    std::fs::File::open("/dev/urandom").unwrap().read_exact(bytes).unwrap();
}

impl Fixture {
    /// Returns `None` if there is no engine.
    pub(crate) async fn new(more: &[(&str, Value)]) -> Option<Self> {
        Some(Self::on(engine().await?, more))
    }

    /// A fixture on a mock engine.
    pub(crate) fn mocked(mock: &Mock, more: &[(&str, Value)]) -> Self {
        let host = mock.host();
        let docker = Docker::connect_with_host(host.1.as_str().unwrap()).unwrap();
        Self::on(docker, &[more, &[host]].concat())
    }

    fn on(docker: Docker, more: &[(&str, Value)]) -> Self {
        let home = TempDir::new().unwrap();
        let provider_env = ProviderEnv {
            state_dir: home.path().join("box"),
            base_dir: home.path().to_owned(),
            secrets: Secrets::new(home.path().to_owned()),
        };
        let provider = DockerFactory.build(&options(more), &provider_env).unwrap();
        let shape = DesiredNodeShape { image: Some(IMAGE.to_owned()), ..Default::default() };
        let command = ["sleep", "3600"].map(String::from).to_vec();
        let spec = NodeSpec {
            role: "test".to_owned(),
            provider: "box".parse().unwrap(),
            shape,
            boot: BootSpec { command, ..BootSpec::default() },
            join: JoinMode::None,
        };
        let slot = "web-0".parse().unwrap();
        Self { docker, provider, run: fresh_run(), slot, spec, provider_env, _home: home }
    }

    /// The same provider with no in-memory state, as after a driver restart.
    pub(crate) fn another(&self, more: &[(&str, Value)]) -> Arc<dyn Provider> {
        DockerFactory.build(&options(more), &self.provider_env).unwrap()
    }

    pub(crate) fn attempt(&self) -> AttemptId {
        AttemptId::derive(self.run, &self.slot, Generation::new(1), AttemptOrdinal::new(1))
    }

    pub(crate) fn name(&self) -> String {
        format!("levelhead-{}-{}", self.slot, self.attempt().uuid)
    }

    pub(crate) fn request(&self) -> NodeRequest {
        NodeRequest {
            run: self.run,
            slot: self.slot.clone(),
            attempt: self.attempt(),
            revision: self.spec.revision(),
            spec: Arc::new(self.spec.clone()),
        }
    }

    pub(crate) fn context(&self, kind: CommandKind, detail: &str) -> EffectContext {
        EffectContext {
            run: self.run,
            slot: self.slot.clone(),
            attempt: self.attempt(),
            operation: OperationId::new(1),
            step: StepId::new(1),
            key: idempotency_key(self.attempt().uuid, kind, detail),
            fence: FENCE,
            deadline: Instant::now() + TIMEOUT,
        }
    }

    pub(crate) fn verify(&mut self, argv: &[&str]) {
        let argv = argv.iter().map(|&word| word.to_owned()).collect();
        self.spec.boot.verify.push(VerifyCommand { argv, timeout: Millis::from_secs(20) });
    }

    pub(crate) async fn create(&self) -> Result<Leased, EffectFailure> {
        let ctx = self.context(CommandKind::CreateLease, "");
        self.provider.create_lease(&ctx, &self.request()).await
    }

    pub(crate) async fn start(
        &self,
        leased: &Leased,
        session: u64,
    ) -> Result<ProviderMetadata, EffectFailure> {
        let ctx = self.context(CommandKind::StartBootstrap, &session.to_string());
        let start = StartRequest {
            request: self.request(),
            lease: leased.lease.clone(),
            endpoint: leased
                .endpoint
                .clone()
                .unwrap_or_else(|| Endpoint { host: "".into(), ports: Arc::new(BTreeMap::new()) }),
            session: SessionId::new(session),
            timeout: TIMEOUT,
        };
        self.provider.start_bootstrap(&ctx, &start, Arc::new(|_| {})).await
    }

    pub(crate) async fn cancel(&self, lease: &LeaseFacts) -> Result<(), EffectFailure> {
        let ctx = self.context(CommandKind::CancelBootstrap, "");
        let grace = Duration::from_secs(1);
        self.provider.cancel_bootstrap(&ctx, lease, &ProviderMetadata::default(), grace).await
    }

    pub(crate) async fn destroy(&self, lease: &LeaseFacts) -> Result<(), EffectFailure> {
        let ctx = self.context(CommandKind::DestroyLease, "");
        self.provider.destroy_lease(&ctx, lease).await
    }

    pub(crate) async fn inspect(&self, lease: Option<&LeaseFacts>) -> Inspection {
        self.provider.inspect(self.run, &self.slot, self.attempt(), lease).await
    }

    /// Inspects the lease and returns the state of its workload.
    pub(crate) async fn workload(&self, lease: &LeaseFacts) -> WorkloadState {
        let inspection = self.inspect(Some(lease)).await;
        let Inspection::Present { workload, .. } = inspection else { panic!("{inspection:?}") };
        workload
    }

    /// Removes all remaining containers of the run.
    pub(crate) async fn clean(self) {
        self.provider.close().await;
        for one in containers(&self.docker, &self.run.to_string()).await {
            remove(&self.docker, &one.id.unwrap()).await;
        }
    }
}
