//! GPUs of real processes, with a stand-in for `nvidia-smi`.

use std::{fs, os::unix::fs::PermissionsExt as _};

use crate::{
    cli::services::support::{UP, write_v2},
    ssh::support::Rig,
    support::world::{World, until_true},
};

const TWO_GPUS: &str = "echo '0, 10, 1024'; echo '1, 85, 2048'";
const SLEEPER: &str = "shape.gpus = 1\nboot.command = 'sleep 600'\nboot.settle = '50ms'\n";

fn local(nvidia_smi: &str) -> World {
    let mut world = World::new("");
    let program = world.dir().join("nvidia-smi");
    fs::write(&program, format!("#!/bin/sh\n{nvidia_smi}\n")).unwrap();
    fs::set_permissions(program, fs::Permissions::from_mode(0o755)).unwrap();
    set_shell(&mut world, None);
    world
}

/// Gives the next commands the stand-in, and this value of `CUDA_VISIBLE_DEVICES`.
fn set_shell(world: &mut World, visible: Option<&str>) {
    let mut words = vec!["env".into(), format!("PATH={}:/usr/bin:/bin", world.dir().display())];
    words.extend(visible.map(|devices| format!("CUDA_VISIBLE_DEVICES={devices}")));
    world.run_under(words);
}

/// The devices of each workload, in the order of the slots.
fn devices(world: &World) -> Vec<String> {
    let of = |pid| {
        let all = fs::read_to_string(format!("/proc/{pid}/environ")).unwrap();
        all.split('\0')
            .find_map(|entry| entry.strip_prefix("CUDA_VISIBLE_DEVICES="))
            .unwrap()
            .to_owned()
    };
    world.pids().into_values().map(of).collect()
}

#[test]
fn processes_get_their_own_devices_through_an_update_and_top_measures_them() {
    let world = local(TWO_GPUS);
    let server = SLEEPER.replace("sleep 600", "{levelhead} node --port {port}");
    let service = "boot.ports = ['http']\npolicy.probes.readiness.http = '/'\n[service.web]\n";
    for version in [1, 2] {
        write_v2(
            &world,
            &format!("[group.web]\ncount = 2\nboot.env.V = '{version}'\n{server}{service}"),
        );
        let plan = world.json(&["plan"]);
        world.expect(0, &["up", "--confirm", plan["hash"].as_str().unwrap()]);
        assert_eq!(devices(&world), ["0", "1"]);
    }
    assert_eq!(world.status()["drift"], serde_json::json!([]));
    let top = world.expect(0, &["top"]).out;
    for figures in ["GPU     VRAM", "95.0%     3.0G", "85.0%     2.0G"] {
        assert!(top.contains(figures), "{top}");
    }
    let refused = world.run(&["scale", "web=3", "--yes"]);
    assert!(
        refused.code != 0 && refused.err.contains("0 of 2 free; used by web-0, web-1"),
        "{refused:?}"
    );
}

#[test]
fn the_shell_limits_the_devices_also_for_a_driver_that_runs_already() {
    let mut world = local("for n in 0 1 2; do echo \"$n, 0, 3, 24000, GPU-a$n\"; done");
    let plain = "[group.a]\nboot.command = 'sleep 600'\nboot.settle = '50ms'\n";
    set_shell(&mut world, Some("2"));
    write_v2(&world, &format!("{plain}[group.b]\n{SLEEPER}"));
    world.expect(0, &["up", "-d", "--yes"]);
    assert_eq!(devices(&world), ["2", "2"]);

    write_v2(&world, &format!("{plain}[group.b]\ncount = 2\n{SLEEPER}"));
    set_shell(&mut world, Some(""));
    let refused = world.run(&["up", "-d", "--yes"]);
    assert!(refused.code == 71 && refused.err.contains("CUDA_VISIBLE_DEVICES"), "{refused:?}");

    set_shell(&mut world, Some("GPU-a1,GPU-a2"));
    world.expect(0, &["up", "-d", "--yes"]);
    assert_eq!(devices(&world), ["2", "2", "1"]);
    world.expect(0, &["down", "--yes"]);
}

#[test]
fn a_retry_leaves_a_device_that_another_program_has_filled() {
    let world = local("cat \"$(dirname \"$0\")/usage\"");
    fs::write(world.dir().join("usage"), "0, 0, 3\n1, 99, 23900\n").unwrap();
    let script = "printenv CUDA_VISIBLE_DEVICES >>log\n\
                  printf '0, 99, 23900\\n1, 50, 2000\\n' >usage; test $CUDA_VISIBLE_DEVICES = 1";
    fs::write(world.dir().join("train.sh"), script).unwrap();
    write_v2(
        &world,
        "[group.job]\nkind = 'job'\nshape.gpus = 1\nboot.command = 'sh train.sh'\n\
         policy.restart = { attempts = 2, initial = '10ms' }",
    );

    world.expect(0, UP);
    assert_eq!(fs::read_to_string(world.dir().join("log")).unwrap(), "0\n1\n");
}

