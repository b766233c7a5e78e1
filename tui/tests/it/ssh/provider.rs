//! The `ssh` provider: applications, their files and secrets, and changes to the hosts.

use std::{
    fs,
    io::Write as _,
    os::unix::fs::{PermissionsExt as _, symlink},
    process::{Command, Stdio},
};

use super::support::Rig;
use crate::support::{
    driver_kills::{self, Found},
    world::{World, kill, until, until_true},
};

const SECRET: &str = "only-in-the-channel-4711";
const SCRIPT: &str = "#!/bin/sh\n\
    echo \"on $(hostname) page $(cat site/latest) key $KEY\"; printf '<%s>\\n' \"$@\"\n\
    exec sleep 3600\n";

pub(super) fn write_v2(world: &World, body: &str) {
    world.write_raw(&format!("run = \"it\"\nuuid = \"{}\"\n{body}", world.uuid()));
}

fn put(world: &World, name: &str, mode: u32, text: &str) {
    let path = world.dir().join(name);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(&path, text).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
}

pub(super) fn until_logged(world: &World, words: &[&str], text: &str) -> String {
    until(text, || Some(world.expect(0, words).out).filter(|out| out.contains(text)))
}

#[test]
fn an_application_moves_to_hosts_with_its_files_and_secrets() {
    let Some(mut rig) = Rig::start(2) else { return };
    fs::write(rig.home(1).join(".bashrc"), "echo Welcome; printf 'no newline'; echo oops >&2\n")
        .unwrap();
    let mut world = rig.world("");
    put(&world, "run.sh", 0o755, SCRIPT);
    put(&world, "site/page", 0o640, "one");
    put(&world, "key", 0o600, SECRET);
    symlink("page", world.dir().join("site/latest")).unwrap();
    let write = |world: &World, hosts: &[String], count: u32| {
        let body = format!(
            "[provider.own]\nkind = \"ssh\"\nhosts = {hosts:?}\n{}\
             [group.web]\ncount = {count}\nprovider = \"own\"\n[group.web.boot]\n\
             command = ['./run.sh', 'a b', '$HOME `id` \"!\\', '']\nfiles = [\"run.sh\", \"site\"]\n\
             secret_env = {{ KEY = \"file:key\" }}\nsettle = \"50ms\"\n",
            rig.options()
        );
        write_v2(world, &body);
    };
    write(&world, &[Rig::target(1)], 1);
    world.expect(0, &["up", "--yes"]);
    let first = world.pids()["web-0"];
    assert_eq!(rig.host_of(first), Some(1));
    let logs = until_logged(&world, &["logs", "web"], "<>");
    for text in ["on h1 page one", "<a b>", "<$HOME `id` \"!\\>"] {
        assert!(logs.contains(text) && !logs.contains(SECRET), "{text}: {logs}");
    }
    let mut grep = Command::new("grep");
    let found = grep.args(["-rl", "--exclude=std*", SECRET]).arg(rig.home(1)).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&found.stdout), "");

    assert_exec_passes_streams(&world);

    // A new host changes nothing for the node that runs.
    write(&world, &[Rig::target(2), Rig::target(1)], 2);
    world.expect(0, &["up", "--yes"]);
    let pids = world.pids();
    assert_eq!((pids["web-0"], rig.host_of(pids["web-1"])), (first, Some(2)));

    world.drive();
    put(&world, "site/page", 0o640, "two");
    let update = world.expect(0, &["up", "--yes"]);
    assert!(format!("{update:?}").contains("boot.files.site"), "{update:?}");
    until_logged(&world, &["logs", "web-1"], "page two");
    until_logged(&world, &["logs", "web-0", "--previous"], "page one");

    let runs_again = |world: &World, slot: &str, old: i32| {
        until_true("it runs again", || world.alive().get(slot).is_some_and(|now| now != &[old]));
    };
    let pids = world.pids();
    kill(pids["web-0"]);
    runs_again(&world, "web-0", pids["web-0"]);
    assert!(format!("{:?}", world.events()).contains("signal 9"));
    rig.reboot(rig.host_of(pids["web-1"]).unwrap());
    runs_again(&world, "web-1", pids["web-1"]);
    world.expect(0, &["down", "--yes"]);
    assert!(world.alive().is_empty());
}

#[test]
fn it_passes_the_conformance_suite_and_leaves_nothing() {
    let Some(rig) = Rig::start(2) else { return };
    let world = rig.world(&sleepers(&rig, 1, 1));
    let done = world.expect(0, &["doctor", "--provider", "own"]);
    assert!(done.out.contains("passed   stale_fence_is_refused"), "{done:?}");
    assert!(!done.out.contains("skipped") && !done.err.contains("warning"), "{done:?}");
    assert_eq!(fs::read_dir(rig.home(1).join(".levelhead/runs")).unwrap().count(), 0);
}

