//! Process trees without a cgroup, forced stops, agents, and the driver as process 1.

use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};

use super::host::{Host, children_of, is_alive, parent_of, pids_in};
use crate::support::world::{World, code, ended, group, kill, until, until_true};

/// Leaves a process without parent, session, environment or output, and writes its id to `~/NAME.pid`.
const ESCAPE: &str = r#"#!/bin/sh
file=$HOME/$1.pid
[ -e "$file" ] && exit 0
(setsid env -i /bin/sh -c 'echo $$ > "$0"; exec /bin/sleep 120' "$file" > /dev/null 2>&1 &)
until [ -s "$file" ]; do sleep 0.01; done
"#;

#[test]
fn nothing_escapes_without_root_even_if_the_shim_is_killed() {
    let mut host = Host::new(true);
    host.install("escape", ESCAPE);
    host.declare(
        r#"[group.app]
count = 2
boot.command = ["sh", "-c", "$HOME/escape {slot}; exec sleep 120"]
[group.aux]
count = 1
boot.command = ["sleep", "120"]
policy.hooks.post_start = { command = ["./escape", "hook"] }
policy.probes.readiness = { exec = ["./escape", "probe"] }
"#,
    );
    host.drive();
    let escaped = |name: &str| pids_in(&host.path(&format!("{name}.pid")))[0];
    let (first, second) = (escaped("app-0"), escaped("app-1"));
    host.ready("aux-0", 1);
    until_true("the hook's and the probe's children are gone", || {
        !is_alive(escaped("hook")) && !is_alive(escaped("probe"))
    });
    kill(host.ready("app-0", 1).0);
    let (main, _) = host.ready("app-0", 2);
    assert!(!is_alive(first) && is_alive(second));
    kill(parent_of(main).unwrap());
    host.run("down --yes");
    assert!(!is_alive(second) && !is_alive(main));
}

#[test]
fn sigkill_after_the_grace_period_is_reported() {
    for join in ["", "[group.web.join]\nmode = \"agent\"\n"] {
        let command = r#"["sh", "-c", "trap '' TERM; echo up; exec sleep 120"]"#;
        let body = group("web", 1, command).replace("settle", "stop_grace = \"300ms\"\nsettle");
        let mut world = World::new(&(body + join));
        world.drive();
        world.until_state("converged");
        until_true("it ignores SIGTERM", || world.run(&["logs", "web-0"]).out.contains("up"));
        let stop = world.expect(0, &["stop", "web", "--yes"]);
        assert!(stop.err.contains("warning: web-0 was killed with SIGKILL"), "{stop:?}");
        until_true("it is an event", || world.events_of("killed", "web-0").len() == 1);
        let down = world.expect(0, &["down", "--yes"]);
        assert!(!down.err.contains("SIGKILL"), "an earlier kill is not repeated: {down:?}");
    }
}

/// Declares a program with slot data that needs a second to save, and then adds a line to `saves`.
fn declare_slow_saver(world: &World, keys: &str) {
    let dir = world.dir().display();
    let script = format!(
        "trap 'sleep 1; echo >>{dir}/saves; exit' TERM; touch {{data}}/db {dir}/up; sleep 120 & wait"
    );
    world.write(&format!(
        "[group.db]\ncount = 1\nboot.command = ['sh', '-c', \"{script}\"]\nboot.settle = '50ms'\n\
         policy.update.observation = '0s'\n{keys}\n"
    ));
}

/// Starts that program with a grace period that is too short.
fn start_slow_saver() -> World {
    let world = World::new("");
    declare_slow_saver(&world, "boot.stop_grace = '100ms'");
    world.expect(0, &["up", "--yes"]);
    until_true("it handles SIGTERM", || world.dir().join("up").exists());
    world
}

#[test]
fn every_stop_uses_the_longer_grace_period_of_the_file() {
    for verb in ["down", "stop db", "scale db=0", "up"] {
        let world = start_slow_saver();
        declare_slow_saver(&world, "boot.env.VERSION = '2'");
        let words: Vec<_> = verb.split(' ').chain(["--yes"]).collect();
        world.expect(0, &words);
        assert!(world.dir().join("saves").exists(), "{verb}");
    }
}

#[test]
fn kill_of_a_node_with_data_is_no_success() {
    let world = start_slow_saver();
    let down = world.expect(72, &["down", "--yes"]);
    assert!(down.err.contains("the data of db-0 may not have been saved"), "{down:?}");
    world.expect(0, &["down", "--yes"]);
}

#[test]
fn agent_applies_the_stop_settings_and_leaves_no_process() {
    let mut host = Host::new(false);
    host.install("escape", ESCAPE);
    host.install(
        "app",
        "#!/bin/sh\n$HOME/escape app\nsleep 120 &\ntrap 'kill -0 $! && echo clean; exit 0' USR2\necho waits\nread line\n",
    );
    host.declare(
        r#"[group.app]
count = 1
join.mode = "agent"
boot = { command = ["./app"], stop_signal = "USR2", stop_target = "main", stdin = "open" }
policy.probes.readiness = { exec = ["./escape", "probe"] }
"#,
    );
    host.drive();
    host.ready("app-0", 1);
    until_true("it reads its input", || host.run("logs app-0").contains("waits"));
    let probe = pids_in(&host.path("probe.pid"))[0];
    until_true("the probe's child is gone", || !is_alive(probe));
    host.run("stop app --yes");
    assert!(host.run("logs app-0").contains("clean"));
    assert!(!is_alive(pids_in(&host.path("app.pid"))[0]));
}

#[test]
fn as_process_1_the_driver_reaps_orphans_and_stops_on_sigterm() {
    let unshare = || {
        let mut command = Command::new("unshare");
        command.args(["--pid", "--fork", "--kill-child", "--mount-proc"]).stderr(Stdio::null());
        command
    };
    if !unshare().arg("true").status().is_ok_and(|status| status.success()) {
        return crate::skip::because("needs permission to create a PID namespace");
    }
    let world = World::new(&group("web", 1, r#"["sleep", "120"]"#));
    let driver = world.command(&["driver", "FILE"]);
    let mut outer = unshare().arg(driver.get_program()).args(driver.get_args()).spawn().unwrap();
    let init = until("it runs", || children_of(outer.id().try_into().unwrap()).pop());
    let node = until("the node runs", || world.alive().get("web-0")?.first().copied());
    // Without its shim, the node is an orphan.
    kill(parent_of(node).unwrap());
    until_true("process 1 inherits it", || parent_of(node) == Some(init));
    kill(node);
    until_true("it is reaped", || parent_of(node).is_none());
    kill_process(Pid::from_raw(init).unwrap(), Signal::TERM).unwrap();
    assert_eq!(code(ended(&mut outer)), 143);
}
