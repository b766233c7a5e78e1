//! Merging, variables and other rules by which Compose reads a project.

use crate::support::{Project, assert_has};

fn imported(files: &[(&str, &str)]) -> (String, String) {
    let project = Project::new();
    project.write(files);
    project.valid()
}

/// The import of the service `test` with the keys `base`, and `over` in an override file.
fn merged(base: &str, over: &str) -> String {
    let base = format!("services:\n  db: {{image: db}}\n  test: {{image: app, {base}}}\n");
    let over = format!("services:\n  test: {{{over}}}\n");
    let files = [("compose.yaml", &*base), ("compose.override.yaml", &over), ("a", ""), ("b", "")];
    imported(&files).0
}

#[test]
fn a_build_is_carried_over_unless_it_needs_a_command() {
    let args = r#"{ context = "app", dockerfile = "D", target = "dev", args = { A = "${B:-c}" } }"#;
    for (services, line) in [
        ("web: {build: ./app, image: shop}", r#"shape.build = "./app""#.to_owned()),
        (
            "web: {build: {context: app, dockerfile: D, target: dev, args: ['A=${B:-c}']}}",
            format!("shape.build = {args}"),
        ),
        (
            "web: {build: ., image: shop}, worker: {image: shop}",
            "[group.worker]\nshape.build".into(),
        ),
        ("web: {build: {network: host}, image: shop}", r#"shape.image = "shop""#.into()),
    ] {
        let (text, _) = imported(&[("compose.yaml", &format!("services: {{{services}}}"))]);
        assert_has(&text, &[&line]);
        assert_eq!(text.contains("shape.build"), line.contains("build"), "{text}");
    }
}

#[test]
fn each_key_is_merged_by_its_own_rule() {
    for (base, over, line) in [
        (
            "environment: {command: a, B: b}",
            "environment: [test=c]",
            r#"{ command = "a", B = "b", test = "c" }"#,
        ),
        ("environment: {A: a}", "environment: [A]", "A = { optional = true }"),
        ("command: [a, b]", "command: [c]", r#"boot.command = ["c"]"#),
        (
            "healthcheck: {test: [CMD, a], retries: 2}",
            "healthcheck: {test: [CMD, b]}",
            r#"command = ["b"], retries = 2"#,
        ),
        ("user: me", "user: null", r#"boot.user = "me""#),
        (
            "extra_hosts: {a: 10.0.0.1}",
            "extra_hosts: ['a=10.0.0.2']",
            r#"["a:10.0.0.1", "a:10.0.0.2"]"#,
        ),
        (
            "devices: ['/dev/a:/dev/x']",
            "devices: ['/dev/b:/dev/x:r']",
            r#"devices = ["/dev/b:/dev/x:r"]"#,
        ),
        (
            "depends_on: {db: {condition: service_healthy}}",
            "depends_on: [db]",
            r#"{ db = "started" }"#,
        ),
        (
            "env_file: [a, b]",
            "env_file: a",
            r#"[{ path = "a", format = "compose" }, { path = "b", format = "compose" }]"#,
        ),
        (
            "logging: {driver: a, options: {x: 1}}",
            "logging: {options: {y: 2}}",
            r#"{ driver = "a", options = { x = "1", y = "2" } }"#,
        ),
        (
            "logging: {driver: a, options: {x: 1}}",
            "logging: {driver: b}",
            "boot.logging = { driver = \"b\" }\n",
        ),
    ] {
        assert_has(&merged(base, over), &[line]);
    }
}

#[test]
fn compose_file_and_the_project_name_come_from_the_env_file() {
    let (text, _) = imported(&[
        (".env", "COMPOSE_FILE=base.yaml:prod.yaml\nCOMPOSE_PROJECT_NAME=shop\n"),
        ("compose.yaml", "services: {unused: {image: x}}\n"),
        (
            "base.yaml",
            "name: other\nservices: {web: {image: web, volumes: ['data:/d']}}\nvolumes: {data: }\n",
        ),
        ("prod.yaml", "services: {web: {hostname: '${H:-${COMPOSE_PROJECT_NAME}}-web'}}\n"),
    ]);
    assert_has(
        &text,
        &[
            "compose_project = \"shop\"",
            "name = \"${COMPOSE_PROJECT_NAME:-shop}_data\"",
            "\"${H:-shop}-web\"",
        ],
    );
    assert!(!text.contains("unused"), "{text}");
}

#[test]
fn an_included_project_has_its_own_env_file() {
    let (text, notes) = imported(&[
        (".env", "OUTER=1\n"),
        (
            "compose.yaml",
            "include: [one/compose.yaml, {path: two/compose.yaml, env_file: two/vars}]\n",
        ),
        ("one/compose.yaml", "services: {one: {image: 'one:$TAG', hostname: 'h$OUTER$OWN'}}\n"),
        ("one/.env", "TAG=1\nOUTER=2\nOWN=x\n"),
        ("two/compose.yaml", "services: {two: {image: 'two:$TAG'}}\n"),
        ("two/vars", "TAG=2\n"),
    ]);
    assert_has(
        &text,
        &[
            "\"one:1\"",
            "\"two:${TAG}\"",
            "\"h${OUTER}${OWN}\"",
            "path = \"one/.env\"",
            "path = \"two/vars\"",
        ],
    );
    assert_has(&notes, &["TAG differs between the included projects"]);
}

#[test]
fn restart_says_when_a_service_runs_again() {
    for (keys, line) in [
        ("restart: 'no'", Some("\"never\"")),
        ("restart: on-failure", Some("\"failure\"")),
        ("user: me", Some("\"failure\"")),
        ("deploy: {restart_policy: {condition: none}}", Some("\"never\"")),
        ("deploy: {restart_policy: {delay: 1s}}", None),
        ("restart: unless-stopped", None),
    ] {
        let (text, _) =
            imported(&[("compose.yaml", &format!("services: {{a: {{image: a, {keys}}}}}\n"))]);
        let when = text.lines().find_map(|line| line.strip_prefix("policy.restart.when = "));
        assert_eq!(when, line, "{keys}");
    }
}

#[test]
fn credentials_may_be_unset_empty_or_in_labels_and_configs() {
    let compose = "services:\n  app:\n    image: app\n    secrets: [blank]\n    configs: [site]\n\
        \x20   environment: {A_PASSWORD: '${UNSET_PASSWORD}', B_PASSWORD: '${EMPTY_PASSWORD}'}\n\
        \x20   labels: ['auth.users=admin:${HASHED_PASSWORD}']\n\
        secrets: {blank: {file: blank.txt}}\n\
        configs: {site: {content: \"key $HASHED_PASSWORD {port} $$x\"}}\n";
    let env = "EMPTY_PASSWORD=\nHASHED_PASSWORD=0123456789abcdef\n";
    let (text, _) = imported(&[("compose.yaml", compose), (".env", env), ("blank.txt", "\n")]);
    assert_has(
        &text,
        &[
            "admin:${HASHED_PASSWORD}",
            r#""/run/secrets/blank" = """#,
            "key ${HASHED_PASSWORD} {port} $$x",
        ],
    );
    assert!(!text.contains("secret_env") && !text.contains("0123456789"), "{text}");
}

#[test]
fn a_shared_network_leads_to_its_owner() {
    let compose = "services:\n  vpn: {image: a, container_name: gate}\n  \
        b: {image: b, network_mode: 'container:gate'}\n  c: {image: c, network_mode: 'service:b'}\n";
    let (text, _) = imported(&[("compose.yaml", compose)]);
    assert_eq!(text.matches("boot.networks = [\"group:vpn\"]").count(), 2, "{text}");
    assert_eq!(text.matches("after = { vpn = \"started\" }").count(), 2, "{text}");
}

#[test]
fn a_closing_bracket_may_be_under_its_key() {
    let compose =
        "services:\n  a:\n    image: a\n    command: [\n      x,\n      # why\n      y,\n    ]\n";
    assert_has(&imported(&[("compose.yaml", compose)]).0, &[r#"["x", "y"]"#]);
}

#[test]
fn only_a_worker_that_no_shell_wraps_gets_the_stop_signal_alone() {
    for (line, is_main) in [
        ("worker: celery -A app worker", true),
        ("worker: sh pool.sh", true),
        ("worker: exec celery -c $N", true),
        ("worker: celery -c $N", false),
        ("worker: bash -c celery", false),
        ("worker: npm run jobs", false),
        ("web: gunicorn app", false),
    ] {
        let (text, _) = imported(&[("Procfile", line)]);
        assert_eq!(text.contains("boot.stop_target = \"main\""), is_main, "{line}");
    }
}

#[test]
fn a_base_image_keeps_its_name_and_is_built_first() {
    let project = Project::new();
    let write = |app: &str| {
        let compose = format!(
            "name: shop\nservices:\n  app: {app}\n  base: {{build: base, profiles: [x]}}\n"
        );
        project.write(&[("compose.yaml", &compose), ("Dockerfile", "ARG B\nFROM shop-$B:latest")]);
    };
    write("{build: {args: [B=base]}}");
    assert_has(&project.valid().0, &[r#"shape.build = { context = "base", tag = "shop-base" }"#]);
    for app in [
        "{build: {args: [B=base], network: host}}",
        "{build: {additional_contexts: {b: 'service:base'}}}",
    ] {
        write(app);
        let builds = project.import().unwrap().builds;
        assert!(builds.len() == 2 && builds[0].contains(" -t shop-base "), "{builds:?}");
    }
    write("{build: {args: [B=base], network: host}, profiles: [x]}");
    assert!(project.import().unwrap().builds.is_empty());
    assert_has(&project.valid().1, &["before the group gets a node, run: docker build"]);
}

#[test]
fn develop_watch_is_carried_over_as_far_as_it_fits() {
    let compose = "services:
  web:
    build: .
    develop:
      watch:
        - {action: rebuild, path: web/package.json}
        - {action: sync, path: ./web, target: /app, ignore: ['*.json']}
        - {action: rebuild, path: ../lib, include: '*.go'}
  proxy:
    image: proxy
    develop: {watch: [{action: restart, path: .}, {action: sync, path: a, target: /a}]}";
    let (text, notes) = imported(&[("compose.yaml", compose)]);
    let web = r#"watch = ["../lib/**/*.go", "/web/package.json"]"#;
    let synced = r#"sync = [{ from = "./web", to = "/app", files = ["/web", "!/web/*.json"] }]"#;
    assert_has(&text, &[web, synced, r#"watch = ["."]"#, r#"sync = [{ from = "a", to = "/a" }]"#]);
    assert!(!notes.contains("not imported"), "{notes}");
}
