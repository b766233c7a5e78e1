//! Helpers for the tests of volumes.

use std::{
    fs::{self, Permissions},
    os::unix::fs::{MetadataExt as _, PermissionsExt as _, lchown, symlink},
    path::{Path, PathBuf},
};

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
        lines.push(format!("{name} {:o} {}:{} {content}", facts.mode(), facts.uid(), facts.gid()));
    }
    lines.sort();
    lines
}
