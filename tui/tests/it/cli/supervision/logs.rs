//! Logs outlive attempts, and stay bounded without a driver.

use std::fs;

use crate::support::world::{World, group, until_true};

#[test]
fn output_of_a_crash_is_kept_and_follow_continues_with_the_replacement() {
    let mut world = World::new("");
    let go = world.dir().join("go");
    let script = format!(
        "echo life $LEVELHEAD_ORDINAL; [ $LEVELHEAD_ORDINAL = 1 ] || exec sleep 120; \
         until [ -e {} ]; do sleep 0.02; done; echo root cause; exit 1",
        go.display()
    );
    world.write(&group("web", 1, &format!(r#"["sh", "-c", "{script}"]"#)));
    world.drive();
    world.until_state("converged");
    assert_eq!(world.run(&["logs", "web-0", "--previous"]).code, 65);
    let mut follow = world.spawn("follow", &["logs", "web-0", "--follow"]);
    let followed = || fs::read_to_string(world.dir().join("follow.out")).unwrap();
    until_true("the first attempt is followed", || followed() == "life 1\n");
    fs::write(go, "").unwrap();
    until_true("the second attempt is followed", || followed().contains("life 2"));
    drop((follow.kill(), follow.wait()));
    assert_eq!(followed(), "life 1\nroot cause\nlife 2\n");
    world.until_state("converged");
    assert_eq!(world.expect(0, &["logs", "web-0"]).out, "life 2\n");
    assert_eq!(world.expect(0, &["logs", "web-0", "--previous"]).out, "life 1\nroot cause\n");
}

#[test]
fn size_limit_holds_without_a_driver() {
    let world = World::new("");
    let go = world.dir().join("go");
    let script =
        format!("until [ -e {} ]; do sleep 0.02; done; seq 200000; exec sleep 120", go.display());
    let node = group("web", 1, &format!(r#"["sh", "-c", "{script}"]"#));
    world.write(&format!("[provider.process]\nlog_max_bytes = 50000\n{node}"));
    world.expect(0, &["up", "--yes"]);
    fs::write(go, "").unwrap();
    until_true("all is written", || {
        world.run(&["logs", "web-0", "--lines", "1"]).out == "200000\n"
    });
    let files = fs::read_dir(world.state().join("providers/process/web-0.1")).unwrap();
    let files =
        files.flatten().filter(|file| file.path().extension().unwrap_or_default() != "times");
    let bytes: u64 = files.map(|file| file.metadata().unwrap().len()).sum();
    assert!((50_000..=102_000).contains(&bytes), "{bytes}");
}

#[test]
fn follow_prints_a_line_without_a_break_and_no_part_of_a_secret() {
    let world = World::new("");
    let (go, key) = (world.dir().join("go"), world.dir().join("key"));
    fs::write(&key, "QZQZQZQZ-XJXJXJXJ").unwrap();
    fs::set_permissions(&key, std::os::unix::fs::PermissionsExt::from_mode(0o600)).unwrap();
    let script = format!(
        "printf 'waiting for %s' ${{KEY%-*}}; until [ -e {} ]; do sleep 0.02; done; \
         printf '%s now' -${{KEY#*-}}; exec sleep 120",
        go.display()
    );
    world.write(&format!(
        "[group.web]\ncount = 1\nboot.command = ['sh', '{}']\nboot.settle = '50ms'\n\
         boot.secret_env.KEY = 'file:key'\n",
        world.dir().join("run.sh").display()
    ));
    fs::write(world.dir().join("run.sh"), script).unwrap();
    world.expect(0, &["up", "--yes"]);
    let mut follow = world.spawn("follow", &["logs", "web-0", "--follow"]);
    let followed = || fs::read_to_string(world.dir().join("follow.out")).unwrap();
    until_true("the start of the line is printed", || !followed().is_empty());
    fs::write(go, "").unwrap();
    until_true("the rest is printed", || followed().contains("now"));
    drop((follow.kill(), follow.wait()));
    assert_eq!(followed(), "waiting for \n[redacted] now\n");
}
