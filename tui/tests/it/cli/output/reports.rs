//! Commands report rollbacks and missing events.

use rustix::process::Signal;

use crate::support::world::{World, group, unsettled, until_true};

const GOOD: &str = r#"["sleep", "600"]"#;

fn web(command: &str) -> String {
    format!("{}\n[group.web.policy.update]\nmax_surge = 1\n", group("web", 1, command))
}

#[test]
fn a_count_edit_succeeds_and_keeps_the_failed_deploy_in_status() {
    let world = World::new(&web(GOOD));
    world.expect(0, &["up", "--yes", "FILE"]);
    world.write(&unsettled(&web(r#"["false"]"#)));
    world.expect(72, &["up", "--yes", "FILE"]);

    // The first of these changes nothing.
    for count in ["web=1", "web=2"] {
        let scaled = world.expect(0, &["scale", count, "--yes", "--file", "FILE"]);
        assert!(scaled.err.contains("done: "), "{scaled:?}");
    }

    let status = world.expect(0, &["status", "FILE"]).out;
    assert!(status.contains("web: still runs release 1, because release 2 failed"), "{status}");
    assert!(status.contains("release 2 failed, 1 is serving; 2 of 2 nodes ready"), "{status}");
    assert_eq!(status.matches("Fix or revert").count(), 1, "{status}");
}

#[test]
fn a_rollback_that_fails_is_named_as_the_failed_release() {
    let world = World::new("");
    let broken = world.dir().join("broken");
    let script = format!("test ! -e {} && exec sleep 600", broken.display());
    world.write(&unsettled(&web(&format!(r#"["sh", "-c", "{script}"]"#))));
    world.expect(0, &["up", "--yes", "FILE"]);
    world.write(&unsettled(&web(GOOD)));
    world.expect(0, &["up", "--yes", "FILE"]);

    std::fs::write(broken, "").unwrap();
    world.expect(72, &["rollback", "--yes", "--file", "FILE"]);
    let status = world.expect(0, &["status", "FILE"]).out;
    assert!(status.contains("release 3 failed, 2 is serving"), "{status}");
}

#[test]
fn wait_exits_72_after_a_rollback_until_the_file_is_fixed() {
    let mut world = World::new(&web(GOOD));
    world.expect(0, &["up", "--yes", "FILE"]);
    world.write(&unsettled(&web(r#"["false"]"#)));
    world.expect(72, &["up", "--yes", "FILE"]);
    let wait = ["wait", "--timeout", "60s", "FILE"];
    let reported = world.expect(72, &wait);
    assert!(reported.err.contains("exited with status 1"), "{reported:?}");
    assert!(world.expect(0, &["status", "FILE"]).out.contains("Fix or revert the file"));

    world.drive();
    world.expect(72, &wait);
    assert_eq!(world.status()["state"], "held");
    world.write(&web(GOOD));
    until_true("the file settles it", || world.run(&wait).code == 0);
    world.end_driver(Signal::TERM);
    world.expect(69, &wait);
}

#[test]
fn events_reports_the_gap_that_a_compaction_leaves() {
    let world = World::new(&web(GOOD));
    world.expect(0, &["up", "--yes", "FILE"]);
    let before = world.events();
    assert!(before.iter().all(|event| event["kind"] != "gap"));
    assert!(before.iter().any(|event| event["kind"] == "converged"));
    let compact = ["journal", "compact", "--keep", "2"];
    let hash = world.json(&compact)["hash"].as_str().unwrap().to_owned();
    world.expect(0, &[&compact[..], &["--confirm", &hash]].concat());

    let removed = before.len() - 2;
    assert!(world.expect(0, &["events", "FILE"]).out.contains(" gap "));
    let json = world.expect(0, &["events", "--after", "1", "--json", "FILE"]).out;
    let gap: serde_json::Value = serde_json::from_str(json.lines().next().unwrap()).unwrap();
    assert_eq!((gap["kind"].as_str(), gap["seq"].as_u64()), (Some("gap"), Some(removed as u64)));
    let after = |seq: usize| world.expect(0, &["events", "--after", &seq.to_string(), "FILE"]).out;
    assert!(after(1).contains(&format!("events 2 to {removed} are not kept")), "{}", after(1));
    assert!(!after(removed).contains("not kept"));
}

#[test]
fn failed_deploy_names_the_groups_that_kept_it() {
    let file = |version: u8| {
        let group = |name, check| {
            format!(
                "[group.{name}]\ncount = 1\nboot.command = ['sh', '-c', '{check} && exec sleep 86398']\n\
             boot.env.V = '{version}'\nboot.settle = '1s'\npolicy.restart.attempts = 1\n"
            )
        };
        let both = group("web", "test $V = 1") + &group("worker", "true");
        both + "[deploy]\natomic = false\n"
    };
    let world = World::new(&file(1));
    world.expect(0, &["up", "--yes"]);
    world.write(&file(2));
    let said = world.expect(72, &["up", "--yes"]).err;
    assert!(said.contains("web: still runs release 1"), "{said}");
    assert!(said.contains("Release 2 still runs in worker; `levelhead rollback"), "{said}");
}
