//! `[notify]`.

use std::{
    fs,
    io::{BufRead as _, BufReader, Read as _, Write as _},
    net::TcpListener,
};

use rustix::process::Signal;
use serde_json::Value;

use crate::support::world::{World, until, until_true};

/// Takes notifications unless the file `closed` exists.
const NOTIFY: &str = r#"[notify]
command = ["sh", "-c", "if [ -e closed ]; then echo busy >&2; exit 1; fi; cat >> got"]
"#;
const JOB: &str = "[group.job]\nkind = 'job'\ncount = 1\nboot.command = ['true']\n";

fn deliveries(world: &World) -> Vec<Value> {
    let text = fs::read_to_string(world.dir().join("got")).unwrap_or_default();
    text.lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
}

/// Each delivered event as `EVENT SUBJECT`.
fn events(world: &World) -> Vec<String> {
    let all = deliveries(world).into_iter().flat_map(|it| it["events"].as_array().unwrap().clone());
    all.map(|it| format!("{} {}", it["event"], it["subject"]).replace('"', "")).collect()
}

#[test]
fn each_kind_of_event_is_reported_and_output_stays_data() {
    let file = |command: &str| {
        format!(
            r#"{NOTIFY}{JOB}
[group.bad]
kind = "job"
count = 1
boot.command = ["sh", "-c", "echo '$(touch ran) <!channel>' $TOKEN; exit 3"]
boot.secret_env.TOKEN = "cmd:printf can%s ary-value"
policy.restart.attempts = 1
[group.short]
count = 1
ttl = "1s"
boot.command = ["sleep", "600"]
[group.web]
count = 1
boot.command = {command}
boot.settle = "1s"
policy.restart.attempts = 1
policy.update.on_failure = "rollback"
"#
        )
    };
    let mut world = World::new(&file("['sleep', '600']"));
    world.drive();
    for event in ["job-finished job-0", "job-failed bad-0", "hold bad-0", "expired short"] {
        until_true(event, || events(&world).iter().any(|it| it == event));
    }
    world.write(&file("['false']"));
    until_true("a rollback", || events(&world).iter().any(|it| it == "rollback web"));
    let all = deliveries(&world);
    let text = Value::from(all.clone()).to_string();
    assert!(
        text.contains("$(touch ran) <!channel> [redacted]") && !text.contains("canary"),
        "{text}"
    );
    assert!(all.iter().all(|it| !it["text"].as_str().unwrap().contains("channel")), "{text}");
    assert!(!world.dir().join("ran").exists());
}

#[test]
fn a_failed_run_of_a_scheduled_job_is_no_hold() {
    let job = "[group.job]\nkind = 'job'\ncount = 1\nschedule = 'manual'\nboot.command = ['false']";
    let mut world = World::new(&format!("{NOTIFY}{job}"));
    world.drive();
    world.until_state("converged");
    for _ in 0..2 {
        world.expect(72, &["run", "job", "--yes"]);
    }
    until_true("both runs are reported", || events(&world).len() >= 2);
    assert_eq!(events(&world), ["job-failed job-0"; 2]);
}

#[test]
fn a_failed_delivery_is_shown_and_the_next_driver_makes_it() {
    let mut world = World::new(JOB);
    world.expect(0, &["up", "--yes"]);
    world.write(&format!("{NOTIFY}{JOB}"));
    assert!(world.expect(0, &["plan"]).out.contains("notify.command"));
    world.expect(0, &["up", "--yes"]);
    assert_eq!(events(&world), [""; 0]);

    fs::write(world.dir().join("closed"), "").unwrap();
    let done = world.expect(0, &["run", "job", "--yes"]);
    assert!(done.err.contains("cannot deliver to notify.command"), "{done:?}");
    assert_eq!(world.events_of("notify", "run").len(), 1);
    world.drive();
    until_true("status shows it", || world.expect(0, &["status"]).out.contains("busy"));
    world.end_driver(Signal::KILL);

    fs::remove_file(world.dir().join("closed")).unwrap();
    world.drive();
    until_true("it is delivered", || events(&world) == ["job-finished job-0"]);
    world.end_driver(Signal::TERM);
    world.expect(0, &["run", "job", "--yes"]);
    assert_eq!(events(&world), ["job-finished job-0"; 2]);
}