#[test]
fn a_job_waits_until_another_program_has_left_its_device() {
    let mut world = local("cat \"$(dirname \"$0\")/usage\"");
    let usage = world.dir().join("usage");
    fs::write(&usage, "0, 99, 20000, 24000\n").unwrap();
    write_v2(&world, "[group.job]\nkind = 'job'\nshape.gpus = 1\nboot.command = 'touch ran'");
    world.drive();
    until_true("it waits", || world.run(&["status"]).out.contains("other programs use over half"));
    assert!(!world.dir().join("ran").exists());

    fs::write(&usage, "0, 0, 3, 24000\n").unwrap();
    until_true("it runs", || world.dir().join("ran").exists());
    world.expect(0, &["down", "--yes"]);
}

#[test]
fn jobs_take_turns_on_a_listed_device_when_nvidia_smi_fails() {
    let world = local("echo 'no kernel module' >&2; exit 9");
    let groups = format!(
        "[group.app]\nafter.job = 'completed'\n{SLEEPER}\
         [group.job]\nkind = 'job'\ncount = 2\nshape.gpus = 1\n\
         boot.command = ['sh', '-c', '(printenv CUDA_VISIBLE_DEVICES; sleep .2; echo end) >> log']"
    );
    write_v2(&world, &groups);
    let refused = world.run(UP);
    assert!(refused.code != 0 && refused.err.contains("no kernel module"), "{refused:?}");
    write_v2(&world, &format!("[provider.process]\ngpus = [3]\n{groups}"));
    world.expect(0, UP);
    assert_eq!(fs::read_to_string(world.dir().join("log")).unwrap(), "3\nend\n3\nend\n");
    assert_eq!(devices(&world), ["3"]);
}

#[test]
fn hosts_are_asked_for_their_devices_unless_the_file_lists_them() {
    let Some(rig) = Rig::start(2) else { return };
    rig.set_program("nvidia-smi", TWO_GPUS);
    let (world, [first, second]) = (rig.world(""), [1, 2].map(Rig::target));
    let hosts = format!("hosts = [{{ address = '{first}', gpus = [7] }}, '{second}']");
    let provider = format!("[provider.own]\nkind = 'ssh'\n{hosts}\n{}", rig.options());
    write_v2(&world, &format!("{provider}[group.web]\nprovider = 'own'\ncount = 3\n{SLEEPER}"));
    world.expect(0, &["up", "-d", "--yes"]);
    assert_eq!(devices(&world), ["7", "0", "1"]);
    until_true("`top` has the memory of device 1", || {
        world.json(&["top"])["nodes"][2]["gpu_memory_bytes"] == 2_u64 << 30
    });
    world.expect(0, &["down", "--yes"]);
}

#[test]
fn groups_that_start_together_take_turns_on_the_devices() {
    let job = |name: &str, count: u32| {
        format!(
            "[group.{name}]\nkind = 'job'\ncount = {count}\ntogether = true\nshape.gpus = 1\nboot.command = ['true']\n"
        )
    };
    let provider = "[provider.process]\nkind = 'process'\ngpus = [0, 1, 2]\n";
    let world = World::new(&format!("{provider}{}", job("a", 4)));
    let done = world.run(&["up", "--yes"]);
    assert!(done.code != 0 && done.err.contains("0 of 3 free"), "{done:?}");
    world.write(&format!("{provider}{}{}", job("a", 2), job("b", 2)));
    world.expect(0, &["up", "--yes"]);
}

#[test]
fn a_job_fails_once_its_gpu_has_been_idle_for_its_limit() {
    let world = local("echo '0, 0, 1024'");
    let keys = "kind = 'job'\nidle_limit = '2s'\npolicy.restart.attempts = 1\n";
    write_v2(&world, &format!("[group.train]\n{keys}{SLEEPER}"));
    let held = world.expect(72, UP);
    assert!(held.err.contains("idle for its idle_limit of 2s"), "{held:?}");
}

#[test]
fn trials_take_turns_when_they_are_new_and_when_they_are_repeated() {
    let world = World::new("");
    let dir = world.dir().display().to_string();
    world.write(&format!(
        "[group.a]\nkind = 'job'\ncount = 3\nat_once = 1\npolicy.restart.attempts = 1\n\
         boot.command = ['sh', '-c', 'cd {dir} && mkdir turn && sleep 0.2 && echo {{index}} >>order && rmdir turn']\n",
    ));
    world.expect(0, &["up", "--yes"]);
    world.expect(0, &["run", "a", "--yes"]);
    let order = std::fs::read_to_string(world.dir().join("order")).unwrap();
    assert!(order.starts_with("0\n1\n2\n") && order.lines().count() == 6, "{order}");
}
