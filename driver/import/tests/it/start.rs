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
    assert_has(
        &text,
        &[
            "{ name = \"host_2\", address = \"me@a.test:2222\" }",
            "[driver]\nhost = \"a.test\"",
            "[ingress]\nhosts = [\"a.test\", \"host_2\"]",
            "[deploy]\natomic = true",
            "[template.app]\nprovider = \"servers\"\nboot.source = \".\"",
            "extends = \"app\"\ncount = 2\npolicy.update.observation = \"5s\"",
            ".venv/bin/pip install -r requirements.txt",
            "extends = \"app\"\nboot.command = \"celery worker\"",
            "[service.web]\ndomains = [\"shop.test\"]\nbuffer = true",
            "Host = \"shop.test\"",
            "statuses = \"200-499\"",
            "policy.update.max_errors = \"5%\"",
        ],
    );
}

#[test]
fn containers_are_built_and_publish_no_fixed_port_on_a_host() {
    let start = |file| project(&[file]).start(&["a.test"], &["shop.test"]).unwrap();
    assert_has(&start(DOCKERFILE), &["shape.build = \".\"", "boot.ports = { http = 3000 }"]);
    let text = start(COMPOSE);
    assert_has(
        &text,
        &["{ tcp5432 = 5432 }", "group = \"app\"\ndomains", "_data\"\nhost = \"a.test\""],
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
