//! An operation that was handed over for rollback completes although drivers are killed before and
//! during the rollback. The old nodes are never touched.

use rustix::process::Signal;
use serde_json::{Value, json};

use crate::support::{
    processes::PidsBySlot,
    world::{World, group, kill, node, until_true},
};

/// Two nodes. The new revision ignores SIGTERM to slow down the rollback, and has a hook if
/// `hooked`.
fn web(is_new: bool, hooked: bool) -> String {
    let script = if is_new { "trap \"\" TERM; exec sleep 86393" } else { "exec sleep 86394" };
    let nodes = group("web", 2, &format!("[\"sh\", \"-c\", '{script}']"));
    let nodes = nodes.replace("settle = ", "stop_grace = \"1s\"\nsettle = ");
    let update = "[group.web.policy.update]\nmax_surge = 1\nobservation = \"4m\"\n";
    let hooks =
        "[group.web.policy.hooks]\npost_start = { command = [\"true\"], timeout = \"60s\" }\n";
    format!("{nodes}{update}{}", if hooked { hooks } else { "" })
}

/// Hands the only open operation over for rollback after its driver exited cleanly. Also returns
/// the original processes.
fn handed_over(hooked: bool) -> (World, PidsBySlot, String) {
    let mut world = World::new(&web(false, hooked));
    world.drive();
    world.until_state("converged");
    let before = world.alive();
    world.write(&web(true, hooked));
    until_true("a candidate is observed", || {
        node(&world.status(), "web-0")["second"]["stage"] == "handed-off"
    });
    assert_eq!(world.end_driver(Signal::TERM), 143);
    let lease = world.json(&["ownership", "status", "--file", "FILE"])["leases"][0].clone();
    let [id, plan, fence, owner, until] = ["operation", "plan", "fence", "owner", "until"]
        .map(|name| lease[name].as_str().map_or_else(|| lease[name].to_string(), str::to_owned));
    let named = ["ownership", "handoff", &id, "--plan", &plan, "--fence", &fence];
    let rest = ["--owner", &owner, "--until", &until, "--to", "rollback", "--file", "FILE"];
    world.expect(0, &[&named[..], &rest].concat());
    (world, before, id)
}

fn shown(world: &World, id: &str) -> Value {
    world.json(&["recovery", "show", id, "--file", "FILE"])
}

fn is_rolling_back(world: &World, id: &str) -> bool {
    shown(world, id)["direction"] == "rollback"
}

/// The processes in `before` that are still alive in `now`.
fn survivors(before: &PidsBySlot, now: &PidsBySlot) -> PidsBySlot {
    let still = |(slot, pids): (&String, &Vec<i32>)| {
        let pids =
            pids.iter().copied().filter(|pid| now.get(slot).is_some_and(|all| all.contains(pid)));
        (slot.clone(), pids.collect())
    };
    before.iter().map(still).collect()
}

/// The last driver finishes the rollback, and none resumes the update.
#[test]
fn handover_is_rolled_back_despite_killed_drivers() {
    let (mut world, before, id) = handed_over(false);
    // Kill a driver that has just started, between the handoff and the takeover.
    let mut young = world.spawn("young", &["driver", "FILE"]);
    young.kill().unwrap();
    young.wait().unwrap();
    assert_eq!(survivors(&before, &world.alive()), before);
    // Kill one when it first responds, when the rollback begins, and while the candidate is
    // stopping.
    for what in ["it answers", "the rollback has begun", "a rollback step is running"] {
        world.drive();
        until_true(what, || match what {
            "it answers" => true,
            "the rollback has begun" => is_rolling_back(&world, &id),
            _under_way => {
                let steps = shown(&world, &id)["steps"].as_array().unwrap().clone();
                steps.iter().any(|step| step["direction"] == "rollback")
            }
        });
        world.end_driver(Signal::KILL);
        assert_eq!(
            survivors(&before, &world.alive()),
            before,
            "{what}: the old nodes are untouched"
        );
    }
    world.drive();
    until_true("it is closed", || shown(&world, &id)["status"] == "compensated");
    let view = shown(&world, &id);
    assert_eq!(view["restored"], true, "{view}");
    let steps = view["steps"].as_array().unwrap();
    let turned = steps.iter().position(|step| step["direction"] == "rollback").unwrap();
    assert!(steps[turned..].iter().all(|step| step["direction"] == "rollback"), "{view}");
    until_true("nothing else is left", || world.alive() == before);
    let stands = world.status();
    assert_eq!(stands["groups"][0]["command"][2], "exec sleep 86394", "{stands}");
    assert_eq!(stands["holds"], json!([]), "{stands}");
    until_true("each node has one lease", || world.leases().len() == 2);
    assert_eq!(world.end_driver(Signal::TERM), 143);
}

