//! What `init --host` makes of the mounts of local paths.

use crate::support::{Project, assert_has};

const COPY_ALL: (&str, &str) = ("Dockerfile", "FROM a\nWORKDIR /app\nCOPY . .\n");

/// The mounts, files and volumes of each group, and the notes.
fn deploy(services: &str, files: &[(&str, &str)], tracked: &[&str]) -> (String, String) {
    let project = Project::new();
    project.write(files);
    project.write(&[("compose.yaml", &format!("services:\n  {services}"))]);
    let (file, notes) = project.deploy(tracked);
    let mut found = Vec::new();
    for group in file["group"].as_table().unwrap().values() {
        for key in ["volumes", "files", "mounts", "secret_files"] {
            let value = group.get("boot").and_then(|boot| boot.get(key));
            found.extend(value.map(|value| format!("{key} {value}").replace('"', "")));
        }
    }
    (found.join("; "), notes)
}

#[test]
fn code_comes_from_the_image_in_every_spelling() {
    let long = "{type: bind, source: ., target: /app}";
    let packages = "'.:/app', /app/node_modules";
    for mount in ["'./:/app/:ro'", "'$PWD:/app'", "'./src:/app/src'", long, packages] {
        let service = format!("web: {{build: ., volumes: [{mount}]}}");
        let (found, notes) = deploy(&service, &[COPY_ALL, ("src/a.py", "x")], &[]);
        assert_eq!(found, "", "{mount}");
        assert_has(&notes, &["is taken for code"]);
    }
}

#[test]
fn data_becomes_a_volume_even_if_the_image_has_the_folder() {
    let files = [COPY_ALL, ("kept/.gitkeep", ""), ("local/a.png", "x"), ("uploads/a.png", "x")];
    let tracked = ["Dockerfile", "kept/.gitkeep", "uploads/a.png"];
    for source in ["./missing", "./kept", "./local", "./uploads", "../beside", "~/world"] {
        let name = source.split_once('/').unwrap().1;
        let service = format!("web: {{build: ., volumes: ['{source}:/app/{name}:z']}}");
        let (found, _) = deploy(&service, &files, &tracked);
        assert_eq!(found, format!("volumes [{name}:/app/{name}]"));
    }
}

#[test]
fn services_still_share_their_data_and_no_declared_volume() {
    let services = "a: {image: a, volumes: ['./data:/d', 'data:/e']}\n  \
                    b: {image: b, volumes: ['./data/:/html:ro']}\nvolumes: {data: }";
    let expected = "volumes [data_2:/d, data:/e]; volumes [data_2:/html:ro]";
    assert_eq!(deploy(services, &[], &[]).0, expected);
}

#[test]
fn data_is_not_sent_with_the_folder_above_it() {
    let services = "a: {image: a, volumes: ['.:/app', './data:/data']}";
    let written = deploy(services, &[("a.py", "x"), ("data/customers.csv", "x")], &[]).0;
    assert!(written.contains("files [a.py, compose.yaml]"), "{written}");
}

#[test]
fn files_that_the_image_lacks_are_sent_without_secrets() {
    let stages = "FROM a AS first\nWORKDIR /app\nCOPY app/needs.txt .\nFROM first\nCOPY app .\n";
    let files = [("Dockerfile", stages), ("app/a.py", "x"), ("app/.env", "A=1"), ("a.conf", "x")];
    let rows = [
        ("build: {target: first}", "./app:/app", "files [app/a.py]; mounts [./app:/app:ro]"),
        ("build: .", "./app:/app", ""),
        ("build: .", "./a.conf:/etc/a", "files [a.conf]; mounts [./a.conf:/etc/a:ro]"),
        (
            "image: a",
            ".:/w",
            "files [Dockerfile, a.conf, app/a.py, compose.yaml]; mounts [.:/w:ro]",
        ),
        ("build: .", "./app/.env:/app/.env", "secret_files { /app/.env = file:./app/.env }"),
        ("image: a", "/srv:/srv", "mounts [/srv:/srv]"),
    ];
    for (image, mount, expected) in rows {
        let service = format!("web: {{{image}, volumes: ['{mount}']}}");
        assert_eq!(deploy(&service, &files, &[]).0, expected, "{service}");
    }
}

#[test]
fn a_mount_that_cannot_be_carried_over_is_left_to_the_user() {
    for mount in ["..:/up", "~:/h", "~/.ssh:/keys", "./no.conf:/a.conf"] {
        let service = format!("web: {{build: ., volumes: ['{mount}']}}");
        let (found, notes) = deploy(&service, &[COPY_ALL, ("a.db", "x")], &[]);
        assert_eq!(found, "", "{mount}");
        assert_has(&notes, &["is not mounted: "]);
    }
}

#[test]
fn a_database_file_gets_a_volume_of_its_own() {
    let service = "web: {build: ., volumes: ['./a.db:/app/site.db']}";
    for files in [&[COPY_ALL, ("a.db", "x")][..], &[COPY_ALL]] {
        assert_eq!(deploy(service, files, &[]).0, "volumes [a-db:/app/site.db:file]");
    }

    let project = Project::new();
    project.write(&[COPY_ALL, ("compose.yaml", &format!("services:\n  {service}"))]);
    assert_has(&project.site_from(&["Dockerfile"]).unwrap(), &[":/app/site.db:file"]);
}
