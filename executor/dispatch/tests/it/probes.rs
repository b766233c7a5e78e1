//! HTTP, TCP and exec probes: when they pass, fail, or have an unknown result.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use executor_dispatch::{Probing, Report};
use executor_kit::probe::{Route, over_network};
use executor_testing::{lease, name, request, slot};
use reconciler_core::{
    desired::{Probe, ProbeCheck, ProbeKind},
    id::{LogicalNodeId, SessionId},
    observed::{Endpoint, ProbeAnswer, ProviderMetadata},
    time::Millis,
};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpSocket},
};

use crate::fake::{Behaviour, Fake, Fixture};

/// Starts a server with a fixed response for each path, and returns its port.
async fn serve(answers: &'static [(&'static str, &'static str)]) -> u16 {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let mut head = [0; 2_048];
            let read = stream.read(&mut head).await.unwrap_or(0);
            let text = String::from_utf8_lossy(&head[..read]).into_owned();
            let path = text.split(' ').nth(1).unwrap_or_default().to_owned();
            let answer =
                answers.iter().find(|(known, _)| *known == path).map(|(_, answer)| *answer);
            match answer {
                Some("never") => tokio::time::sleep(Duration::from_mins(1)).await,
                Some(answer) => drop(stream.write_all(answer.as_bytes()).await),
                None => {}
            }
        }
    });
    port
}

#[tokio::test]
async fn hanging_probes_of_one_group_do_not_delay_another_group() {
    let mut fx = Fixture::over(&Fake::new(Behaviour::Succeed, None), 4);
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let ports =
        Arc::new(BTreeMap::from([("http".to_owned(), silent.local_addr().unwrap().port())]));
    let hanging = (0..40).map(|index| (slot(index), http("/")));
    let other: LogicalNodeId = "other-0".parse().unwrap();
    for (slot, check) in hanging.chain([(other.clone(), tcp("http"))]) {
        fx.dispatcher.probe(Probing {
            provider: name("fake"),
            request: request(&slot),
            lease: lease(),
            endpoint: Endpoint { host: "127.0.0.1".into(), ports: Arc::clone(&ports) },
            session: SessionId::new(1),
            workload: ProviderMetadata::default(),
            kind: ProbeKind::Readiness,
            probe: Arc::new(Probe { timeout: Millis::from_secs(20), ..Probe::new(check) }),
        });
    }
    let Report::Probed { slot, answer, .. } = fx.next().await else { panic!("an answer") };
    assert_eq!((slot, answer), (other, ProbeAnswer::Passed));
}

async fn run_probe(port: u16, check: ProbeCheck) -> ProbeAnswer {
    let fake = Fake::new(Behaviour::Succeed, None);
    let mut fx = Fixture::over(&fake, 4);
    let slot = slot(0);
    let ports = BTreeMap::from([("http".to_owned(), port)]);
    let probe = Probe { timeout: Millis::new(2_000), ..Probe::new(check) };
    fx.dispatcher.probe(Probing {
        provider: name("fake"),
        request: request(&slot),
        lease: lease(),
        endpoint: Endpoint { host: "127.0.0.1".into(), ports: Arc::new(ports) },
        session: SessionId::new(1),
        workload: ProviderMetadata::default(),
        kind: ProbeKind::Readiness,
        probe: Arc::new(probe),
    });
    let Report::Probed { answer, slot: of, .. } = fx.next().await else { panic!("an answer") };
    assert_eq!(of, slot);
    answer
}

fn http(path: &str) -> ProbeCheck {
    ProbeCheck::Http { port: "http".to_owned(), path: path.to_owned() }
}

fn tcp(port: &str) -> ProbeCheck {
    ProbeCheck::Tcp { port: port.to_owned() }
}

fn assert_fails_with(answer: &ProbeAnswer, words: &str) {
    let ProbeAnswer::Failed(message) = answer else { panic!("it failed: {answer:?}") };
    assert!(message.as_str().contains(words), "{message}");
}

