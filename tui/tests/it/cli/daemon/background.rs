//! `up`, `up --once`, `up --logs` and the background driver.

use std::fs;

use rustix::process::{Pid, Signal, getsid};

use crate::support::world::{World, code, ended, group, kill, send, servers, until_true};

const UP: &[&str] = &["up", "FILE", "--yes"];

fn driver(world: &World) -> Option<i32> {
    world.status()["driver"]["pid"].as_i64().map(|pid| i32::try_from(pid).unwrap())
}

fn until_replaced(world: &World) {
    let old = world.pids()["web-0"];
    kill(old);
    until_true("web-0 is replaced", || world.alive().get("web-0").is_some_and(|now| *now != [old]));
    world.until_state("converged");
}

#[test]
fn up_leaves_one_driver_that_down_stops() {
    let mut world = World::new(&servers("web", 2)).supervised();
    let declined = world.expect(71, &["up", "FILE"]);
    assert!(!world.state().join("journal.db").exists(), "nothing starts without confirmation");
    let confirmed = world.paste(declined.next());
    assert!(confirmed.err.contains("converged: 2 of 2"), "{confirmed:?}");
    let first = Pid::from_raw(driver(&world).unwrap());
    assert_eq!(getsid(first).ok(), first, "it has left the terminal's session");
    until_replaced(&world);

    let nodes = world.pids();
    world.expect(0, &["down", "FILE", "--dry-run"]);
    let stopped = world.expect(0, &["driver", "FILE", "--stop"]);
    assert_eq!((driver(&world), world.pids()), (None, nodes.clone()));
    assert!(stopped.next().starts_with("levelhead up "), "{stopped:?}");

    let rivals = [1, 2, 3].map(|n| world.spawn(&format!("rival-{n}"), UP));
    assert_eq!(rivals.map(|mut rival| code(ended(&mut rival))), [0; 3]);
    assert_eq!(world.pids(), nodes);
    world.write(&servers("web", 3));
    until_true("the edit waits for `up`", || world.status()["file"]["problem"].is_string());
    assert!(world.expect(0, &["status", "FILE"]).out.contains("run `levelhead up"));
    assert_eq!(world.pids(), nodes);
    world.write(&format!("confirm = 'auto'\n{}", servers("web", 3)));
    until_true("the driver applies the edited file", || world.alive().len() == 3);
    world.expect(0, &["down", "FILE", "--yes"]);
    assert_eq!(driver(&world), None);

    world.expect(0, &[UP, &["--detach"]].concat());
    world.until_state("converged");
    world.expect(0, &["down", "FILE", "--yes", "--detach"]);
    until_true("the driver stops after the nodes", || driver(&world).is_none());
    assert!(world.alive().is_empty());

    let foreground = i32::try_from(world.drive()).ok();
    assert!(world.expect(0, UP).err.contains("already running"));
    world.expect(71, &["driver", "FILE", "--stop"]);
    world.expect(0, &["down", "FILE", "--yes"]);
    assert_eq!(driver(&world), foreground);
}

#[test]
fn driver_follows_its_file_but_leaves_a_removal_to_up() {
    let both = |count| servers("web", count) + &servers("db", 1);
    let world = World::new(&both(1));
    world.expect(0, &["driver", "-d", "FILE"]);
    world.until_state("converged");
    world.write(&both(2));
    until_true("the driver applies the edited file", || world.alive().len() == 3);

    world.write(&servers("web", 2));
    until_true("the removal waits for `up`", || {
        let status = world.expect(0, &["status", "FILE"]).out;
        status.contains("it removes the group db; run `levelhead up")
    });
    assert_eq!(world.alive().len(), 3);
    world.expect(0, UP);
    assert_eq!(world.alive().len(), 2);
    assert!(world.status()["file"]["problem"].is_null());
}

#[test]
fn a_driver_without_a_confirmed_plan_changes_nothing() {
    let world = World::new(&servers("web", 1));
    // This is the driver of an `up -d` that was killed before it sent its plan.
    let words = ["driver", "FILE", "--launched", "--await-plan"];
    let mut child = world.command(&words).stdin(std::process::Stdio::piped()).spawn().unwrap();
    world.expect(0, &["wait", "FILE", "--for", "driver"]);
    world.expect(0, &["plan", "FILE"]);
    drop(child.stdin.take());
    assert_eq!(code(ended(&mut child)), 0);
    assert_eq!(world.status()["generation"], 0);
}

