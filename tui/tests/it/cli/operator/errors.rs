//! Errors quote only an excerpt of their input, and use colour only where it is wanted.

use std::{
    io::{Read as _, Write as _},
    os::unix::net::UnixStream,
    process::Command,
};

use crate::support::world::{World, group};

/// Far more than any message needs, and far less than the input.
const ERROR_MAX: usize = 1_500;

#[test]
fn command_line_quotes_an_excerpt() {
    let world = World::new(&group("web", 1, r#"["sleep", "600"]"#));
    for long in ["x".repeat(50_000), "ab ".repeat(20_000)] {
        let count = format!("web={long}");
        let lines: [&[&str]; 6] = [
            &[&long],
            &["scale", &count],
            &["stop", &long],
            &["explain", &long, "--json"],
            &["status", &long],
            &["apply", "--confirm", &long],
        ];
        for words in lines {
            let done = world.run(words);
            assert!(done.code != 0 && done.err.len() < ERROR_MAX, "{}", done.err);
        }
    }
}

#[test]
fn api_quotes_an_excerpt() {
    let mut world = World::new(&group("web", 0, r#"["sleep", "600"]"#));
    world.drive();
    let long = "x".repeat(20_000);
    let calls = [
        (format!("GET /v1/explain?subject={long}"), String::new()),
        ("POST /v1/plan".to_owned(), format!(r#"{{"edit":"{long}"}}"#)),
        (
            "POST /v1/plan".to_owned(),
            format!(r#"{{"edit":{{"edit":"stop","subjects":["{long}"]}}}}"#),
        ),
        ("POST /v1/release".to_owned(), format!(r#"{{"subject":"{long}"}}"#)),
    ];
    for (call, body) in calls {
        let mut socket = UnixStream::connect(world.state().join("control.sock")).unwrap();
        let headers = "host: x\r\nconnection: close\r\ncontent-type: application/json";
        let length = body.len();
        write!(socket, "{call} HTTP/1.1\r\n{headers}\r\ncontent-length: {length}\r\n\r\n{body}")
            .unwrap();
        let mut response = String::new();
        socket.read_to_string(&mut response).unwrap();
        assert!(response.starts_with("HTTP/1.1 400") && response.len() < ERROR_MAX, "{response}");
    }
}

#[test]
fn terminal_gets_no_colour_when_it_is_dumb_or_colour_is_off() {
    let world = World::new("[group.web]\n");
    let has_colour = |term: &str, words: &str| {
        let line = format!("'{}' {words}", env!("CARGO_BIN_EXE_levelhead"));
        // script(1) gives the command a terminal.
        let mut script = Command::new("script");
        script
            .args(["-qc", &line, "/dev/null"])
            .current_dir(world.dir())
            .env("TERM", term)
            .env("CI", "true");
        let output = script.env_remove("NO_COLOR").env_remove("CLICOLOR_FORCE").output().unwrap();
        assert!(!output.stdout.is_empty(), "{output:?}");
        output.stdout.contains(&0x1b)
    };
    for words in ["validate", "--help", "up --help", "no-such-verb"] {
        assert!(has_colour("xterm", words), "{words}");
        assert!(!has_colour("dumb", words), "{words}");
        assert!(!has_colour("xterm", &format!("--color never {words}")), "{words}");
        assert!(!has_colour("xterm", &format!("{words} --color=never")), "{words}");
    }
}
