//! An image's own command, health check, tag and architecture.

use std::{io::Write as _, process::Command, time::Duration};

use bollard::{
    models::{ContainerConfig, ContainerCreateBody, HealthConfig},
    query_parameters::{CommitContainerOptions, CreateContainerOptions, ImportImageOptions},
};
use futures_util::TryStreamExt as _;
use serde_json::json;

use super::{
    engine::remove,
    support::{
        fleet::{Fleet, IMAGE, sleepers},
        tls_proxy::TlsProxy,
    },
};
use crate::support::world::{until, until_true};

const UP: [&str; 3] = ["up", "FILE", "--yes"];
const DOWN: [&str; 3] = ["down", "FILE", "--yes"];
const COMMAND: &str = "command = [\"sleep\", \"3600\"]\n";

fn words(words: &[&str]) -> Vec<String> {
    words.iter().map(|&word| word.to_owned()).collect()
}

/// Builds a new image from the test image and `config`. Returns its name, which is the same each time, and its id.
fn build(fleet: &Fleet, config: ContainerConfig) -> (String, String) {
    let (image, cmd) = (Some(IMAGE.to_owned()), Some(words(&["true"])));
    let body = ContainerCreateBody { image, cmd, ..ContainerCreateBody::default() };
    let made = fleet.docker.create_container(None::<CreateContainerOptions>, body);
    let made = fleet.ask(made).unwrap().id;
    let options = CommitContainerOptions {
        container: Some(made.clone()),
        repo: Some("levelhead-test/built".to_owned()),
        tag: Some(fleet.world.uuid().to_owned()),
        ..CommitContainerOptions::default()
    };
    let id = fleet.ask(fleet.docker.commit_container(options, config)).unwrap().id;
    fleet.ask(remove(&fleet.docker, &made));
    (format!("levelhead-test/built:{}", fleet.world.uuid()), id)
}

#[test]
fn node_without_a_command_runs_the_entrypoint_and_cmd_of_its_image() {
    let Some(fleet) = Fleet::new("") else { return };
    let entrypoint = Some(words(&["sh", "-c", "echo got $0; exec sleep 3600"]));
    let cmd = Some(words(&["argument"]));
    let (image, _) = build(&fleet, ContainerConfig { entrypoint, cmd, ..Default::default() });
    let bare = sleepers(1).replace(COMMAND, "");
    fleet.world.write(&bare.replace("count", "join.mode = \"agent\"\ncount"));
    assert!(fleet.world.expect(65, &["validate"]).err.contains("an agent needs a command"));
    fleet.world.write(&bare.replace(IMAGE, &image));
    fleet.world.expect(0, &UP);
    until_true("it logs", || fleet.world.run(&["logs", "web-0"]).out.contains("got argument"));
    fleet.world.write(&sleepers(1).replace(COMMAND, "command = []\n").replace(IMAGE, &image));
    assert_eq!(fleet.world.json(&["plan", "FILE"])["empty"], true);
    fleet.world.expect(0, &DOWN);
    fleet.world.write(&(bare + "restart.attempts = 1\n"));
    let refused = fleet.world.expect(72, &UP).err;
    assert!(refused.contains("has no ENTRYPOINT or CMD"), "{refused}");
    fleet.untag(&image);
}

#[test]
fn failing_healthcheck_is_shown_until_it_passes() {
    let Some(mut fleet) = Fleet::of_version_1("") else { return };
    let healthcheck = Some(HealthConfig {
        test: Some(words(&["CMD", "cat", "/tmp/well"])),
        interval: Some(300_000_000),
        retries: Some(1),
        ..HealthConfig::default()
    });
    let (image, _) = build(&fleet, ContainerConfig { healthcheck, ..Default::default() });
    fleet.world.write(&sleepers(1).replace(IMAGE, &image));
    fleet.world.drive();
    fleet.world.until_state("converged");
    let shown = |words: &[&str]| {
        let out = fleet.world.expect(0, words).out;
        out.lines().find(|line| line.contains("HEALTHCHECK")).map(str::to_owned)
    };
    let line = until("status shows it", || shown(&["status"]));
    assert!(line.contains("web-0") && line.contains("can't open '/tmp/well'"), "{line}");
    assert!(shown(&["explain", "web-0"]).is_some());
    assert_eq!(fleet.world.status()["ready"], 1);
    fleet.run_in(&fleet.node("web-0").id, &["touch", "/tmp/well"]);
    until_true("it has recovered", || shown(&["status"]).is_none());
    fleet.world.expect(0, &DOWN);
    fleet.untag(&image);
}

#[test]
fn up_rolls_out_a_rebuilt_image_and_a_broken_one_is_rolled_back() {
    let Some(mut fleet) = Fleet::of_version_1("") else { return };
    let running = |argv: &[&str]| ContainerConfig { cmd: Some(words(argv)), ..Default::default() };
    let (image, _) = build(&fleet, running(&["sleep", "3600"]));
    let file = sleepers(1).replace(IMAGE, &image).replace(COMMAND, "");
    fleet.world.write(&file);
    fleet.world.expect(0, &UP);
    let (_, second) = build(&fleet, running(&["sleep", "3601"]));
    assert_eq!(fleet.world.json(&["plan", "FILE"])["empty"], true);
    let file = file.replace("image = ", "on_new_image = \"update\"\nimage = ");
    fleet.world.write(&file.replace("settle = \"50ms\"", "settle = \"1s\""));
    let plan = fleet.world.expect(0, &["plan", "FILE"]).out;
    assert!(plan.contains("~ image id: ") && plan.contains(&second[7..19]), "{plan}");
    let apply = plan.lines().find_map(|line| line.strip_prefix("next: ")).unwrap();
    assert_eq!(fleet.world.paste(apply).code, 0);
    let runs = |fleet: &Fleet| {
        let id = fleet.node("web-0").id;
        fleet.ask(fleet.docker.inspect_container(&id, None)).unwrap().image.unwrap()
    };
    assert_eq!(runs(&fleet), second);
    fleet.world.drive();
    assert_eq!(fleet.world.json(&["plan", "FILE"])["empty"], true);
    build(&fleet, running(&["false"]));
    fleet.world.expect(72, &UP);
    assert_eq!(runs(&fleet), second);
    fleet.world.expect(0, &DOWN);
    fleet.untag(&image);
}

