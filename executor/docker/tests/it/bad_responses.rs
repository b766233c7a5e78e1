//! An engine that is unreachable, slow or returns malformed responses. The provider must not infer
//! anything from these.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

use executor_docker::DockerFactory;
use executor_plugin::{
    EffectContext, Provider, ProviderEnv, ProviderFactory as _, ProviderOptions,
};
use executor_secret::Secrets;
use executor_testing::{RUN, request, slot};
use reconciler_core::{
    effect::{
        Certainty, CommandKind, EffectFailure, FailureClass, Inspection, Listing, NodeRequest,
        idempotency_key,
    },
    id::{AttemptId, AttemptOrdinal, Generation, LogicalNodeId, OperationId, StepId},
    observed::{LeaseFacts, LeaseId, ProviderMetadata},
    redact::Redacted,
};
use serde_json::json;
use tempfile::TempDir;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{UnixListener, UnixStream},
};

use crate::support::fixture::FENCE;

/// The engine's response to everything except version and image requests.
#[derive(Clone, Copy)]
enum Reply {
    Status(u16, &'static str),
    /// Disconnects in the middle of the response.
    Truncated,
    /// Never responds.
    Hangs,
}

struct BrokenEngine {
    provider: Arc<dyn Provider>,
    _home: TempDir,
}

fn provider_at(socket: &Path, home: &TempDir) -> Arc<dyn Provider> {
    let host = format!("unix://{}", socket.display());
    let options = ProviderOptions::from([("host".to_owned(), json!(host))]);
    let provider_env = ProviderEnv {
        state_dir: home.path().join("box"),
        base_dir: home.path().to_owned(),
        secrets: Secrets::new(home.path().to_owned()),
    };
    DockerFactory.build(&options, &provider_env).unwrap()
}

impl BrokenEngine {
    /// A provider whose engine responds with `reply`.
    fn new(reply: Reply) -> Self {
        let home = TempDir::new().unwrap();
        let socket: PathBuf = home.path().join("engine.sock");
        let listener = UnixListener::bind(&socket).unwrap();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(respond(stream, reply));
            }
        });
        Self { provider: provider_at(&socket, &home), _home: home }
    }

    async fn create(&self) -> EffectFailure {
        self.provider.create_lease(&context(Duration::from_secs(2)), &node()).await.unwrap_err()
    }

    async fn inspect(&self, lease: Option<&LeaseFacts>) -> Inspection {
        self.provider.inspect(RUN, &slot(0), attempt(), lease).await
    }
}

