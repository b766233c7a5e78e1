//! The subcommands, flags, variables, routes, metrics and JSON fields of release 0.1 still exist.

use std::{
    io::{Read as _, Write as _},
    os::unix::net::UnixStream,
};

use serde_json::Value;

use super::fixtures::{fixture, released_run};
use crate::support::world::World;

/// The flags that still work although the help shows another spelling, each with the words that follow it.
const UNLISTED: [(&str, &str, &[&str]); 3] = [
    ("update", "--rollback", &[]),
    ("driver", "--log-format", &["json"]),
    ("ownership handoff", "--fence", &["1"]),
];

/// Sends `METHOD PATH` with an empty body, and returns the response.
fn request(world: &World, route: &str, is_stream: bool) -> String {
    let mut socket = UnixStream::connect(world.state().join("control.sock")).unwrap();
    write!(socket, "{route} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n").unwrap();
    let mut response = String::new();
    let limit = if is_stream { "HTTP/1.1 200".len() as u64 } else { u64::MAX };
    socket.take(limit).read_to_string(&mut response).unwrap();
    response
}

/// Asserts that `now` has every field of `released`, with the same JSON type.
fn assert_has_fields(now: &Value, released: &Value, path: &str) {
    match (released, now) {
        (Value::Object(released), Value::Object(now)) => {
            for (key, value) in released {
                let path = format!("{path}.{key}");
                assert_has_fields(now.get(key).expect(&path), value, &path);
            }
        }
        (Value::Array(released), Value::Array(now)) => {
            released.iter().zip(now).for_each(|(old, new)| assert_has_fields(new, old, path));
        }
        (Value::Null, _) | (_, Value::Null) => {}
        _ => assert_eq!(std::mem::discriminant(now), std::mem::discriminant(released), "{path}"),
    }
}

#[test]
fn every_command_keeps_its_flags_and_variables() {
    let world = World::new("");
    for line in fixture("flags.txt").lines() {
        let (verb, flags) = line.split_once(": ").unwrap();
        let all = verb.trim().is_empty().then_some("--all");
        let words: Vec<&str> = verb.split_whitespace().chain(["--help"]).chain(all).collect();
        let help = world.expect(0, &words).out;
        let named: Vec<&str> = help.split([' ', '\n', ',', '=', '[']).collect();
        for flag in flags.split(' ') {
            match UNLISTED.iter().find(|unlisted| (unlisted.0, unlisted.1) == (verb, flag)) {
                Some((.., value)) => {
                    let verb: Vec<&str> = verb.split(' ').collect();
                    world.expect(0, &[&verb[..], &[flag], value, &["--help"]].concat());
                }
                None => assert!(named.contains(&flag), "`levelhead {verb}` has lost {flag}"),
            }
        }
    }
}

#[test]
fn every_route_metric_and_status_field_is_still_served() {
    let mut world = released_run();
    assert_has_fields(&world.status(), &fixture("status.json").parse().unwrap(), "status");
    world.drive();
    world.until_state("converged");
    for route in fixture("routes.txt").lines() {
        let response = request(&world, &route.replace("{id}", "1"), route.ends_with("watch"));
        // 400 is the answer to a missing body or query.
        let is_served = ["HTTP/1.1 200", "HTTP/1.1 400"].iter().any(|s| response.starts_with(s));
        assert!(is_served, "{route}: {response}");
    }
    let metrics = request(&world, "GET /metrics", false);
    for metric in fixture("metrics.txt").lines() {
        assert!(metrics.contains(&format!("# TYPE {metric}\n")), "{metric}");
    }
}
