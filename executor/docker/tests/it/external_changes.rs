//! Containers that are killed, removed, renamed, paused or restarted outside the provider.

use std::time::Duration;

use bollard::query_parameters::{KillContainerOptions, RenameContainerOptions};
use executor_plugin::{Exit, Leased};
use reconciler_core::{
    effect::{ExitStatus, Inspection, Listing, WorkloadState},
    observed::ProviderMetadata,
};
use serde_json::json;

use crate::{
    engine::{containers, remove, volumes},
    support::fixture::{Fixture, TIMEOUT},
};

async fn up(fx: &Fixture) -> (Leased, ProviderMetadata) {
    let leased = fx.create().await.unwrap();
    let workload = fx.start(&leased, 1).await.unwrap();
    (leased, workload)
}

/// Waits until the provider's watch reports the exit.
async fn wait_for_exit(fx: &Fixture, leased: &Leased, workload: &ProviderMetadata) -> Exit {
    let watch = fx.provider.watch(&leased.lease, workload).expect("it can be watched");
    tokio::time::timeout(TIMEOUT, watch).await.expect("the end is noticed")
}

#[tokio::test]
async fn killed_container_is_reported_with_its_signal() {
    let Some(fx) = Fixture::new(&[]).await else { return };
    let (leased, workload) = up(&fx).await;
    let watching = wait_for_exit(&fx, &leased, &workload);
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

#[tokio::test]
async fn removed_container_is_confirmed_absent() {
    let data = json!([{ "name": "data", "path": "/data" }]);
    let fx = Fixture::new(&[("volumes", data)]).await;
    let Some(fx) = fx else { return };
    let run = fx.run.to_string();
    let (leased, workload) = up(&fx).await;
    assert_eq!(volumes(&fx.docker, &run).await.len(), 1);
    remove(&fx.docker, leased.lease.id.as_str()).await;
    wait_for_exit(&fx, &leased, &workload).await;
    assert_eq!(fx.inspect(Some(&leased.lease)).await, Inspection::Absent);
    assert_eq!(fx.inspect(None).await, Inspection::Absent);
    // The next listing removes the volume that the container left.
    let listing = fx.provider.list_owned(fx.run).await;
    assert_eq!(listing, Listing::Complete(Vec::new()));
    assert!(volumes(&fx.docker, &run).await.is_empty());
    fx.cancel(&leased.lease).await.unwrap();
    fx.destroy(&leased.lease).await.unwrap();
    fx.clean().await;
}

#[tokio::test]
async fn renamed_container_is_still_found_by_id() {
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
    assert_eq!(fx.inspect(None).await, Inspection::Absent, "without its ID it could be a copy");
    fx.destroy(&leased.lease).await.unwrap();
    assert!(containers(&fx.docker, &fx.run.to_string()).await.is_empty());
    fx.clean().await;
}

#[tokio::test]
async fn paused_container_counts_as_running_and_can_be_stopped() {
    let Some(fx) = Fixture::new(&[("init", json!(true))]).await else {
        return;
    };
    let (leased, workload) = up(&fx).await;
    fx.docker.pause_container(leased.lease.id.as_str()).await.unwrap();
    let seen = fx.workload(&leased.lease).await;
    assert_eq!(seen, WorkloadState::Running { workload });
    fx.cancel(&leased.lease).await.unwrap();
    let seen = fx.workload(&leased.lease).await;
    let terminated = matches!(seen, WorkloadState::Exited { status: ExitStatus::Signal(15), .. });
    assert!(terminated, "it gets SIGTERM before SIGKILL: {seen:?}");
    fx.clean().await;
}

#[tokio::test]
async fn manually_restarted_container_is_a_new_workload() {
    let Some(fx) = Fixture::new(&[]).await else { return };
    let (leased, workload) = up(&fx).await;
    let restart = bollard::query_parameters::RestartContainerOptions { signal: None, t: Some(0) };
    fx.docker.restart_container(leased.lease.id.as_str(), Some(restart)).await.unwrap();
    let exit = wait_for_exit(&fx, &leased, &workload).await;
    assert_eq!(exit.status, ExitStatus::Unknown);
    let seen = fx.workload(&leased.lease).await;
    let WorkloadState::Running { workload: other } = seen else { panic!("{seen:?}") };
    assert_ne!(other, workload);
    fx.clean().await;
}

#[tokio::test]
async fn new_driver_adopts_the_container_and_does_not_rerun_it() {
    let Some(mut fx) = Fixture::new(&[]).await else {
        return;
    };
    fx.spec.boot.command = ["sh", "-c", "echo once; exit 3"].map(String::from).to_vec();
    let (leased, workload) = up(&fx).await;
    let exit = wait_for_exit(&fx, &leased, &workload).await;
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

/// A listing has no start time, so a workload adopted from it has empty metadata.
#[tokio::test]
async fn listed_workload_can_be_watched() {
    let Some(fx) = Fixture::new(&[]).await else { return };
    let ((leased, _), listed) = (up(&fx).await, ProviderMetadata::default());
    let options = KillContainerOptions { signal: "KILL".to_owned() };
    let killing = fx.docker.kill_container(leased.lease.id.as_str(), Some(options));
    let (exit, killed) = tokio::join!(wait_for_exit(&fx, &leased, &listed), killing);
    killed.unwrap();
    assert_eq!(exit.status, ExitStatus::Signal(9));
    fx.clean().await;
}
