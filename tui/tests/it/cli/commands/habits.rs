//! Habits from Compose and kubectl: `ps`, `-f`, group names, `--all`, `-o`, and feedback in waits.

use std::fs;

use rustix::process::Signal;
use serde_json::Value;

use crate::support::world::{World, ended, group, send, servers, unsettled, until_true};

fn job(command: &str) -> String {
    format!("[group.job]\ncount = 1\nkind = \"job\"\nboot.command = {command}\n")
}

#[test]
fn files_groups_and_formats_are_named_as_in_other_tools() {
    let groups = servers("web", 2) + &servers("db", 1);
    let world = World::new(&(groups.clone() + &job(r#"["true"]"#)));
    let asked = world.expect(71, &["apply", "-f", "FILE"]);
    assert!(asked.err.contains("Plan: 4 to create"), "{asked:?}");
    assert_eq!(world.paste(asked.next()).code, 0);

    fs::copy(world.file(), world.dir().join("plain")).unwrap();
    for words in [&["-f", "FILE", "ps", "web"][..], &["status", "web", "plain"], &["ps", "web"]] {
        let shown = world.expect(0, words).out;
        assert!(shown.contains("web-1") && !shown.contains("db-0"), "{words:?}: {shown}");
        assert!(!shown.contains("LEASE"), "{shown}");
    }
    assert!(world.expect(0, &["ps", "-o", "wide"]).out.contains("LEASE"));
    let one: Value =
        serde_json::from_str(&world.expect(0, &["ps", "web-1", "-o", "json"]).out).unwrap();
    assert_eq!(one["nodes"].as_array().unwrap().len(), 1);
    assert_eq!((&one["nodes"][0]["slot"], &one["want"]), (&"web-1".into(), &4.into()));
    for verb in ["ps", "events"] {
        assert!(world.expect(65, &[verb, "wbe"]).err.contains("groups: db, job, web"));
    }
    assert!(world.expect(65, &["validate", "-f", "gone.toml"]).err.contains("gone.toml"));
    world.expect(64, &["up", "-f"]);

    // A restart of everything does not run the job again.
    let restart = world.expect(0, &["restart", "--all", "--dry-run"]).out;
    assert!(restart.contains("3 to restart") && !restart.contains("job-0"), "{restart}");
    world.expect(0, &["stop", "--all", "--yes"]);
    assert!(world.alive().is_empty());
    world.expect(0, &["start", "--all", "--yes"]);
    assert_eq!(world.pids().len(), 3);

    // The limit counts the selected events, however many others are newer.
    world.expect(0, &["restart", "web", "--yes"]);
    let events = world.expect(0, &["events", "db-0", "--limit", "2"]).out;
    assert_eq!(events.lines().map(|line| line.contains("db-0")).collect::<Vec<_>>(), [true; 2]);

    world.write(&(groups + &job(r#"["true", "again"]"#)));
    let plan = world.expect(0, &["plan"]).out;
    assert!(plan.contains("replace job-0") && !plan.contains("downtime"), "{plan}");

    world.write("[group.web\ncount = \"many\"\n");
    let down = world.expect(0, &["down", "--yes"]);
    assert!(down.err.contains("is not valid") && world.alive().is_empty(), "{down:?}");
}

#[test]
fn a_wait_reports_the_first_failure_and_what_each_group_waits_for() {
    let crashing = unsettled(&group("db", 1, r#"["sh", "-c", "exit 3"]"#));
    let web = "[group.web]\ncount = 1\nafter = { db = \"ready\" }\nboot.command = [\"true\"]\n";
    let world = World::new(&(crashing + web));
    let mut up = world.spawn("up", &["up", "--yes"]);
    let err = || fs::read_to_string(world.dir().join("up.err")).unwrap();
    until_true("the failure is reported", || err().contains("1 failing"));
    send(&up, Signal::INT);
    ended(&mut up);
    let err = err();
    let (before, after) = err.split_once("db-0 failed: ").expect(&err);
    assert!(!before.contains("1 held") && !after.contains("db-0 failed: "), "{err}");
    assert!(after.lines().next().unwrap().contains('3'), "{err}");
    assert!(err.contains("web: 0/1 ready, waiting for db"), "{err}");
}

#[test]
fn spellings_of_other_tools_work_or_lead_to_the_right_command() {
    let home = tempfile::tempdir().unwrap();
    fs::create_dir(home.path().join("levelhead")).unwrap();
    let state = home.path().join("levelhead/only");
    let world = World::at(tempfile::tempdir().unwrap(), state, &servers("web", 1));
    let listed = |words: &[&str]| {
        let done = world.command(words).env("XDG_STATE_HOME", home.path()).output().unwrap();
        String::from_utf8(done.stdout).unwrap().contains("levelhead/only")
    };
    assert!(world.expect(65, &["up", "web"]).next().contains("`levelhead up` applies"));
    world.expect(0, &["up", "--yes"]);
    assert!(world.expect(65, &["down", "web"]).next().contains("`levelhead stop web`"));
    world.expect(0, &["scale", "web", "3", "--yes"]);
    assert_eq!(world.pids().len(), 3);
    assert!(listed(&["status", "--all", "--prune"]), "a run with nodes stays listed");

    fs::create_dir(home.path().join("levelhead/.converted")).unwrap();
    let all = world.command(&["status", "--all"]).env("XDG_STATE_HOME", home.path()).output();
    assert!(!String::from_utf8(all.unwrap().stdout).unwrap().contains(".converted"));

    world.expect(0, &["down", "-v", "--yes"]);
    assert!(listed(&["status", "--all"]));
    assert!(!listed(&["status", "--all", "--prune"]) && !listed(&["status", "--all"]));
    let events = world.expect(0, &["events", "web-2"]).out;
    assert!(events.contains(" located (stopped)\n") && !events.contains("->"), "{events}");
    world.expect(0, &["up", "--yes"]);
    assert!(listed(&["status", "--all"]));
}

#[test]
fn logs_show_lines_around_matches_and_local_times() {
    let world = World::new(&job(r#"["seq", "20"]"#));
    world.expect(0, &["up", "--yes"]);
    let around = world.expect(0, &["logs", "job-0", "--grep", "^(1|4|9|20)$", "-C", "1"]).out;
    assert_eq!(around.replace('\n', " "), "1 2 3 4 5 -- 8 9 10 -- 19 20 ");
    world.expect(64, &["logs", "-C", "1"]);
    for verb in ["logs", "events"] {
        let done = world.command(&[verb, "--local"]).env("TZ", "IST-5:30").output().unwrap();
        let text = String::from_utf8(done.stdout).unwrap();
        assert!(!text.is_empty() && text.lines().all(|line| line.contains("+05:30 ")), "{text}");
    }
}

#[test]
fn traceback_keeps_its_lines() {
    let fails = job(
        r#"["sh", "-c", "printf 'Trace\\n  in main\\ntoken:\\nhunter2\\nBoom\\n' >&2; exit 1"]"#,
    );
    let world = World::new(&(fails + "policy.restart.attempts = 1\n"));
    let up = world.expect(72, &["up", "--yes"]).err;
    for text in [up, world.run(&["status"]).out, world.run(&["events"]).out] {
        assert_eq!(text.matches("\n    | Trace\n    |   in main\n").count(), 1, "{text}");
        assert!(!text.contains("hunter2") && !text.contains('↵'), "{text}");
    }
}

#[test]
fn flags_of_other_tools_get_the_form_that_works_here() {
    let world = World::new(&servers("web", 1));
    for (code, line, advice) in [
        (64, "build", "`levelhead up` always builds"),
        (64, "up -d --build", "`levelhead up` always builds"),
        (64, "up -d --scale web=3", "levelhead scale GROUP=N"),
        (64, "run --rm web ls", "always removed"),
        (64, "run web ./manage.py check", "goes after `--`"),
        (65, "run web flask routes", "goes after `--`"),
        (64, "logs --grep x -A 3", "-C N"),
    ] {
        let done = world.expect(code, &line.split(' ').collect::<Vec<_>>());
        assert!(done.next().contains(advice) && !done.err.contains("tip:"), "{line}: {done:?}");
    }
}
