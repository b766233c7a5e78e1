//! No verb that only reads, no dry run and no `GET` route changes a run.

use std::{
    fs,
    io::{BufRead as _, BufReader, Write as _},
    os::unix::net::UnixStream,
};

use serde_json::Value;

use super::lifecycle::counters;
use crate::support::world::{World, group};

/// One command line for each verb that only reads or has a dry run, and more for other modes.
const LOOKS: &str = "status; status --all; history; events; explain vm; top; metrics; trace; logs db; \
    watch; wait --timeout 100ms; port vm-0; offers vm; export; validate; doctor; plan; \
    plan --offline; plan --without a; file render; file schema; env list; host list; volume list; \
    image list; maintenance status; supply verify; budget status; support preview; recovery; \
    recovery show 1; journal verify; journal inspect; journal export; ownership status; \
    orphans list; token list; config path; config show; version; release vm; \
    up --dry-run; up -d --dry-run; down --dry-run; down --volumes --dry-run; scale vm=3 --dry-run; \
    stop vm --dry-run; start vm --dry-run; restart vm --dry-run; rm vm --dry-run; run vm --dry-run; \
    rollback --dry-run; update vm --rollback --dry-run; resume vm --dry-run; \
    migrate db --to cloud --dry-run; env set A=b --dry-run; env unset A --dry-run; \
    host cordon a --dry-run; host uncordon a --dry-run; host drain a --dry-run; \
    host forget a --dry-run; volume restore data good --stop --dry-run; \
    volume move data a --dry-run; volume delete data --dry-run; volume prune --dry-run; \
    image prune --dry-run; budget clear --dry-run; \
    orphans destroy vm --dry-run; orphans adopt vm --dry-run; recovery resume 1 --dry-run; \
    recovery rollback 1 --dry-run; recovery release 1 --dry-run";

/// The verbs that are meant to change something, that open no run, or that have tests of their own.
const OTHERS: &str = "dev; apply; attach; exec; cp; fetch; init; import; console; driver; agent; \
    serve-files; env export; host setup; volume snapshot; volume backup; file upgrade; \
    support create; support delete; journal backup; journal restore; journal repair; \
    journal quarantine; journal compact; journal move; journal accept-restore; journal resync; \
    journal forget; ownership handoff; maintenance cancel; provider confirm; systemd; token add; token grant; \
    token revoke; completions; man; help";

/// A file with `count` machines of a fake cloud.
pub(crate) fn rented(count: u32) -> String {
    format!(
        "[provider.cloud]\nkind = 'exec'\nprogram = ['sh', 'cloud.sh', '.']\nvisibility_ms = 100\n\
         listing_period_ms = 200\nrate_per_second = 1000\nrate_burst = 1000\n\
         [group.vm]\ncount = {count}\nprovider = 'cloud'\nboot.command = ['serve']\n\
         boot.settle = '50ms'\n"
    )
}

pub(crate) fn with_cloud(body: &str) -> World {
    let world = World::new(body);
    fs::create_dir(world.dir().join("instances")).unwrap();
    fs::write(world.dir().join("cloud.sh"), include_str!("../../support/cloud.sh")).unwrap();
    world
}

pub(crate) fn machines(world: &World) -> usize {
    fs::read_dir(world.dir().join("instances")).unwrap().count()
}

/// Removes every machine of the cloud. Any driver that acts would rent them again.
pub(crate) fn lose_machines(world: &World) {
    fs::remove_dir_all(world.dir().join("instances")).unwrap();
    fs::create_dir(world.dir().join("instances")).unwrap();
}

/// The number of calls that have asked the cloud for a change.
fn orders(world: &World) -> usize {
    let calls = fs::read_to_string(world.dir().join("calls")).unwrap();
    let is_read = |call: &&str| call.starts_with("list-owned") || call.starts_with("inspect");
    calls.lines().filter(|call| !is_read(call)).count()
}

fn with_volume(machines: u32, processes: u32) -> String {
    let db = group("db", processes, "['sleep', '600']\nvolumes = ['data']");
    format!("{}[volume.data]\naccess = 'shared'\n{db}", rented(machines))
}

#[test]
fn every_verb_is_walked_or_known_to_change_something() {
    let page = include_str!("../../../../../docs/reference/commands.md");
    let headings = page.lines().filter(|line| line.starts_with("###"));
    let verbs: Vec<_> = headings.filter_map(|line| line.split("`levelhead ").nth(1)).collect();
    assert!(verbs.len() > 100, "{verbs:?}");

    for verb in verbs {
        let verb = format!("{} ", verb.trim_end_matches('`'));
        let mut lines = LOOKS.split("; ").chain(OTHERS.split("; ")).map(|line| format!("{line} "));
        assert!(lines.any(|line| line.starts_with(&verb) || verb.starts_with(&line)), "{verb}");
    }
}

#[test]
fn no_verb_that_looks_applies_an_edit_replaces_a_machine_or_undoes_down() {
    let world = with_cloud(&with_volume(1, 1));
    world.expect(0, &["up", "--yes"]);
    world.expect(0, &["volume", "snapshot", "data", "good", "--stop"]);
    lose_machines(&world);
    world.write(&with_volume(2, 0));

    let walk = || {
        // Every driver journals its start.
        let state = || (counters(&world), orders(&world), world.pids());
        let before = state();
        for line in LOOKS.split("; ") {
            let done = world.run(&line.split(' ').collect::<Vec<_>>());
            assert!(!done.err.contains("Usage:"), "{line}: {done:?}");
            assert_eq!(state(), before, "{line}: {done:?}");
        }
    };
    walk();
    world.expect(0, &["down", "--yes"]);
    walk();
}

#[test]
fn no_get_route_applies_an_edit() {
    let file = |count| format!("confirm = 'manual'\n{}", with_volume(count, count));
    let mut world = with_cloud(&file(1));
    world.expect(0, &["up", "--yes"]);
    world.write(&file(2));
    world.drive();
    let generation = world.until_state("converged")["generation"].clone();
    let before = (orders(&world), world.pids());

    let document = include_str!("../../../../../driver/api/openapi.json");
    let document: Value = document.parse().unwrap();
    for (path, methods) in document["paths"].as_object().unwrap() {
        if methods["get"].is_null() {
            continue;
        }

        let path = path.replace("{id}", "1");
        let mut socket = UnixStream::connect(world.state().join("control.sock")).unwrap();
        write!(socket, "GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n").unwrap();
        let mut status = String::new();
        BufReader::new(socket).read_line(&mut status).unwrap();
        assert!(status.starts_with("HTTP/1.1 ") && !status.contains("405"), "{path}: {status}");
    }

    assert_eq!(world.status()["generation"], generation);
    assert_eq!((orders(&world), world.pids()), before);
}
