//! The life cycle of containers: scaling, stopping, jobs, hooks, logs and secrets.

use std::fs;

use rustix::process::Signal;

use super::support::fleet::{Fleet, group, provider, sleepers};
use crate::support::world::until;

/// Each slot has one container, the highest indices go first, and `down` leaves nothing.
#[test]
fn fleet_scales_up_and_down_and_is_removed() {
    let file = provider("networks = [\"none\"]\nvolumes = [{ name = \"data\", path = \"/data\" }]")
        + &group("web", 0, r#"["sleep", "3600"]"#, "");
    let Some(fleet) = Fleet::new(&file) else {
        return;
    };
    let world = &fleet.world;
    world.expect(0, &["up", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
    world.expect(0, &["scale", "web=20", "--file", "FILE", "--yes"]);
    let wide = fleet.ids();
    assert_eq!(wide.len(), 20);
    world.expect(0, &["scale", "web=3", "--file", "FILE", "--yes"]);
    let left = fleet.ids();
    assert_eq!(left.keys().collect::<Vec<_>>(), ["web-0", "web-1", "web-2"]);
    assert!(left.iter().all(|(slot, id)| wide[slot] == *id), "{wide:?} and {left:?}");
    world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
}

#[test]
fn stopped_container_is_kept_and_started_again() {
    let Some(fleet) = Fleet::new(&sleepers(1)) else { return };
    let world = &fleet.world;
    world.expect(0, &["up", "FILE", "--yes"]);
    let id = fleet.node("web-0").id;
    world.expect(0, &["stop", "web", "--file", "FILE", "--yes"]);
    let rests = fleet.node("web-0");
    assert!(rests.id == id && !rests.runs, "{rests:?}");
    world.expect(0, &["start", "web", "--file", "FILE", "--yes"]);
    assert!(fleet.node("web-0").runs);
    world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
}

/// A successful job completes and keeps its output, gates wait for it, and hooks run next to the
/// node.
#[test]
fn jobs_gates_and_hooks_work_on_containers() {
    let job =
        group("migrate", 1, r#"["sh", "-c", "echo migrated > /data/done"]"#, "kind = \"job\"");
    let web = group(
        "web",
        1,
        r#"["sh", "-c", "cat /data/done && sleep 3600"]"#,
        "after = { migrate = \"completed\" }",
    ) + "[group.web.policy.hooks]\n\
           post_start = { command = [\"sh\", \"-c\", \"echo $LEVELHEAD_SLOT in >> /data/log\"] }\n\
           pre_stop = { command = [\"sh\", \"-c\", \"echo $LEVELHEAD_SLOT out >> /data/log\"] }\n";
    let data = tempfile::tempdir().unwrap();
    let bind = format!("networks = [\"none\"]\nbinds = [\"{}:/data\"]", data.path().display());
    let file = provider(&bind) + &job + &web;
    let Some(fleet) = Fleet::new(&file) else { return };
    fleet.world.expect(0, &["up", "FILE", "--yes"]);
    let hooks = fleet.nodes()["web-0"].iter().filter(|one| one.name.contains("-hook-")).count();
    assert_eq!((fleet.nodes()["web-0"].len(), hooks), (2, 1));
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    assert_eq!(fs::read_to_string(data.path().join("log")).unwrap(), "web-0 in\nweb-0 out\n");
    fleet.assert_cleaned_up();
}

/// `logs` redacts the group's secrets and can follow new output.
#[test]
fn logs_shows_container_output() {
    let command = r#"["sh", "-c", "echo it is $LEVELHEAD_SLOT; exec sleep 3600"]"#;
    let file = provider("networks = [\"none\"]") + &group("web", 1, command, "");
    let Some(fleet) = Fleet::new(&file) else { return };
    fleet.world.expect(0, &["up", "FILE", "--yes"]);
    let shown = until("it has written", || {
        let shown = fleet.world.expect(0, &["logs", "web-0", "--file", "FILE"]);
        (!shown.out.is_empty()).then_some(shown)
    });
    assert_eq!(shown.out, "it is web-0\n");
    assert!(shown.err.contains(&fleet.node("web-0").name), "{shown:?}");
    let mut follows = fleet.world.spawn("logs", &["logs", "web-0", "--file", "FILE", "--follow"]);
    let followed = fleet.world.dir().join("logs.out");
    until("it is followed", || fs::read_to_string(&followed).ok().filter(|text| !text.is_empty()));
    crate::support::world::send(&follows, Signal::INT);
    assert_eq!(crate::support::world::code(crate::support::world::ended(&mut follows)), 130);
    fleet.world.expect(65, &["logs", "web-7", "--file", "FILE"]);
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
}

#[test]
fn secret_is_only_in_its_private_file_at_any_log_level() {
    let canary = "canary-9b1f6d";
    let file = provider("networks = [\"none\"]")
        + &group("web", 1, r#"["sh", "-c", "echo key $API_KEY; exit 1"]"#, "")
            .replace("settle", "secret_env = { API_KEY = \"file:key\" }\nsettle")
        + "restart = { attempts = 1 }\n";
    let Some(mut fleet) = Fleet::new(&file) else { return };
    let key = fleet.world.dir().join("key");
    fs::write(&key, canary).unwrap();
    let mode = std::os::unix::fs::PermissionsExt::from_mode(0o600);
    fs::set_permissions(&key, mode).unwrap();
    let mut driver = fleet.world.command(&["driver", "FILE"]);
    let mut driver =
        driver.env("RUST_LOG", "trace").stderr(std::process::Stdio::null()).spawn().unwrap();
    until("the slot is held", || {
        let view = fleet.world.run(&["status", "FILE", "--json"]);
        view.out.contains("restart.crash-loop").then_some(())
    });
    crate::support::world::send(&driver, Signal::TERM);
    crate::support::world::ended(&mut driver);
    let events = fleet.world.expect(0, &["events", "FILE"]).out;
    assert!(events.contains("last output: key"), "{events}");
    let private = fleet.world.state().join("node-secrets.json").display().to_string();
    assert_eq!(files_containing(fleet.world.state(), canary), [private]);
    fleet.world.stop_drivers();
}

#[test]
fn secret_is_only_in_its_own_environment_variable() {
    let canary = "canary-57c2e1";
    let file = provider("networks = [\"none\"]")
        + &group("web", 1, r#"["sleep", "3600"]"#, "").replace(
            "settle",
            "secret_env = { API_KEY = \"file:key\" }\n\
             verify = [{ command = [\"true\"] }]\nsettle",
        )
        + "[group.web.policy.hooks]\npost_start = { command = [\"true\"] }\n";
    let Some(fleet) = Fleet::new(&file) else { return };
    let key = fleet.world.dir().join("key");
    fs::write(&key, canary).unwrap();
    fs::set_permissions(&key, std::os::unix::fs::PermissionsExt::from_mode(0o600)).unwrap();
    fleet.world.expect(0, &["up", "FILE", "--yes"]);
    let all: Vec<_> = fleet.nodes().into_values().flatten().collect();
    assert_eq!(all.len(), 2, "the node and its hook: {all:?}");
    for one in all {
        let mut seen = fleet.ask(fleet.docker.inspect_container(&one.id, None)).unwrap();
        let env = seen.config.as_mut().unwrap().env.as_mut().unwrap();
        let own = format!("API_KEY={canary}");
        let had = env.len();
        env.retain(|line| *line != own);
        assert_eq!(had - env.len(), 1, "{}", one.name);
        let rest = serde_json::to_string(&seen).unwrap();
        assert!(!rest.contains(canary), "{}", one.name);
    }
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
}

/// The files below `dir` that contain `text`.
fn files_containing(dir: &std::path::Path, text: &str) -> Vec<String> {
    let mut found = Vec::new();
    for entry in fs::read_dir(dir).unwrap() {
        let entry = entry.unwrap();
        let kind = entry.file_type().unwrap();
        if kind.is_dir() {
            found.extend(files_containing(&entry.path(), text));
        } else if kind.is_file() {
            let bytes = fs::read(entry.path()).unwrap();
            if bytes.windows(text.len()).any(|part| part == text.as_bytes()) {
                found.push(entry.path().display().to_string());
            }
        }
    }
    found
}

/// A container keeps its original mounts, and a difference from the config is reported.
#[test]
fn changed_mounts_are_drift() {
    let file = |name: &str| {
        let volumes =
            format!(r#"[{{ name = "a", path = "/a" }}, {{ name = "{name}", path = "/b" }}]"#);
        provider(&format!("networks = [\"none\"]\nvolumes = {volumes}"))
            + &group("web", 1, r#"["sleep", "3600"]"#, "")
    };
    let Some(fleet) = Fleet::new(&file("old")) else { return };
    let world = &fleet.world;
    let drift = || world.json(&["plan", "FILE"])["drift"][0].clone();
    world.expect(0, &["up", "FILE", "--yes"]);
    assert!(drift().is_null());
    world.write(&file("new"));
    let reported = drift();
    assert_eq!(
        [&reported["kind"], &reported["expected"], &reported["found"]],
        ["mounts", "new:/b", "old:/b"]
    );
    world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
}
