//! Next-step suggestions, manual pages and shell completion.

use std::{fs, process::Command};

use rustix::process::Signal;

use crate::support::world::{World, servers};

/// Running `levelhead` alone leads step by step from an empty directory to a supervised run.
#[test]
fn no_arguments_suggests_the_next_step() {
    let mut world = World::new(&servers("web", 1));
    let next = |world: &World| world.expect(0, &[]).out;
    let text = fs::read_to_string(world.file()).unwrap();
    fs::remove_file(world.file()).unwrap();
    assert!(next(&world).contains("levelhead init"), "{}", next(&world));
    world.write_raw("version = 1\nrun = \n");
    assert!(next(&world).contains("levelhead validate"), "{}", next(&world));
    world.write_raw(&text);
    assert!(next(&world).contains("levelhead up cluster.toml"), "{}", next(&world));
    assert!(!world.state().join("journal.db").exists(), "the suggestion writes nothing");
    world.drive();
    world.until_state("converged");
    let kept = next(&world);
    assert!(kept.contains("1 of 1") && kept.contains("levelhead console"), "{kept}");
    assert_eq!(world.end_driver(Signal::TERM), 143);
    assert!(next(&world).contains("levelhead up cluster.toml"), "{}", next(&world));
}

#[test]
fn version_names_the_commit() {
    let world = World::new("");
    let commit = env!("LEVELHEAD_COMMIT").split_whitespace().next();
    let shown = commit.map(|id| format!(" ({id:.8})")).unwrap_or_default();
    let version = env!("CARGO_PKG_VERSION");
    assert_eq!(world.expect(0, &["version"]).out, format!("levelhead {version}{shown}\n"));
    let json = world.expect(0, &["version", "--json"]).out;
    let json: serde_json::Value = serde_json::from_str(&json).unwrap();
    assert_eq!((json["version"].as_str(), json["commit"].as_str()), (Some(version), commit));
}

#[test]
fn help_and_version_are_subcommands() {
    let world = World::new("");
    let out = |words: &[&str]| world.expect(0, words).out;
    assert_eq!(out(&["version"]), out(&["--version"]));
    assert_eq!(out(&["help"]), out(&["-h"]));
    assert_eq!(out(&["help", "token", "add"]), out(&["token", "add", "--help"]));
    world.expect(64, &["help", "no-such-verb"]);
    // After a subcommand, these words are still file names.
    for name in ["help", "version"] {
        out(&["init", name]);
        assert!(out(&["validate", name]).contains("is valid"));
    }
}

/// The program and each visible subcommand have a page that `man` can render.
#[test]
fn every_command_has_a_manual_page() {
    let world = World::new("");
    let page = world.expect(0, &["man"]).out;
    assert!(page.contains(".TH levelhead 1"), "{page}");
    let dir = world.dir().join("pages");
    world.expect(0, &["man", "--dir", dir.to_str().unwrap()]);
    let named = |verb: &str| dir.join(format!("levelhead{verb}.1"));
    for verb in ["", "-wait", "-driver", "-journal-verify", "-token-add", "-watch"] {
        assert!(named(verb).exists(), "{verb}");
    }
    assert!(!named("-node").exists(), "a hidden verb has no page");
    let wait = fs::read_to_string(named("-wait")).unwrap();
    assert!(wait.contains(".SH EXAMPLES\n"), "{wait}");
    assert!(wait.contains("converged") && wait.contains("timeout"), "{wait}");
    match Command::new("man").args(["-l", named("-wait").to_str().unwrap()]).output() {
        Ok(read) => assert!(read.status.success(), "{read:?}"),
        Err(_) => crate::skip::missing("man"),
    }
}

/// The completion itself is tested only if bash is installed.
#[test]
fn shell_completes_live_names() {
    let mut world = World::new(&servers("web", 2));
    world.drive();
    world.until_state("converged");
    let names = |what: &str| world.expect(0, &["names", what, "--file", "FILE"]).out;
    assert_eq!(names("groups"), "web\n");
    assert_eq!(names("nodes"), "web-0\nweb-1\n");
    assert_eq!(names("holds"), "");
    for shell in ["bash", "zsh", "fish"] {
        let script = world.expect(0, &["completions", shell]).out;
        assert!(script.contains("levelhead names"), "{shell}");
        // Hidden commands are not offered.
        for hidden in ["a tiny HTTP page", "names for shell completion", "fixture"] {
            assert!(!script.contains(hidden), "{shell} offers {hidden}");
        }
        let offers = script.lines().filter(|line| line.contains("opts=\""));
        assert!(offers.flat_map(|line| line.split(' ')).all(|word| word != "names"), "{shell}");
    }
    world.expect(0, &["completions", "elvish"]);
    let script = world.dir().join("live.bash");
    fs::write(&script, world.expect(0, &["completions", "bash"]).out).unwrap();
    let program = std::path::Path::new(env!("CARGO_BIN_EXE_levelhead"));
    let path =
        format!("{}:{}", program.parent().unwrap().display(), std::env::var("PATH").unwrap());
    let place =
        format!("--file {} --state-dir {}", world.file().display(), world.state().display());
    for (typed, wanted) in [("scale w", "web"), ("explain web-", "web-0 web-1"), ("logs ", "web-0")]
    {
        let (verb, begun) = typed.split_once(' ').unwrap();
        let line = format!(
            ". {script}; COMP_WORDS=(levelhead {place} {verb} '{begun}'); COMP_CWORD=6; \
             _levelhead_live levelhead '{begun}' {verb}; printf '%s ' \"${{COMPREPLY[@]}}\"",
            script = script.display()
        );
        let mut bash = Command::new("bash");
        bash.args(["--norc", "-c", &line]).env("PATH", &path);
        let Ok(output) = bash.output() else {
            crate::skip::missing("bash");
            return;
        };
        let printed_text = String::from_utf8_lossy(&output.stdout).into_owned();
        assert!(printed_text.contains(wanted), "{typed}: {printed_text} {output:?}");
    }
}

/// The subcommand selects the completions, regardless of surrounding options and names.
#[test]
fn bash_completes_the_names_that_the_command_takes() {
    let world = World::new("");
    let script = world.dir().join("live.bash");
    fs::write(&script, world.expect(0, &["completions", "bash"]).out).unwrap();
    for (typed, wanted) in [
        ("restart --yes", "subjects"),
        ("--file = run logs --lines 3 --follow", "nodes"),
        ("logs --lines", ""),
        ("rm logs", "groups"),
        ("recovery", ""),
        ("recovery rollback --yes", "operations"),
        ("recovery release 3", ""),
        ("ownership handoff", "operations"),
    ] {
        let line = format!(
            ". {}; _levelhead() {{ :; }}; levelhead() {{ echo $2; }}; COMP_WORDS=(levelhead {typed} ''); \
             COMP_CWORD=$((${{#COMP_WORDS[@]}} - 1)); _levelhead_live; printf %s \"${{COMPREPLY[@]}}\"",
            script.display()
        );
        let Ok(output) = Command::new("bash").args(["--norc", "-c", &line]).output() else {
            crate::skip::missing("bash");
            return;
        };
        assert_eq!(String::from_utf8_lossy(&output.stdout), wanted, "{typed}: {output:?}");
    }
}
