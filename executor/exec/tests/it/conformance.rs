//! Runs the provider conformance suite on a program that implements every call.

use std::{path::Path, process::Command, time::Duration};

use executor_exec::ExecFactory;
use executor_kit::{conformance::SuiteOptions, conformance::run};
use executor_plugin::{ProviderEnv, ProviderFactory, ProviderOptions};
use executor_secret::Secrets;
use reconciler_core::id::Uuid;
use serde_json::json;
use tempfile::TempDir;

#[tokio::test]
async fn a_python_program_with_its_own_bootstrap_passes_the_conformance_suite() {
    if !Command::new("python3").arg("--version").output().is_ok_and(|out| out.status.success()) {
        return executor_testing::skip::missing("python3");
    }
    let directory = TempDir::new().unwrap();
    let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/it/programs/local_hooks.py");
    let options = ProviderOptions::from([
        ("program".to_owned(), json!(["python3", example])),
        ("hooks".to_owned(), json!(true)),
    ]);
    let provider_env = ProviderEnv {
        state_dir: directory.path().join("state"),
        base_dir: directory.path().to_owned(),
        secrets: Secrets::new(directory.path().to_owned()),
    };
    let provider = ExecFactory.build(&options, &provider_env).unwrap();
    let name = "mine".parse().unwrap();
    let mut suite = SuiteOptions::new(name, "trial".parse().unwrap(), Uuid::from_bytes([9; 16]));
    suite.bound = Duration::from_secs(20);
    let report = run(provider, suite).await;
    assert!(report.passed(), "{report}");
    assert!(!report.to_string().contains("skipped"), "{report}");
}
