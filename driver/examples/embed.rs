//! Runs a fleet on a provider of its own: starts it, grows it, shrinks it and takes it down.
//!
//! Run it with `cargo run -p driver --example embed`. It fails if any step does not converge.
#![expect(clippy::print_stdout, reason = "the output is the point of the example")]

#[path = "embed/cloud.rs"]
mod cloud;

use std::{error::Error, sync::Arc, time::Duration};

use cloud::Cloud;
use driver::{
    Frontend, Handle, Options, Requester, StopReason,
    view::{Edit, RunState},
};
use executor::plugin::{CompositeProvider, ProviderPlugin as _};
use reconciler_core::{
    desired::{
        BootSpec, ClusterShape, DesiredNodeShape, JoinMode, NodeSpec, Policy, RunNodeGroupSpec,
    },
    effect::{Listing, WorkloadState},
    id::{Generation, Uuid},
};

/// With the same UUID and state directory, a later driver adopts the nodes of this one.
const RUN: Uuid = Uuid::from_bytes([1; 16]);

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let cloud = Arc::new(Cloud::default());
    let provider = CompositeProvider::new(Arc::clone(&cloud), Arc::clone(&cloud));

    let state_dir = tempfile::tempdir()?;
    let options = Options::builder("demo".parse()?, RUN, state_dir.path())
        .provider("cloud".parse()?, provider)
        .build();
    let driver = driver::start(options)?;
    let handle = driver.handle();

    // The driver works only while `run` is polled.
    let script = async {
        let result = manage_fleet(&handle, &cloud).await;
        handle.stop(StopReason::Done);
        result
    };
    let (ended, result) = tokio::join!(Box::pin(driver.run()), script);
    ended?;
    result
}

/// Edits the fleet, and checks the cloud after each edit.
async fn manage_fleet(handle: &Handle, cloud: &Cloud) -> Result<(), Box<dyn Error>> {
    let spec = NodeSpec {
        role: "web".into(),
        provider: "cloud".parse()?,
        shape: DesiredNodeShape::default(),
        boot: BootSpec { command: vec!["serve".into()], ..BootSpec::default() },
        join: JoinMode::None,
    };
    let web = RunNodeGroupSpec::new("web".parse()?, 3, spec, Policy::default());
    let shape = Box::new(ClusterShape::new("demo".parse()?, RUN, Generation::new(1), [web])?);

    let steps = [
        ("start", Edit::File { shape, digest: "v1".into() }, 3),
        ("grow", Edit::Counts { counts: [("web".parse()?, 5)].into() }, 5),
        ("shrink", Edit::Counts { counts: [("web".parse()?, 2)].into() }, 2),
        ("down", Edit::Down, 0),
    ];
    for (name, edit, expected) in steps {
        converge(handle, edit).await?;

        let Listing::Complete(machines) = cloud.list_owned(RUN).await else {
            return Err("cannot list the machines".into());
        };
        println!("{name}: {} machines", machines.len());
        assert_eq!(machines.len(), expected);
        for machine in machines {
            assert!(matches!(machine.workload, WorkloadState::Running { .. }));
        }
    }
    Ok(())
}

/// Plans `edit`, confirms the plan by its hash, and waits until the run has converged.
async fn converge(handle: &Handle, edit: Edit) -> Result<(), Box<dyn Error>> {
    let plan = handle.plan(edit.clone()).await?;
    let requester = Requester { face: Frontend::Cli, who: "the example".into(), typed: None };
    let generation = handle.apply(edit, plan.hash, requester).await?;

    let mut snapshots = handle.published();
    let converged = snapshots
        .wait_for(|run| run.generation() == generation && run.state() == RunState::Converged);
    tokio::time::timeout(Duration::from_secs(30), converged).await??;
    Ok(())
}

#[test]
fn example_converges() -> Result<(), Box<dyn Error>> {
    main()
}

#[tokio::test]
async fn cloud_passes_the_conformance_suite() -> Result<(), Box<dyn Error>> {
    use executor::conformance::{self, SuiteOptions};

    let cloud = Arc::new(Cloud::default());
    let provider = Arc::new(CompositeProvider::new(Arc::clone(&cloud), cloud));
    let options = SuiteOptions::new("cloud".parse()?, "test".parse()?, RUN);

    let report = Box::pin(conformance::run(provider, options)).await;
    assert!(report.passed(), "{report}");
    Ok(())
}
