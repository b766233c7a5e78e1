//! The example `exec` program, which only rents, with the SSH bootstrap.

use std::{fs, thread, time::Duration};

use super::support::Rig;
use crate::{
    cli::guides::follow,
    support::world::{World, until, until_true},
};

const GUIDE: &str = include_str!("../../../../docs/reference/providers/exec.md");
const PROGRAM: &str = include_str!("../../../../examples/exec-provider.py");

/// The guide's directory, with the rig's hosts as its machines and `more` in the provider's table.
fn prepare(rig: &Rig, hosts: usize, more: &str) -> World {
    let world = rig.world("");
    let (file, _) = GUIDE.split_once("```toml\n").unwrap().1.split_once("```").unwrap();
    let file = file.replace("3b0d7c52-51f4-4a41-9a43-5c0c7d9f1e28", world.uuid());
    world.write_raw(
        &file.replace("visibility_ms", &format!("{}{more}visibility_ms", rig.options())),
    );
    fs::write(world.dir().join("exec-provider.py"), PROGRAM).unwrap();
    let machines: Vec<_> = (1..=hosts).map(Rig::target).collect();
    fs::write(world.dir().join("machines.txt"), machines.join("\n")).unwrap();
    // Rented machines are not in the user's file.
    fs::write(rig.known_hosts(), "").unwrap();
    world
}

fn rented(world: &World) -> usize {
    let files = fs::read_dir(world.dir().join("rented")).unwrap().flatten();
    files.filter(|file| file.path().extension().is_some_and(|it| it == "json")).count()
}

#[test]
fn exec_guide_works() {
    let Some(rig) = Rig::start(2) else { return };
    let world = prepare(&rig, 2, "");
    rig.remove_binary(2);
    follow(&world, GUIDE, |line, text| match line {
        "levelhead doctor --provider mine" => {
            assert!(text.contains("the provider passed the conformance checks"), "{text}");
        }
        "levelhead up --yes" => assert!(text.contains("converged: 1 of 1"), "{text}"),
        "levelhead scale web=2 --yes" => assert_eq!(rented(&world), 2, "{text}"),
        "curl -s http://127.0.0.1:8080/" => assert!(text.starts_with("web-"), "{text}"),
        "levelhead exec web-1 -- hostname" => assert_eq!(text, "h2\n"),
        "levelhead logs web-0" => assert!(text.contains("web-0 listens on"), "{text}"),
        _ => {}
    });
    assert_eq!((rented(&world), world.alive().len(), rig.tunnel_ports()), (0, 0, 0));
    assert_eq!(fs::read_to_string(rig.known_hosts()).unwrap(), "");
}

#[test]
fn a_machine_is_awaited_its_key_is_pinned_and_it_is_destroyed_without_a_login() {
    let Some(rig) = Rig::start(1) else { return };
    let mut world = prepare(&rig, 1, "list_interval = \"500ms\"\nrestarts_in_place = 0\n");
    rig.set_program("nvidia-smi", "echo 0, 10, 1; echo 1, 20, 1");
    rig.stop_sshd(1);
    world.drive();
    until_true("it is rented", || world.dir().join("rented").exists() && rented(&world) == 1);
    rig.start_sshd(1);
    world.until_state("converged");
    until_true("`top` has all its GPUs", || {
        world.json(&["top"])["nodes"][0]["gpu_percent"] == 30.0
    });

    // The next lease has the same address, and the output of this one is kept.
    let first = world.pids()["web-0"];
    until_true("it has written", || world.run(&["logs", "web-0"]).out.contains("listens on"));
    crate::support::world::kill(first);
    let second = until("it is replaced", || {
        world.alive().get("web-0").filter(|it| **it != [first]).cloned()
    });
    world.until_state("converged");
    assert!(world.expect(0, &["logs", "web-0", "--previous"]).out.contains("listens on"));

    rig.change_key(1);
    until_true("the changed key is shown", || {
        world.expect(0, &["status", "FILE"]).out.contains("root@10.77.0.11:22 has changed")
    });
    assert_eq!((&world.alive()["web-0"], rented(&world)), (&second, 1));
    world.expect(0, &["down", "--yes", "FILE"]);
    assert_eq!(rented(&world), 0);
    assert_eq!(world.alive()["web-0"], second, "nothing was sent to the machine");
    crate::support::processes::kill_all(world.uuid());
}

