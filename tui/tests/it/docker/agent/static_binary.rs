//! The static binary as an agent, as `docs/concepts/agent.md` describes: mounted into an image
//! without libraries, or alone in its own image.

use std::{fs, os::unix::fs::PermissionsExt as _, path::Path, process::Command};

use bollard::query_parameters::{CreateImageOptions, RemoveImageOptions};
use futures_util::StreamExt as _;
use serde_json::Value;

use super::lifecycle::{JOIN, Network};
use crate::{
    docker::support::fleet::{Fleet, group, provider},
    support::world::{node, until_true},
};

/// The binary under test, if it is linked statically.
pub(crate) fn program() -> Option<&'static Path> {
    let is_static = cfg!(target_feature = "crt-static");
    if !is_static {
        crate::skip::because("needs a static binary; run `cargo xtask test --static`");
    }
    is_static.then_some(Path::new(env!("CARGO_BIN_EXE_levelhead")))
}

/// Writes a config whose nodes join through agents over `network`. `options` configure the
/// provider.
fn write(fleet: &Fleet, network: &Network, gateway: &str, options: &str, groups: &str) {
    let options = format!("networks = [\"{}\"]\n{options}", network.name);
    let provider = provider(&options).replace("init = true\n", "");
    fleet.world.write(&format!("[agent]\nlisten = \"{gateway}:0\"\n{provider}{groups}"));
}

fn reason(view: &Value, slot: &str) -> String {
    node(view, slot)["reason"].as_str().unwrap_or_default().to_owned()
}

/// With a read-only root and an unprivileged user, the agent runs its workload, stops it within the
/// grace period and reports its exit.
#[test]
fn static_agent_is_mounted_into_an_image_without_libraries() {
    let Some(program) = program() else { return };
    let Some((network, gateway)) = Network::new() else { return };
    let Some(mut fleet) = Fleet::new("") else { return };
    // Use a copy that any user can execute, wherever the project is checked out.
    let shared = fleet.world.dir().join("levelhead");
    fs::copy(program, &shared).unwrap();
    for path in [fleet.world.dir(), &shared] {
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    }
    let options =
        format!("agent_source = \"{}\"\nread_only = true\nuser = \"1000:1000\"", shared.display());
    let graceful = r#"["sh", "-c", "trap 'exit 0' TERM; while :; do sleep 0.05; done"]"#;
    let fails = r#"["sh", "-c", "echo it is over; exit 7"]"#;
    let job = group("job", 1, fails, &format!("kind = \"job\"\n{JOIN}"));
    let groups = group("web", 2, graceful, JOIN) + &job + "restart = { attempts = 1 }\n";
    write(&fleet, &network, &gateway, &options, &groups);
    fleet.world.drive();
    until_true("both join", || fleet.world.status()["ready"] == 2);
    until_true("the exit status is reported", || {
        let view = fleet.world.status();
        reason(&view, "job-0").contains("exited with status 7")
            || view["holds"].to_string().contains("status 7")
    });
    fleet.world.until_written();
    let events = fleet.world.expect(0, &["events", "FILE"]).out;
    assert!(events.contains("it is over"), "{events}");
    // The job is held, so every command exits with 72.
    fleet.world.expect(72, &["stop", "web-1", "--file", "FILE", "--yes"]);
    let stopped = fleet.node("web-1");
    let seen = fleet.ask(fleet.docker.inspect_container(&stopped.id, None)).unwrap();
    assert_eq!(seen.state.unwrap().exit_code, Some(0), "it ended in its own time");
    fleet.world.expect(72, &["start", "web-1", "--file", "FILE", "--yes"]);
    assert!(fleet.node("web-1").runs);
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
}

/// The binary is both the agent and the workload.
#[test]
fn static_agent_is_all_that_an_image_needs() {
    let Some(program) = program() else { return };
    let Some((network, gateway)) = Network::new() else { return };
    let Some(mut fleet) = Fleet::new("") else { return };
    let image = format!("levelhead-test/static:{}", fleet.world.uuid());
    import(&fleet, program, &image);
    let serve = r#"["/levelhead", "node", "--port", "{port}"]"#;
    let web = group("web", 2, serve, JOIN)
        .replace("levelhead-test/busybox:1", &image)
        .replace("settle", "ports = [\"http\"]\nsettle")
        + "[group.web.policy.probes]\nreadiness = { http = \"/\", interval = \"200ms\" }\n";
    write(&fleet, &network, &gateway, "agent_path = \"/levelhead\"", &web);
    fleet.world.drive();
    fleet.world.until_state("converged");
    let before = fleet.ids();
    fleet.ask(crate::docker::engine::remove(&fleet.docker, &before["web-0"]));
    fleet.until_replaced("web-0", &before["web-0"]);
    fleet.world.until_state("converged");
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
    let gone = fleet.docker.remove_image(&image, None::<RemoveImageOptions>, None);
    fleet.ask(gone).unwrap();
}

/// Builds an image that contains only `program`.
fn import(fleet: &Fleet, program: &Path, image: &str) {
    let mut tar = Command::new("tar");
    let tar = tar.arg("-C").arg(program.parent().unwrap()).args(["-c", "levelhead"]).output();
    let (repo, tag) = image.split_once(':').unwrap();
    let options = CreateImageOptions {
        from_src: Some("-".to_owned()),
        repo: Some(repo.to_owned()),
        tag: Some(tag.to_owned()),
        ..CreateImageOptions::default()
    };
    let body = bollard::body_full(tar.unwrap().stdout.into());
    fleet.ask(async {
        let mut steps = fleet.docker.create_image(Some(options), Some(body), None);
        while let Some(step) = steps.next().await {
            step.unwrap();
        }
    });
}
