//! Runs the commands in the guides verbatim and in order.

use std::{
    fs,
    path::Path,
    process::{Command, Stdio},
};

use rustix::process::Signal;

use crate::support::world::{World, code, ended, kill, send, servers, until, until_true};

const INSTALL: &str = include_str!("../../../../docs/reference/install.md");
const REMOTE: &str = include_str!("../../../../docs/concepts/remote-access.md");

/// A shell in the run's directory, with `levelhead` on its `PATH`.
pub(crate) fn shell(world: &World, line: &str) -> Command {
    let program = Path::new(env!("CARGO_BIN_EXE_levelhead"));
    let path = std::env::var("PATH").unwrap_or_default();
    let mut shell = world.program("sh");
    shell.env("PATH", format!("{}:{path}", program.parent().unwrap().display()));
    shell.env("LEVELHEAD_STATE_DIR", world.state());
    shell.env_remove("LEVELHEAD_FILE").env_remove("RUST_LOG").stdin(Stdio::null());
    shell.current_dir(world.dir()).args(["-c", line]);
    shell
}

/// The text of a page from a second-level heading to the next one.
pub(crate) fn section<'a>(page: &'a str, heading: &str) -> &'a str {
    let (_, rest) = page.split_once(&format!("\n## {heading}\n")).unwrap();
    rest.split_once("\n## ").map_or(rest, |(text, _)| text)
}

/// The code blocks of a page that are in `language`.
pub(crate) fn blocks<'a>(page: &'a str, language: &str) -> Vec<&'a str> {
    let fenced = page.split("```").skip(1).step_by(2);
    fenced.filter_map(|block| block.strip_prefix(language)?.strip_prefix('\n')).collect()
}

/// Runs a guide's commands in order, and passes each one and its output to `seen`.
pub(crate) fn follow(world: &World, guide: &str, mut seen: impl FnMut(&str, &str)) {
    for line in guide.lines().filter_map(|line| line.strip_prefix("$ ")) {
        let out = shell(world, &format!("exec 2>&1; {line}")).output().unwrap();
        let text = String::from_utf8_lossy(&out.stdout);
        assert_eq!(code(out.status), 0, "{line}: {text}");
        seen(line, &text);
    }
}

/// Gives the guide's config file the UUID of `world`, so that its cleanup covers the run.
fn adopt(world: &World) {
    let text = fs::read_to_string(world.file()).unwrap();
    let lines = text.split_inclusive('\n').filter(|line| !line.starts_with("uuid = "));
    world.write_raw(&format!("uuid = \"{}\"\n{}", world.uuid(), lines.collect::<String>()));
}

#[test]
fn starter_file_works_as_documented() {
    let world = World::new("");
    fs::remove_file(world.file()).unwrap();
    let mut nodes = [5, 7].into_iter();
    follow(&world, section(INSTALL, "The starter file"), |line, text| match line {
        "levelhead init" => adopt(&world),
        "levelhead plan" => assert!(text.contains("Plan: "), "{text}"),
        "levelhead up --yes" => {
            let nodes = nodes.next().unwrap();
            assert!(text.contains(&format!("converged: {nodes} of {nodes}")), "{text}");
            assert_eq!(world.pids().len(), nodes);
        }
        "levelhead status" => until_true("web-0 has written what is shown next", || {
            world.run(&["logs", "web-0", "--file", "FILE"]).out.contains("listens on")
        }),
        "levelhead logs web-0" => assert!(text.contains("listens on"), "{text}"),
        "levelhead scale web=5 --yes" => {
            let before = world.pids();
            assert_eq!(before.len(), 7);
            kill(before["web-3"]);
            until_true("another one takes its place", || {
                let now = world.alive();
                now.get("web-3").is_some_and(|pids| *pids != [before["web-3"]]) && now.len() == 7
            });
        }
        "levelhead down --yes" => {
            assert!(world.alive().is_empty(), "{text}");
            until_true("the kept output is gone too", || world.leases().is_empty());
        }
        _ => {}
    });
}

/// Certificates created as the remote access page describes work for a network connection.
#[test]
fn documented_certificates_allow_remote_access() {
    let world = World::new(&servers("web", 1));
    if !Command::new("openssl").arg("version").output().is_ok_and(|out| out.status.success()) {
        crate::skip::missing("openssl");
        return;
    }
    let (_, page) = REMOTE.split_once("## Server certificate").unwrap();
    let (_, page) = page.split_once("```console\n").unwrap();
    let (page, _) = page.split_once("```").unwrap();
    follow(&world, &page.replace("fleet.example", "localhost"), |_line, _text| {});

    let token = world.expect(0, &["token", "add", "ada", "--file", "FILE"]).out;
    fs::write(world.dir().join("token"), token).unwrap();
    let (listen, paths) = ("127.0.0.1:0", ["chain.pem", "key.pem"]);
    let words =
        ["driver", "FILE", "--listen", listen, "--tls-cert", paths[0], "--tls-key", paths[1]];
    let mut driver = world.spawn("network", &words);
    let port = until("it logs its address", || {
        let logged = fs::read_to_string(world.dir().join("network.err")).ok()?;
        let at = logged.split("address=127.0.0.1:").nth(1)?;
        let port = at.split(|c: char| !c.is_ascii_digit()).next()?.to_owned();
        (!port.is_empty()).then_some(port)
    });
    let url = format!("https://localhost:{port}");
    let far = ["--attach", &url, "--ca", "ca.pem", "--token-file", "token"];
    world.expect(0, &[&["wait", "FILE"][..], &far].concat());
    send(&driver, Signal::TERM);
    assert_eq!(code(ended(&mut driver)), 143);
}
