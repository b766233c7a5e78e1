//! Newer Docker Engines and Podman, played by a mock.

use std::sync::{
    Arc, Mutex,
    atomic::{AtomicBool, Ordering},
};

use reconciler_core::effect::{ExitStatus, FailureClass, Listing, WorkloadState};
use serde_json::{Value, json};

use crate::support::{fixture::Fixture, mock::Mock};

fn version(oldest: &str, newest: &str) -> (u16, Value) {
    (200, json!({"MinAPIVersion": oldest, "ApiVersion": newest}))
}

#[tokio::test]
async fn requests_name_the_supported_api_version_nearest_to_1_41() {
    for (oldest, newest, used) in [
        ("1.12", "1.41", "1.41"),
        ("1.24", "1.56", "1.41"),
        ("1.44", "1.52", "1.44"),
        ("1.12", "1.40", "1.40"),
    ] {
        let mock =
            Mock::new(move |it| (it.line == "GET /version").then(|| version(oldest, newest)));
        let fx = Fixture::mocked(&mock, &[]);
        fx.create().await.unwrap();
        assert_eq!(fx.provider.list_owned(fx.run).await, Listing::Complete(Vec::new()));
        let versioned = mock.requests(&format!(" /v{used}/")).len();
        assert_eq!(versioned, mock.requests("").len() - 1, "{:?}", mock.requests(""));
    }
}

#[tokio::test]
async fn api_version_is_negotiated_again_after_an_engine_upgrade() {
    let upgraded = Arc::new(AtomicBool::new(false));
    let is_new = Arc::clone(&upgraded);
    let mock = Mock::new(move |request| {
        let message = "client version 1.41 is too old. Minimum supported API version is 1.44";
        if !is_new.load(Ordering::SeqCst) || request.line.contains("/v1.44/") {
            None
        } else if request.line == "GET /version" {
            Some(version("1.44", "1.52"))
        } else {
            Some((400, json!({"message": message})))
        }
    });
    let fx = Fixture::mocked(&mock, &[]);
    fx.create().await.unwrap();
    upgraded.store(true, Ordering::SeqCst);
    let failure = fx.create().await.unwrap_err();
    assert!(matches!(failure.class, FailureClass::RateLimited { .. }), "{failure:?}");
    fx.create().await.unwrap();
}

/// An engine that has one container, `made`, in Podman's state `stopped`, and lists `others` beside
/// it.
fn podman(others: Vec<Value>) -> Mock {
    let made: Mutex<Option<(String, Value)>> = Mutex::default();
    Mock::new(move |request| {
        let mut made = made.lock().unwrap();
        let has = |part| request.line.contains(part);
        let Some((name, labels)) = made.clone() else {
            let name =
                request.line.split(['=', '&']).nth(1).filter(|_| has("/containers/create"))?;
            *made = Some((format!("/{name}"), request.body["Labels"].clone()));
            return None;
        };
        if has("/containers/create") {
            let message = format!(
                "creating container storage: the container name \"{name}\" is already in use by made"
            );
            Some((500, json!({"message": message})))
        } else if has("/containers/json") {
            let ours = json!({"Id": "made", "Names": [name], "State": "stopped", "Labels": labels});
            Some((200, others.iter().cloned().chain([ours]).collect()))
        } else if has("/containers/") && has("/json") {
            let state = json!({"Status": "stopped", "StartedAt": "t1", "ExitCode": 3, "Health": {"Status": "reset"}});
            Some((
                200,
                json!({"Id": "made", "Name": name, "State": state, "Config": {"Labels": labels}}),
            ))
        } else {
            None
        }
    })
}

#[tokio::test]
async fn podmans_stopped_state_is_an_exit() {
    let mock = podman(Vec::new());
    let fx = Fixture::mocked(&mock, &[]);
    let leased = fx.create().await.unwrap();
    let listing = fx.provider.list_owned(fx.run).await;
    assert!(matches!(&listing, Listing::Complete(owned) if owned.len() == 1), "{listing:?}");
    let workload = fx.workload(&leased.lease).await;
    assert!(matches!(workload, WorkloadState::Exited { status: ExitStatus::Code(3), .. }));
}

