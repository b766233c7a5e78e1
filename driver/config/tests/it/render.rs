//! Rendering of problems: two complete examples, and text that excerpts must not contain.

use driver_config::SHOWN_MAX;

use super::support::{HEAD, WEB, checked};

fn rendered(text: &str) -> String {
    checked(text).map_or_else(|error| error.render(false), |_| String::new())
}

#[test]
fn validation_errors_have_excerpt_label_and_help() {
    let text = format!(
        "{HEAD}[group.web]\ncuont = 3\n[group.web.boot]\ncommand = \"serve|now\"\n\
         env = {{ API_TOKEN = \"hunter2\" }}\n[group.web.policy.restart]\ncap = \"1s\"\ninitial = \"5s\"\n"
    );
    let expected = r#"error: `count` is missing
 --> cluster.toml:4:1
  |
4 | [group.web]
  | ^^^^^^^^^^^
  |
  = help: add the number of nodes, such as `count = 3`

error: unknown key `cuont`
 --> cluster.toml:5:1
  |
5 | cuont = 3
  | ^^^^^ not allowed in a group
  |
  = help: did you mean `count`?

error: the command uses `|`, which needs a shell
 --> cluster.toml:7:11
  |
7 | command = "serve|now"
  |           ^^^^^^^^^^^
  |
  = help: run it in one: ["sh", "-c", "serve|now"]

error: `API_TOKEN` looks like a plaintext credential
 --> cluster.toml:8:21
  |
8 | env = { API_TOKEN = "*******" }
  |                     ^^^^^^^^^ value hidden
  |
  = help: move it to `secret_env` and use a reference: "env:API_TOKEN" or "file:PATH"

error: the maximum restart delay is shorter than the initial delay
  --> cluster.toml:10:7
   |
10 | cap = "1s"
   |       ^^^^ `cap` is 1s
   |
  ::: cluster.toml:11:11
   |
11 | initial = "5s"
   |           ---- `initial` is 5s
   |
   = help: `initial` is 5s; raise `cap` or lower `initial`"#;
    assert_eq!(rendered(&text), expected);
}

#[test]
fn duplicate_shows_both_positions() {
    let text = format!("{HEAD}{WEB}[group.web]\ncount = 2\nrole = \"a\nx = = 3\n");
    let expected = r#"error: group `web` is declared twice
 --> cluster.toml:9:8
  |
9 | [group.web]
  |        ^^^ again here
  |
 ::: cluster.toml:4:8
  |
4 | [group.web]
  |        --- first here
  |
  = help: remove one of them, or merge them if they are tables

error: invalid TOML: invalid string, expected `"`
  --> cluster.toml:11:10
   |
11 | role = "a
   |          ^
   |
   = help: put the string in double quotes, on one line

error: invalid TOML: extra `=`, expected nothing
  --> cluster.toml:12:5
   |
12 | x = = 3
   |     ^
   |
   = help: write one `NAME = …` per line, and headers as [group.NAME]

error: invalid TOML: unexpected key or value, expected newline, `#`
  --> cluster.toml:12:7
   |
12 | x = = 3
   |       ^
   |
   = help: write one `NAME = …` per line, and headers as [group.NAME]"#;
    assert_eq!(rendered(&text), expected);
}

#[test]
fn empty_file_lists_missing_keys_in_order() {
    let shown = rendered("");
    let titles: Vec<_> = shown.lines().filter(|line| line.starts_with("error: ")).collect();
    let expected = ["run", "group"].map(|key| format!("error: `{key}` is missing"));
    assert_eq!(titles, expected);
}

#[test]
fn problems_beyond_the_limit_are_only_counted() {
    let many: Vec<_> = (0..SHOWN_MAX + 10).map(|n| format!("k{n} = 1")).collect();
    let shown = rendered(&format!("{HEAD}{}\n{WEB}", many.join("\n")));
    assert_eq!(shown.matches("error: ").count(), SHOWN_MAX);
    assert!(shown.ends_with("and 10 more"), "{shown}");
}

#[test]
fn excerpts_hide_credentials_even_with_broken_syntax() {
    for text in [
        "API_TOKEN = \"hunter2",
        "env = { API_TOKEN = 'hunter2' X = 1 }",
        "command = [\"serve\", \"--token=hunter2\", {]",
        "env = { API_TOKEN = \"\"\"\nhunter2\"\"\" }",
        "command = [\"curl\", \"Authorization: Bearer hunter2\", 3]",
    ] {
        let shown = rendered(&format!("{HEAD}{WEB}{text}\n"));
        assert!(shown.contains("error: ") && !shown.contains("hunter2"), "{shown}");
    }
}

#[test]
fn control_and_bidi_characters_are_not_printed() {
    let text = format!("{HEAD}{WEB}\"a\\u001b[31m\u{202e}\" = \"\u{202e}x\"\nrole = \u{1b}[2J\n");
    let shown = rendered(&text);
    assert!(!shown.contains(['\u{1b}', '\u{202e}']), "{shown:?}");
}

#[test]
fn styles_are_added_only_on_request() {
    let error = checked("").expect_err("an empty file is refused");
    assert!(error.render(true).contains('\u{1b}') && !error.render(false).contains('\u{1b}'));
    assert_eq!(error.to_string(), "cluster.toml has 2 problems");
}

#[test]
fn problems_serialize_to_json() {
    let error = checked(&format!("{HEAD}parallelism = 9999\n{WEB}")).expect_err("it is too many");
    let expected = serde_json::json!([{
        "file": "cluster.toml",
        "line": 4,
        "column": 15,
        "end": { "line": 4, "column": 19 },
        "message": "`parallelism` is too large: 9999",
        "hint": "use an integer from 1 to 1024",
    }]);
    assert_eq!(error.to_json(), expected);
}
