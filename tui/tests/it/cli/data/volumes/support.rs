//! Helpers for the tests of volumes.

use std::{
    fs::{self, Permissions},
    os::unix::fs::{FileExt as _, MetadataExt as _, PermissionsExt as _, lchown, symlink},
    path::{Path, PathBuf},
};

use rustix::fs::{XattrFlags, lgetxattr, setxattr};
use serde_json::Value;

use crate::support::world::{Done, World};

/// Runs a command line in the run's directory, and asserts its exit code.
pub(crate) fn run(world: &World, code: i32, line: &str) -> Done {
    world.expect(code, &line.split(' ').collect::<Vec<_>>())
}

/// The row of a volume in `volume list`.
pub(crate) fn listed(world: &World, name: &str) -> Value {
    let all = world.json(&["volume", "list"]);
    let row = all["volumes"].as_array().unwrap().iter().find(|row| row["name"] == name);
    row.cloned().unwrap_or_default()
}

pub(crate) fn directory(world: &World, name: &str) -> PathBuf {
    listed(world, name)["location"].as_str().unwrap().into()
}

pub(crate) fn snapshot_names(world: &World, name: &str) -> Vec<String> {
    let name_of = |snapshot: &Value| snapshot["name"].as_str().unwrap().to_owned();
    listed(world, name)["snapshots"].as_array().unwrap().iter().map(name_of).collect()
}

/// A group of processes that mount `data` and do nothing.
pub(crate) fn idlers(count: u32) -> String {
    format!(
        "[group.db]\ncount = {count}\nboot.command = ['sleep', '3600']\nboot.settle = '50ms'\n\
         boot.volumes = ['data']\nboot.workdir = '{{volume:data}}'\n"
    )
}

/// Fills `dir` with every kind of entry that a copy must keep.
pub(crate) fn fill_with_everything(dir: &Path) {
    let long = dir.join("d".repeat(120));
    fs::create_dir_all(long.join("empty")).unwrap();
    fs::write(long.join("näme with\nnewline"), vec![7; 70_000]).unwrap();
    fs::write(dir.join("script"), "#!/bin/sh\n").unwrap();
    fs::set_permissions(dir.join("script"), Permissions::from_mode(0o751)).unwrap();
    fs::hard_link(dir.join("script"), long.join("hard")).unwrap();
    symlink("../../outside/./file", dir.join("relative")).unwrap();
    symlink(format!("/{}", "t".repeat(150)), dir.join("absolute")).unwrap();
    if rustix::process::geteuid().is_root() {
        lchown(&long, Some(1234), Some(4321)).unwrap();
        lchown(dir.join("relative"), Some(3_000_000), Some(5)).unwrap();
    }
}

/// One line for each entry below `dir`, with its attributes and content.
pub(crate) fn tree(dir: &Path) -> Vec<String> {
    let mut lines = Vec::new();
    for entry in fs::read_dir(dir).unwrap().map(Result::unwrap) {
        let (path, facts) = (entry.path(), entry.metadata().unwrap());
        let name = entry.file_name().into_string().unwrap();
        let content = if facts.is_dir() {
            lines.extend(tree(&path).iter().map(|line| format!("{name}/{line}")));
            String::new()
        } else if facts.is_symlink() {
            fs::read_link(&path).unwrap().display().to_string()
        } else {
            let sum: u64 = fs::read(&path).unwrap().into_iter().map(u64::from).sum();
            format!("{} {sum} {} {}", facts.len(), facts.nlink(), facts.mtime())
        };
        let content = format!("{content} {}", properties(&path));
        lines.push(format!("{name} {:o} {}:{} {content}", facts.mode(), facts.uid(), facts.gid()));
    }
    lines.sort();
    lines
}

const ATTRIBUTES: [&str; 4] =
    ["user.a=b%25", "system.posix_acl_access", "system.posix_acl_default", "security.capability"];

/// Adds sparse files, extended attributes, ACLs and, for root, a capability.
pub(crate) fn fill_with_attributes(dir: &Path) {
    let set = |name: &str, attribute: &str, value: &[u8]| {
        setxattr(dir.join(name), attribute, value, XattrFlags::empty()).unwrap();
    };
    let sparse = fs::File::create(dir.join("s".repeat(120))).unwrap();
    sparse.set_len(8 << 20).unwrap();
    sparse.write_all_at(b"middle", 3 << 20).unwrap();
    fs::File::create(dir.join("hole")).unwrap().set_len(2 << 20).unwrap();
    fs::create_dir(dir.join("shared")).unwrap();
    fs::write(dir.join("shared/plain"), "").unwrap();
    fs::write(dir.join("tool"), "x").unwrap();
    set("hole", ATTRIBUTES[0], b"line\nbreak\0\xff");
    // The version, then the owner, user 1234, the group, the mask and others.
    let mut acl = 2_u32.to_le_bytes().to_vec();
    for (tag, id) in [(1_u16, u32::MAX), (2, 1234), (4, u32::MAX), (16, u32::MAX), (32, u32::MAX)] {
        acl.extend([&tag.to_le_bytes()[..], &7_u16.to_le_bytes(), &id.to_le_bytes()].concat());
    }
    set("tool", ATTRIBUTES[1], &acl);
    set("shared", ATTRIBUTES[2], &acl);
    set("", ATTRIBUTES[2], &acl);
    if rustix::process::geteuid().is_root() {
        set(
            "tool",
            ATTRIBUTES[3],
            &[0x0200_0001_u32, 1 << 10, 0, 0, 0].map(u32::to_le_bytes).concat(),
        );
    }
}

/// The attributes of `path`, and whether it is sparse.
fn properties(path: &Path) -> String {
    let value = |name: &str| {
        let mut value = [0; 256];
        lgetxattr(path, name, &mut value[..]).ok().map(|length| value[..length].to_vec())
    };
    let facts = path.symlink_metadata().unwrap();
    format!(
        "{:?} {}",
        ATTRIBUTES.map(value),
        facts.is_file() && facts.blocks() * 1024 < facts.len()
    )
}
