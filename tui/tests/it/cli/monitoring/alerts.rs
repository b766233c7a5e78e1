//! The alert rules and the dashboard in `examples/monitoring/`.

use std::{fs, path::Path, process::Command};

use serde_json::{Value, json};

use crate::etcd::cluster::tool;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

fn example(name: &str) -> String {
    fs::read_to_string(Path::new(ROOT).join("examples/monitoring").join(name)).unwrap()
}

fn promtool(verb: &str, file: &Path) {
    let done = Command::new(tool("promtool")).args([verb, "rules"]).arg(file).output().unwrap();
    assert!(done.status.success(), "{done:?}");
}

#[test]
fn every_alert_has_a_test_that_passes() {
    let (rules, tests) = (example("alerts.yml"), example("alerts.test.yml"));
    for name in rules.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")) {
        assert!(tests.contains(&format!("alertname: {name}\n")), "{name} has no test");
    }
    promtool("test", &Path::new(ROOT).join("examples/monitoring/alerts.test.yml"));
}

#[test]
fn the_queries_of_the_dashboard_are_valid() {
    let text = example("dashboard.json").replace("$__rate_interval", "5m");
    let dashboard: Value = serde_json::from_str(&text).unwrap();
    let panels = dashboard["panels"].as_array().unwrap().iter();
    let targets = panels.filter_map(|panel| panel["targets"].as_array()).flatten();
    let rules: Vec<_> = targets.map(|it| json!({"record": "query", "expr": it["expr"]})).collect();
    assert!(!rules.is_empty());
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, json!({"groups": [{"name": "all", "rules": rules}]}).to_string()).unwrap();
    promtool("check", file.path());
}

#[test]
fn every_metric_that_they_name_exists() {
    let mut grep = Command::new("grep");
    grep.args(["-rho", r#""levelhead_[a-z_]*""#]).arg(Path::new(ROOT).join("driver/api/src"));
    let source = String::from_utf8(grep.output().unwrap().stdout).unwrap();
    let text = example("alerts.yml") + &example("dashboard.json");
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    for name in words.filter(|word| word.starts_with("levelhead_")) {
        // The encoder adds these suffixes to counters and histograms.
        let family = name.trim_end_matches("_total").trim_end_matches("_bucket");
        assert!(source.contains(&format!("\"{family}\"")), "the driver has no metric {name}");
    }
}
