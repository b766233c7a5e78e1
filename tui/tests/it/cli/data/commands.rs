//! Program lookup and placeholder expansion.

use std::{fs, os::unix::fs::PermissionsExt as _};

use super::writer::{dir, rows};
use crate::support::world::{World, until_true};

/// Writes an executable that appends its own `path` to the slot's data, and then runs its arguments.
fn program(world: &World, path: &str) {
    let file = world.dir().join(path);
    fs::create_dir_all(file.parent().unwrap()).unwrap();
    let text = format!("#!/bin/sh\necho {path} >> \"$LEVELHEAD_DATA/rows\"\nexec \"$@\"\n");
    fs::write(&file, text).unwrap();
    fs::set_permissions(file, fs::Permissions::from_mode(0o755)).unwrap();
}

#[test]
fn relative_program_is_found_beside_the_file_and_then_in_the_workdir() {
    for join in ["none", "agent"] {
        let world = World::new(&format!(
            "[group.app]\ncount = 1\njoin.mode = '{join}'\nboot.workdir = 'api'\n\
             boot.command = ['./serve', 'sleep', '600']\nboot.verify = [{{ command = ['./check'] }}]\n\
             policy.hooks.pre_start.command = ['./hook']\n\
             policy.probes.readiness = {{ exec = ['./probe', 'test', '-d', '{{data}}'], interval = '100ms' }}\n"
        ));
        for path in ["serve", "api/serve", "api/check", "hook", "probe"] {
            program(&world, path);
        }
        // The file is named by its default, relative path.
        world.expect(0, &["up", "--yes"]);
        let ran = rows(&world, "app-0");
        let mut ran: Vec<_> = ran.split(' ').collect();
        ran.sort_unstable();
        ran.dedup();
        assert_eq!(ran, ["api/check", "hook", "probe", "serve"], "{join}");
    }
}

#[test]
fn program_is_never_taken_from_the_data_directory() {
    for workdir in ["", "boot.workdir = '{data}/.'"] {
        let world = World::new(&format!(
            "[group.app]\ncount = 1\nboot.command = ['./serve']\npolicy.restart.attempts = 1\n{workdir}\n"
        ));
        program(&world, dir(&world, "app-0/serve").to_str().unwrap());
        let up = world.expect(72, &["up", "--yes"]);
        assert!(up.err.contains("serve was not found"), "{up:?}");
    }
}

#[test]
fn shell_variables_and_escapes_reach_the_program_as_text() {
    let world = World::of_version_1(
        "[group.app]\ncount = 1\nboot.workdir = '{data}/sub'\n\
         boot.command = ['sh', '-c', 'port=1 slot=2; echo ${port} ${slot} {{data}} {{slot}} ${PORT:-none} > ../rows; exec sleep 600']\n",
    );
    world.expect(0, &["up", "--yes"]);
    until_true("the node has written", || !rows(&world, "app-0").is_empty());
    assert_eq!(rows(&world, "app-0"), "1 2 {data} {app-0} none");
}

#[test]
fn validate_rejects_a_placeholder_that_cannot_work() {
    let exec = "provider = 'p'\n[provider.p]\nkind = 'exec'\nprogram = './p'";
    let mut cases = vec![
        ("'listen({port: 80})'", String::new(), "write `{{port: 80}}`"),
        ("'{port:a.b}'", String::new(), "names a port that is not declared"),
        ("'x'", "boot.workdir = '/srv/{data}'".to_owned(), "does not support this placeholder"),
        ("'{data}'", exec.to_owned(), "not available with an `exec` provider"),
    ];
    if cfg!(feature = "docker") {
        let docker = "provider = 'p'\nshape.image = 'i'\n[provider.p]\nkind = 'docker'";
        let hook = format!("policy.hooks.pre_start.command = ['ls', '{{data}}']\n{docker}");
        cases.push(("'x'", hook, "the node has no data directory"));
        cases.push(("'{levelhead}'", docker.to_owned(), "not in the container"));
    }
    for (word, more, message) in cases {
        let world = World::new(&format!(
            "placeholders = 'strict'\n[group.a]\ncount = 1\nboot.command = [{word}]\n{more}\n"
        ));
        let done = world.expect(65, &["validate"]);
        assert!(done.err.contains(message), "{done:?}");
    }
}

#[test]
fn spelling_out_the_default_workdir_replaces_no_node() {
    let body = "[group.a]\ncount = 1\nboot.command = ['sleep', '600']\n";
    let world = World::of_version_1(body);
    world.expect(0, &["up", "--yes"]);
    world.write(&format!("{body}boot.workdir = '{{data}}'\n"));
    assert_eq!(world.json(&["plan"])["replace"], 0);
}
