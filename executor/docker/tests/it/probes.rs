//! Exec probes, which run in the node's container.

use std::time::{Duration, Instant};

use executor_plugin::ProbeCall;
use reconciler_core::{
    desired::ProbeKind,
    observed::{LeaseFacts, ProbeAnswer, ProviderMetadata},
};
use serde_json::json;

use crate::support::fixture::{Fixture, TIMEOUT};

async fn probe(fx: &Fixture, lease: &LeaseFacts, words: &[&str], ms: u64) -> ProbeAnswer {
    let call = ProbeCall {
        request: fx.request(),
        lease: lease.clone(),
        workload: ProviderMetadata::default(),
        kind: ProbeKind::Readiness,
        argv: words.iter().map(|&word| word.to_owned()).collect(),
        timeout: Duration::from_millis(ms),
    };
    fx.provider.probe(&call).await
}

fn assert_fails_with(answer: &ProbeAnswer, words: &str) {
    let ProbeAnswer::Failed(message) = answer else { panic!("it failed: {answer:?}") };
    assert!(message.as_str().contains(words), "{message}");
}

#[tokio::test]
async fn exec_probe_runs_inside_the_container() {
    let Some(mut fx) = Fixture::new(&[]).await else { return };
    let boot = &mut fx.spec.boot;
    boot.command = ["sh", "-c", "echo up > /own; sleep 3600"].map(String::from).to_vec();
    boot.env.insert("GREETING".to_owned(), "hello".to_owned());
    let leased = fx.create().await.unwrap();
    let none = probe(&fx, &leased.lease, &["true"], 10_000).await;
    assert!(matches!(none, ProbeAnswer::Unknown(_)), "a stopped container is not probed: {none:?}");
    fx.start(&leased, 1).await.unwrap();
    let sees = "until test -e /own; do sleep 0.05; done; test $GREETING-{slot} = hello-web-0";
    assert_eq!(probe(&fx, &leased.lease, &["sh", "-c", sees], 20_000).await, ProbeAnswer::Passed);
    let failed = probe(&fx, &leased.lease, &["sh", "-c", "echo no route; exit 3"], 20_000).await;
    assert_fails_with(&failed, "the command exited with 3: no route");
    assert_fails_with(&probe(&fx, &leased.lease, &["./missing"], 20_000).await, "missing");
    fx.clean().await;
}

#[tokio::test]
async fn timed_out_probe_is_not_started_again_while_it_runs() {
    let Some(fx) = Fixture::new(&[("init", json!(true))]).await else { return };
    let leased = fx.create().await.unwrap();
    fx.start(&leased, 1).await.unwrap();
    let counts = "echo x >> /begun; while [ ! -e /enough ]; do sleep 0.05; done";
    for _ in 0..3 {
        assert_fails_with(
            &probe(&fx, &leased.lease, &["sh", "-c", counts], 2_000).await,
            "timed out after",
        );
    }
    // Each kind of probe is tracked separately.
    let one = ProbeCall {
        request: fx.request(),
        lease: leased.lease.clone(),
        workload: ProviderMetadata::default(),
        kind: ProbeKind::Liveness,
        argv: ["sh", "-c", "test $(wc -l < /begun) = 1 && touch /enough"]
            .map(String::from)
            .to_vec(),
        timeout: Duration::from_secs(20),
    };
    assert_eq!(fx.provider.probe(&one).await, ProbeAnswer::Passed);
    let deadline = Instant::now() + TIMEOUT;
    let again = loop {
        let again = probe(&fx, &leased.lease, &["true"], 5_000).await;
        if again == ProbeAnswer::Passed || Instant::now() >= deadline {
            break again;
        }
    };
    assert_eq!(again, ProbeAnswer::Passed, "the timed-out probe has exited");
    fx.destroy(&leased.lease).await.unwrap();
    let gone = probe(&fx, &leased.lease, &["true"], 5_000).await;
    assert!(matches!(gone, ProbeAnswer::Unknown(_)), "{gone:?}");
    fx.clean().await;
}
