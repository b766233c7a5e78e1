//! Loads a file that uses the provider, drives it, and reads from it through a `DriverClient`.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use driver::{
    DriverClient, Frontend, Handle, Options, Requester, StopReason,
    config::{ProviderRegistry, Source, check},
    view::{Edit, ExecRequest, LogQuery, RunState},
};
use executor::plugin::{
    BuildError, Capabilities, CompositeProvider, ExecOutput, OptionProblem, Provider, ProviderEnv,
    ProviderFactory, ProviderOptions, SiteDecl,
};
use reconciler_core::effect::ExitStatus;
use tokio::time::timeout;

use super::{
    cloud::{Cloud, MEMORY},
    direct::{Direct, HOST},
};

const FILE: &str = r#"
run = "embedded"
uuid = "5e0c7a52-91d3-4b68-8f27-3c1a6d9e4b70"
provider.cloud.kind = "cloud"
volume.data = { access = "shared", reclaim = "delete" }

[group.web]
count = 2
provider = "cloud"
shape.image = "app:1"
boot = { command = ["serve"], settle = "10ms", volumes = ["data"] }
policy.hooks.post_start.command = ["register"]
policy.probes.readiness = { exec = ["check"], interval = "100ms" }
"#;
const TIMEOUT: Duration = Duration::from_secs(90);

/// The optional methods that the release calls for this file on either kind of provider, by their plugin names.
const CALLED: [&str; 17] = [
    "backend id",
    "close machines",
    "complete_bootstrap",
    "ensure volume",
    "image",
    "probe",
    "pulls",
    "remove volume",
    "remove_image",
    "remove_logs",
    "retain_images",
    "run_hook",
    "set_resources",
    "stop_workload",
    "warnings",
    "warnings_stale",
    "watch",
];

struct Factory(Arc<dyn Provider>);

impl ProviderFactory for Factory {
    fn kind(&self) -> &'static str {
        "cloud"
    }

    fn capabilities(&self, _: &ProviderOptions) -> Capabilities {
        self.0.capabilities().clone()
    }

    fn validate(&self, _: &ProviderOptions) -> Vec<OptionProblem> {
        Vec::new()
    }

    fn sites(&self, _: &ProviderOptions) -> Vec<SiteDecl> {
        let mut site = SiteDecl::default();
        HOST.clone_into(&mut site.name);
        self.0.sites().map(|_| site).into_iter().collect()
    }

    fn has_volumes(&self) -> bool {
        true
    }

    fn build(&self, _: &ProviderOptions, _: &ProviderEnv) -> Result<Arc<dyn Provider>, BuildError> {
        Ok(Arc::clone(&self.0))
    }
}

async fn converge(handle: &Handle, edit: Edit) {
    let plan = handle.plan(edit.clone()).await.unwrap();
    let requester = Requester { face: Frontend::Cli, who: "ada".to_owned(), typed: None };
    let generation = handle.apply(edit, plan.hash, requester).await.unwrap();
    let mut snapshots = handle.published();
    let converged = snapshots.wait_for(|snapshot| {
        snapshot.generation() == generation && snapshot.state() == RunState::Converged
    });
    converged.await.unwrap();
}

/// Asserts that each answer of the provider reaches the client.
async fn assert_answers(client: &DriverClient) {
    let query = LogQuery::default();
    let (mut stream, mut lines) = (client.logs(query).await.unwrap(), BTreeSet::new());
    while let Some(batch) = stream.next().await {
        lines.extend(batch.unwrap().lines().map(|line| line.text));
    }
    assert_eq!(Vec::from_iter(lines), ["web-0 is listening", "web-1 is listening"]);

    let request = ExecRequest::new("web-0".into(), vec!["hello".into()], "ada".into());
    let mut session = client.exec(request).await.unwrap();
    let (status, output) = tokio::join!(session.status, session.output.recv());
    assert_eq!(status.unwrap(), ExitStatus::Code(7));
    assert_eq!(output, Some(ExecOutput::Stdout(b"hello".to_vec())));

    let usage = client.usage().await.unwrap();
    let memory: Vec<_> = usage.nodes.iter().map(|node| node.memory_bytes).collect();
    assert_eq!(memory, [Some(MEMORY); 2]);

    let hash = client.images().await.unwrap().hash;
    let pruned = client.prune_images(hash, "ada".to_owned()).await.unwrap();
    assert_eq!((pruned.removed.len(), pruned.failed), (1, Vec::new()));

    assert_eq!(client.pulls().await.unwrap(), []);
    let resources = client.resources().await.unwrap();
    assert_eq!(serde_json::to_value(&resources).unwrap()[0]["status"], "ready");
}

/// Runs the file up and down, and returns the names of the hosts that the driver listed meanwhile.
async fn drive(cloud: &Cloud, provider: Arc<dyn Provider>) -> Vec<String> {
    let registry = ProviderRegistry::new([Arc::new(Factory(provider)) as Arc<dyn ProviderFactory>]);
    let loaded = check(&Source::new("cluster.toml", FILE), &registry).unwrap();
    let state = tempfile::tempdir().unwrap();
    let options = Options::builder(loaded.shape.run.clone(), loaded.shape.uuid, state.path());
    let options = options.registry(registry).providers(loaded.providers).build();
    let driver = driver::start(options).unwrap();
    let handle = driver.handle();
    let client = DriverClient::Embedded(handle.clone());
    let script = async {
        converge(&handle, Edit::File { shape: loaded.shape.into(), digest: loaded.digest }).await;
        assert_eq!(cloud.machines().len(), 2);
        assert_answers(&client).await;
        let hosts = client.hosts().await.unwrap();
        converge(&handle, Edit::Down).await;
        assert_eq!(cloud.machines().len(), 0);
        handle.stop(StopReason::Done);
        hosts.into_iter().map(|host| host.name).collect()
    };
    let both = timeout(TIMEOUT, Box::pin(async { tokio::join!(driver.run(), script) })).await;
    let (ended, hosts) = both.unwrap_or_else(|_| panic!("timed out after {:?}", cloud.calls()));
    ended.unwrap();
    hosts
}

fn assert_called(cloud: &Cloud, also: &[&str]) {
    let calls = cloud.calls();
    let missed: Vec<_> = CALLED.iter().chain(also).filter(|name| !calls.contains(**name)).collect();
    assert!(missed.is_empty(), "the driver no longer calls {missed:?}");
}

#[tokio::test]
async fn optional_methods_of_the_plugin_traits_are_called() {
    let cloud = Arc::new(Cloud::default());
    let provider = CompositeProvider::new(Arc::clone(&cloud), Arc::clone(&cloud));
    assert_eq!(drive(&cloud, Arc::new(provider)).await, [""; 0]);
    assert_called(&cloud, &["check_fence", "close workloads", "inspect_workload"]);
}

#[tokio::test]
async fn optional_methods_of_the_provider_trait_are_called() {
    let cloud = Arc::new(Cloud::default());
    let plain = Capabilities::new("cloud");
    let capabilities = Capabilities { images: true, hooks: true, probes: true, ..plain };
    let provider = Direct { cloud: Arc::clone(&cloud), capabilities };
    assert_eq!(drive(&cloud, Arc::new(provider)).await, [HOST]);
    assert_called(&cloud, &["site states"]);
}
