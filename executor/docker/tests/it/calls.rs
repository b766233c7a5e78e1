//! The exact Engine API calls that the provider makes for a node.

use std::time::Duration;

use reconciler_core::effect::{ExitStatus, Inspection};
use serde_json::json;

use crate::{
    engine::remove,
    support::{
        fixture::{Fixture, TIMEOUT},
        proxy::Proxy,
    },
};

/// Waits until the requests under the path `prefix` equal `wanted`.
async fn until(proxy: &Proxy, prefix: &str, wanted: &[&str]) {
    let requests = async {
        while proxy.requests(prefix) != wanted {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    let in_time = tokio::time::timeout(TIMEOUT, requests).await.is_ok();
    assert!(in_time, "timed out waiting for {wanted:?}: {:?}", proxy.requests(prefix));
}

#[tokio::test]
async fn one_event_stream_reports_a_removed_container() {
    let Some(proxy) = Proxy::open() else { return };
    let Some(fx) = Fixture::new(&[proxy.host()]).await else { return };
    let leased = fx.create().await.unwrap();
    let workload = fx.start(&leased, 1).await.unwrap();
    let end = tokio::spawn(fx.provider.watch(&leased.lease, &workload).unwrap());
    until(&proxy, "/events", &["GET /events 200"]).await;
    proxy.clear();
    remove(&fx.docker, leased.lease.id.as_str()).await;
    let exit = tokio::time::timeout(TIMEOUT, end).await.unwrap().unwrap();
    assert_ne!(exit.status, ExitStatus::Code(0), "{exit:?}");
    assert_eq!(proxy.requests("/events"), [""; 0], "the stream is not reopened");
    assert_eq!(proxy.requests("/info"), [""; 0]);
    fx.destroy(&leased.lease).await.unwrap();
    fx.clean().await;
}

#[tokio::test]
async fn teardown_makes_only_the_necessary_calls() {
    let Some(proxy) = Proxy::open() else { return };
    let more = [proxy.host(), ("init", json!(true))];
    let Some(fx) = Fixture::new(&more).await else { return };
    let leased = fx.create().await.unwrap();
    let workload = fx.start(&leased, 1).await.unwrap();
    proxy.clear();
    let end = tokio::spawn(fx.provider.watch(&leased.lease, &workload).unwrap());
    until(&proxy, "/events", &["GET /events 200"]).await;
    // The watch inspects once when it starts, and again when the event stream opens.
    until(&proxy, "/containers", &["GET /containers/ID/json 200"; 2]).await;
    proxy.clear();
    let found = fx.docker.inspect_container(&fx.name(), None).await.unwrap();
    let has_layer_directory = json!(found)["GraphDriver"]["Data"]["UpperDir"]
        .as_str()
        .is_some_and(|dir| std::fs::read_dir(dir).is_ok());
    fx.cancel(&leased.lease).await.unwrap();
    fx.destroy(&leased.lease).await.unwrap();
    assert_eq!(fx.inspect(Some(&leased.lease)).await, Inspection::Absent);
    let exit = tokio::time::timeout(TIMEOUT, end).await.unwrap().unwrap();
    assert_eq!(exit.status, ExitStatus::Unknown, "the exit status was never read");
    let wanted = [
        "POST /containers/ID/stop 204",
        "GET /containers/ID/logs 200",
        "DELETE /containers/ID 204",
        "GET /containers/ID/json 404",
    ];
    // Ignore inspections of the container while it still exists.
    let mut requests = proxy.requests("");
    requests.retain(|line| line != "GET /containers/ID/json 200");
    // A user who cannot read the container's layer has to ask the engine for its changes.
    if !has_layer_directory {
        requests.retain(|line| line != "GET /containers/ID/changes 200");
    }
    assert_eq!(requests, wanted);
    fx.clean().await;
}
