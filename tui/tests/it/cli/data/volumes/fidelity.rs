//! Copies keep holes and attributes, or say what they lose, and a restore asks on a terminal.

use std::{
    fs::{self, File},
    io::{Read as _, Write as _},
    os::unix::net::UnixListener,
    process::Command,
};

use super::support::{directory, fill_with_attributes, idlers, run, snapshot_names, tree};
use crate::support::world::{World, code, ended, until_true};

/// The volume `data` is swapped, and `outside` is rewritten in place.
fn world() -> World {
    let world = World::new(&format!(
        "[volume.data]\n[volume.outside]\nname = 'outside'\nexternal = true\n{}",
        idlers(0)
    ));
    fs::create_dir(world.dir().join("outside")).unwrap();
    run(&world, 0, "up --yes");
    world
}

#[test]
fn holes_attributes_acls_and_capabilities_survive() {
    let world = world();
    let dir = directory(&world, "data");
    fill_with_attributes(&dir);
    let content = tree(&dir);
    assert_eq!(run(&world, 0, "volume backup data all.tar").err, "");
    assert!(fs::metadata(world.dir().join("all.tar")).unwrap().len() < 1 << 20);
    // The second time, the default ACL of the first must not reach the new files.
    for name in ["data", "outside", "outside"] {
        let done = run(&world, 0, &format!("volume restore {name} all.tar"));
        assert!(!done.err.contains("warning"), "{done:?}");
        assert_eq!(tree(&directory(&world, name)), content, "{name}");
    }

    let mut tar = Command::new("tar");
    tar.args(["-x", "-p", "--xattrs", "--xattrs-include=*", "-f", "all.tar"]);
    assert!(tar.current_dir(world.dir()).status().unwrap().success());
    assert_eq!(tree(&world.dir().join("data")), content, "GNU tar reads the archive");
}

#[test]
fn what_is_not_kept_is_listed() {
    let world = world();
    let (dir, outside) = (directory(&world, "data"), world.dir().join("outside"));
    fill_with_attributes(&dir);
    // The path of the volume may be too long for a socket.
    drop(UnixListener::bind(outside.join("socket")).unwrap());
    let saved = world.json(&["volume", "snapshot", "outside"]);
    assert_eq!(saved["not_kept"][0]["paths"][0], "socket", "{saved}");

    run(&world, 0, "volume backup data all.tar");
    // This file system has no extended attributes.
    let script = "mount -t ramfs none outside && exec \"$@\"";
    let prefix = ["unshare", "--mount", "sh", "-c", script, "sh"];
    let mut probe = Command::new(prefix[0]);
    probe.args(&prefix[1..]).arg("true").current_dir(world.dir());
    if !probe.output().is_ok_and(|output| output.status.success()) {
        return crate::skip::because("needs permission to mount a ramfs");
    }
    let mut world = world;
    world.run_under(prefix.map(str::to_owned).to_vec());
    let done = run(&world, 0, "volume restore outside all.tar");
    for line in ["extended attributes: hole", "ACLs: ., shared, tool", "capabilities: tool"] {
        assert!(done.err.contains(line), "{done:?}");
    }
}

#[test]
fn a_restore_on_a_terminal_shows_its_plan_and_asks() {
    let world = world();
    let row = directory(&world, "data").join("row");
    run(&world, 0, "volume snapshot data empty");
    fs::write(&row, "").unwrap();
    for (answer, exit) in [("\n", 71), ("yes\n", 0)] {
        assert!(row.exists() && snapshot_names(&world, "data").len() == 1);
        let (master, peer) = executor_os::pipes::terminal().unwrap();
        let mut master = File::from(master);
        rustix::io::ioctl_fionbio(&master, true).unwrap();
        let peer = peer.file;
        let mut command = world.command(&["volume", "restore", "data", "empty"]);
        let mut child = command.stdin(peer.try_clone().unwrap()).stderr(peer).spawn().unwrap();
        let mut screen = Vec::new();
        until_true("it asks", || {
            drop(master.read_to_end(&mut screen));
            String::from_utf8_lossy(&screen).contains("Type yes")
        });
        assert!(String::from_utf8_lossy(&screen).contains("Plan: restore volume `data`"));
        master.write_all(answer.as_bytes()).unwrap();
        assert_eq!(code(ended(&mut child)), exit);
    }
    assert!(!row.exists());
}
