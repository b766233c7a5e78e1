//! What people and engines do to containers behind our back: each is seen as what it is (C1 to C5, C12).

use std::time::Duration;

use bollard::query_parameters::{KillContainerOptions, RenameContainerOptions};
use executor::plugin::{Exit, Leased};
use reconciler_core::{
    effect::{ExitStatus, Inspection, Listing, WorkloadState},
    observed::ProviderMetadata,
};
use serde_json::json;

use super::{
    engine::{containers, remove, volumes},
    support::fixture::{Fixture, TIMEOUT},
};

async fn up(fx: &Fixture) -> (Leased, ProviderMetadata) {
    let leased = fx.create().await.unwrap();
    let workload = fx.start(&leased, 1).await.unwrap();
    (leased, workload)
}

/// The end of the workload, which the provider must notice by itself.
async fn end(fx: &Fixture, leased: &Leased, workload: &ProviderMetadata) -> Exit {
    let watch = fx.provider.watch(&leased.lease, workload).expect("it can be watched");
    tokio::time::timeout(TIMEOUT, watch).await.expect("the end is noticed")
}

/// C5: `docker kill` is an end by a signal, which the events of the engine tell at once.
#[tokio::test]
async fn a_killed_container_is_an_end_by_a_signal() {
    let Some(fx) = Fixture::new(&[]).await else { return };
    let (leased, workload) = up(&fx).await;
    let watching = end(&fx, &leased, &workload);
    let killing = async {
        let options = KillContainerOptions { signal: "KILL".to_owned() };
        fx.docker.kill_container(leased.lease.id.as_str(), Some(options)).await.unwrap();
    };
    let (exit, ()) = tokio::join!(watching, killing);
    assert_eq!(exit.status, ExitStatus::Signal(9));
    let seen = fx.workload(&leased.lease).await;
    assert!(
        matches!(seen, WorkloadState::Exited { status: ExitStatus::Signal(9), .. }),
        "{seen:?}"
    );
    fx.clean().await;
}

/// C5, D6: `docker rm -f` ends the node, and a look by id proves that it is gone; giving it back succeeds.
#[tokio::test]
async fn a_removed_container_is_proven_absent() {
    let data = json!([{ "name": "data", "path": "/data" }]);
    let fx = Fixture::new(&[("volumes", data)]).await;
    let Some(fx) = fx else { return };
    let run = fx.run.to_string();
    let (leased, workload) = up(&fx).await;
    assert_eq!(volumes(&fx.docker, &run).await.len(), 1);
    remove(&fx.docker, leased.lease.id.as_str()).await;
    end(&fx, &leased, &workload).await;
    assert_eq!(fx.inspect(Some(&leased.lease)).await, Inspection::Absent);
    assert_eq!(fx.inspect(None).await, Inspection::Absent);
    // Its volume belongs to no node any more, and goes with the next listing.
    let listing = fx.provider.list_owned(fx.run).await;
    assert_eq!(listing, Listing::Complete(Vec::new()));
    assert!(volumes(&fx.docker, &run).await.is_empty());
    fx.cancel(&leased.lease).await.unwrap();
    fx.destroy(&leased.lease).await.unwrap();
    fx.clean().await;
}

/// C12: by its id a renamed container is the node that it was.
#[tokio::test]
async fn a_renamed_container_is_still_the_node() {
    let Some(mut fx) = Fixture::new(&[]).await else {
        return;
    };
    let (leased, workload) = up(&fx).await;
    let name = format!("by-hand-{}", fx.run);
    fx.docker
        .rename_container(leased.lease.id.as_str(), RenameContainerOptions { name })
        .await
        .unwrap();
    fx.provider = fx.another(&[]);
    assert_eq!(fx.workload(&leased.lease).await, WorkloadState::Running { workload });
    assert_eq!(
        fx.inspect(None).await,
        Inspection::Absent,
        "without its id nothing tells it from a copy"
    );
    fx.destroy(&leased.lease).await.unwrap();
    assert!(containers(&fx.docker, &fx.run.to_string()).await.is_empty());
    fx.clean().await;
}

/// C5: what is paused has not ended, and can be ended all the same.
#[tokio::test]
async fn a_paused_container_runs_and_can_be_stopped() {
    let Some(fx) = Fixture::new(&[("init", json!(true))]).await else {
        return;
    };
    let (leased, workload) = up(&fx).await;
    fx.docker.pause_container(leased.lease.id.as_str()).await.unwrap();
    let seen = fx.workload(&leased.lease).await;
    assert_eq!(seen, WorkloadState::Running { workload });
    fx.cancel(&leased.lease).await.unwrap();
    let seen = fx.workload(&leased.lease).await;
    let asked = matches!(seen, WorkloadState::Exited { status: ExitStatus::Signal(15), .. });
    assert!(asked, "it is asked before it is killed: {seen:?}");
    fx.clean().await;
}

/// R59: what somebody else started anew is another workload, and how the first one ended was not seen.
#[tokio::test]
async fn a_container_that_was_restarted_by_hand_is_another_workload() {
    let Some(fx) = Fixture::new(&[]).await else { return };
    let (leased, workload) = up(&fx).await;
    let restart = bollard::query_parameters::RestartContainerOptions { signal: None, t: Some(0) };
    fx.docker.restart_container(leased.lease.id.as_str(), Some(restart)).await.unwrap();
    let exit = end(&fx, &leased, &workload).await;
    assert_eq!(exit.status, ExitStatus::Unknown);
    let seen = fx.workload(&leased.lease).await;
    let WorkloadState::Running { workload: other } = seen else { panic!("{seen:?}") };
    assert_ne!(other, workload);
    fx.clean().await;
}

/// D7: another driver that asks again for what was made and started adopts both, and a finished session is not run
/// again.
#[tokio::test]
async fn another_driver_adopts_what_its_predecessor_made() {
    let Some(mut fx) = Fixture::new(&[]).await else {
        return;
    };
    fx.spec.boot.command = ["sh", "-c", "echo once; exit 3"].map(String::from).to_vec();
    let (leased, workload) = up(&fx).await;
    let exit = end(&fx, &leased, &workload).await;
    assert_eq!(exit.status, ExitStatus::Code(3));
    assert_eq!(exit.tail.as_str(), "once");
    fx.provider = fx.another(&[]);
    assert_eq!(fx.create().await.unwrap(), leased);
    assert_eq!(fx.start(&leased, 1).await.unwrap(), workload);
    assert_eq!(containers(&fx.docker, &fx.run.to_string()).await.len(), 1);
    let seen = tokio::time::timeout(Duration::from_secs(20), fx.workload(&leased.lease)).await;
    let WorkloadState::Exited { tail, .. } = seen.unwrap() else { panic!("it runs again") };
    assert_eq!(tail.as_str(), "once");
    fx.clean().await;
}

/// R196: a listing does not say since when a container runs, and what is adopted from it is watched all the same.
#[tokio::test]
async fn a_listed_workload_can_be_watched() {
    let Some(fx) = Fixture::new(&[]).await else { return };
    let ((leased, _), listed) = (up(&fx).await, ProviderMetadata::default());
    let options = KillContainerOptions { signal: "KILL".to_owned() };
    let killing = fx.docker.kill_container(leased.lease.id.as_str(), Some(options));
    let (exit, killed) = tokio::join!(end(&fx, &leased, &listed), killing);
    killed.unwrap();
    assert_eq!(exit.status, ExitStatus::Signal(9));
    fx.clean().await;
}
