//! Runs the provider conformance suite on a real engine.

use std::time::Duration;

use executor_kit::{conformance::SuiteOptions, conformance::run};
use serde_json::json;

use crate::{
    engine::{IMAGE, containers, volumes},
    support::fixture::{Fixture, fresh_run},
};

/// Only the fence check is skipped, because an engine does not enforce fences.
#[tokio::test]
async fn docker_provider_passes_the_conformance_suite() {
    let data = json!([{ "name": "data", "path": "/data" }]);
    let more = [("volumes", data)];
    let Some(fx) = Fixture::new(&more).await else { return };
    let run_id = fresh_run();
    let mut suite = SuiteOptions::new("box".parse().unwrap(), "trial".parse().unwrap(), run_id);
    suite.shape.image = Some(IMAGE.to_owned());
    // Hooks run in their own container, and share only the volumes with the node.
    suite.once = ["mkdir", "/data/once"].map(String::from).to_vec();
    suite.grace = Duration::from_secs(1);
    let report = run(fx.another(&more), suite).await;
    assert!(report.passed(), "{report}");
    let skipped: Vec<String> = report
        .to_string()
        .lines()
        .filter(|line| line.contains("skipped"))
        .map(String::from)
        .collect();
    assert!(skipped.iter().all(|line| line.contains("stale")), "{report}");
    assert!(containers(&fx.docker, &run_id.to_string()).await.is_empty());
    assert!(volumes(&fx.docker, &run_id.to_string()).await.is_empty());
    fx.clean().await;
}
