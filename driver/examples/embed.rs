//! Embeds a driver with a custom provider: starts a group, scales it and takes it down.
//!
//! Run it with `cargo run -p driver --example embed`. It fails if any step does not converge.
#![expect(clippy::print_stdout, reason = "the output is the point of the example")]

use std::{
    collections::BTreeMap,
    error::Error,
    future::ready,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use driver::{
    Frontend, Handle, Options, Requester, StopReason,
    view::{Edit, RunState},
};
use executor::plugin::{
    BoxFuture, Capabilities, CompositeProvider, EffectContext, Leased, ProviderPlugin,
    ProvisionPlugin, SessionSink, StartRequest, Stopped,
};
use reconciler_core::{
    desired::{ClusterShape, NodeSpec, Policy, RunNodeGroupSpec},
    effect::{
        EffectFailure, HookSight, Inspection, Listing, NodeRequest, OwnedLease, Site, WorkloadState,
    },
    id::{AttemptId, Generation, LogicalNodeId, Uuid},
    observed::{Endpoint, LeaseFacts, LeaseId, ProviderMetadata},
};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let (cloud, state_dir) = (Arc::new(Cloud::default()), tempfile::tempdir()?);
    let uuid = Uuid::from_bytes([1; 16]);
    let options = Options::builder("demo".parse()?, uuid, state_dir.path())
        .provider("cloud".parse()?, CompositeProvider::new(Arc::clone(&cloud), Arc::clone(&cloud)))
        .build();
    let driver = driver::start(options)?;
    let handle = driver.handle();

    let (shape, boot, join) = Default::default();
    let spec = NodeSpec { role: "web".into(), provider: "cloud".parse()?, shape, boot, join };
    let web = RunNodeGroupSpec::new("web".parse()?, 3, spec, Policy::default());
    let shape = Box::new(ClusterShape::new("demo".parse()?, uuid, Generation::new(1), [web])?);
    let steps = [
        ("up", Edit::File { shape, digest: "v1".to_owned() }, 3),
        ("scale", Edit::Counts { counts: [("web".parse()?, 5)].into() }, 5),
        ("down", Edit::Down, 0),
    ];
    let script = async {
        for (name, edit, expected) in steps {
            converge(&handle, edit).await?;
            let machines = cloud.machines();
            println!("{name}: {} machines", machines.len());
            assert_eq!(machines.len(), expected);
            assert!(
                machines.values().all(|it| matches!(it.workload, WorkloadState::Running { .. }))
            );
        }
        handle.stop(StopReason::Done);
        Ok::<_, Box<dyn Error>>(())
    };
    tokio::try_join!(async { Ok(Box::pin(driver.run()).await?) }, script)?;
    Ok(())
}

/// Plans `edit`, confirms the plan by its hash, and waits until the run has converged.
async fn converge(handle: &Handle, edit: Edit) -> Result<(), Box<dyn Error>> {
    let plan = handle.plan(edit.clone()).await?;
    let requester = Requester { face: Frontend::Cli, who: "the example".to_owned(), typed: None };
    let generation = handle.apply(edit, plan.hash, requester).await?;
    let mut snapshots = handle.published();
    let converged =
        snapshots.wait_for(|it| it.generation() == generation && it.state() == RunState::Converged);
    tokio::time::timeout(Duration::from_secs(30), converged).await??;
    Ok(())
}

/// A provider whose machines are entries in a map.
///
/// A real one stores the same labels at its backend, so that the next driver finds the machines.
#[derive(Default)]
struct Cloud(Mutex<BTreeMap<String, OwnedLease>>);

impl Cloud {
    fn machines(&self) -> MutexGuard<'_, BTreeMap<String, OwnedLease>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn set_workload(&self, lease: &LeaseFacts, workload: WorkloadState) {
        if let Some(machine) = self.machines().get_mut(&lease.id.to_string()) {
            machine.workload = workload;
        }
    }
}

type Effect<'a, T> = BoxFuture<'a, Result<T, EffectFailure>>;

impl ProviderPlugin for Cloud {
    fn capabilities(&self) -> Capabilities {
        Capabilities::new("cloud")
    }

    fn create_lease(&self, ctx: &EffectContext, node: &NodeRequest) -> Effect<'_, Leased> {
        // The machine is named after its attempt, which makes a repeated call idempotent.
        let (name, fence) = (node.attempt.uuid.to_string(), ctx.fence);
        let lease =
            LeaseFacts { id: LeaseId::new(&name), fence, handle: ProviderMetadata::default() };
        self.machines().entry(name).or_insert_with(|| OwnedLease {
            slot: node.slot.clone(),
            attempt: node.attempt.uuid,
            fence,
            revision: None,
            lease: lease.clone(),
            endpoint: Some(Endpoint::default()),
            workload: WorkloadState::Absent,
            site: Site::default(),
        });
        Box::pin(ready(Ok(Leased { lease, endpoint: None })))
    }

    fn lookup_endpoint(&self, _: &EffectContext, _: &LeaseFacts) -> Effect<'_, Option<Endpoint>> {
        Box::pin(ready(Ok(Some(Endpoint::default()))))
    }

    fn list_owned(&self, _run: Uuid) -> BoxFuture<'_, Listing> {
        Box::pin(ready(Listing::Complete(self.machines().values().cloned().collect())))
    }

    fn inspect(
        &self,
        _run: Uuid,
        _: &LogicalNodeId,
        attempt: AttemptId,
        _: Option<&LeaseFacts>,
    ) -> BoxFuture<'_, Inspection> {
        Box::pin(ready(match self.machines().get(&attempt.uuid.to_string()).cloned() {
            Some(OwnedLease { lease, endpoint, workload, .. }) => {
                Inspection::Present { lease, endpoint, workload, hook: HookSight::default() }
            }
            None => Inspection::Absent,
        }))
    }

    fn destroy_lease(&self, _: &EffectContext, lease: &LeaseFacts) -> Effect<'_, ()> {
        self.machines().remove(&lease.id.to_string());
        Box::pin(ready(Ok(())))
    }
}

impl ProvisionPlugin for Cloud {
    fn start_workload(
        &self,
        _: &EffectContext,
        start: &StartRequest,
        _: SessionSink,
    ) -> Effect<'_, ProviderMetadata> {
        let workload = ProviderMetadata::default();
        self.set_workload(&start.lease, WorkloadState::Running { workload: workload.clone() });
        Box::pin(ready(Ok(workload)))
    }

    fn stop_workload(
        &self,
        _: &EffectContext,
        lease: &LeaseFacts,
        _: &ProviderMetadata,
        _grace: Duration,
    ) -> Effect<'_, Stopped> {
        self.set_workload(lease, WorkloadState::Absent);
        Box::pin(ready(Ok(Stopped::Gracefully)))
    }
}

#[test]
fn example_converges() -> Result<(), Box<dyn Error>> {
    main()
}
