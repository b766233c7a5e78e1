//! How the keys of a Compose file are written, and what is reported.

use std::process::Command;

use super::support::{assert_has, import, write_files};
use crate::support::world::World;

/// The keys of a service, lines of the output, and notes.
type Row = (&'static str, &'static [&'static str], &'static [&'static str]);

/// Imports each row as the service `web` on line 2, beside a few declarations.
fn check(rows: &[Row]) {
    let world = World::new("");
    let env = "SET=value\nBIND=127.0.0.1:13306\nFLAGS=-a -b\nAPI_TOKEN=s3cret-token\n";
    write_files(&world, &[(".env", env), ("web.env", "A=1\n")]);
    for (keys, lines, notes) in rows {
        let text = format!(
            "services:\n  web: {{image: app, {keys}}}\n  db: {{image: db, volumes: ['data:/db']}}\n\
             volumes: {{data: , old.one: {{external: {{name: kept}}}}}}\n\
             networks: {{back: {{internal: true, ipam: {{config: [{{subnet: 10.9.0.0/24}}]}}}}}}\n\
             secrets: {{key: {{file: key.txt}}, token: {{environment: API_TOKEN}}, vault: {{external: true}}}}\n\
             configs: {{site: {{file: site.conf}}}}\n"
        );
        write_files(&world, &[("compose.yaml", &text)]);
        let done = import(&world, &[]);
        assert_has(&done.out, lines);
        assert_has(&done.err, notes);
        assert!(!(done.out + &done.err).contains("s3cret"));
    }
}

#[test]
fn ports_and_replicas_are_converted() {
    check(&[
        (
            "ports: [80, '8443:443', '127.0.0.1:53:53/udp']",
            &[r#"http = "*:auto:80", https = "*:8443:443", udp53 = "127.0.0.1:53:53/udp""#],
            &[],
        ),
        (
            "ports: ['7000-7001:8000-8001', '::1:6000:6000']",
            &[r#""*:7000:8000""#, r#""*:7001:8001""#, r#""[::1]:6000:6000""#],
            &[],
        ),
        (
            "ports: [{name: api, target: 81, published: '${P:-8081}', host_ip: 10.0.0.1, mode: host}]",
            &[r#"api = "10.0.0.1:${P:-8081}:81""#],
            &[],
        ),
        (
            "ports: ['${BIND}:3306', '${U}:82', '${H:-}:83:83']",
            &[r#""127.0.0.1:13306:3306""#, "*:${U:-82}:82", "${H:-*}:83:83"],
            &["ports[0]: BIND cannot stay a variable", "ports[1]: U is empty"],
        ),
        (
            "ports: ['10000-20000:10000-20000/udp', 1/sctp, '90-99:90']",
            &[r#""*:auto:90""#],
            &["at most 64 ports", "only TCP and UDP", "host range is not imported"],
        ),
        (
            "scale: 3, ports: ['8080:80']",
            &["count = 3", "ports = { http = 80 }", "[service.web]\nlisten = \"*:8080\""],
            &[],
        ),
        (
            "deploy: {replicas: '${N:-2}'}, ports: ['127.0.0.1:80:80', '443:443', '53:53/udp']",
            &[
                "count = \"${N:-2}\"",
                "[service.web-https]\ngroup = \"web\"\nport = \"https\"",
                "*:auto:53/udp",
            ],
            &["replicas cannot share a UDP port"],
        ),
        (
            "network_mode: host, ports: ['80:80']",
            &["boot.networks = [\"host\"]"],
            &["web.ports: not imported"],
        ),
        ("profiles: [debug]", &["count = 0"], &["`levelhead scale web=1`"]),
        ("ports: ['0.0.0.0:25:25', '[::]:25:25']", &["{ tcp25 = \"*:25:25\" }"], &[]),
    ]);
}

#[test]
fn mounts_and_networks_are_converted() {
    check(&[
        (
            "volumes: ['data:/a/']",
            &["[volume.data]\naccess = \"shared\"", "[\"data:/a\"]"],
            &["_data\""],
        ),
        (
            "volumes: ['data:/a:ro,nocopy']",
            &["[volume.data]\n\n", "data:/a:ro\""],
            &["the option `nocopy` is not imported"],
        ),
        (
            "volumes: ['old.one:/a']",
            &["[volume.old-one]\nexternal = true\nname = \"kept\""],
            &["renamed to `old-one`"],
        ),
        (
            "volumes: ['.:/a:z', '~/b:/b', /c, '${D}:/d']",
            &[r#"[".:/a:z", "~/b:/b", { path = "/c" }, "${D:-./d}:/d"]"#],
            &["D is empty"],
        ),
        (
            "volumes: [{type: bind, source: a, target: /a, read_only: true, bind: {propagation: rslave}}]",
            &["./a:/a:ro,rslave"],
            &[],
        ),
        (
            "volumes: [{type: tmpfs, target: /a, tmpfs: {size: 2097152, mode: 01777}}]",
            &[r#"size = "2M", options = ["mode=1777"]"#],
            &[],
        ),
        (
            "tmpfs: '/run:size=64m,noexec'",
            &[r#"{ tmpfs = true, path = "/run", size = "64m", options = ["noexec"] }"#],
            &[],
        ),
        ("volumes_from: ['db:ro']", &["after = { db = \"started\" }", "data:/db:ro"], &[]),
        (
            "configs: [site], secrets: [key, {source: token, target: t}, vault]",
            &[
                "./site.conf:/site:ro",
                r#""/run/secrets/key" = "file:key.txt", "/run/secrets/t" = "env:API_TOKEN""#,
            ],
            &["secrets[2]: not imported"],
        ),
        (
            "container_name: my.web, networks: {back: {aliases: [www], ipv4_address: 10.9.0.5, priority: 1}}",
            &[
                "internal = true\nsubnet = \"10.9.0.0/24\"",
                r#"{ name = "back", aliases = ["my.web", "www"], address = "10.9.0.5" }"#,
            ],
            &["back.priority: not imported"],
        ),
        (
            "links: ['db:database']",
            &[r#"{ name = "default", aliases = ["database"] }"#],
            &["networks.back: not imported: no service uses it"],
        ),
    ]);
}

#[test]
fn commands_and_variables_are_converted() {
    check(&[
        ("entrypoint: 'true'", &["entrypoint = [\"true\"]"], &[]),
        ("entrypoint: []", &[], &["web.entrypoint: not imported"]),
        (
            "command: 'serve --name \"a b\" $SET'",
            &[r#"command = 'serve --name "a b" ${SET}'"#],
            &[],
        ),
        (
            "command: 'a #b > $$c', entrypoint: ''",
            &[r##"["a", "#b", ">", "$$c"]"##, "entrypoint = []"],
            &[],
        ),
        ("command: 'a $FLAGS $U'", &["command = \"a -a -b\""], &["FLAGS cannot stay a variable"]),
        (
            "environment: [A=$U, B, API_TOKEN, OTHER_TOKEN, 'DB_PASSWORD=${PW:?}', 1x=y]",
            &[
                r#"A = "${U:-}", B = { optional = true }, OTHER_TOKEN = { optional = true }"#,
                r#"secret_env = { API_TOKEN = "env:API_TOKEN", DB_PASSWORD = "env:PW" }"#,
            ],
            &["environment.1x: not imported", "or the environment: PW, U"],
        ),
        (
            "env_file: [web.env, {path: local.env, required: false}]",
            &[r#"["web.env", { path = "local.env", required = false }]"#],
            &[],
        ),
    ]);
}

#[test]
fn settings_and_policies_are_converted() {
    check(&[
        (
            "healthcheck: {test: [NONE]}, privileged: yes, runtime: crun, platform: linux/arm64",
            &[
                "healthcheck = \"none\"",
                "privileged = true",
                "runtime = \"crun\"",
                "shape.platform = \"linux/arm64\"",
            ],
            &[],
        ),
        (
            "depends_on: {db: {condition: service_healthy, restart: true}}",
            &["{ db = \"ready\" }"],
            &["db.restart: not imported"],
        ),
        (
            "depends_on: {db: {condition: service_completed_successfully}}",
            &["[group.db]\nkind = \"job\""],
            &[],
        ),
        (
            "restart: 'on-failure:3', stop_grace_period: 5m",
            &["restart.attempts = 4", "timeouts.cancel = \"420s\""],
            &["after it exits with 0"],
        ),
        (
            "deploy: {resources: {limits: {cpus: '.50', memory: 1.5G}, reservations: {memory: 1G}}}",
            &["cpus = \"0.5\"", "memory = \"1.5G\""],
            &["reservations.memory: not imported"],
        ),
        (
            "deploy: {resources: {reservations: {devices: [{count: 2, capabilities: [gpu]}]}}}",
            &["shape.gpus = 2"],
            &[],
        ),
        (
            "labels: ['traefik.http.middlewares.${SET}.headers.customrequestheaders.X-Forwarded-Proto[0]=a']",
            &["middlewares.value.headers"],
            &[],
        ),
        (
            "expose: [80], logging: {driver: x}, x-tool: 1, futuristic: 1",
            &[],
            &[
                ":2: services.web.expose: not",
                "web.logging: not",
                "web.x-tool: not",
                "web.futuristic: not",
            ],
        ),
    ]);
}

#[test]
fn anchors_extends_includes_and_overrides_are_merged() {
    let world = World::new("");
    let compose = "name: Shop\ninclude: [cache/compose.yaml]\n\
        x-common: &common\n  restart: always\n  logging: {driver: local}\n  environment: &env {A: a, B: b}\n\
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

[group.cache]
shape.image = "cache"
boot.mounts = ["./cache/conf:/conf"]

[group.web]
shape.image = "app"
boot.command = ["debug"]
boot.env = { C = "c", A = "a", B = "own" }
boot.mounts = ["./shared/html:/html"]
boot.dns = ["10.0.0.1", "10.0.0.2"]

[group.app-2nd-worker]
shape.image = "worker"
boot.env = { A = "a", B = "b" }
boot.networks = [{ name = "default", aliases = ["2nd.worker"] }]
"#;
    assert_eq!(done.out, expected);
    assert_has(&done.err, &["compose.yaml:5: services.web.logging (and 1 more): not imported"]);
    assert_eq!(done.err.lines().count(), 3, "{}", done.err);
    assert_has(&import(&world, &["compose.yaml"]).err, &["compose.override.yaml: not imported"]);
    let elsewhere = world.expect(0, &["import", "cache/compose.yaml"]).err;
    assert_has(&elsewhere, &["save the output as cache/cluster.toml"]);
    assert_eq!(world.json(&["import"])["notes"][0]["line"], 5);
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