/// Answers one request with `status`, and returns its first line and its body.
fn answer(listener: &TcpListener, status: &str) -> (String, Value) {
    let mut stream = BufReader::new(until("a request arrives", || listener.accept().ok()).0);
    let head: Vec<_> =
        stream.by_ref().lines().map(Result::unwrap).take_while(|it| !it.is_empty()).collect();
    let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")).unwrap();
    let body = serde_json::from_reader(stream.by_ref().take(length.parse().unwrap())).unwrap();
    write!(stream.get_mut(), "HTTP/1.1 {status}\r\ncontent-length: 0\r\n\r\n").unwrap();
    (head[0].clone(), body)
}

#[test]
fn a_webhook_is_retried_and_its_secret_url_is_never_stored() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let mut world = World::new(&format!("[notify]\nurl = 'cmd:cat url'\n{JOB}"));
    let url = format!("http://{}/hooks/canary", listener.local_addr().unwrap());
    fs::write(world.dir().join("url"), url).unwrap();
    world.drive();
    // The receiver does not respond yet, and the run goes on.
    world.until_state("converged");
    let (request, body) = answer(&listener, "503 Busy");
    assert_eq!(request, "POST /hooks/canary HTTP/1.1");
    assert_eq!(body["text"], "it: job-0 finished");
    assert_eq!(answer(&listener, "204 No Content").1, body);
    until_true("the failure is over", || world.events_of("notify", "run").len() == 2);
    assert!(!world.expect(0, &["journal", "export"]).out.contains("canary"));
}

#[test]
fn a_stuck_schedule_is_a_problem_everywhere_until_it_ends_and_the_heartbeat_is_requested() {
    let monitor = TcpListener::bind("127.0.0.1:0").unwrap();
    monitor.set_nonblocking(true).unwrap();
    let mut world = World::new("");
    world.write_raw(&format!(
        "run = 'it'\nuuid = '{}'\n{NOTIFY}on = ['problem']\nheartbeat = 'http://{}/beat'
         [group.db]
         boot.command = 'sleep 600'
         policy.probes.readiness = {{ exec = 'test ! -e sick', interval = '1s', failures = 1 }}
         [group.dump]
         kind = 'job'
         schedule = '*/3 * * * * *'
         after.db = 'ready'
         boot.command = 'true'",
        world.uuid(),
        monitor.local_addr().unwrap()
    ));
    fs::write(world.dir().join("sick"), "").unwrap();
    world.drive();
    let (mut beat, _) = until("a heartbeat", || monitor.accept().ok());
    assert_eq!(BufReader::new(&beat).lines().next().unwrap().unwrap(), "GET /beat HTTP/1.1");
    beat.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").unwrap();
    drop(monitor);
    until_true("db is slow to start", || world.expect(0, &["status"]).out.contains("NotReady"));
    assert_eq!(world.status()["problems"], Value::Null);
    fs::remove_file(world.dir().join("sick")).unwrap();
    until_true("it is deployed", || {
        world.json(&["history"])["releases"][0]["result"] == "deployed"
    });
    until_true("db is ready", || world.status()["nodes"][0]["ready"] == true);

    fs::write(world.dir().join("sick"), "").unwrap();
    until_true("both are reported", || events(&world).len() == 2);
    assert!(
        world.expect(0, &["status"]).out.contains("problem: job dump is not running on schedule")
    );
    assert!(
        world.expect(0, &["metrics"]).out.contains("levelhead_problems{kind=\"service-down\"} 1")
    );
    fs::remove_file(world.dir().join("sick")).unwrap();
    until_true("both have ended", || events(&world).len() == 4);
    let mut all = events(&world);
    all.sort();
    assert_eq!(all, ["problem db", "problem job dump", "resolved db", "resolved job dump"]);
}