/// A completed hook cannot be undone, so each driver holds the group until an operator acts.
#[test]
fn handover_after_a_completed_hook_is_held() {
    let (mut world, before, id) = handed_over(true);
    let all = world.alive();
    for _kill in 0..3 {
        world.drive();
        until_true("it is held", || {
            let holds = world.status()["holds"].as_array().unwrap().clone();
            holds.iter().any(|hold| hold["code"] == "rollback.irreversible-hook")
        });
        world.end_driver(Signal::KILL);
        assert!(!is_rolling_back(&world, &id));
        assert_eq!(world.alive(), all, "nothing was touched");
    }
    world.expect(0, &["recovery", "release", &id, "--yes", "--file", "FILE"]);
    assert_eq!(shown(&world, &id)["status"], "interrupted");
    assert_eq!(survivors(&before, &world.alive()), before);
}

/// Only the suggested command takes the run's lock.
#[test]
fn handover_is_released_without_a_driver() {
    let (world, _, id) = handed_over(false);
    let hold = world.status()["holds"][0].clone();
    assert!(hold["text"].as_str().unwrap().contains("resumes the operation"), "{hold}");
    assert!(shown(&world, &id)["holds"][0].as_str().unwrap().contains("rollback.handed-over"));
    assert_eq!(world.expect(0, &["names", "operations"]).out.trim(), id);
    let owner = || world.json(&["recovery"])["owner"].clone();
    let (before, way_out) = (owner(), hold["way_out"].as_str().unwrap());
    assert!(way_out.contains(world.json(&["release", "web"])["hash"].as_str().unwrap()));
    world.expect(70, &["release", "web", "--confirm", &"0".repeat(64)]);
    assert_eq!(owner(), before);
    let done = world.paste(way_out);
    assert_eq!(done.code, 0, "{done:?}");
    assert_eq!(world.status()["holds"], json!([]));
    assert!(!is_rolling_back(&world, &id));
}

/// The output must not suggest waiting for a rollback that no driver is running.
#[test]
fn rollback_without_a_driver_suggests_how_to_continue() {
    // The candidate outlasts the test, so the rollback is still open whenever its driver is killed.
    let file = |is_new| web(is_new, false).replace("\"1s\"", "\"100s\"");
    let mut world = World::new(&file(false));
    world.drive();
    world.until_state("converged");
    let before = world.pids();
    world.write(
        &file(true).replace("; exec", &format!("; : > {}/deaf; exec", world.dir().display())),
    );
    until_true("a candidate is observed and ignores SIGTERM", || {
        world.dir().join("deaf").exists()
            && node(&world.status(), "web-0")["second"]["stage"] == "handed-off"
    });
    let id = world.json(&["recovery"])["operations"][0]["id"].to_string();
    world.expect(0, &["recovery", "rollback", &id, "--yes", "--detach"]);
    world.end_driver(Signal::KILL);
    let refused = world.expect(71, &["scale", "web=5", "--yes"]);
    let all = world.alive().into_values().flatten();
    all.filter(|pid| !before.values().any(|old| old == pid)).for_each(kill);
    let done = world.paste(&format!("{} --yes", refused.next()));
    assert_eq!(shown(&world, &id)["status"], "compensated", "{done:?}");
}