async fn respond(mut stream: UnixStream, reply: Reply) {
    let mut head = vec![0; 64 * 1024];
    let Ok(read) = stream.read(&mut head).await else { return };
    let head = String::from_utf8_lossy(&head[..read]).into_owned();
    let (status, body) = if head.starts_with("GET") && head.contains("/version ") {
        (200, r#"{"ApiVersion":"1.41"}"#)
    } else if head.contains("/images/") {
        (200, r#"{"Id":"sha256:ab"}"#)
    } else {
        match reply {
            Reply::Status(status, body) => (status, body),
            Reply::Truncated => {
                let half = b"HTTP/1.1 200 OK\r\nContent-Length: 5000\r\n\r\n[{\"Id\":";
                drop(stream.write_all(half).await);
                return;
            }
            Reply::Hangs => return std::future::pending().await,
        }
    };
    let text = format!(
        "HTTP/1.1 {status} X\r\nContent-Type: application/json\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{body}",
        body.len()
    );
    drop(stream.write_all(text.as_bytes()).await);
}

fn attempt() -> AttemptId {
    AttemptId::derive(RUN, &slot(0), Generation::new(1), AttemptOrdinal::new(1))
}

fn node() -> NodeRequest {
    let mut node = request(&slot(0));
    let spec = Arc::make_mut(&mut node.spec);
    spec.shape.image = Some("web:1".to_owned());
    NodeRequest { attempt: attempt(), ..node }
}

fn context(time: Duration) -> EffectContext {
    let slot: LogicalNodeId = slot(0);
    EffectContext {
        run: RUN,
        slot,
        attempt: attempt(),
        operation: OperationId::new(1),
        step: StepId::new(1),
        key: idempotency_key(attempt().uuid, CommandKind::CreateLease, ""),
        fence: FENCE,
        deadline: Instant::now() + time,
    }
}

fn lease() -> LeaseFacts {
    LeaseFacts { id: LeaseId::new("abc"), fence: FENCE, handle: ProviderMetadata::default() }
}

#[tokio::test]
async fn malformed_response_gives_an_unknown_result() {
    let replies = [
        Reply::Status(200, ""),
        Reply::Status(200, "{}"),
        Reply::Status(200, "null"),
        Reply::Status(200, "<html>hello</html>"),
        Reply::Status(200, r#"[{"Id":7}]"#),
        Reply::Status(200, r#"[{"Names":["/a"]}]"#),
        Reply::Status(500, r#"{"message":"no"}"#),
        Reply::Status(503, ""),
        Reply::Status(404, "<html>Not Found</html>"),
        Reply::Status(404, r#"{"message":"page not found"}"#),
        Reply::Status(403, r#"{"message":"go away"}"#),
        Reply::Truncated,
    ];
    for (nth, reply) in replies.into_iter().enumerate() {
        let engine = BrokenEngine::new(reply);
        let listing = engine.provider.list_owned(RUN).await;
        assert!(matches!(listing, Listing::Unknown(_)), "{nth}: {listing:?}");
        for lease in [Some(&lease()), None] {
            let inspection = engine.inspect(lease).await;
            assert!(matches!(inspection, Inspection::Unknown { .. }), "{nth}: {inspection:?}");
        }
    }
}

#[tokio::test]
async fn create_failure_is_definite_only_if_the_engine_refused() {
    use Certainty::{Ambiguous, Definite};
    let rows = [
        (Reply::Status(400, r#"{"message":"bad"}"#), Definite, FailureClass::Invalid),
        (Reply::Status(404, r#"{"message":"No such image"}"#), Definite, FailureClass::Invalid),
        (Reply::Status(403, r#"{"message":"no"}"#), Definite, FailureClass::Auth),
        (Reply::Status(500, r#"{"message":"oops"}"#), Ambiguous, FailureClass::Unavailable),
        (Reply::Status(503, ""), Ambiguous, FailureClass::Unavailable),
        (Reply::Status(201, "<html>"), Ambiguous, FailureClass::Unavailable),
        (Reply::Truncated, Ambiguous, FailureClass::Unavailable),
        (Reply::Hangs, Ambiguous, FailureClass::TimedOut),
    ];
    for (nth, (reply, certainty, class)) in rows.into_iter().enumerate() {
        let failure = BrokenEngine::new(reply).create().await;
        assert_eq!((failure.certainty, failure.class), (certainty, class), "{nth}: {failure:?}");
    }
}

#[tokio::test]
async fn interrupted_stop_or_destroy_is_ambiguous() {
    for reply in
        [Reply::Status(500, r#"{"message":"oops"}"#), Reply::Truncated, Reply::Status(200, "{}")]
    {
        let engine = BrokenEngine::new(reply);
        let ctx = context(Duration::from_secs(2));
        let destroyed = engine.provider.destroy_lease(&ctx, &lease()).await.unwrap_err();
        assert_eq!(destroyed.certainty, Certainty::Ambiguous, "{destroyed:?}");
        let grace = Duration::from_secs(1);
        let handle = ProviderMetadata::default();
        let cancelled = engine.provider.cancel_bootstrap(&ctx, &lease(), &handle, grace).await;
        assert_eq!(cancelled.unwrap_err().certainty, Certainty::Ambiguous);
    }
}

/// It is reported as a rate limit, which pauses the provider and counts against no node.
#[tokio::test]
async fn unreachable_engine_is_not_a_node_failure() {
    let home = TempDir::new().unwrap();
    let provider = provider_at(&home.path().join("none.sock"), &home);
    let failure =
        provider.create_lease(&context(Duration::from_secs(2)), &node()).await.unwrap_err();
    assert_eq!(failure.certainty, Certainty::Definite);
    assert!(matches!(failure.class, FailureClass::RateLimited { .. }), "{failure:?}");
    assert!(failure.message.as_str().contains("cannot be reached"), "{failure:?}");
    assert!(matches!(provider.list_owned(RUN).await, Listing::Unknown(_)));
    let inspection = provider.inspect(RUN, &slot(0), attempt(), Some(&lease())).await;
    let Inspection::Unknown { why } = inspection else { panic!("{inspection:?}") };
    assert_ne!(why, Redacted::default());
}

/// A 404 from a proxy in front of the engine proves nothing.
#[tokio::test]
async fn only_a_404_from_the_engine_proves_absence() {
    let engine = BrokenEngine::new(Reply::Status(404, "<html>Not Found</html>"));
    let ctx = context(Duration::from_secs(20));
    let failure = engine.provider.destroy_lease(&ctx, &lease()).await.unwrap_err();
    assert_eq!(failure.class, FailureClass::Unavailable);
    let engine = BrokenEngine::new(Reply::Status(404, r#"{"message":"No such container: abc"}"#));
    assert_eq!(engine.inspect(Some(&lease())).await, Inspection::Absent);
}