#[test]
fn interrupting_up_with_logs_ends_only_the_logs() {
    let command = r#"["sh", "-c", "echo hello from $$$$; exec sleep 600"]"#;
    let world = World::new(&group("web", 1, command)).supervised();
    let mut up = world.spawn("up", &["up", "FILE", "--yes", "--logs"]);
    let read = |end: &str| fs::read_to_string(world.dir().join(format!("up.{end}"))).unwrap();
    until_true("it reports convergence", || read("err").contains("converged: 1 of 1"));
    until_replaced(&world);
    until_true("both attempts are shown", || read("out").matches("hello from").count() == 2);
    send(&up, Signal::INT);
    assert_eq!(code(ended(&mut up)), 130);
    until_replaced(&world);

    world.expect(0, &["driver", "FILE", "--stop"]);
    let mut up = world.spawn("up", &["up", "FILE", "--yes", "--logs", "--once"]);
    until_true("it reports convergence", || read("err").contains("converged: 1 of 1"));
    send(&up, Signal::INT);
    assert_eq!((code(ended(&mut up)), driver(&world)), (130, None));

    let mut up = world.spawn("up", &["up", "FILE", "--yes", "--logs"]);
    until_true("it reports convergence", || read("err").contains("converged: 1 of 1"));
    world.expect(0, &["down", "FILE", "--yes"]);
    assert_eq!(code(ended(&mut up)), 0, "{}", read("err"));
}

#[test]
fn an_interrupted_up_is_finished_by_its_driver() {
    let probe = "probes.readiness = { exec = ['test', '-e', 'READY'], interval = '100ms' }\n";
    let world = World::new("").supervised();
    let ready = world.dir().join("ready");
    world.write(&(servers("web", 1) + &probe.replace("READY", ready.to_str().unwrap())));
    let mut up = world.spawn("up", UP);
    until_true("the node has started", || world.alive().len() == 1);
    send(&up, Signal::INT);
    assert_eq!(code(ended(&mut up)), 130);

    fs::write(ready, "").unwrap();
    world.until_state("converged");
}

#[test]
fn finished_jobs_keep_no_driver_unless_it_is_asked_for() {
    let world = World::new("[group.once]\nkind = 'job'\nboot.command = 'true'\n").supervised();
    let up = world.expect(0, UP);
    assert_eq!(driver(&world), None, "{up:?}");
    world.expect(0, &[UP, &["-d"]].concat());
    assert!(driver(&world).is_some());
}

#[test]
fn apply_leaves_a_driver_that_gives_way_to_one_in_the_foreground() {
    let mut world = World::new(&servers("web", 1)).supervised();
    world.expect(0, &["apply", "FILE", "--yes"]);
    let (left, nodes) = (driver(&world), world.pids());
    assert!(left.is_some());

    world.drive();
    assert_eq!(world.pids(), nodes);
    world.expect(71, &["driver", "FILE"]);
}

#[test]
fn once_leaves_no_driver_and_is_refused_where_one_is_needed() {
    let once = [UP, &["--once"]].concat();
    let world = World::new("");
    for (body, need) in [
        ("[group.web]\nttl = '1h'\n", "enforce the `ttl` of web"),
        ("[group.web]\nkind = 'job'\nschedule = '0 3 * * *'\n", "fire the schedule of job web"),
        (
            "[provider.cloud]\nkind = 'exec'\nprogram = ['false']\n[group.web]\nprovider = 'cloud'\n",
            "end the rentals of web",
        ),
    ] {
        world.write(&format!("{body}boot.command = 'sleep 600'\n"));
        let refused = world.expect(71, &once);
        assert!(refused.err.contains(need), "{refused:?}");
        assert!(refused.next().contains("--allow unsupervised"), "{refused:?}");
        assert!(!world.state().join("journal.db").exists());
    }

    world.write(&servers("web", 1));
    world.expect(0, &once);
    assert_eq!((driver(&world), world.pids().len()), (None, 1));
}

#[test]
fn a_change_that_starts_a_ttl_leaves_a_driver() {
    let body =
        "[group.web]\ncount = 0\nttl = '1h'\nboot = { command = 'sleep 600', settle = '50ms' }\n";
    let world = World::new(body);
    world.expect(0, &[UP, &["--once"]].concat());
    world.expect(0, &["scale", "web=1", "--file", "FILE", "--yes"]);
    assert!(driver(&world).is_some());
}
