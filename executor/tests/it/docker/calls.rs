//! What an engine is asked for a node, call by call: as little as proves it, and nothing twice.

use std::time::Duration;

use reconciler_core::effect::{ExitStatus, Inspection};
use serde_json::json;

use super::{
    engine::remove,
    support::{
        fixture::{Fixture, TIMEOUT},
        proxy::Proxy,
    },
};

/// Waits until the engine was asked so of a path below `below`.
async fn until(proxy: &Proxy, below: &str, wanted: &[&str]) {
    let asked = async {
        while proxy.asked(below) != wanted {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    let in_time = tokio::time::timeout(TIMEOUT, asked).await.is_ok();
    assert!(in_time, "in vain waited for {wanted:?}: {:?}", proxy.asked(below));
}

/// C5: the stream of events is asked for once, is given, and alone tells that a container was removed by hand.
#[tokio::test]
async fn one_stream_of_events_tells_of_an_end() {
    let Some(proxy) = Proxy::open() else { return };
    let Some(fx) = Fixture::new(&[proxy.host()]).await else { return };
    let leased = fx.create().await.unwrap();
    let workload = fx.start(&leased, 1).await.unwrap();
    let end = tokio::spawn(fx.provider.watch(&leased.lease, &workload).unwrap());
    until(&proxy, "/events", &["GET /events 200"]).await;
    proxy.forget();
    remove(&fx.docker, leased.lease.id.as_str()).await;
    let exit = tokio::time::timeout(TIMEOUT, end).await.unwrap().unwrap();
    assert_ne!(exit.status, ExitStatus::Code(0), "{exit:?}");
    assert_eq!(proxy.asked("/events"), [""; 0], "the stream goes on");
    assert_eq!(proxy.asked("/info"), [""; 0]);
    fx.destroy(&leased.lease).await.unwrap();
    fx.clean().await;
}

/// D6, D8: the end of what this provider made takes the stop, one read of its output, the removal, and the
/// inspection that proves it.
#[tokio::test]
async fn an_end_takes_no_more_calls_than_prove_it() {
    let Some(proxy) = Proxy::open() else { return };
    let more = [proxy.host(), ("init", json!(true))];
    let Some(fx) = Fixture::new(&more).await else { return };
    let leased = fx.create().await.unwrap();
    let workload = fx.start(&leased, 1).await.unwrap();
    proxy.forget();
    let end = tokio::spawn(fx.provider.watch(&leased.lease, &workload).unwrap());
    until(&proxy, "/events", &["GET /events 200"]).await;
    // Whoever waits looks when it begins, and again when the stream does.
    until(&proxy, "/containers", &["GET /containers/ID/json 200"; 2]).await;
    proxy.forget();
    fx.cancel(&leased.lease).await.unwrap();
    fx.destroy(&leased.lease).await.unwrap();
    assert_eq!(fx.inspect(Some(&leased.lease)).await, Inspection::Absent);
    let exit = tokio::time::timeout(TIMEOUT, end).await.unwrap().unwrap();
    assert_eq!(exit.status, ExitStatus::Unknown, "nobody looked");
    let wanted = [
        "POST /containers/ID/stop 204",
        "GET /containers/ID/logs 200",
        "DELETE /containers/ID 204",
        "GET /containers/ID/json 404",
    ];
    // Looks at what is still there are not counted.
    let mut asked = proxy.asked("");
    asked.retain(|line| line != "GET /containers/ID/json 200");
    assert_eq!(asked, wanted);
    fx.clean().await;
}
