//! The files that `init` writes for a project.

use crate::support::{Project, assert_has};

const PROCFILE: (&str, &str) = ("Procfile", "web: gunicorn app -b :$PORT\nworker: celery worker\n");
const DOCKERFILE: (&str, &str) =
    ("Dockerfile", "FROM a\nEXPOSE 1\nFROM b\nexpose 53/udp 3000/tcp\n");
const COMPOSE: (&str, &str) = (
    "compose.yaml",
    "services:\n  db: {image: pg, ports: ['5432:5432'], volumes: ['data:/d']}\n  \
     app: {build: ., ports: ['80:8000']}\nvolumes: {data: {}}\n",
);

fn project(files: &[(&str, &str)]) -> Project {
    let project = Project::new();
    project.write(files);
    project
}

#[test]
fn each_kind_of_project_gets_a_valid_file_for_this_machine() {
    for file in [PROCFILE, DOCKERFILE, COMPOSE] {
        let project = project(&[DOCKERFILE, file, ("requirements.txt", "")]);
        project.check(&project.start(&[], &[]).unwrap());
        project.check(&project.start(&[], &["shop.test"]).unwrap());
    }
}

#[test]
fn a_procfile_runs_from_its_source_on_every_host() {
    let project = project(&[PROCFILE, ("requirements.txt", "")]);
    let text = project.start(&["me@a.test", "me@a.test:2222"], &["Shop.test"]).unwrap();
    assert!(!text.contains("[deploy]"), "{text}");
    assert_has(
        &text,
        &[
            "{ name = \"web2\", address = \"me@a.test:2222\" }",
            "[driver]\nhost = \"web1\"",
            "[ingress]\nhosts = [\"web1\", \"web2\"]",
            "[template.app]\nprovider = \"servers\"\nboot.source = \".\"",
            "extends = \"app\"\ncount = 2",
            ".venv/bin/pip install -r requirements.txt",
            "extends = \"app\"\nboot.command = \"celery worker\"",
            "[service.web]\ndomains = [\"shop.test\"]\nbuffer = true",
            "Host = \"shop.test\"",
            "statuses = \"200-499\"",
        ],
    );
    assert!(!text.contains("policy.update") && !text.contains("readiness"), "{text}");
}

#[test]
fn containers_are_built_and_publish_no_fixed_port_on_a_host() {
    let start = |file| project(&[file]).start(&["a.test"], &["shop.test"]).unwrap();
    assert_has(&start(DOCKERFILE), &["shape.build = \".\"", "boot.ports = { http = 3000 }"]);
    let text = start(COMPOSE);
    assert_has(
        &text,
        &["{ tcp5432 = 5432 }", "group = \"app\"\ndomains", "[volume.data]\nhost = \"web1\""],
    );
}

#[test]
fn bad_hosts_domains_and_projects_are_refused() {
    let web = project(&[PROCFILE]);
    for host in ["", "me:pw@a", "-oX=y", "a:0", "a b", "${X}"] {
        let error = web.start(&[host], &[]).unwrap_err().to_string();
        assert_eq!(error, "--host number 1 is not an SSH address");
    }
    assert!(web.start(&["a", "a"], &[]).is_err() && web.start(&["me@[::1]:22"], &[]).is_ok());
    assert!(web.start(&["a"], &["https://a.test"]).is_err());
    assert!(project(&[("Procfile", "job: true")]).start(&["a"], &["a.test"]).is_err());
    assert!(project(&[]).start(&["a"], &[]).is_err());
}

#[test]
fn only_a_server_gets_a_uuid_releases_and_the_production_procfile() {
    let project = project(&[PROCFILE, ("Procfile.dev", "web: flask run")]);
    let local = project.start(&[], &[]).unwrap();
    assert_has(&local, &["\"flask run --port {port}\"", "boot.tty = true", "${PORT:-5000}"]);
    assert!(!local.contains("uuid") && !local.contains("source"), "{local}");
    let served = project.start(&[], &["bücher.test"]).unwrap();
    assert_has(&served, &["uuid", "boot.source", "gunicorn", "xn--bcher-kva.test"]);
    assert!(!served.contains("tty") && !served.contains("watch"), "{served}");
    // A note advises such a line.
    for text in [local, served] {
        project.check(&text.replace("boot.env_file", "boot.env.NAME = 'x'\nboot.env_file"));
    }
}

#[test]
fn a_second_checkout_needs_no_edit() {
    let compose = "name: shop\nservices: {db: {image: db, ports: ['5432:5432'], \
                   volumes: ['old:/a', 'new:/b']}}\nvolumes: {old: , new: }";
    let procfile = "web: serve --timeout 3000 -p 3000\nredis: redis-server --port 6380";
    let rows: [(_, &[_]); 3] = [
        (
            ("compose.yaml", compose),
            &["[volume.new]\n\n", "${COMPOSE_PROJECT_NAME:-shop}_old", "${PORT_5432:-5432}"],
        ),
        (
            ("Procfile", procfile),
            &["--timeout 3000 -p {port}", "${PORT:-3000}", "${PORT_6380:-6380}"],
        ),
        (DOCKERFILE, &["${PORT:-8080}"]),
    ];
    for (file, parts) in rows {
        let project = project(&[file, (".env", "PORT=3001\nPORT_5432=5433\nPORT_6380=6381")]);
        let text = project.start(&[], &[]).unwrap();
        assert_has(&text, parts);
        project.check(&text);
    }
}

#[test]
fn only_a_command_that_does_not_reload_itself_is_watched() {
    let project = project(&[
        ("package.json", r#"{"scripts": {"start": "node app.js", "dev": "nodemon app.js"}}"#),
        ("bin/jobs", "#!/usr/bin/env ruby"),
        ("run.sh", "exec python3 worker.py"),
        ("db.sh", "python3 wait.py; exec postgres"),
        ("Gemfile", ""),
    ]);
    for (command, pattern) in [
        (".venv/bin/python3.12 app.py", Some("*.py")),
        ("python manage.py runserver --noreload", Some("*.py")),
        ("npm start", Some("*.js")),
        ("bin/jobs", Some("*.rb")),
        ("sh run.sh", Some("/run.sh")),
        ("python manage.py runserver", None),
        ("uvicorn app:app --reload", None),
        ("npm run dev", None),
        ("bin/rails tailwindcss:watch", None),
        ("sh db.sh", None),
        ("mailhog", None),
    ] {
        project.write(&[("Procfile", &format!("one: {command}"))]);
        let text = project.start(&[], &[]).unwrap();
        let watch = text.split_once("\nwatch = ").map(|(_, list)| list);
        assert_eq!(watch.is_some(), pattern.is_some(), "{command}");
        assert_has(watch.unwrap_or_default(), pattern.as_slice());
    }
}

#[test]
fn database_of_a_procfile_comes_first_and_its_clients_follow_its_port() {
    let project = Project::new();
    let procfile = "redis: redis-server --port 6390\nrelease: psql -U postgres\n\
                    worker: rq worker --url redis://localhost:6390/0 http://far:6390 http://localhost:63900";
    project.write(&[("Procfile", procfile)]);
    let (text, notes) = project.valid();
    assert_has(
        &text,
        &[
            "[group.redis]\nboot.command",
            "boot.ports = { tcp = \"${PORT_6390:-6390}\" }",
            "kind = \"job\"\nafter = { redis = \"ready\" }",
            "after = { redis = \"ready\", release = \"completed\" }",
            "redis://localhost:${PORT_6390:-6390}/0 http://far:6390 http://localhost:63900",
        ],
    );
    assert_has(&notes, &["set PORT_6390"]);
}
