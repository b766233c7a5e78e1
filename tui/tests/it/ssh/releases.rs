//! Releases on SSH hosts: snapshots, setups and built images.

use std::{fs, process::Command};

use super::{provider::write_v2, support::Rig};
use crate::{
    cli::releases::put,
    support::world::{World, until_true},
};

/// The bytes that host 1 has received on all its links.
fn received(rig: &Rig) -> u64 {
    let sum = "awk 'NR > 2 && $1 != \"lo:\" { n += $2 } END { print n }' /proc/net/dev";
    rig.on_host(1, sum).trim().parse().unwrap()
}

/// Writes 2 MB that cannot be compressed.
fn put_large(world: &World, name: &str) {
    let random = (0..125_000).flat_map(|_| uuid::Uuid::new_v4().into_bytes());
    fs::write(world.dir().join(name), random.collect::<Vec<_>>()).unwrap();
}

#[test]
fn hosts_get_only_new_content_and_keep_earlier_releases() {
    let Some(rig) = Rig::start(2) else { return };
    let world = rig.world("");
    let write = |count: u32| {
        let group = "provider = 'own'\nboot.source = 'app'\nboot.setup = 'sh setup.sh'\n\
             boot.command = 'sleep 600'\nboot.settle = '50ms'\npolicy.update.observation = '0s'";
        write_v2(&world, &format!("{}[group.web]\ncount = {count}\n{group}", rig.provider("own")));
    };
    let setup = "echo on $(hostname); echo x >> ~/setups; test $(hostname)$(cat version) != h2bad";
    let version = |slot| world.expect(0, &["exec", slot, "--", "cat", "version"]).out;
    let setups = || [1, 2].map(|host| fs::read_to_string(rig.home(host).join("setups")).unwrap());
    write(1);
    put(&world, "app/setup.sh", setup);
    put(&world, "app/version", "1");
    put_large(&world, "app/large");
    world.expect(0, &["up", "--yes"]);
    assert!(world.expect(0, &["logs", "web"]).out.contains("on h1"));

    // A host that gets its first node later is sent the release, not the working copy.
    put(&world, "app/version", "bad");
    world.expect(0, &["scale", "web=3", "--yes"]);
    assert_eq!((version("web-1"), setups()), ("1".into(), ["x\n".into(), "x\n".into()]));
    let pids = world.pids();
    let failed = world.expect(71, &["up", "--yes"]);
    assert!(failed.err.contains("cannot deploy web on host"), "{failed:?}");
    assert_eq!(world.pids(), pids);

    put(&world, "app/version", "2");
    let before = received(&rig);
    world.expect(0, &["up", "--yes"]);
    assert!(received(&rig) - before < 1_000_000);
    assert_eq!([version("web-0"), version("web-1")], ["2", "2"]);
    let done = setups();
    fs::remove_dir_all(world.state().join("code")).unwrap();
    world.expect(0, &["rollback", "--yes"]);
    assert_eq!(
        ([version("web-0"), version("web-1")], setups()),
        (["1", "1"].map(Into::into), done)
    );

    world.expect(0, &["exec", "web-1", "--", "sh", "-c", "mkdir media; echo photo > media/a"]);
    let volume = format!(
        "group.web.boot.volumes = ['files:media']\nvolume.files = {{ access = 'shared', host = '{}' }}",
        Rig::address(1)
    );
    put(&world, "volume.toml", &volume);
    let refused = world.expect(71, &["plan", "--overlay", "volume.toml"]).err;
    assert!(refused.contains("does not get the copy of web-1"), "{refused}");
    world.expect(0, &["down", "--yes"]);
}

#[cfg(feature = "docker")]
#[test]
fn a_host_gets_the_new_layers_of_a_built_image_without_a_registry() {
    use crate::docker::builds::{Builds, write_project};
    let Some(rig) = Rig::start(1) else { return };
    let world = rig.world("");
    let Some(_builds) = Builds::of(&world) else { return };
    let engine = super::containers::start_engine(&rig, "");
    let write = |more: &str| {
        let group = "[group.web]\nprovider = 'own'\nshape.build = 'app'\nboot.settle = '50ms'\n\
                     boot.stop_grace = '100ms'\npolicy.update.observation = '0s'\n";
        write_v2(
            &world,
            &format!("{}docker.host = '{engine}'\n{group}{more}", rig.provider("own")),
        );
    };
    let version = || world.expect(0, &["exec", "web", "--", "/busybox", "cat", "/version"]).out;
    write("");
    write_project(&world, "1");
    put_large(&world, "app/large");
    world.expect(0, &["up", "--yes"]);
    assert_eq!(version(), "1");

    write_project(&world, "2");
    let before = received(&rig);
    world.expect(0, &["up", "--yes"]);
    assert!(received(&rig) - before < 1_000_000);
    assert_eq!(version(), "2");
    world.expect(0, &["rollback", "--yes"]);
    assert_eq!(version(), "1");

    let id = Builds::foreign_base(&world);
    put(&world, "app/Dockerfile", &format!("FROM {id}\n"));
    let attempt = world.status()["nodes"][0]["attempt"].clone();
    let refused = world.expect(71, &["up", "--yes"]);
    assert!(refused.err.contains("built for linux/s390x"), "{refused:?}");
    assert_eq!(world.status()["nodes"][0]["attempt"], attempt);
    world.expect(0, &["down", "--yes"]);
}