#[test]
fn a_backup_continues_the_run_with_its_tunnels_and_pinned_key() {
    let Some(rig) = Rig::start(1) else { return };
    let mut world = prepare(&rig, 1, "list_interval = \"500ms\"\n");
    world.expect(0, &["up", "--yes"]);
    let pids = world.pids();
    world.restore_on_empty_machine();
    rig.change_key(1);

    world.drive();
    let status = until("the changed key is shown", || {
        Some(world.run(&["status"]).out).filter(|it| it.contains("has changed"))
    });
    let fix = status.split('`').find(|it| it.starts_with("levelhead journal forget")).unwrap();
    assert_eq!(world.paste(fix).code, 0);
    until_true("the service answers", || rig.get(None, "127.0.0.1:8080/").starts_with("web-0"));
    assert_eq!((world.pids(), rented(&world)), (pids, 1));
    world.expect(0, &["down", "--yes"]);
    assert_eq!((rented(&world), rig.tunnel_ports()), (0, 0));
}

#[test]
fn machine_runs_its_shutdown_command_at_its_ttl_without_a_driver() {
    let Some(rig) = Rig::start(1) else { return };
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let off = dir.path().join("off");
    let world = prepare(&rig, 1, &format!("shutdown_command = 'touch {}'\n", off.display()));
    world.expect(0, &["up", "--yes"]);
    assert!(!off.exists());
    let file = fs::read_to_string(world.dir().join("cluster.toml")).unwrap();
    world.write_raw(&file.replace("[group.web]", "[group.web]\nttl = '40s'"));
    world.expect(0, &["up", "--yes"]);
    until_true("it has shut down", || off.exists());
}

/// Replaces the guide's service with a job that ends at once, and has no results.
fn declare_job(world: &World) {
    let file = fs::read_to_string(world.dir().join("cluster.toml")).unwrap();
    let (provider, _) = file.split_once("[group.web]").unwrap();
    let job = "[group.job]\nprovider = 'mine'\nkind = 'job'\nboot.command = 'touch {data}/kept'\n\
               outputs = 'out'\n";
    world.write_raw(&format!("{provider}{job}"));
}

#[test]
fn idle_machine_is_stopped_and_exec_starts_it_again() {
    let Some(rig) = Rig::start(1) else { return };
    let mut world = prepare(&rig, 1, "stop_after = '2s'\nlist_interval = '500ms'\n");
    let power = r#"
    if call in ("stop-lease", "start-lease"):
        Path("off").touch() if call == "stop-lease" else Path("off").unlink(missing_ok=True)
        return {"ok": {}}
    if call == "inspect":"#;
    let program = PROGRAM.replace("\n    if call == \"inspect\":", power).replace(
        r#""lease": {"id""#,
        r#""lease": {"can_stop": True, "stopped": Path("off").exists(), "id""#,
    );
    fs::write(world.dir().join("exec-provider.py"), program).unwrap();
    declare_job(&world);
    world.drive();
    let off = world.dir().join("off");
    until_true("it is stopped", || off.exists());
    until_true("status says so", || world.run(&["status"]).out.contains("machine is stopped"));
    let listed = world.expect(0, &["exec", "job-0", "--", "sh", "-c", "ls $LEVELHEAD_DATA"]);
    assert!(listed.out.contains("kept"), "{}", listed.out);
    assert!(!off.exists());
    until_true("it is stopped again", || off.exists());
    world.expect(0, &["down", "--yes"]);
    assert_eq!(rented(&world), 0);
}

#[test]
fn idle_machine_that_cannot_be_stopped_is_a_problem_until_its_advice_is_followed() {
    let Some(rig) = Rig::start(1) else { return };
    let mut world = prepare(&rig, 1, "stop_after = '1s'\n");
    declare_job(&world);
    world.drive();
    let status = until("the problem is shown", || {
        Some(world.run(&["status"]).out).filter(|text| text.contains("pays for an idle machine"))
    });
    let advice = status.split('`').find(|text| text.starts_with("levelhead scale")).unwrap();
    world.expect(0, &advice.split(' ').skip(1).chain(["--yes"]).collect::<Vec<_>>());
    assert_eq!(rented(&world), 0);
}

#[test]
fn doctor_waits_for_a_machine_that_boots_for_over_a_minute() {
    let Some(rig) = Rig::start(2) else { return };
    let world = prepare(&rig, 2, "");
    rig.stop_sshd(1);
    thread::scope(|scope| {
        scope.spawn(|| {
            until_true("it is rented", || {
                world.dir().join("rented").exists() && rented(&world) == 1
            });
            thread::sleep(Duration::from_secs(65));
            rig.start_sshd(1);
        });
        follow(&world, "$ levelhead doctor --provider mine", |_, text| {
            assert!(text.contains("passed the conformance checks"), "{text}");
        });
    });
    assert_eq!(rented(&world), 0);
}
