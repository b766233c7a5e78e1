//! Queries have the same answer in process, over the socket and from the journal, and change
//! nothing.

use driver::{DriverClient, StartMode, view::RefusalKind};
use driver_api::query::Answer;
use driver_client::OfflineSource;
use driver_protocol::query;
use serde_json::{Value, json};

use crate::support::{http, test_env::TestEnv};

/// The answers as JSON, without the parts that depend on the time or on the driver.
macro_rules! answers {
    ($ask:ident) => {{
        let status = $ask!(query::Status);
        let slots: Vec<_> = status.view.nodes.iter().map(|node| &node.slot).collect();
        let explained = $ask!(query::Explain { subject: "web".to_owned() });
        let first = query::Events { after: Some("start".to_owned()), limit: Some(2), wait: false };
        json!({
            "status": [status.view.generation, status.view.want, slots, status.resources],
            "explained": explained.iter().map(|view| &view.node.slot).collect::<Vec<_>>(),
            "events": $ask!(first).events,
            "trace": $ask!(query::Trace { operation: Some("web".to_owned()) }).operation,
            "features": $ask!(query::Features),
            "cost": $ask!(query::Cost),
            "drivers": $ask!(query::Drivers),
            "hosts": $ask!(query::Hosts),
            "images": $ask!(query::Images),
            "orphans": $ask!(query::Orphans),
        })
    }};
}

async fn of_driver(client: DriverClient) -> Value {
    macro_rules! ask {
        ($query:expr) => {
            client.query($query).await.unwrap()
        };
    }
    answers!(ask)
}

async fn of_journal(env: &TestEnv) -> Value {
    let options = env.options(StartMode::Waiting);
    macro_rules! ask {
        ($query:expr) => {
            Box::pin($query.answer(&OfflineSource::new(&options))).await.unwrap()
        };
    }
    answers!(ask)
}

#[test]
fn every_source_gives_the_same_answers() {
    let env = TestEnv::new(2);
    let run = env.up(&[("web", 2)]);
    let embedded = run.block(of_driver(DriverClient::Embedded(run.handle.clone())));
    assert_eq!(embedded["explained"], json!(["web-0", "web-1"]));
    assert_eq!(run.block(of_driver(DriverClient::Attached(run.client()))), embedded);
    run.stop();

    let journal = env.bytes();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    assert_eq!(runtime.block_on(Box::pin(of_journal(&env))), embedded);
    assert!(env.bytes() == journal, "a query wrote to the journal");
    env.world.assert_invariants();
}

#[test]
fn parameters_are_escaped_and_checked() {
    let env = TestEnv::new(1);
    let run = env.up(&[("web", 1)]);
    let subject = "web&subject=a b";
    let refusal = match run.block(run.client().explain(subject)) {
        Err(driver::api::CallError::Refused(refusal)) => refusal,
        other => panic!("{other:?}"),
    };
    assert_eq!(refusal.kind, RefusalKind::Invalid);
    assert!(refusal.message.contains(subject), "{refusal:?}");
    let socket = env.paths().socket();
    assert_eq!(http::get(&socket, "/v1/explain?subject=web&other=1").status, 400);
    assert_eq!(http::get(&socket, "/v1/cost?other=1").json(), json!({ "cost": null }));
    assert_eq!(http::post(&socket, "/v1/status", "{}").status, 405);
    run.stop();
}
