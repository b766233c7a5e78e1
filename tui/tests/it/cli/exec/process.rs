//! Commands in process nodes.

use std::{fs, os::unix::fs::PermissionsExt as _};

use super::checks;
use crate::{
    cli::guides::shell,
    support::world::{World, code, ended, send, until_true},
};

const SECRET: &str = "correct-horse-battery";

fn started(more: &str) -> World {
    let world = World::new(&format!(
        "[group.web]\ncount = 2\n[group.web.boot]\ncommand = [\"sleep\", \"3600\"]\n\
         settle = \"50ms\"\nsecret_env = {{ KEY = \"file:key\" }}\n{more}"
    ));
    let key = world.dir().join("key");
    fs::write(&key, SECRET).unwrap();
    fs::set_permissions(&key, fs::Permissions::from_mode(0o600)).unwrap();
    world.expect(0, &["up", "--yes"]);
    world
}

#[test]
fn cp_accepts_option_values_that_equal_its_other_words() {
    let world = started("");
    for name in ["cp", "vars"] {
        fs::write(world.dir().join(name), format!("NAME={name}\n")).unwrap();
    }
    for (source, line) in [
        ("cluster.toml", "cp cluster.toml web-0:{data}/copy -f cluster.toml"),
        ("vars", "cp vars web-0:{data}/copy --env-file vars"),
        ("cp", "--env-file vars cp --env-file cp -- cp web-0:{data}/copy"),
    ] {
        world.expect(0, &line.split(' ').collect::<Vec<_>>());
        world.expect(0, &["cp", "web-0:{data}/copy", "never", "--color", "never"]);
        let read = |name| fs::read(world.dir().join(name)).unwrap();
        assert_eq!(read("never"), read(source), "{line}");
    }
}

#[test]
fn commands_run_through_the_driver_and_end_with_their_node() {
    let mut world = started("");
    world.drive();
    let before = world.pids();
    checks::streams(&world);
    checks::copies(&world, "{data}/there");
    checks::interrupt(&world);
    checks::clean_up(&world);
    checks::terminal(&world);
    assert_eq!(world.pids(), before);

    let mut child =
        world.spawn("held", &["exec", "web-0", "--", "sh", "-c", "echo; exec sleep 3600"]);
    until_true("it runs", || fs::metadata(world.dir().join("held.out")).unwrap().len() > 0);
    world.expect(0, &["stop", "web-0", "--yes"]);
    assert!(code(ended(&mut child)) > 128);
    assert!(world.expect(69, &["exec", "web-0", "true"]).err.contains("web-0 is not running"));
    assert_eq!(world.expect(0, &["exec", "web", "printenv", "LEVELHEAD_SLOT"]).out, "web-1\n");
    world.expect(65, &["exec", "wbe", "true"]);
}

#[test]
fn without_a_driver_commands_are_recorded_and_leave_the_run_unlocked() {
    let world = started(
        "ports = [\"http\"]\n[group.web.policy.probes]\nreadiness.exec = [\"true\"]\n\
         [service.web]\n[group.app]\ncount = 1\n[group.app.boot]\n\
         command = [\"sleep\", \"3600\"]\nsettle = \"50ms\"\nenv = { WEB = \"{service:web}\" }\n",
    );
    let line =
        format!("levelhead exec web-0 printenv KEY | levelhead exec web-1 -- grep -c {SECRET}");
    let output = shell(&world, &line).env("USER", "ada").output().unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stdout), "1\n", "{output:?}");
    let events = world.events_of("exec", "web-1");
    let text = events[0]["text"].as_str().unwrap();
    assert!(text.starts_with("op:ada ran: grep -c ") && !text.contains(SECRET), "{text}");

    let address = world.expect(0, &["port", "web"]).out;
    assert_eq!(world.expect(0, &["exec", "app", "printenv", "WEB"]).out, address);

    let (program, state) = (env!("CARGO_BIN_EXE_levelhead"), world.state().to_str().unwrap());
    let file = world.file();
    let status = [program, "status", file.to_str().unwrap(), "--state-dir", state, "--json"];
    let done = world.expect(0, &[&["exec", "web", "--"], &status[..]].concat());
    assert!(done.out.contains("\"driver\":null"), "{done:?}");
}

#[test]
fn a_command_that_ignores_sigterm_is_killed_after_the_grace_period() {
    let mut world = started("stop_grace = \"1s\"\n");
    for is_driven in [false, true] {
        if is_driven {
            world.drive();
        }
        let script = "trap '' TERM; echo $$; exec sleep 3600";
        let mut command = world.command(&["exec", "web-0", "--", "sh", "-c", script]);
        // The command does not read this endless input.
        command.stdin(fs::File::open("/dev/zero").unwrap());
        let out = world.dir().join("deaf.out");
        let mut child = command.stdout(fs::File::create(&out).unwrap()).spawn().unwrap();
        let pid = || fs::read_to_string(&out).unwrap();
        until_true("it runs", || pid().ends_with('\n'));
        send(&child, rustix::process::Signal::TERM);
        assert_eq!(code(ended(&mut child)), 143);
        until_true("it is gone", || fs::metadata(format!("/proc/{}", pid().trim())).is_err());
    }
}
