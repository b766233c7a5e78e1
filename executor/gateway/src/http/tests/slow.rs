//! Slow and idle clients, who must not block the others.

use std::{sync::atomic::Ordering::SeqCst, time::Duration};

use bytes::Bytes;
use http_body_util::BodyExt as _;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
    time::{sleep, timeout},
};

use super::support::{DEADLINE, LARGE, Node, Protocol, Site, entry, get, stream, text, until};
use crate::{http::clients::Limits, protocol::Options};

const GET: &[u8] = b"GET / HTTP/1.1\r\nHost: a.test\r\n\r\n";
const SHORT: Duration = Duration::from_millis(300);

fn buffered() -> Options {
    Options { buffer: true, ..Options::default() }
}

async fn until_closed(mut stream: TcpStream) {
    drop(timeout(DEADLINE, stream.read_to_end(&mut Vec::new())).await.unwrap());
}

#[tokio::test]
async fn buffered_upload_reaches_its_node_only_once_it_is_whole() {
    for protocol in [Protocol::Http1, Protocol::Http2] {
        let node = Node::start(1).await;
        let site = Site::start(&entry(&[&node], buffered())).await;
        let spooled = || site.shared.clients.spooled.load(SeqCst);
        let (mut sender, body) = stream();
        let upload = async {
            sender.send_data(vec![1; 1_000_000].into()).await.unwrap();
            until("the body is on disk", || spooled() > 800_000).await;
            assert_eq!(node.begun.load(SeqCst), 0);
            drop(sender);
        };
        let request = get("a.test/").method("POST").body(body).unwrap();
        let (reply, ()) = tokio::join!(site.send(protocol, request), upload);
        assert_eq!(
            [reply.header("seen-bytes"), reply.header("seen-content-length")],
            ["1000000"; 2]
        );
        until("the file is gone", || spooled() == 0).await;
    }
}

#[tokio::test]
async fn body_beyond_the_limit_of_the_disk_is_streamed_in_order() {
    let limits = Limits { disk: 300_000, ..Limits::default() };
    let site = Site::with_limits(&entry(&[&Node::start(1).await], buffered()), limits).await;
    let sent: Bytes = (0..500_000_u32).flat_map(u32::to_be_bytes).collect();
    for protocol in [Protocol::Http1, Protocol::Http2] {
        let request = get("a.test/mirror").method("PUT").body(text(sent.clone())).unwrap();
        assert!(site.send(protocol, request).await.body == sent, "{protocol:?}");
    }
}

#[tokio::test]
async fn buffered_response_frees_its_node_before_the_client_has_read_it() {
    let node = Node::start(1).await;
    let site = Site::start(&entry(&[&node], buffered())).await;
    let response = site.begin(Protocol::Http2, get("a.test/large").body(text("")).unwrap()).await;
    until("the node has sent everything", || node.ended.load(SeqCst) == 1).await;
    assert_eq!(response.into_body().collect().await.unwrap().to_bytes().len(), LARGE);
}

#[tokio::test]
async fn grpc_streams_despite_buffer_and_paused_ones_stall_no_other() {
    let site = Site::start(&entry(&[&Node::start(1).await], buffered())).await;
    let call = |path, body| {
        get(path).method("POST").header("content-type", "application/grpc").body(body).unwrap()
    };
    let mut paused = Vec::new();
    for _ in 0..5 {
        paused.push(site.begin(Protocol::Http2, call("a.test/endless", text(""))).await);
    }
    let (mut sender, body) = stream();
    let mut echo = site.begin(Protocol::Http2, call("a.test/mirror", body)).await.into_body();
    sender.send_data("ping".into()).await.unwrap();
    let frame = timeout(DEADLINE, echo.frame()).await.unwrap().unwrap().unwrap();
    assert_eq!(frame.into_data().unwrap(), "ping");
    drop(paused);
}

#[tokio::test]
async fn reader_that_pauses_frees_its_node_over_both_protocols() {
    let limits = Limits { pause: Duration::from_secs(1), ..Limits::default() };
    for protocol in [Protocol::Http1, Protocol::Http2] {
        let node = Node::start(1).await;
        let site = Site::with_limits(&entry(&[&node], Options::default()), limits).await;
        let _unread = site.begin(protocol, get("a.test/endless").body(text("")).unwrap()).await;
        until("the node is freed", || node.ended.load(SeqCst) == 1).await;
    }
}

#[tokio::test]
async fn slow_upload_does_not_count_towards_the_response_timeout() {
    let options = Options { response_timeout_ms: Some(1_000), ..Options::default() };
    let site = Site::start(&entry(&[&Node::start(1).await], options)).await;
    let (mut sender, body) = stream();
    let upload = async {
        sender.send_data("a".into()).await.unwrap();
        sleep(Duration::from_millis(1_500)).await;
        drop(sender);
    };
    let request = get("a.test/").method("POST").body(body).unwrap();
    assert_eq!(tokio::join!(site.send(Protocol::Http1, request), upload).0.status, 200);
}

#[tokio::test]
async fn slow_head_is_closed_while_an_idle_connection_stays_up_to_its_own_limit() {
    let entry = entry(&[&Node::start(1).await], Options::default());
    let site = Site::with_limits(&entry, Limits { pause: SHORT, ..Limits::default() }).await;
    let (mut idle, _) = site.raw(GET).await;
    let (mut slow, _) = site.raw(GET).await;
    slow.write_all(&GET[..20]).await.unwrap();
    until_closed(slow).await;
    until_closed(site.connect().await).await;
    idle.write_all(GET).await.unwrap();
    assert_eq!(idle.read_u8().await.unwrap(), b'H');

    let site = Site::with_limits(&entry, Limits { idle: SHORT, ..Limits::default() }).await;
    until_closed(site.raw(GET).await.0).await;
}

#[tokio::test]
async fn idle_connection_is_closed_when_descriptors_run_out_and_a_busy_one_is_not() {
    let site = Site::start(&entry(&[&Node::start(1).await], Options::default())).await;
    let switch =
        b"GET / HTTP/1.1\r\nHost: a.test\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n";
    let (mut busy, _) = site.raw(switch).await;
    let (idle, _) = site.raw(GET).await;
    assert_eq!(site.shared.clients.shortage(), None);
    until("the idle connection is closed", || {
        site.shared.clients.note_error(&rustix::io::Errno::MFILE.into());
        matches!(idle.try_read(&mut [0]), Ok(0))
    })
    .await;
    assert!(site.shared.clients.shortage().is_some());
    busy.write_u8(7).await.unwrap();
    assert_eq!(busy.read_u8().await.unwrap(), 7);
}
