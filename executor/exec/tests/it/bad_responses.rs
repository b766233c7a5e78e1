//! How the exec provider handles a program that is broken or returns wrong responses.

use std::{
    fs,
    time::{Duration, Instant},
};

use executor_testing::{FENCE, RUN, attempt, lease, slot};
use reconciler_core::effect::{Certainty, FailureClass, Inspection, Listing, WorkloadState};
use serde_json::json;

use crate::support::{Fixture, LEASED, context, responding};

#[tokio::test]
async fn malformed_response_makes_a_create_ambiguous() {
    let responses = [
        "",
        "[]",
        "null",
        "\"\"",
        "true",
        "<html><body>502 Bad Gateway</body></html>",
        r#"{"ok": {"lease": {"id": "vm"#,
        "{}",
        r#"{"ok": null}"#,
        r#"{"ok": []}"#,
        r#"{"ok": {}}"#,
        r#"{"ok": {"lease": {"id": 5}}}"#,
        r#"{"ok": {"lease": {"id": ""}}}"#,
        r#"{"ok": {"lease": {"id": "vm-1", "handle": {"zone": 1}}}}"#,
        r#"{"ok": {"lease": {"id": "vm-1"}, "endpoint": {"host": "h", "ports": {"a": 70000}}}}"#,
        r#"{"ok": {"lease": {"id": "vm-1"}}, "error": {"class": "quota", "definite": true}}"#,
        r#"{"error": {"class": "quota", "definite": "yes"}}"#,
        r#"{"error": {"class": "mood", "definite": true}}"#,
        r#"{"error": "no"}"#,
    ];
    for response in responses {
        let (certainty, class, _) = Fixture::script(&responding(response)).create_failure().await;
        let expected = (Certainty::Ambiguous, FailureClass::Unavailable);
        assert_eq!((certainty, class), expected, "for {response}");
    }
    let twice = responding(&format!("{LEASED}\n{LEASED}"));
    assert_eq!(Fixture::script(&twice).create_failure().await.0, Certainty::Ambiguous);
}

#[tokio::test]
async fn malformed_listing_or_inspection_is_unknown() {
    let responses = [
        "",
        "[]",
        "null",
        "<html></html>",
        r#"{"owned": []}"#,
        r#"{"ok": []}"#,
        r#"{"ok": {}}"#,
        r#"{"ok": {"complete": true}}"#,
        r#"{"ok": {"complete": true, "owned": {}}}"#,
        r#"{"ok": {"complete": 1, "owned": []}}"#,
        r#"{"ok": {"present": null}}"#,
        r#"{"ok": {"present": "no"}}"#,
        r#"{"ok": {"present": true}}"#,
        r#"{"error": {"class": "not-found", "definite": true}}"#,
    ];
    for response in responses {
        let fx = Fixture::script(&responding(response));
        let listing = fx.provider.list_owned(RUN).await;
        assert!(matches!(listing, Listing::Unknown(_)), "for {response}: {listing:?}");
        let inspection = fx.inspect().await;
        assert!(matches!(inspection, Inspection::Unknown { .. }), "for {response}: {inspection:?}");
    }
}

#[tokio::test]
async fn failing_exit_status_invalidates_the_response() {
    let fx = Fixture::script(&format!(
        "{}echo token=hush >&2\necho oh no >&2\nexit 3",
        responding(LEASED)
    ));
    let (certainty, class, message) = fx.create_failure().await;
    assert_eq!((certainty, class), (Certainty::Ambiguous, FailureClass::Crashed));
    assert!(message.contains("oh no") && !message.contains("hush"), "{message}");
    assert!(matches!(fx.provider.list_owned(RUN).await, Listing::Unknown(_)));
    assert!(matches!(fx.inspect().await, Inspection::Unknown { .. }));
    let killed = Fixture::script(&format!("{}kill -9 $$", responding(LEASED)));
    assert_eq!(killed.create_failure().await.0, Certainty::Ambiguous);
}