#[test]
fn moved_tag_is_reported_and_the_old_image_is_kept_until_it_is_rolled_out() {
    let Some(mut fleet) = Fleet::of_version_1("") else { return };
    let (image, old) = build(&fleet, ContainerConfig::default());
    let file = sleepers(1).replace(IMAGE, &image);
    fleet.world.write(&file);
    fleet.world.expect(0, &UP);
    assert_eq!(fleet.world.json(&["plan", "FILE"])["drift"], json!([]));
    let (_, new) = build(&fleet, ContainerConfig::default());
    assert_eq!(fleet.pins().into_values().collect::<Vec<_>>(), [old]);
    let advice = |fleet: &Fleet| {
        let plan = fleet.world.run(&["plan", "FILE"]).out;
        assert!(plan.contains(&format!("the tag {image} now names another image")), "{plan}");
        plan.split('`').nth(1).unwrap().to_owned()
    };
    let without_driver = advice(&fleet);
    until_true("status shows it without a driver", || {
        fleet.world.run(&["status"]).out.contains("now names")
    });
    fleet.world.drive();
    assert_eq!(advice(&fleet), without_driver);
    until_true("status shows it", || fleet.world.status()["drift"][0]["kind"] == "image");
    fleet.world.stop_drivers();
    fleet.world.write(&file.replace("shape]\n", &format!("shape]\n{without_driver}\n")));
    assert!(!fleet.world.expect(0, &UP).err.contains("now names"));
    assert_eq!(fleet.node("web-0").image, new);
    fleet.world.expect(0, &DOWN);
    fleet.assert_cleaned_up();
    fleet.untag(&image);
}

#[test]
fn down_waits_for_a_busy_engine_to_release_the_locked_images() {
    let proxy = TlsProxy::with_slow_images("/var/run/docker.sock".into(), Duration::from_secs(4));
    let file = sleepers(1).replace("init", &format!("{}\ninit", proxy.options()));
    let Some(fleet) = Fleet::new(&file) else { return };
    fleet.world.expect(0, &["up", "FILE", "--yes", "-d"]);
    until_true("the image is locked", || fleet.pins().len() == 1);
    fleet.world.expect(0, &DOWN);
    assert_eq!(fleet.pins().len(), 0);
}

/// Loads an image without layers that is built for `linux/s390x`.
fn load_foreign(fleet: &Fleet, image: &str) {
    let dir = tempfile::tempdir().unwrap();
    let rootfs = json!({"type": "layers", "diff_ids": []});
    let config = json!({"architecture": "s390x", "os": "linux", "author": image, "rootfs": rootfs});
    let manifest = json!([{"Config": "config.json", "RepoTags": [image], "Layers": []}]);
    for (name, content) in [("config.json", config), ("manifest.json", manifest)] {
        write!(std::fs::File::create(dir.path().join(name)).unwrap(), "{content}").unwrap();
    }
    let tar = Command::new("tar").arg("-C").arg(dir.path()).args(["-c", "."]).output().unwrap();
    let body = bollard::body_full(tar.stdout.into());
    let steps = fleet.docker.import_image(ImportImageOptions::default(), body, None);
    fleet.ask(steps.try_collect::<Vec<_>>()).unwrap();
}

#[test]
fn image_of_another_architecture_is_refused_at_the_plan() {
    let Some(fleet) = Fleet::new("") else { return };
    let image = format!("levelhead-test/foreign:{}", fleet.world.uuid());
    load_foreign(&fleet, &image);
    let file = sleepers(1).replace(IMAGE, &image);
    fleet.world.write(&file);
    for command in [&["plan", "FILE"][..], &UP] {
        let refused = fleet.world.expect(71, command).err;
        assert!(refused.contains("is built for linux/s390x"), "{refused}");
    }
    fleet.assert_cleaned_up();
    fleet.world.write(&file.replace("init", "platform = \"linux/s390x\"\ninit"));
    assert_eq!(fleet.world.json(&["plan", "FILE"])["create"], 1);
    fleet.untag(&image);
}

#[test]
fn a_one_off_command_runs_the_locked_image_after_its_tag_has_moved() {
    let Some(fleet) = Fleet::of_version_1("") else { return };
    let version = |number: u32| {
        let (env, entrypoint) = (Some(vec![format!("VERSION={number}")]), Some(words(&["false"])));
        build(&fleet, ContainerConfig { env, entrypoint, ..Default::default() })
    };
    let (image, _) = version(1);
    fleet.world.write(&sleepers(1).replace(IMAGE, &image));
    fleet.world.expect(0, &UP);
    version(2);
    let done = fleet.world.expect(0, &["run", "web", "--", "sh", "-c", "echo $VERSION"]);
    assert_eq!(done.out, "1\n");
    fleet.world.expect(0, &DOWN);
    fleet.untag(&image);
}
