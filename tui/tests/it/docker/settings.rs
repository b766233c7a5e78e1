//! `boot.stop_signal`, `stop_target`, `stdin` and `user` in containers.

use super::{
    import::inspect,
    support::fleet::{Fleet, group, provider},
};
use crate::support::world::{World, until_true};

/// A file with one node that runs `script`, and `keys` in its `boot` table.
fn file(script: &str, keys: &str) -> String {
    let web = group("web", 1, &format!("[\"sh\", \"-c\", '''{script}''']"), "");
    provider("networks = [\"none\"]") + &web.replace("stop_grace = \"1s\"", keys)
}

/// Starts the node, waits until it logs `up`, and stops it. Returns its log and the output of `stop`.
fn stopped(fleet: &Fleet) -> (String, String) {
    fleet.world.expect(0, &["up", "FILE", "--yes"]);
    let logs = || fleet.world.run(&["logs", "web-0"]).out;
    until_true("it is up", || logs().contains("up"));
    let stop = fleet.world.expect(0, &["stop", "web", "--yes"]);
    (logs(), stop.out + &stop.err)
}

#[test]
fn stop_signal_goes_to_the_stop_target() {
    let script = "trap 'echo main; done=1' USR1; (trap 'echo child; exit' USR1; echo up; while :; do sleep 1 & wait; done) & \
                  until [ $done ]; do wait; done; sleep 0.5";
    for (target, reaches_child) in [("main", false), ("group", true)] {
        let keys = format!("stop_signal = \"USR1\"\nstop_target = \"{target}\"");
        let Some(fleet) = Fleet::new(&file(script, &keys)) else { return };
        let (logs, _) = stopped(&fleet);
        assert_eq!(
            (logs.contains("main"), logs.contains("child")),
            (true, reaches_child),
            "{logs}"
        );
    }
}

#[test]
fn group_cannot_be_signalled_without_an_init_process() {
    let file = file("true", "stop_target = \"group\"").replace("init = true", "");
    let refused = World::new(&file).expect(65, &["validate"]).err;
    assert!(refused.contains("add `init = true`"), "{refused}");
}

#[test]
fn container_gets_its_user_and_an_open_stdin() {
    let script = "echo up as $(id -u):$(id -g); cat; echo end of input";
    let keys = "stdin = \"open\"\nuser = \"1234:99\"";
    let Some(fleet) = Fleet::new(&file(script, keys)) else { return };
    assert_eq!(stopped(&fleet).0, "up as 1234:99\n");
}

#[test]
fn a_plan_says_how_a_longer_grace_period_reaches_the_engine() {
    let with_grace = |grace: &str| file("exec sleep 3600", &format!("stop_grace = \"{grace}\""));
    let Some(fleet) = Fleet::new(&with_grace("2s")) else { return };
    let stop_timeout = || inspect(&fleet.node("web-0").id)["Config"]["StopTimeout"].clone();
    fleet.world.expect(0, &["up", "FILE", "--yes"]);

    fleet.world.write(&with_grace("40s"));
    let done = fleet.world.expect(0, &["up", "FILE", "--yes"]);
    assert!(done.err.contains("run `levelhead restart --rolling web"), "{done:?}");
    assert_eq!(stop_timeout(), 2);

    fleet.world.expect(0, &["restart", "--rolling", "web", "--yes"]);
    assert_eq!(stop_timeout(), 40);
}

#[test]
fn kill_after_the_grace_period_is_reported() {
    for (script, grace, kills) in [("trap '' TERM; ", "1s", 1), ("", "1m", 0)] {
        let file = file(
            &format!("{script}echo up; exec sleep 3600"),
            &format!("stop_grace = \"{grace}\""),
        );
        let Some(fleet) = Fleet::new(&file) else { return };
        let (_, output) = stopped(&fleet);
        assert_eq!(output.matches("SIGKILL").count().min(1), kills, "{output}");
        assert_eq!(fleet.world.events_of("killed", "web-0").len(), kills);
    }
}
