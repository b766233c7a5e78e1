//! Writes version 2 files, and asks the engine about their containers.

use std::{fs, os::unix::fs::PermissionsExt as _};

use bollard::{
    container::LogOutput,
    exec::{CreateExecOptions, StartExecResults},
    models::{ContainerConfig, ContainerCreateBody},
    query_parameters::{CommitContainerOptions, CreateContainerOptions},
};
use futures_util::TryStreamExt as _;
use serde_json::Value;

use crate::{
    docker::{
        engine::remove,
        support::fleet::{Fleet, IMAGE},
    },
    support::world::World,
};

/// Writes a version 2 file. `IMAGE` in `body` stands for the test image.
pub(super) fn write(world: &World, body: &str) {
    let body = body.replace("IMAGE", IMAGE);
    world.write_raw(&format!("run = \"it\"\nuuid = \"{}\"\n{body}", world.uuid()));
}

/// A group of one container that sleeps, and stops at once.
pub(super) fn sleeper(name: &str, more: &str) -> String {
    format!(
        "[group.{name}]\nshape.image = 'IMAGE'\nboot.command = 'sleep 3600'\nboot.init = true\n{more}\n"
    )
}

pub(super) fn write_secret(world: &World, name: &str, content: &str) {
    let path = world.dir().join(name);
    fs::write(&path, content).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(0o600)).unwrap();
}

/// The id of a slot's running container. Those of its hooks have exited.
fn running(fleet: &Fleet, slot: &str) -> String {
    fleet.nodes().remove(slot).unwrap().into_iter().find(|one| one.runs).unwrap().id
}

/// `docker inspect` of a slot's container.
pub(super) fn inspect(fleet: &Fleet, slot: &str) -> Value {
    let found = fleet.ask(fleet.docker.inspect_container(&running(fleet, slot), None));
    serde_json::to_value(found.unwrap()).unwrap()
}

/// The output of a shell command in a slot's container.
pub(super) fn shell(fleet: &Fleet, slot: &str, script: &str) -> String {
    let id = running(fleet, slot);
    let cmd = Some(["sh", "-c", script].map(str::to_owned).to_vec());
    let (attach_stdout, attach_stderr) = (Some(true), Some(true));
    let options = CreateExecOptions { cmd, attach_stdout, attach_stderr, ..Default::default() };
    fleet.ask(async {
        let exec = fleet.docker.create_exec(&id, options).await.unwrap().id;
        let started = fleet.docker.start_exec(&exec, None).await.unwrap();
        let StartExecResults::Attached { output, .. } = started else { panic!("detached") };
        let pieces: Vec<LogOutput> = output.try_collect().await.unwrap();
        pieces.iter().map(ToString::to_string).collect()
    })
}

/// Makes `repo:1` from the test image and lines of a Dockerfile.
pub(super) fn derive_image(fleet: &Fleet, repo: &str, changes: &str) -> String {
    let (image, cmd) = (Some(IMAGE.to_owned()), Some(vec!["true".to_owned()]));
    let body = ContainerCreateBody { image, cmd, ..Default::default() };
    let made =
        fleet.ask(fleet.docker.create_container(None::<CreateContainerOptions>, body)).unwrap();
    let options = CommitContainerOptions {
        container: Some(made.id.clone()),
        repo: Some(repo.to_owned()),
        tag: Some("1".to_owned()),
        changes: Some(changes.to_owned()),
        ..Default::default()
    };
    fleet.ask(fleet.docker.commit_container(options, ContainerConfig::default())).unwrap();
    fleet.ask(remove(&fleet.docker, &made.id));
    format!("{repo}:1")
}

pub(super) fn down(fleet: &Fleet) {
    fleet.world.expect(0, &["down", "FILE", "--volumes", "--yes"]);
    fleet.assert_cleaned_up();
}