#[tokio::test]
async fn repeated_create_adopts_the_container_on_podman() {
    let mock = podman(Vec::new());
    let fx = Fixture::mocked(&mock, &[]);
    let first = fx.create().await.unwrap();
    assert_eq!(fx.create().await.unwrap().lease, first.lease);
}

#[tokio::test]
async fn volumes_are_created_with_labels_and_removed_without_them() {
    let mock = podman(Vec::new());
    let fx = Fixture::mocked(&mock, &[("volumes", json!([{"name": "cache", "path": "/cache"}]))]);
    let leased = fx.create().await.unwrap();
    let name = format!("levelhead-{}-cache", fx.attempt().uuid);
    let created = &mock.requests("/volumes/create")[0].body;
    assert_eq!(created["Name"], name);
    assert_eq!(created["Labels"]["levelhead.run"], fx.run.to_string());
    fx.destroy(&leased.lease).await.unwrap();
    assert_eq!(mock.requests(&format!("DELETE /v1.41/volumes/{name}")).len(), 1);
}

#[tokio::test]
async fn malformed_entries_do_not_hide_other_containers() {
    let mock = podman(vec![
        json!({"Id": 7, "Names": ["/number"]}),
        json!({"Id": "a", "Names": ["/odd"], "State": "hibernating", "Labels": ["a"], "Ports": 1}),
    ]);
    let mut fx = Fixture::mocked(&mock, &[]);
    let leased = fx.create().await.unwrap();
    fx.provider = fx.another(&[mock.host()]);
    let listing = fx.provider.list_owned(fx.run).await;
    let Listing::Partial(owned, why) = listing else { panic!("{listing:?}") };
    assert_eq!(owned.iter().map(|one| &one.lease.id).collect::<Vec<_>>(), [&leased.lease.id]);
    assert!(why.as_str().contains("container odd"), "{why}");
    assert!(matches!(fx.workload(&leased.lease).await, WorkloadState::Exited { .. }));
    fx.destroy(&leased.lease).await.unwrap();
    assert_eq!(mock.requests("DELETE /v1.41/containers/made").len(), 1);
}

#[tokio::test]
async fn pull_that_cannot_succeed_is_refused_with_its_cause() {
    use FailureClass::{Invalid, Unavailable};
    let rows = [
        (
            500,
            "Head \"https://r.example/v2/a/manifests/1\": no basic auth credentials",
            Invalid,
            "no basic auth credentials",
        ),
        (500, "unauthorized: authentication required", Invalid, "authentication required"),
        (
            200,
            "no matching manifest for linux/amd64 in the manifest list entries",
            Invalid,
            "no matching manifest",
        ),
        (
            500,
            "failed to resolve reference \"r.example/a:1\": r.example/a:1: not found",
            Invalid,
            "not found",
        ),
        (429, "toomanyrequests: slow down", Unavailable, "slow down"),
        (200, "read tcp: connection reset by peer", Unavailable, "connection reset"),
        (500, "dial tcp: lookup r.example: no such host", Unavailable, "no such host"),
    ];
    for (status, message, class, shown) in rows {
        let mock = Mock::new(move |request| {
            if request.line.contains("/images/create") {
                return Some((
                    status,
                    json!({"message": message, "errorDetail": {"message": message}}),
                ));
            }
            request.line.contains("/images/").then(|| (404, json!({"message": "No such image"})))
        });
        let failure =
            Fixture::mocked(&mock, &[("pull", json!("missing"))]).create().await.unwrap_err();
        assert_eq!(failure.class, class, "{failure:?}");
        let text = failure.message.as_str();
        assert!(
            text.contains(shown)
                && !text.contains("redacted")
                && !text.contains("invalid response"),
            "{text}"
        );
    }
}
