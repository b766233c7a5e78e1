//! Uploads, streams and slow pages, which no limit or drain may end too early or too late.

use std::time::Duration;

use executor_proxy::parts::DrainLimits;
use http_body_util::BodyExt as _;
use tokio::{io::AsyncReadExt as _, time::timeout};

use super::support::{DEADLINE, Node, Protocol, Site, entry, get, stream, text};
use crate::protocol::Options;

const SWITCH: &[u8] =
    b"GET / HTTP/1.1\r\nHost: a.test\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n";

#[tokio::test]
async fn early_answer_to_an_upload_arrives() {
    let node =
        Node::answering("HTTP/1.1 413 Large\r\nConnection: close\r\nContent-Length: 2\r\n\r\nno")
            .await;
    for buffer in [true, false] {
        let site = Site::start(&entry(&[&node], Options { buffer, ..Options::default() })).await;
        for protocol in [Protocol::Http1, Protocol::Http2].repeat(5) {
            let upload = get("a.test/").method("POST").body(text(vec![0; 8 << 20])).unwrap();
            assert_eq!(site.send(protocol, upload).await.body, "no", "{protocol:?} {buffer}");
        }
    }
}

#[tokio::test]
async fn idle_timeout_ends_a_silent_websocket_and_a_silent_wait() {
    let options = Options { idle_timeout_ms: Some(2_000), ..Options::default() };
    let site = Site::start(&entry(&[&Node::start(1).await], options)).await;
    let (mut socket, head) = site.raw(SWITCH).await;
    assert!(head.contains(" 101 "), "{head}");
    assert_eq!(site.ask(get("a.test/hang")).await.status, 504);
    assert!(timeout(DEADLINE, socket.read_u8()).await.unwrap().is_err());
}

#[tokio::test]
async fn limits_apply_to_the_messages_of_grpc_and_not_to_its_stream() {
    let options = Options { max_body: Some(3), response_timeout_ms: Some(0), ..Options::default() };
    let site = Site::start(&entry(&[&Node::start(1).await], options)).await;
    let (mut sender, body) = stream();
    let call = get("a.test/mirror").method("POST").header("content-type", "application/grpc");
    let mut echo = site.begin(Protocol::Http2, call.body(body).unwrap()).await.into_body();
    for part in ["\0\0\0\0\x03abc\0\0", "\0\0\x03a", "bc"].repeat(3) {
        sender.send_data(part.into()).await.unwrap();
        assert_eq!(echo.frame().await.unwrap().unwrap().into_data().unwrap(), part);
    }
    sender.send_data("\0\0\0\0\x04abcd".into()).await.unwrap();
    assert!(!matches!(echo.frame().await, Some(Ok(_))));
}

#[tokio::test]
async fn drain_waits_longer_for_a_request_than_for_a_websocket() {
    let node = Node::start(1).await;
    let mut site = Site::start(&entry(&[&node], Options::default())).await;
    let _socket = site.raw(SWITCH).await;
    let (sender, body) = stream();
    let slow =
        site.begin(Protocol::Http1, get("a.test/mirror").method("POST").body(body).unwrap()).await;
    site.apply(&entry(&[], Options::default()));
    let limits = DrainLimits { limit_ms: 0, request_limit_ms: 3_600_000 };
    let drained = || site.share.drained(node.route.attempt, limits);
    assert!(timeout(Duration::from_millis(100), drained()).await.is_err());
    drop(sender);
    slow.collect().await.unwrap();
    assert_eq!(timeout(DEADLINE, drained()).await, Ok(1));
}
