//! How the keys of a Compose file are written, and what is reported.

use crate::support::{Project, assert_has};

/// The keys of a service, lines of the output, and notes.
type Row = (&'static str, &'static [&'static str], &'static [&'static str]);

/// Imports each row as the service `web` on line 2, beside a few declarations.
fn check(rows: &[Row]) {
    let project = Project::new();
    let env = "SET=value\nBIND=127.0.0.1:13306\nFLAGS=-a -b\nAPI_TOKEN=s3cret-token\n";
    project.write(&[(".env", env), ("web.env", "A=1\n")]);
    for (keys, lines, notes) in rows {
        let text = format!(
            "services:\n  web: {{image: app, {keys}}}\n  db: {{image: db, volumes: ['data:/db']}}\n\
             volumes: {{data: , old.one: {{external: {{name: kept}}}}}}\n\
             networks: {{back: {{internal: true, ipam: {{config: [{{subnet: 10.9.0.0/24}}]}}}}}}\n\
             secrets: {{key: {{file: key.txt}}, token: {{environment: API_TOKEN}}, vault: {{external: true}}}}\n\
             configs: {{site: {{file: site.conf}}}}\n"
        );
        project.write(&[("compose.yaml", &text)]);
        let (text, reported) = project.valid();
        assert_has(&text, lines);
        assert_has(&reported, notes);
        assert!(!(text + &reported).contains("s3cret"));
    }
}

#[test]
fn ports_and_replicas_are_converted() {
    check(&[
        (
            "ports: [80, '8443:443', '127.0.0.1:53:53/udp']",
            &[
                r#"http = "127.0.0.1:auto:80""#,
                r#"https = "127.0.0.1:${PORT_8443:-8443}:443""#,
                r#"udp53 = "127.0.0.1:${PORT_53:-53}:53/udp""#,
            ],
            &[],
        ),
        (
            "ports: ['7000-7001:8000-8001', '::1:6000:6000']",
            &[
                r#""127.0.0.1:${PORT_7000:-7000}:8000""#,
                r#""127.0.0.1:${PORT_7001:-7001}:8001""#,
                r#""[::1]:${PORT_6000:-6000}:6000""#,
            ],
            &[],
        ),
        (
            "ports: [{name: api, target: 81, published: '${P:-8081}', host_ip: 10.0.0.1, mode: host}]",
            &[r#"api = "10.0.0.1:${P:-8081}:81""#],
            &[],
        ),
        (
            "ports: ['${BIND}:3306', '${U}:82', '${H:-}:83:83']",
            &[
                r#""127.0.0.1:${PORT_13306:-13306}:3306""#,
                "127.0.0.1:${U:-82}:82",
                "${H:-127.0.0.1}:${PORT_83:-83}:83",
            ],
            &["ports[0]: BIND cannot stay a variable", "ports[1]: U is empty"],
        ),
        (
            "ports: ['10000-20000:10000-20000/udp', 1/sctp, '90-99:90']",
            &[r#""127.0.0.1:auto:90""#],
            &["at most 64 ports", "only TCP and UDP", "host range is not imported"],
        ),
        (
            "scale: 3, ports: ['8080:80']",
            &[
                "count = 3",
                "ports = { http = 80 }",
                "[service.web]\nlisten = \"127.0.0.1:${PORT_8080:-8080}\"",
            ],
            &[],
        ),
        (
            "deploy: {replicas: '${N:-2}'}, ports: ['127.0.0.1:80:80', '443:443', '53:53/udp']",
            &[
                "count = \"${N:-2}\"",
                "[service.web-https]\ngroup = \"web\"\nport = \"https\"",
                "127.0.0.1:auto:53/udp",
            ],
            &["replicas cannot share a UDP port"],
        ),
        (
            "network_mode: host, ports: ['80:80']",
            &["boot.networks = [\"host\"]"],
            &["web.ports: not imported"],
        ),
        ("profiles: [debug]", &["count = 0"], &["`levelhead scale web=1`"]),
        ("ports: ['0.0.0.0:25:25', '[::]:25:25']", &["{ tcp25 = \"*:${PORT_25:-25}:25\" }"], &[]),
    ]);
}

#[test]
fn mounts_and_networks_are_converted() {
    check(&[
        (
            "volumes: ['data:/a/']",
            &["[volume.data]\naccess = \"shared\"\nname = ", "_data\"", "[\"data:/a\"]"],
            &[],
        ),
        (
            "volumes: ['data:/a:ro,nocopy']",
            &["[volume.data]\nname = ", "data:/a:ro\""],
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
            &[
                r#"{ path = "web.env", format = "compose" }"#,
                r#""local.env", format = "compose", required = false }"#,
            ],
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
            &[],
        ),
        (
            "depends_on: {db: {condition: service_completed_successfully}}",
            &["[group.db]\nkind = \"job\""],
            &[],
        ),
        (
            "restart: 'on-failure:3', stop_grace_period: 5m",
            &["restart.attempts = 4", "timeouts.cancel = \"420s\""],
            &[],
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
            "expose: [80], x-tool: 1, futuristic: 1",
            &[],
            &[":2: services.web.expose: not", "web.x-tool: not", "web.futuristic: not"],
        ),
    ]);
}

#[test]
fn a_secret_that_others_can_read_is_mounted_here_and_refused_for_a_site() {
    let project = Project::new();
    let compose = "services: {web: {image: app, secrets: [key]}}\nsecrets: {key: {file: key.txt}}";
    project.write(&[("compose.yaml", compose), ("key.txt", "s3cret")]);

    project.set_mode("key.txt", 0o644);
    let (text, notes) = project.valid();
    assert_has(&text, &["./key.txt:/run/secrets/key:ro"]);
    assert!(!text.contains("file:key.txt"), "{text}");
    assert_has(&notes, &["logs do not hide its value"]);
    assert_has(&project.deploy(&[]).1, &["Levelhead refuses it; run `chmod 600 "]);

    project.set_mode("key.txt", 0o600);
    let (text, _) = project.valid();
    assert_has(&text, &[r#""/run/secrets/key" = "file:key.txt""#]);
    assert!(!text.contains(":ro"), "{text}");
}