#[tokio::test]
async fn hanging_call_is_killed_with_its_process_group() {
    let script = "sleep 300 &\necho $! > pid\nwait";
    let fx = Fixture::with(script, &[("timeout_ms", json!(1_000))]);
    let (certainty, class, _) = fx.create_failure().await;
    assert_eq!((certainty, class), (Certainty::Ambiguous, FailureClass::TimedOut));
    let pid = fx.file("pid").expect("the script began");
    let stat = format!("/proc/{}/stat", pid.trim());
    let runs = || fs::read_to_string(&stat).is_ok_and(|stat| !stat.contains(") Z"));
    let until = Instant::now() + Duration::from_secs(10);
    while runs() {
        assert!(Instant::now() < until, "the child of a killed call still runs");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    assert!(matches!(fx.inspect().await, Inspection::Unknown { .. }));
}

#[tokio::test]
async fn oversized_response_is_ambiguous() {
    let fx =
        Fixture::script("while :; do echo aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa; done");
    let (certainty, class, message) = fx.create_failure().await;
    assert_eq!((certainty, class), (Certainty::Ambiguous, FailureClass::Unavailable));
    assert!(message.contains("longer than 1048576 bytes"), "{message}");
}

#[tokio::test]
async fn listing_is_complete_only_if_declared_and_fully_parsed() {
    let uuid = attempt(&slot(0)).uuid;
    let entry = format!(
        r#"{{"slot": "web-0", "attempt": "{uuid}", "fence": 2, "lease": {{"id": "vm-1"}}}}"#
    );
    let listed = |text: String| async move {
        match Fixture::script(&responding(&text)).provider.list_owned(RUN).await {
            Listing::Complete(owned) => ("complete", owned.len()),
            Listing::Partial(owned, _) => ("partial", owned.len()),
            Listing::Unknown(_) => ("unknown", 0),
        }
    };
    let all = format!(r#"{{"ok": {{"complete": true, "owned": [{entry}], "more": 1}}}}"#);
    assert_eq!(listed(all).await, ("complete", 1));
    let third = format!(r#"{{"ok": {{"complete": false, "owned": [{entry}]}}}}"#);
    assert_eq!(listed(third).await, ("partial", 1));
    let undeclared = format!(r#"{{"ok": {{"owned": [{entry}]}}}}"#);
    assert_eq!(listed(undeclared).await, ("partial", 1));
    let garbled = format!(r#"{{"ok": {{"complete": true, "owned": [{{"slot": 7}}, {entry}]}}}}"#);
    assert_eq!(listed(garbled).await, ("partial", 1));
    assert_eq!(listed(r#"{"ok": {"complete": true, "owned": []}}"#.into()).await, ("complete", 0));
}

#[tokio::test]
async fn new_lease_is_absent_only_after_the_visibility_delay() {
    let script = "case $(cat) in *create-lease*) echo '{\"ok\":{\"lease\":{\"id\":\"vm-1\"}}}';;
        *destroy-lease*) echo '{\"ok\":{}}';; *) echo '{\"ok\":{\"present\":false}}';; esac";
    let young = Fixture::with(script, &[("visibility_ms", json!(60_000))]);
    assert_eq!(young.inspect().await, Inspection::Absent, "nothing was created yet");
    young.create().await.unwrap();
    assert!(matches!(young.inspect().await, Inspection::Unknown { .. }));
    young.provider.destroy_lease(&context(FENCE), &lease()).await.unwrap();
    assert_eq!(young.inspect().await, Inspection::Absent, "the lease was destroyed");
    let exact = Fixture::script(script);
    exact.create().await.unwrap();
    assert_eq!(exact.inspect().await, Inspection::Absent);
}

#[tokio::test]
async fn inspection_finds_a_lease_created_by_a_failed_call() {
    let script = "case $(cat) in *create-lease*) touch made; exit 1;; esac\n\
        test -e made && echo '{\"ok\":{\"present\":true,\"fence\":3,\"lease\":{\"id\":\"vm-1\"},\
        \"workload\":{\"state\":\"absent\"}}}'";
    let fx = Fixture::with(script, &[("visibility_ms", json!(60_000))]);
    assert_eq!(fx.create_failure().await.0, Certainty::Ambiguous);
    let Inspection::Present { lease, workload, .. } = fx.inspect().await else {
        panic!("the lease exists")
    };
    assert_eq!((lease.id.as_str(), lease.fence), ("vm-1", FENCE));
    assert_eq!(workload, WorkloadState::Absent);
}

#[tokio::test]
async fn error_is_definite_only_if_the_program_says_so() {
    let definite = r#"{"error": {"class": "capacity", "definite": true, "message": "none left"}}"#;
    let (certainty, class, message) = Fixture::script(&responding(definite)).create_failure().await;
    assert_eq!((certainty, class), (Certainty::Definite, FailureClass::Capacity));
    assert_eq!(message, "none left");
    let ambiguous = r#"{"error": {"class": "rate-limited", "retry_after_ms": 5000}}"#;
    let (certainty, class, _) = Fixture::script(&responding(ambiguous)).create_failure().await;
    assert_eq!(certainty, Certainty::Ambiguous);
    let FailureClass::RateLimited { retry_after } = class else { panic!("{class:?}") };
    assert_eq!(retry_after.get(), 5_000);
}
