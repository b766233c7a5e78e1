//! The control socket: it gives the same responses as in-process calls, only its owner can use it,
//! and it survives bad input.

use std::{
    fs,
    io::{Read as _, Write as _},
    os::unix::{fs::PermissionsExt as _, net::UnixStream},
};

use driver::{
    StartMode,
    api::CallError,
    view::{Edit, Refusal, RefusalKind, RunState},
};
use reconciler_core::{
    effect::{CommandKind, FailureClass},
    id::PlanHash,
};

use crate::support::{
    test_env::{TestEnv, counts, eventually, source},
    world::Fault,
};

fn refused<T: std::fmt::Debug>(result: Result<T, CallError>) -> Refusal {
    match result.unwrap_err() {
        CallError::Refused(refusal) => refusal,
        other @ (CallError::Socket { .. }
        | CallError::Untrusted { .. }
        | CallError::Broken(_)
        | CallError::Answer(_)
        | CallError::Call(_)) => panic!("{other:?}"),
    }
}

#[test]
fn socket_gives_the_same_responses_as_the_handle() {
    let env = TestEnv::new(3);
    let run = env.up(&[("web", 2)]);
    let client = run.client();
    assert_eq!(fs::metadata(env.paths().socket()).unwrap().permissions().mode() & 0o777, 0o600);

    let edit = counts(&[("web", 3)]);
    let plan = run.block(client.plan(edit.clone())).unwrap();
    assert_eq!(plan, run.plan(&edit).unwrap());
    let wrong = client.apply(edit.clone(), PlanHash::of(b"another"), source());
    assert_eq!(refused(run.block(wrong)).kind, RefusalKind::Stale);
    let unknown = client.plan(counts(&[("nowhere", 1)]));
    assert_eq!(refused(run.block(unknown)).kind, RefusalKind::Invalid);
    let generation = run.block(client.apply(edit.clone(), plan.hash, source())).unwrap();
    assert_eq!(generation, plan.target);
    run.converged();
    let view = run.block(client.snapshot(None)).unwrap();
    assert_eq!((view.state, view.ready, view.generation), (RunState::Converged, 3, generation));
    let again = client.apply(edit, plan.hash, source());
    assert!(refused(run.block(again)).message.contains("confirmed before"));
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn hold_is_released_over_the_socket() {
    let mut env = TestEnv::new(1);
    env.policy.restart.attempts = 2;
    env.world.script(CommandKind::CreateLease, None, 100, Fault::Fail(FailureClass::TimedOut));
    let run = env.drive(StartMode::Driving);
    run.edit(&env.declare(&[("web", 1)]));
    run.until("it is held", |view| view.state == RunState::Held);
    env.world.clear_faults();
    let client = run.client();
    let shown = run.block(client.release("web-0".to_owned(), None)).unwrap();
    let wrong = client.release("web-0".to_owned(), Some(PlanHash::of(b"another")));
    assert_eq!(refused(run.block(wrong)).kind, RefusalKind::Stale);
    let done = client.release("web-0".to_owned(), Some(shown.hash));
    assert!(run.block(done).unwrap().released);
    run.converged();
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn explain_works_over_the_socket() {
    let env = TestEnv::new(2);
    let run = env.up(&[("web", 2)]);
    let client = run.client();
    // The driver may publish a newer view between the two calls.
    eventually("both explanations match", || {
        run.block(client.explain("web")).unwrap() == run.handle.explain("web").unwrap()
    });
    let explained = run.block(client.explain("web")).unwrap();
    assert_eq!(explained.iter().map(|view| view.rung.as_str()).collect::<Vec<_>>(), ["steady"; 2]);
    assert_eq!(run.block(client.explain("web-1")).unwrap()[0].node.slot.index, 1);
    for subject in ["web-9", "nowhere", "a&b=c d", ""] {
        assert_eq!(refused(run.block(client.explain(subject))).kind, RefusalKind::Invalid);
    }
    run.stop();
    env.world.assert_invariants();
}

/// Sends `bytes` and reads until the driver closes the connection.
fn exchange(env: &TestEnv, bytes: &[u8]) -> String {
    let mut stream = UnixStream::connect(env.paths().socket()).unwrap();
    stream.set_read_timeout(Some(crate::support::world::TIMEOUT)).unwrap();
    // The driver may already have refused the request and closed the connection.
    drop(stream.write_all(bytes));
    let mut response = Vec::new();
    // The driver may reset the connection. Keep the bytes received before that.
    drop(stream.read_to_end(&mut response));
    String::from_utf8_lossy(&response).into_owned()
}

#[test]
fn malformed_requests_are_refused() {
    let env = TestEnv::new(2);
    let run = env.up(&[("web", 1)]);
    let client = run.client();
    let post = |path: &str, body: &str| {
        format!(
            "POST {path} HTTP/1.1\r\nhost: x\r\ncontent-type: application/json\r\n\
             connection: close\r\ncontent-length: {}\r\n\r\n{body}",
            body.len()
        )
    };
    let plan = r#"{"edit":{"edit":"down"},"extra":1}"#;
    for text in [
        "\u{1}\u{2} nothing that is HTTP\r\n\r\n".to_owned(),
        post("/v1/plan", "{"),
        post("/v1/plan", r#"{"edit":{"edit":"what"}}"#),
        post("/v1/plan", plan),
        post("/v1/apply", r#"{"edit":{"edit":"down"},"hash":"short","source":{}}"#),
        post("/v1/nowhere", "{}"),
        post("/v1/snapshot", "{}"),
        "GET /v1/snapshot?after=x HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n".to_owned(),
        "GET /v1/plan HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n".to_owned(),
    ] {
        let response = exchange(&env, text.as_bytes());
        let shown: String = text.chars().take(60).collect();
        assert!(response.starts_with("HTTP/1.1 4"), "{shown:?}: {response:?}");
    }
    let endless = format!("GET /{} HTTP/1.1\r\nhost: x\r\n\r\n", "a".repeat(1 << 20));
    assert!(!exchange(&env, endless.as_bytes()).contains("200 OK"));
    assert_eq!(run.block(client.snapshot(None)).unwrap().ready, 1);
    run.edit(&counts(&[("web", 2)]));
    run.converged();
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn silent_connections_delay_nothing() {
    let env = TestEnv::new(3);
    let run = env.up(&[("web", 1)]);
    let client = run.client();
    let silent: Vec<_> = (0..100)
        .map(|index| {
            let mut stream = UnixStream::connect(env.paths().socket()).unwrap();
            if index % 2 == 0 {
                stream.write_all(b"POST /v1/plan HTTP/1.1\r\ncontent-length: 9\r\n").unwrap();
            }
            stream
        })
        .collect();
    run.edit(&counts(&[("web", 3)]));
    run.converged();
    assert_eq!(run.block(client.snapshot(None)).unwrap().ready, 3);
    assert!(run.block(client.plan(Edit::None)).unwrap().empty);
    drop(silent);
    run.stop();
    env.world.assert_invariants();
}