/// Starts a current Docker Engine on `host`, which ends with the rig. Returns its folder.
fn start_current_engine(rig: &Rig, host: usize, has_containerd_store: bool) -> String {
    let project = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
    let found =
        Command::new(format!("{project}/xtask/tools.sh")).args(["path", "docker-current"]).output();
    let root = String::from_utf8(found.unwrap().stdout).unwrap();
    assert!(!root.is_empty(), "run `xtask/tools.sh install`");
    let dir = format!("{}/engine-{host}", rig.dir().display());
    rig.on_host(host, &format!(
        "unshare --mount --pid --fork --kill-child --mount-proc \
         sh {project}/tui/tests/it/ssh/current_engine.sh {} {dir} {has_containerd_store} >{dir}.log 2>&1 &",
        root.trim()
    ));
    until_true("the engine listens", || {
        fs::read_to_string(format!("{dir}.log")).is_ok_and(|log| log.contains("API listen on"))
    });
    dir
}

#[test]
fn a_current_engine_builds_and_receives_images_with_either_store() {
    let Some(rig) = Rig::start(2) else { return };
    let engines = [start_current_engine(&rig, 1, true), start_current_engine(&rig, 2, false)];
    for (host, [server, other]) in
        [(1, [&engines[0], &engines[1]]), (2, [&engines[1], &engines[0]])]
    {
        let world = rig.world("");
        write_v2(
            &world,
            &format!(
                "[provider.own]\nkind = 'ssh'\nhosts = ['{}']\n{}docker.host = 'unix://{server}/d.sock'\n\
             [group.web]\nprovider = 'own'\nshape.build = 'app'\nboot.settle = '50ms'\n\
             boot.stop_signal = 'KILL'\npolicy.update.observation = '0s'\n",
                Rig::target(host),
                rig.options()
            ),
        );
        let up = |builder: &str| {
            let mut up = world.command(&["up", "--yes"]);
            up.env("DOCKER_HOST", format!("unix://{builder}/d.sock"))
                .env("DOCKER_CONFIG", format!("{builder}/config"));
            let output = up.output().unwrap();
            assert!(output.status.success(), "{output:?}");
            String::from_utf8(output.stderr).unwrap()
        };
        // Both engines have the bottom layer, but each stores it in its own form.
        crate::docker::builds::write_project(&world, "1");
        up(server);
        assert!(up(server).contains("No changes"));
        rig.on_host(host, &format!(
            "export DOCKER_HOST=unix://{server}/d.sock; docker tag $(docker images -q 'levelhead.invalid/{}') base:{host}
             docker save base:{host} | docker -H unix://{other}/d.sock load", world.uuid()
        ));
        put(&world, "app/Dockerfile", &format!("FROM base:{host}\nCOPY version /\n"));
        put(&world, "app/version", "2");
        up(other);
        assert_eq!(world.expect(0, &["exec", "web", "--", "/busybox", "cat", "/version"]).out, "2");
        world.expect(0, &["down", "--yes"]);
    }
}

#[test]
fn a_setup_that_fills_the_disk_says_so() {
    let Some(rig) = Rig::start(1) else { return };
    let world = rig.world("");
    put(&world, "app/setup.sh", "head -c 200000000 /dev/zero > large");
    write_v2(
        &world,
        "[group.web]\nboot.source = 'app'\nboot.setup = 'sh setup.sh'\nboot.command = 'sleep 600'",
    );
    let script = "mkdir -m 700 small small/providers; mount -t tmpfs -o size=4m,mode=700 none small/providers
                  \"$0\" up --yes --state-dir small \"$1\"";
    let mut up = rig.in_hub("unshare");
    up.args(["--mount", "sh", "-ec", script, env!("CARGO_BIN_EXE_levelhead")]).arg(world.file());
    let output = up.current_dir(world.dir()).output().unwrap();
    assert!(
        String::from_utf8_lossy(&output.stderr).contains("is full, and `boot.setup`"),
        "{output:?}"
    );
}