#[tokio::test]
async fn a_redirect_hides_no_server_error_from_a_probe_that_accepts_all_else() {
    let port = serve(&[
        ("/", "HTTP/1.1 302 Found\r\nLocation: /login\r\n\r\n"),
        ("/login", "HTTP/1.1 500 Internal Server Error\r\n\r\n"),
        ("/ring", "HTTP/1.1 302 Found\r\nLocation: /ring\r\n\r\n"),
        ("/away", "HTTP/1.1 301 Moved\r\nLocation: http://127.0.0.1:1/\r\n\r\n"),
    ])
    .await;
    let ports = Arc::new(BTreeMap::from([("http".to_owned(), port)]));
    let endpoint = Endpoint { host: "127.0.0.1".into(), ports };
    for (path, last, passes) in
        [("/", 499, false), ("/", 399, true), ("/ring", 499, true), ("/away", 499, true)]
    {
        let options =
            serde_json::from_value(serde_json::json!({ "statuses": [[200, last]] })).unwrap();
        let route = Route { endpoint: &endpoint, translated: None, relay: None };
        let answer = over_network(&http(path), &options, route).await;
        assert_eq!(answer == Some(ProbeAnswer::Passed), passes, "{path} {last}: {answer:?}");
    }
}

#[tokio::test]
async fn http_probe_passes_on_2xx_and_follows_local_redirects() {
    let port = serve(&[
        ("/ok", "HTTP/1.1 200 OK\r\n\r\nfine"),
        ("/empty", "HTTP/1.1 204 No Content\r\n\r\n"),
        ("/ill", "HTTP/1.1 503 Service Unavailable\r\n\r\n"),
        ("/moved", "HTTP/1.1 302 Found\r\nLocation: /ok\r\n\r\n"),
        ("/ring", "HTTP/1.1 307 Temporary Redirect\r\nLocation: /ring\r\n\r\n"),
        ("/away", "HTTP/1.1 301 Moved\r\nLocation: http://127.0.0.1:1/ok\r\n\r\n"),
        ("/odd", "220 ready\r\n\r\n"),
        ("/torn", "HTTP/1.1 200 OK\r\n"),
        ("/late", "never"),
    ])
    .await;
    for path in ["/ok", "/empty", "/moved"] {
        assert_eq!(run_probe(port, http(path)).await, ProbeAnswer::Passed, "{path}");
    }
    let rows = [
        ("/ill", "status 503"),
        ("/ring", "more than 3 times"),
        ("/away", "points to another server"),
        ("/odd", "no HTTP"),
        ("/torn", "closed before the response was complete"),
        ("/late", "timed out after 2s"),
    ];
    for (path, words) in rows {
        assert_fails_with(&run_probe(port, http(path)).await, words);
    }
}

/// A refused connection is a failure. A port that the node does not have gives an unknown result.
#[tokio::test]
async fn tcp_probe_passes_once_connected() {
    let port = serve(&[]).await;
    assert_eq!(run_probe(port, tcp("http")).await, ProbeAnswer::Passed);
    // This socket never listens, and keeps other tests from taking the port.
    let unlistened = TcpSocket::new_v4().unwrap();
    unlistened.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let closed = unlistened.local_addr().unwrap().port();
    assert_fails_with(&run_probe(closed, tcp("http")).await, "refused");
    assert_fails_with(&run_probe(closed, http("/")).await, "refused");
    let ProbeAnswer::Unknown(why) = run_probe(port, tcp("sql")).await else {
        panic!("expected unknown")
    };
    assert_eq!(why.as_str(), "the node has no port named `sql`");
}

#[tokio::test]
async fn unsupported_exec_probe_is_unknown() {
    let check = ProbeCheck::Exec { argv: vec!["true".to_owned()] };
    let ProbeAnswer::Unknown(why) = run_probe(1, check).await else { panic!("expected unknown") };
    assert_eq!(why.as_str(), "this provider does not support command probes");
}
