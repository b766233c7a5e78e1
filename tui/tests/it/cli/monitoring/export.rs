//! The export of traces, decoded with the official `opentelemetry-proto` package.

use std::{
    collections::BTreeSet,
    fs,
    io::{BufRead as _, BufReader},
    net::TcpListener,
    path::PathBuf,
    process::{Child, Command, Stdio},
};

use rustix::process::Signal;
use serde_json::Value;

use crate::{
    etcd::cluster::tool,
    support::world::{World, servers, unsettled, until, until_true},
};

const KEY: &str = "planted-collector-key";

struct Collector {
    child: Child,
    url: String,
    spans: PathBuf,
}

impl Collector {
    fn start(world: &World) -> Self {
        let spans = world.dir().join("spans.json");
        let mut python = Command::new(tool("python"));
        python.args(["-B", "-c", include_str!("collector.py")]).arg(&spans);
        let (mut child, mut port) = (python.stdout(Stdio::piped()).spawn().unwrap(), String::new());
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut port).unwrap();
        Self { child, url: format!("http://127.0.0.1:{}", port.trim()), spans }
    }

    /// Asserts that an operation arrived once, exactly as it is journaled. Returns its spans.
    fn assert_received(&self, world: &World, operation: &str) -> Vec<Value> {
        let trace = world.json(&["trace", operation, "--file", "FILE"]);
        let steps = trace["steps"].as_array().unwrap();
        let spans = until("the trace arrives", || {
            let text = fs::read_to_string(&self.spans).ok()?;
            let all = text.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
            let spans: Vec<_> = all.filter(|it| it["trace"] == trace["trace_id"]).collect();
            (spans.len() > steps.len()).then_some(spans)
        });
        let ids: BTreeSet<_> = spans.iter().map(|span| span["id"].as_str()).collect();
        assert_eq!((spans.len(), ids.len()), (steps.len() + 1, steps.len() + 1), "{spans:?}");
        let root = &spans[0];
        assert_eq!([&root["start"], &root["end"]], [&trace["opened_at"], &trace["closed_at"]]);
        assert_eq!(root["attributes"]["levelhead.status"], trace["status"]);
        assert!(root["name"] == "reconcile web" && root["parent"] == "", "{root}");
        for (span, step) in spans[1..].iter().zip(steps) {
            assert_eq!([&span["parent"], &span["name"]], [&root["id"], &step["action"]]);
            assert_eq!(span["start"], step["started_at"]);
            assert!(step["finished_at"].is_null() || span["end"] == step["finished_at"], "{span}");
            assert_eq!(span["attributes"]["levelhead.slot"], step["slot"]);
            assert_eq!(span["attributes"]["error.type"], step["failure"]);
            assert_eq!(span["failed"], step["failure"].is_string());
        }
        spans
    }
}

impl Drop for Collector {
    fn drop(&mut self) {
        drop((self.child.kill(), self.child.wait()));
    }
}

fn export_to(world: &mut World, url: &str, more: &[&str]) {
    let endpoint = format!("OTEL_EXPORTER_OTLP_ENDPOINT={url}");
    let headers = format!("OTEL_EXPORTER_OTLP_HEADERS=x-api-key={KEY}");
    let words = ["env", &endpoint, &headers].into_iter().chain(more.iter().copied());
    world.run_under(words.map(str::to_owned).collect());
}

#[test]
fn a_short_command_exports_its_operation_and_keeps_the_headers_to_itself() {
    let mut world = World::new(&servers("web", 2));
    let collector = Collector::start(&world);
    let names = ["OTEL_SERVICE_NAME=shop", "OTEL_RESOURCE_ATTRIBUTES=team=ops,service.name=no"];
    export_to(&mut world, &collector.url, &names);
    world.expect(0, &["up", "--yes", "FILE"]);
    let spans = collector.assert_received(&world, "1");
    assert_eq!(spans.iter().filter(|span| span["name"] == "CreateLease").count(), 2);
    let resource = ["service.name", "team", "levelhead.run"].map(|it| &spans[0]["resource"][it]);
    assert_eq!(resource, ["shop", "ops", "it"]);
    assert_eq!(spans[0]["key"], KEY);

    let node = format!("/proc/{}/environ", world.pids()["web-0"]);
    let mut grep = Command::new("grep");
    let found = grep.args(["-rl", KEY, &node]).arg(world.state()).output().unwrap();
    assert_eq!(found.status.code(), Some(1), "{found:?}");
}

#[test]
fn a_trace_survives_a_killed_driver() {
    let mut world = World::new(&unsettled(&servers("web", 1)));
    let collector = Collector::start(&world);
    export_to(&mut world, &collector.url, &[]);
    world.drive();
    let before = until("the node is started", || {
        let done = world.run(&["trace", "--json", "--file", "FILE"]);
        let trace: Value = serde_json::from_str(&done.out).ok()?;
        trace["steps"][1]["finished_at"].is_u64().then_some(trace)
    });
    world.end_driver(Signal::KILL);
    world.drive();
    let id = before["trace_id"].as_str().unwrap();
    assert!(world.expect(0, &["explain", "web-0", "--file", "FILE"]).out.contains(id));
    world.expect(0, &["scale", "web=0", "--yes", "--file", "FILE"]);
    let spans = collector.assert_received(&world, "1");
    assert_eq!(spans[0]["trace"], id);
    assert_eq!(spans[1]["start"], before["steps"][0]["started_at"]);
    assert_eq!(spans[0]["resource"]["service.name"], "levelhead");
    let total = spans.len() + collector.assert_received(&world, "2").len();
    let line = format!("traces: {total} spans exported to {}, 0 dropped\n", collector.url);
    until_true("status counts them", || world.run(&["status", "FILE"]).out.contains(&line));
}

#[test]
fn a_collector_that_hangs_stops_neither_passes_nor_the_exit() {
    let mut world = World::new(&servers("web", 1));
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let limits = ["OTEL_EXPORTER_OTLP_TIMEOUT=3600000", "OTEL_BSP_MAX_QUEUE_SIZE=1"];
    export_to(&mut world, &format!("http://{}", silent.local_addr().unwrap()), &limits);
    let done = world.expect(0, &["up", "--yes", "FILE"]);
    assert!(done.err.contains("the collector did not respond"), "{done:?}");

    world.drive();
    for count in ["web=2", "web=3"] {
        world.expect(0, &["scale", count, "--yes", "--file", "FILE"]);
    }
    until_true("the queue overflows", || world.status()["traces"]["dropped"].as_u64() > Some(0));
    assert!(world.expect(0, &["status", "FILE"]).out.contains("the queue is full"));
    assert_eq!(world.end_driver(Signal::TERM), 143);
}

#[test]
fn an_unsupported_protocol_is_reported_once_and_nothing_is_sent() {
    let mut world = World::new(&servers("web", 1));
    let unused = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", unused.local_addr().unwrap());
    export_to(&mut world, &url, &["OTEL_EXPORTER_OTLP_PROTOCOL=grpc"]);
    let done = world.expect(0, &["up", "--yes", "FILE"]);
    assert_eq!(done.err.matches("set it to http/protobuf").count(), 1, "{done:?}");
    unused.set_nonblocking(true).unwrap();
    assert!(unused.accept().is_err());
}
