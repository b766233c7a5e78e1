//! Compose projects of several files, and the commands that build their images.

use std::process::Command;

use super::support::{assert_has, import, write_files};
use crate::support::world::World;

#[test]
fn anchors_extends_includes_and_overrides_are_merged() {
    let world = World::new("");
    let compose = "name: Shop\ninclude: [cache/compose.yaml]\n\
        x-common: &common\n  restart: always\n  logging: {driver: local}\n  expose: [80]\n  cpuset: '0'\n  environment: &env {A: a, B: b}\n\
        services:\n  web:\n    <<: *common\n    extends: {file: shared/base.yaml, service: app}\n\
        \x20   environment: {<<: *env, B: own}\n    ports: ['80:80']\n\
        \x20 2nd.worker: {<<: [*common], image: worker, profiles: [jobs]}\n";
    write_files(
        &world,
        &[
            ("compose.yaml", compose),
            (
                "compose.override.yaml",
                "services:\n  web:\n    command: [debug]\n    ports: !reset []\n    dns: 10.0.0.2\n",
            ),
            (
                "shared/base.yaml",
                "services:\n  app:\n    image: app\n    command: [serve, all]\n    dns: [10.0.0.1]\n    environment: [C=c]\n    volumes: ['./html:/html']\n",
            ),
            (
                "cache/compose.yaml",
                "services:\n  cache: {image: cache, restart: always, volumes: ['./conf:/conf']}\n",
            ),
        ],
    );
    let done = import(&world, &["--profile", "jobs"]);
    let expected = r#"version = 2
run = "shop"
compose_project = "shop"

[group.cache]
shape.image = "cache"
boot.mounts = ["./cache/conf:/conf"]

[group.web]
shape.image = "app"
boot.command = ["debug"]
boot.env = { C = "c", A = "a", B = "own" }
boot.mounts = ["./shared/html:/html"]
boot.dns = ["10.0.0.1", "10.0.0.2"]
boot.logging = { driver = "local" }

[group.app-2nd-worker]
shape.image = "worker"
boot.env = { A = "a", B = "b" }
boot.networks = [{ name = "default", aliases = ["2nd.worker"] }]
boot.logging = { driver = "local" }
"#;
    assert_eq!(done.out, expected);
    let told: Vec<_> = done.err.lines().collect();
    assert_has(told[0], &["compose.yaml:7: services.web.cpuset (and 1 more): not imported"]);
    assert_has(told[2], &["1 harmless note (expose)"]);
    assert_has(told[4], &["compose --profile jobs down"]);
    assert_eq!((told.len(), told[5]), (7, "  levelhead up"), "{}", done.err);
    assert_has(told[6], &["levelhead systemd install"]);
    assert_has(&import(&world, &["compose.yaml"]).err, &["compose.override.yaml: not imported"]);
    let elsewhere = world.expect(0, &["import", "cache/compose.yaml"]).err;
    assert_has(&elsewhere, &["save the output as cache/cluster.toml"]);
    assert_eq!(world.json(&["import"])["notes"][0]["line"], 7);
}

#[test]
fn build_command_reaches_docker_with_its_arguments_intact() {
    let world = World::new("");
    let compose = r#"
name: shop
services:
  web:
    build:
      context: my app
      dockerfile: docker/Dockerfile
      target: dev
      args: {A: "it's $$5; `x`\nnext", FROM_FILE: , B: "${UNSET:-b c}"}
"#;
    write_files(&world, &[("sub/compose.yaml", compose), ("sub/.env", "FROM_FILE='x \"y\" $z'")]);
    let imported = world.json(&["import", "sub"]);
    assert_has(imported["text"].as_str().unwrap(), &["shape.image = \"shop-web\""]);
    let script =
        format!("docker() {{ printf '%s|' \"$@\"; }}; {}", imported["builds"][0].as_str().unwrap());
    let output = Command::new("sh").args(["-c", &script]).output().unwrap();
    assert_eq!(
        String::from_utf8(output.stdout).unwrap(),
        "build|-t|shop-web|--target|dev|--build-arg|A=it's $5; `x`\nnext|--build-arg|FROM_FILE=x \"y\" $z|\
         --build-arg|B=b c|-f|sub/my app/docker/Dockerfile|sub/my app|"
    );
}
