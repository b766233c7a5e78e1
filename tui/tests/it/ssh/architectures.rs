//! Hosts that report another architecture. `cargo xtask arm` has a real one.

use std::{env::consts::ARCH, fs, path::PathBuf};

use super::support::Rig;
use crate::support::world::{World, servers};

/// Its name in `uname -m`, its platform and its number in ELF.
const FOREIGN: (&str, &str, u8) = if cfg!(target_arch = "aarch64") {
    ("x86_64", "linux/amd64", 62)
} else {
    ("aarch64", "linux/arm64", 183)
};

/// Makes the second host foreign, and installs the program alone. Returns the place of the other binary.
fn mix(rig: &Rig, world: &mut World) -> PathBuf {
    let (machine, ..) = FOREIGN;
    let second = rig.home(2);
    let second = second.display();
    rig.set_program(
        "uname",
        &format!("test $HOME = {second} && echo Linux {machine} || echo Linux {ARCH}"),
    );
    for folder in ["bin", "libexec/levelhead"] {
        fs::create_dir_all(world.dir().join(folder)).unwrap();
    }
    let bin = world.dir().join("bin");
    fs::copy(env!("CARGO_BIN_EXE_levelhead"), bin.join("levelhead")).unwrap();
    let script = format!("PATH={}:$PATH exec levelhead \"$@\"", bin.display());
    world.run_under([rig.prefix(None), vec!["sh".into(), "-c".into(), script]].concat());
    world.dir().join(format!("libexec/levelhead/linux-{machine}"))
}

/// The start of a foreign binary.
fn header(stamp: &str) -> Vec<u8> {
    let (.., number) = FOREIGN;
    [b"\x7fELF".as_slice(), &[0; 14], &[number, 0], stamp.as_bytes()].concat()
}

#[test]
fn a_deploy_is_refused_with_the_command_that_builds_the_missing_binary() {
    let Some(rig) = Rig::start(2) else { return };
    let mut world = rig.world(&format!("{}{}", rig.provider("own"), servers("web", 1)));
    let binary = mix(&rig, &mut world);
    world.expect(0, &["plan", "--offline"]);
    let command = format!("next: cargo xtask dist --hosts {}\n", world.dir().display());
    let refused = world.expect(71, &["up", "--yes"]);
    assert!(refused.err.contains("is missing") && refused.err.contains(&command), "{refused:?}");
    fs::write(&binary, header("levelhead-source:0000000000000000;")).unwrap();
    let refused = world.expect(71, &["plan"]);
    assert!(refused.err.contains("other source code"), "{refused:?}");
    assert!(world.alive().is_empty());

    // The host is replaced by one of this architecture.
    rig.set_program("uname", &format!("echo Linux {ARCH}"));
    world.expect(0, &["plan"]);
}

#[test]
fn an_installed_driver_gets_a_binary_that_was_added_later() {
    let Some(rig) = Rig::start(2) else { return };
    let config = rig.options();
    let server = Rig::target(1);
    let mut world = rig.world(&format!(
        "[driver]\nhost = '{server}'\n[provider.own]\nkind = 'ssh'\nhosts = ['{server}']\n{config}\
         [group.web]\nprovider = 'own'\ncount = 1\nboot.command = ['sleep', '600']\n"
    ));
    let binary = mix(&rig, &mut world);
    let home = rig.home(1).join(".levelhead");
    let home = home.display();
    // The rig's link would lead the server to another folder.
    let program = env!("CARGO_BIN_EXE_levelhead");
    rig.on_host(1, &format!("cp --remove-destination {program} {home}/bin/*/levelhead"));
    world.expect(0, &["up", "-d", "--yes"]);
    fs::write(&binary, header(env!("LEVELHEAD_STAMP"))).unwrap();
    world.expect(0, &["up", "-d", "--yes"]);
    let copy = rig.on_host(1, &format!("find {home}/drivers -name 'linux-*'"));
    assert_eq!(fs::read(copy.trim()).unwrap(), fs::read(binary).unwrap());
    world.expect(0, &["down", "--yes"]);
}

#[cfg(feature = "docker")]
#[test]
fn an_image_is_built_for_the_hosts_that_its_group_may_use() {
    let Some(rig) = Rig::start(2) else { return };
    let mut world = rig.world("");
    fs::write(mix(&rig, &mut world), header(env!("LEVELHEAD_STAMP"))).unwrap();
    rig.set_program("docker", "echo \"docker $*\"; exit 1");
    fs::rename(rig.dir().join("bin/docker"), world.dir().join("bin/docker")).unwrap();
    fs::create_dir(world.dir().join("app")).unwrap();
    fs::write(world.dir().join("app/Dockerfile"), "FROM scratch\n").unwrap();
    let plan = |setting: &str| {
        let group = "[group.web]\nprovider = 'own'\ncount = 1\nshape.build = 'app'\nboot.command = ['/app']";
        world.write(&format!("{}{group}\n{setting}\n", rig.provider("own")));
        world.run(&["plan"]).err
    };
    let only = |host| format!("placement.require.host = [\"{}\"]", Rig::address(host));
    let mixed = plan("");
    assert!(mixed.contains(&only(2)) && !mixed.contains("docker build"), "{mixed}");
    let (_, platform, _) = FOREIGN;
    let foreign = plan(&only(2));
    assert!(foreign.contains(&format!("--platform={platform}")), "{foreign}");
    let native = plan(&only(1));
    assert!(native.contains("docker build") && !native.contains("--platform"), "{native}");
    let named = plan("shape.platform = 'linux/s390x'");
    assert!(named.contains("--platform=linux/s390x"), "{named}");
}
