//! How the exec provider calls its program, and what it passes to it.

use std::{
    fs,
    os::unix::fs::PermissionsExt,
    sync::Arc,
    time::{Duration, Instant},
};

use executor_exec::ExecFactory;
use executor_plugin::{ProviderFactory, StartRequest};
use executor_testing::{FENCE, RUN, attempt, lease, request, slot};
use reconciler_core::{
    effect::{
        Certainty, ExitStatus, FailureClass, Inspection, Listing, NodeRequest, WorkloadState,
    },
    id::{Fence, SessionId},
    observed::{Endpoint, ProviderMetadata},
};
use serde_json::{Value, json};

use crate::support::{Fixture, LEASED, context, responding};

#[tokio::test]
async fn destroy_succeeds_only_on_a_definite_not_found() {
    let definite =
        Fixture::script(&responding(r#"{"error": {"class": "not-found", "definite": true}}"#));
    assert_eq!(definite.provider.destroy_lease(&context(FENCE), &lease()).await, Ok(()));
    let ambiguous = Fixture::script(&responding(r#"{"error": {"class": "not-found"}}"#));
    ambiguous.provider.destroy_lease(&context(FENCE), &lease()).await.unwrap_err();
}

/// A create has certainly done nothing. The result of a lookup stays unknown.
#[tokio::test]
async fn program_that_cannot_run_is_a_definite_failure() {
    let missing = Fixture::with("", &[("program", json!("./not-there"))]);
    let plain = Fixture::with("", &[("program", json!("program.sh"))]);
    for fx in [&missing, &plain] {
        let (certainty, class, _) = fx.create_failure().await;
        assert_eq!((certainty, class), (Certainty::Definite, FailureClass::Invalid));
        assert!(matches!(fx.provider.list_owned(RUN).await, Listing::Unknown(_)));
        let lookup = fx.provider.lookup_endpoint(&context(FENCE), &lease()).await.unwrap_err();
        assert_eq!(lookup.certainty, Certainty::Ambiguous);
    }
}

#[tokio::test]
async fn workload_that_inherits_stdout_does_not_delay_the_response() {
    let fx = Fixture::script(&format!("sleep 5 &\n{}", responding(LEASED)));
    let started = Instant::now();
    let leased = fx.create().await.unwrap();
    assert!(started.elapsed() < Duration::from_secs(4), "took {:?}", started.elapsed());
    assert_eq!(leased.lease.handle.get("zone"), Some("a"));
}

#[tokio::test]
async fn unread_large_request_does_not_deadlock() {
    let fx = Fixture::script(&format!("echo '{LEASED}'"));
    let mut large: NodeRequest = request(&slot(0));
    Arc::make_mut(&mut large.spec).boot.command = vec!["x".repeat(300_000)];
    fx.provider.create_lease(&context(FENCE), &large).await.unwrap();
}

#[tokio::test]
async fn start_request_has_all_fields_with_placeholders_expanded() {
    let fx = Fixture::script(&responding(r#"{"ok": {"handle": {"pid": "77"}}}"#));
    let mut node = request(&slot(0));
    Arc::make_mut(&mut node.spec).boot.command = vec!["{slot}:{port:http}".into(), "{x}".into()];
    let ports =
        [("http".to_owned(), 8080)].into_iter().collect::<std::collections::BTreeMap<_, _>>();
    let endpoint = Endpoint { host: "h".into(), ports: ports.into() };
    let start = StartRequest {
        request: node,
        lease: lease(),
        endpoint,
        session: SessionId::new(4),
        timeout: Duration::from_secs(1),
    };
    let sink = Arc::new(|_| {});
    let handle = fx.provider.start_bootstrap(&context(FENCE), &start, sink).await.unwrap();
    assert_eq!(handle.get("pid"), Some("77"));
    let sent: Value = serde_json::from_str(&fx.file("request.json").unwrap()).unwrap();
    for (pointer, value) in [
        ("/version", json!(1)),
        ("/call", json!("start-bootstrap")),
        ("/slot", json!("web-0")),
        ("/group", json!("web")),
        ("/index", json!(0)),
        ("/ordinal", json!(1)),
        ("/fence", json!(3)),
        ("/attempt", json!(attempt(&slot(0)).uuid.to_string())),
        ("/lease/id", json!("lease-1")),
        ("/endpoint/ports/http", json!(8080)),
        ("/session", json!(4)),
        ("/timeout_ms", json!(1_000)),
        ("/spec/boot/command", json!(["web-0:8080", "{x}"])),
    ] {
        assert_eq!(sent.pointer(pointer), Some(&value), "at {pointer} of {sent}");
    }
}

#[tokio::test]
async fn inspection_reports_the_exit_status_and_redacted_output() {
    let present = |workload: &str| {
        responding(&format!(
            r#"{{"ok": {{"present": true, "lease": {{"id": "vm-1"}}, "workload": {workload}}}}}"#
        ))
    };
    for (workload, status) in [
        (r#"{"state": "exited", "code": 2, "tail": "password=hush"}"#, ExitStatus::Code(2)),
        (r#"{"state": "exited", "signal": 9}"#, ExitStatus::Signal(9)),
        (r#"{"state": "exited"}"#, ExitStatus::Unknown),
    ] {
        let Inspection::Present { workload, .. } =
            Fixture::script(&present(workload)).inspect().await
        else {
            panic!("it is present");
        };
        let WorkloadState::Exited { status: found, tail } = workload else { panic!("it ended") };
        assert_eq!(found, status);
        assert!(!tail.as_str().contains("hush"));
    }
    let running =
        Fixture::script(&present(r#"{"state": "running", "handle": {}}"#)).inspect().await;
    let Inspection::Present { workload, .. } = running else { panic!("it is present") };
    assert_eq!(workload, WorkloadState::Running { workload: ProviderMetadata::default() });
}

#[tokio::test]
async fn stale_fence_is_refused_without_a_call() {
    let fx = Fixture::script(&responding(LEASED));
    fx.create().await.unwrap();
    fs::remove_file(fx.directory.path().join("request.json")).unwrap();
    let other = ExecFactory.build(&fx.options, &fx.provider_env).unwrap();
    let stale = context(Fence::new(FENCE.get() - 1));
    for provider in [&fx.provider, &other] {
        let failure = provider.create_lease(&stale, &request(&slot(0))).await.unwrap_err();
        assert_eq!((failure.certainty, failure.class), (Certainty::Definite, FailureClass::Fenced));
    }
    assert_eq!(fx.file("request.json"), None);
    let newer = context(FENCE.next());
    other.create_lease(&newer, &request(&slot(0))).await.unwrap();
    assert_eq!(fx.create_failure().await.1, FailureClass::Fenced);
    let mode = fs::metadata(fx.provider_env.state_dir.join("fence")).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
}

#[tokio::test]
async fn only_listed_variables_are_passed_and_their_values_are_redacted() {
    let script = "env > seen\n\
        echo \"{\\\"error\\\":{\\\"class\\\":\\\"auth\\\",\\\"message\\\":\\\"bad $CARGO_MANIFEST_DIR\\\"}}\"";
    let fx = Fixture::with(script, &[("env", json!(["CARGO_MANIFEST_DIR"]))]);
    let (_, class, message) = fx.create_failure().await;
    assert_eq!((class, message.as_str()), (FailureClass::Auth, "bad [redacted]"));
    let seen = fx.file("seen").unwrap();
    assert!(seen.contains("CARGO_MANIFEST_DIR="));
    assert!(!seen.contains("CARGO_PKG_NAME="), "{seen}");
}

/// A malformed revision makes the listing incomplete.
#[tokio::test]
async fn listing_may_include_the_revision() {
    let listed = |revision: Value| async move {
        let uuid = attempt(&slot(0)).uuid;
        let mut entry = json!({"slot": "web-0", "attempt": uuid, "fence": 2, "lease": {"id": "a"}});
        entry["revision"] = revision;
        let response = json!({"ok": {"complete": true, "owned": [entry]}}).to_string();
        let listing = Fixture::script(&responding(&response)).provider.list_owned(RUN).await;
        let Listing::Complete(owned) = listing else { return None };
        Some(json!(owned[0].revision))
    };
    for revision in [Value::Null, json!("ab".repeat(32))] {
        assert_eq!(listed(revision.clone()).await, Some(revision));
    }
    assert_eq!(listed(json!("ab")).await, None);
}