fn sleepers(rig: &Rig, count: u32, version: u32) -> String {
    format!(
        "{}[group.web]\ncount = {count}\nprovider = \"own\"\n[group.web.boot]\n\
         command = [\"sleep\", \"360{version}\"]\nsettle = \"20ms\"\n",
        rig.provider("own")
    )
}

#[test]
fn a_wiped_host_proves_nothing_until_it_is_confirmed() {
    let Some(mut rig) = Rig::start(1) else { return };
    let mut world = rig.world(&sleepers(&rig, 1, 1));
    world.expect(0, &["up", "--yes"]);
    world.drive();
    let before = world.pids();
    fs::rename(rig.home(1).join(".levelhead/runs"), rig.home(1).join("moved")).unwrap();
    until_true("status explains it", || {
        format!("{:?}", world.run(&["status"])).contains("provider confirm own --force")
    });
    assert_eq!(world.pids(), before);
    let refused = world.run(&["provider", "confirm", "own"]);
    assert!(refused.code != 0 && refused.err.contains("no record of them"), "{refused:?}");

    rig.reboot(1);
    world.expect(0, &["provider", "confirm", "own", "--force"]);
    until_true("the node is replaced", || world.alive().contains_key("web-0"));
    world.expect(0, &["down", "--yes"]);
}

#[test]
fn driver_kills_leave_no_node_duplicated_or_leaked() {
    let Some(rig) = Rig::start(2) else { return };
    let world = rig.world("");
    let backend = || {
        let found = |slot: &String, pid: i32| {
            let words = fs::read_to_string(format!("/proc/{pid}/cmdline")).ok()?;
            let version = words.strip_prefix("sleep\x00360")?.trim_matches('\0').parse().ok()?;
            Some(Found { slot: slot.clone(), id: pid.to_string(), version })
        };
        let alive = world.alive();
        let all = alive.iter().flat_map(|(slot, pids)| pids.iter().map(move |pid| (slot, *pid)));
        all.filter_map(|(slot, pid)| found(slot, pid)).collect()
    };
    driver_kills::sweep(&world, 4, |version| world.write(&sleepers(&rig, 4, version)), backend);
    for host in [1, 2] {
        let leases = format!("find {} -name 'owner*'", rig.home(host).display());
        until_true("no lease is left", || rig.on_host(host, &leases).is_empty());
    }
}

#[test]
fn mistakes_in_the_file_are_explained() {
    let world = World::new("");
    put(&world, "conf/key", 0o600, SECRET);
    fs::File::create(world.dir().join("big")).unwrap().set_len(3 << 30).unwrap();
    let two = r#"hosts = ["a.invalid", "b.invalid"]"#;
    let rows = [
        ("", "", "`hosts` is missing"),
        (r#"hosts = ["-oProxyCommand=x"]"#, "", "entry 1"),
        (r#"hosts = ["a.invalid:1", "a.invalid:2"]"#, "", "two hosts are named `a.invalid`"),
        (r#"hosts = [{ address = "a.invalid", capacity.memory = 4 }]"#, "", "`capacity.memory`"),
        ("hosts = [\"a.invalid\"]\ndocker.pul = 1", "", "docker.pul"),
        (two, r#"boot.files = ["nothing"]"#, "cannot read nothing"),
        (two, r#"boot.files = ["../x"]"#, "not within the directory"),
        (two, r#"boot.files = ["."]"#, "the whole directory"),
        (two, r#"boot.files = ["big"]"#, "the limit is 2 GiB"),
        (two, "boot.files = [\"conf\"]\nboot.secret_env.K = \"file:conf/key\"", "copy the secret"),
        (two, "boot.init = true", "this group has no image"),
        (two, "boot.volumes = [\"v\"]\n[volume.v]", "add `host`"),
    ];
    for (options, group, expected) in rows {
        let body = format!(
            "[provider.own]\nkind = \"ssh\"\n{options}\n\
             [group.web]\nprovider = \"own\"\nboot.command = [\"true\"]\n{group}\n"
        );
        write_v2(&world, &body);
        let done = world.run(&["validate"]);
        assert!(done.code != 0 && done.err.contains(expected), "{expected}: {done:?}");
    }
}

fn assert_exec_passes_streams(world: &World) {
    let script = "wc -c; stat -c %a site/page; hostname >&2; exit 7";
    let mut exec = world.command(&["exec", "web-0", "--", "sh", "-c", script]);
    exec.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut exec = exec.spawn().unwrap();
    exec.stdin.take().unwrap().write_all(&vec![b'x'; 3_000_000]).unwrap();
    let done = exec.wait_with_output().unwrap();
    assert_eq!(
        (done.status.code(), &done.stdout[..]),
        (Some(7), &b"3000000\n640\n"[..]),
        "{done:?}"
    );
    assert_eq!(done.stderr, b"h1\n");
}
