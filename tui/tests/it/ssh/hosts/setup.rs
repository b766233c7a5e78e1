//! The survey of a server, in `host setup` and before a build.

use std::{fs, os::unix::fs::PermissionsExt as _, path::Path};

use crate::{
    cli::releases::put,
    skip,
    ssh::{provider::write_v2, support::Rig},
};

#[test]
fn another_runtime_version_is_a_warning_until_the_groups_path_has_the_right_one() {
    let Some(rig) = Rig::start(1) else { return };
    let world = rig.world("");
    let write = |more: &str| {
        let group = "provider = 'own'\nboot.source = 'app'\nboot.command = 'sleep 600'\n\
            boot.install = { command = ['sh', '-c', 'node >built'], inputs = ['lock'], creates = ['built'] }\n\
            boot.settle = '50ms'\npolicy.update.observation = '0s'";
        write_v2(&world, &format!("{}[group.web]\n{group}\n{more}", rig.provider("own")));
    };
    let up = || world.expect(0, &["up", "--yes"]).err;
    rig.set_program("node", "echo $1 >>~/calls; echo v18.19.0");
    put(&world, "app/.nvmrc", "22");
    put(&world, "app/lock", "");
    write("");
    let warning = "app/.nvmrc asks for Node 22, but the server has 18.19.0 for `web`";
    for said in [world.expect(0, &["host", "setup"]).err, up()] {
        assert!(said.contains(warning), "{said}");
    }

    // An ordinary deploy does not ask the server.
    fs::remove_file(rig.home(1).join("calls")).unwrap();
    put(&world, "app/code", "2");
    assert!(!up().contains("asks for") && !rig.home(1).join("calls").exists());
    put(&world, "app/.nvmrc", "24");
    assert!(up().contains("asks for Node 24"));

    let node = rig.home(1).join("node");
    fs::write(&node, "#!/bin/sh\necho v24.1.0").unwrap();
    fs::set_permissions(node, fs::Permissions::from_mode(0o755)).unwrap();
    write(&format!("boot.env.PATH = '{}:/usr/bin:/bin'", rig.home(1).display()));
    assert!(!up().contains("asks for"));
    assert_eq!(world.expect(0, &["exec", "web-0", "--", "cat", "built"]).out, "v24.1.0\n");
}

#[test]
fn host_setup_waits_for_apt_and_opens_ufw_only_after_a_confirmation() {
    if !Path::new("/etc/debian_version").exists() {
        return skip::because("needs Debian or Ubuntu");
    }
    let Some(rig) = Rig::start(2) else { return };
    let world = rig.world("");
    rig.in_mounts_of_sshd(
        1,
        "set -e; mount -t tmpfs none /mnt; mkdir /mnt/upper /mnt/work
         mount -t overlay none -o lowerdir=/etc,upperdir=/mnt/upper,workdir=/mnt/work /etc
         mkdir -p /etc/ufw; echo ENABLED=yes >/etc/ufw/ufw.conf; : >/etc/ufw/user.rules
         echo DEFAULT_INPUT_POLICY=DROP >/etc/default/ufw",
    );
    let rule = "case $2 in proto) set tcp $9 $5 ;; *) set tcp ${2%/tcp} 0.0.0.0/0 ;; esac
        echo \"### tuple ### allow $1 $2 0.0.0.0/0 any $3 in\" | tee -a ~/rules >>/etc/ufw/user.rules";
    rig.set_program("ufw", rule);
    rig.set_program("dpkg", "true");
    rig.set_program("dpkg-query", "[ -e ~/installed ] && echo install ok installed");
    let apt = "[ -e ~/tried ] || { touch ~/tried; echo 'E: Could not get lock' >&2; exit 100; }
        touch ~/installed";
    rig.set_program("apt-get", apt);
    fs::write(rig.home(2).join("installed"), "").unwrap();
    let site = format!(
        "packages = ['some-tool']\n[ingress]\nhosts = ['{}']\n[service.web]\ndomains = ['a.localhost']\n\
         [group.web]\nprovider = 'own'\nboot.command = 'sleep 600'\nboot.ports = ['http']",
        Rig::address(1)
    );
    write_v2(&world, &(rig.provider("own") + &site));

    let said = world.expect(0, &["host", "setup", "--dry-run"]).err;
    assert!(said.contains("may block port 80, port 443, port 7437 for 10.77.0.12\n"), "{said}");
    assert!(!rig.home(1).join("rules").exists());

    let said = world.expect(0, &["host", "setup", "--yes"]).err;
    assert!(said.contains("for another package manager: Could not get lock"), "{said}");
    world.expect(0, &["host", "setup"]);
    assert_eq!(fs::read_to_string(rig.home(1).join("rules")).unwrap().lines().count(), 3);
}
