//! A real engine passes the battery that every provider must pass.

use std::time::Duration;

use executor::conformance::{SuiteOptions, run};
use serde_json::json;

use super::{
    engine::{IMAGE, containers, volumes},
    support::fixture::{Fixture, fresh_run},
};

/// C1 to C5, D6 to D8: every check but that of fences, which an engine does not enforce (D11), and nothing is left.
#[tokio::test]
async fn an_engine_passes_the_battery() {
    let data = json!([{ "name": "data", "path": "/data" }]);
    let more = [("volumes", data)];
    let Some(fx) = Fixture::new(&more).await else { return };
    let run_id = fresh_run();
    let mut suite = SuiteOptions::new("box".parse().unwrap(), "trial".parse().unwrap(), run_id);
    suite.shape.image = Some(IMAGE.to_owned());
    // Hooks run beside the node: what they share with it are its volumes.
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
