//! Input that cannot be imported.

use std::fmt::Write as _;

use crate::support::{Project, assert_has};

#[test]
fn bad_yaml_is_refused_with_its_line() {
    let service = |keys: &str| format!("services:\n  web:\n    image: x\n    {keys}\n");
    let mut bomb = "a0: &a0 [x, x, x, x, x, x, x, x, x]\n".to_owned();
    for level in 1..30 {
        writeln!(bomb, "a{level}: &a{level} [{}]", format!("*a{},", level - 1).repeat(9)).unwrap();
    }
    let rows = [
        (service("ports: [80"), "compose.yaml:4: invalid YAML: unclosed bracket"),
        ("services:\n  web:\n\timage: x\n".to_owned(), ":3: invalid YAML: indent with spaces"),
        (service("image: y"), ":4: the key `image` is already on line 3"),
        (service("ports: 80"), ":4: `ports` must be a list"),
        (service("ports: ['80:http']"), ":4: invalid port"),
        (service("ports: ['1-3:1-2']"), ":4: the two port ranges differ"),
        (service("environment: [A: b]"), ":4: an item of `environment` must be a string"),
        (service("environment: {A: [b]}"), ":4: `A` must be a string"),
        (service("command: echo ${A"), ":4: invalid variable"),
        (service("command: echo 'a"), ":4: `command` has an unclosed quote"),
        (service("init: maybe"), ":4: `init` must be true or false"),
        (service("scale: -1"), ":4: `scale` must be a whole number"),
        (service("depends_on: [db]"), ":4: there is no service `db`"),
        (service("networks: [back]"), ":4: `back` is not declared in the top-level `networks`"),
        (service("extends: web"), ":4: `extends` has a cycle"),
        (service("volumes_from: [web]"), ":4: `volumes_from` has a cycle"),
        (service("user: *nobody"), ":4: invalid YAML"),
        (service("user: !vault x"), ":4: unknown tag `!vault`"),
        (service("user: \"a\\0\""), ":4: a value cannot contain a NUL"),
        (service("labels: &self {a: *self}"), ":4: an alias cannot be inside its own anchor"),
        (
            service(&format!("dns: {}", "[".repeat(100) + &"]".repeat(100))),
            ":4: the file is nested more than 64",
        ),
        ("- ".repeat(100_000), ":1: the file is nested more than 64"),
        (
            service(&format!("dns: [{}]", "x,".repeat(5_000))),
            ":4: a list or mapping has more than 4096",
        ),
        (bomb, ":6: the file expands to more than 8 MiB"),
        ("#".repeat(2 << 20), "is larger than 1048576 bytes"),
        ("include: [compose.yaml]".to_owned(), ":1: `include` has a cycle"),
        ("services:\n  web:\n".to_owned(), ":2: the service `web` needs `image` or `build`"),
        ("- a\n".to_owned(), ":1: a Compose file must be a mapping"),
        (String::new(), "compose.yaml is empty"),
    ];
    let project = Project::new();
    assert_has(&project.refusal(), &["found none of these files: compose.yaml"]);
    for (text, message) in rows {
        project.write(&[("compose.yaml", &text)]);
        assert_has(&project.refusal(), &[message]);
    }
}

#[test]
fn bad_procfiles_are_refused_with_their_line() {
    let project = Project::new();
    for (text, message) in [
        ("web: a\n\nno colon\n", "Procfile:3: a line of a Procfile must be `NAME: COMMAND`"),
        ("web:\n", "Procfile:1: a line"),
        ("web: a\nweb: b\n", "Procfile:2: the process `web` is already on line 1"),
        ("# CR\rweb: a\r\nweb: b\r", "Procfile:3: the process `web` is already on line 2"),
        ("w\0e\0b\0:\0 \0a\0", "Procfile:1: a line"),
        ("# nothing\n", "Procfile has no processes"),
    ] {
        project.write(&[("Procfile", text)]);
        assert_has(&project.refusal(), &[message]);
    }
}
