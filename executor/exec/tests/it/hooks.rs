//! Hooks of the exec provider: the request, and the meaning of each response.

use std::time::{Duration, Instant};

use executor_exec::ExecFactory;
use executor_plugin::{EffectContext, ProviderFactory};
use executor_testing::{FENCE, attempt, lease, request, slot};
use reconciler_core::{
    desired::{Hook, HookPoint},
    effect::{
        ActionKind, Certainty, EffectFailure, ExitStatus, FailureClass, HookRun, HookSight,
        HookState, Inspection, idempotency_key,
    },
    id::SessionId,
    observed::Endpoint,
    time::Millis,
};
use serde_json::{Value, json};

use crate::support::{Fixture, context, responding};

const KEY: &str = "0000000000000000000000000000000000000000000000000000000000000000";

async fn hook(fx: &Fixture) -> Result<(), EffectFailure> {
    let kind = ActionKind::Hook(HookPoint::PreStop);
    let run = HookRun {
        point: HookPoint::PreStop,
        session: SessionId::new(2),
        hook: Hook {
            argv: vec!["./drain".to_owned(), "{slot}".to_owned()],
            timeout: Millis::new(4_000),
        },
        request: request(&slot(0)),
        lease: lease(),
        endpoint: Endpoint::default(),
    };
    let key = idempotency_key(attempt(&slot(0)).uuid, kind, "session 2");
    let deadline = Instant::now() + Duration::from_secs(20);
    let ctx = EffectContext { key, deadline, ..context(FENCE) };
    fx.provider.run_hook(&ctx, &run).await
}

async fn hook_evidence(response: &str) -> Option<HookSight> {
    match Fixture::script(&responding(response)).inspect().await {
        Inspection::Present { hook, .. } => Some(hook),
        Inspection::Absent | Inspection::Unknown { .. } => None,
    }
}

#[tokio::test]
async fn request_describes_the_hook() {
    let fx = Fixture::script(&responding(r#"{"ok": {}}"#));
    hook(&fx).await.unwrap();
    let sent: Value = serde_json::from_str(&fx.file("request.json").unwrap()).unwrap();
    assert_eq!(sent["call"], "run-hook");
    assert_eq!((&sent["hook"], &sent["timeout_ms"]), (&json!("pre-stop"), &json!(4_000)));
    assert_eq!(sent["argv"], json!(["./drain", slot(0).to_string()]));
    assert!(sent["spec"]["boot"].is_object() && sent["lease"]["id"].is_string(), "{sent}");
    assert!(sent["key"].is_string() && sent["fence"].is_number() && sent["session"] == 2);
}

#[tokio::test]
async fn hook_failure_is_definite_only_if_the_program_says_so() {
    let response = r#"{"error": {"class": "workload", "definite": true, "message": "exit 3"}}"#;
    let failure = hook(&Fixture::script(&responding(response))).await.unwrap_err();
    assert_eq!((failure.certainty, failure.class), (Certainty::Definite, FailureClass::Workload));
    for broken in ["", "{}", r#"{"error": {"class": "workload"}}"#] {
        let failure = hook(&Fixture::script(&responding(broken))).await.unwrap_err();
        assert_eq!(failure.certainty, Certainty::Ambiguous, "{broken:?}");
    }
}

#[tokio::test]
async fn inspection_reports_the_state_of_a_hook() {
    let present =
        |hook: &str| format!(r#"{{"ok": {{"present": true, "lease": {{"id": "vm"}}{hook}}}}}"#);
    let key = KEY.parse().unwrap();
    let started = |state| Some(HookSight::Begun { key, state });
    let ended = |status| HookState::Ended { status, tail: "bye".into() };
    let table = [
        (String::new(), Some(HookSight::Untold)),
        (r#", "hook": null"#.to_owned(), Some(HookSight::Untold)),
        (r#", "hook": {"state": "none"}"#.to_owned(), Some(HookSight::Nothing)),
        (
            format!(r#", "hook": {{"key": "{KEY}", "state": "running"}}"#),
            started(HookState::Running),
        ),
        (
            format!(r#", "hook": {{"key": "{KEY}", "state": "exited", "code": 0, "tail": "bye"}}"#),
            started(ended(ExitStatus::Code(0))),
        ),
        (
            format!(r#", "hook": {{"key": "{KEY}", "state": "exited", "tail": "bye"}}"#),
            started(ended(ExitStatus::Unknown)),
        ),
        // A malformed hook state makes the whole inspection unknown.
        (r#", "hook": {"state": "running"}"#.to_owned(), None),
        (format!(r#", "hook": {{"key": "{KEY}", "state": "well"}}"#), None),
        (r#", "hook": {"key": "short", "state": "running"}"#.to_owned(), None),
    ];
    for (response, want) in table {
        assert_eq!(hook_evidence(&present(&response)).await, want, "{response}");
    }
}

/// The capability is part of the digest, and so of every plan's hash.
#[test]
fn hooks_option_enables_the_capability() {
    let options = |more: &[(&str, Value)]| {
        let base = [("program", json!("./p"))];
        let all = base.iter().chain(more);
        all.map(|(key, value)| ((*key).to_owned(), value.clone())).collect()
    };
    let plain = ExecFactory.capabilities(&options(&[]));
    let enabled = ExecFactory.capabilities(&options(&[("hooks", json!(true))]));
    assert!(!plain.hooks && enabled.hooks);
    assert!(!plain.digest_text().contains("hooks"), "without hooks the digest is unchanged");
    assert!(enabled.digest_text().ends_with(" hooks=true"));
    let problems = ExecFactory.validate(&options(&[("hooks", json!("yes"))]));
    assert_eq!(problems.len(), 1);
    assert_eq!((problems[0].key.as_str(), problems[0].hint.is_some()), ("hooks", true));
}
