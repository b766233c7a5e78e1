//! Secrets of the file: references are taken, and whatever else stands there is refused without being shown (P8).

use super::support::{HEAD, checked, problems};

fn web(boot: &str) -> String {
    format!("{HEAD}[group.web]\ncount = 1\n[group.web.boot]\ncommand = [\"x\"]\n{boot}\n")
}

#[test]
fn a_secret_is_taken_as_a_reference() {
    let text = web(r#"secret_env = { API_TOKEN = "env:API_TOKEN", DB = "file:keys/db" }"#);
    let loaded = checked(&text).expect("it is sound");
    let spec = &loaded.shape.groups().next().expect("a group").spec;
    let found: Vec<_> = spec.boot.secret_env.iter().map(|(k, v)| format!("{k} {v}")).collect();
    assert_eq!(found, ["API_TOKEN env:API_TOKEN", "DB file:keys/db"]);
}

/// R89: each with its place, and none with the value.
#[test]
fn what_is_no_reference_is_refused_at_its_place_and_never_shown() {
    let rows = [
        (r#"secret_env = { DB = "hunter2-hunter2" }"#, "expected a secret reference", 20),
        (r#"secret_env = { DB = "env:hunter2 x" }"#, "`env:` must be followed by a valid", 20),
        (r#"secret_env = { DB = "file:" }"#, "`file:` must be followed by a valid path", 20),
        (r#"secret_env = { 2DB = "env:DB" }"#, "`2DB` is not a valid", 15),
        (r#"secret_env = { LEVELHEAD_X = "env:DB" }"#, "`LEVELHEAD_X` is reserved", 15),
    ];
    for (boot, message, column) in rows {
        let text = web(boot);
        let found = problems(&text);
        let [problem] = found.as_slice() else { panic!("{boot}: {found:#?}") };
        assert!(problem.message.contains(message), "{boot}: {}", problem.message);
        assert_eq!(problem.column, column + 1, "{boot}: {problem:?}");
        assert!(problem.hint.is_some(), "{boot}");
        let shown = checked(&text).expect_err("it is refused").render(false);
        assert!(!shown.contains("hunter2"), "{shown}");
    }
}

#[test]
fn a_variable_is_secret_or_it_is_not() {
    let found = problems(&web("env = { DB = \"a\" }\nsecret_env = { DB = \"env:DB\" }"));
    assert_eq!(found.len(), 1, "{found:?}");
    assert!(found[0].message.contains("`DB` is set in both `env` and `secret_env`"), "{found:?}");
}

/// D16: a provider that hands no secrets on is a gap, found before anything else.
#[test]
fn a_provider_that_hands_no_secrets_on_is_a_gap() {
    let text = web(r#"secret_env = { DB = "env:DB" }"#)
        .replace("count = 1", "count = 1\nprovider = \"mine\"");
    let text = format!("{text}[provider.mine]\nkind = \"exec\"\nprogram = \"p\"\n");
    let found = problems(&text);
    assert_eq!(found.len(), 1, "{found:?}");
    assert!(found[0].message.contains("capability gap"), "{found:?}");
    assert!(found[0].hint.as_deref().is_some_and(|hint| hint.contains("`secrets` to true")));
}

/// P8: wherever a command or a value stands, and also where the syntax around it is broken.
#[test]
fn a_credential_that_is_written_out_is_refused_and_never_shown() {
    let commands = [
        r#""--password=hunter2""#,
        r#""--token", "hunter2""#,
        r#""-c", "PGPASSWORD='hunter2' psql""#,
        r#""-H", "Authorization: Bearer hunter2""#,
        r#""--db=redis://:hunter2@h""#,
    ];
    let boots = commands.map(|words| web("").replace("\"x\"", &format!("\"x\", {words}")));
    let checks = commands.map(|words| web(&format!("verify = [{{ command = [\"x\", {words}] }}]")));
    let env = web(r#"env = { DATABASE_URL = "postgres://u:hunter2@h/d" }"#);
    for text in boots.into_iter().chain(checks).chain([env]) {
        let found = problems(&text);
        assert!(
            matches!(&found[..], [one] if one.message.contains("credential")),
            "{text}{found:?}"
        );
        for text in [format!("{} ]", text.trim_end()), text] {
            let shown = checked(&text).expect_err("it is refused").render(false);
            assert!(!shown.contains("hunter2"), "{shown}");
        }
    }
}

#[test]
fn what_only_speaks_of_a_credential_is_taken() {
    for words in [
        r#""--token-file", "token.txt", "--auth", "none", "--key", "tls.key""#,
        r#""--no-password", "db", "--password", "--verbose", "--password", "", "db""#,
        r#""--eos-token", "end", "--secret", "name", "--token={attempt}", "--auth=password", "db""#,
        r#""-c", "x --password \"$PW\" postgres://u:${PW}@h ssh://git@h:22/a@b""#,
    ] {
        let found = problems(&web("").replace("\"x\"", &format!("\"x\", {words}")));
        assert!(found.is_empty(), "{words}: {found:?}");
    }
}

/// P8: a variable that only says how or where something is, is no credential, whatever its name reminds of.
#[test]
fn settings_about_credentials_are_taken() {
    for (name, value, is_taken) in [
        ("TOKENIZERS_PARALLELISM", "false", true),
        ("ALLOW_EMPTY_PASSWORD", "yes", true),
        ("MAX_TOKENS", "100", true),
        ("POSTGRES_HOST_AUTH_METHOD", "trust", true),
        ("POSTGRES_PASSWORD_FILE", "/run/pw", true),
        ("GOOGLE_APPLICATION_CREDENTIALS", "/run/x.json", true),
        ("DB_PASSWORD", "1234", false),
        ("AWS_SECRET_ACCESS_KEY", "/hunter2", false),
        ("API_TOKEN_PROD", "hunter2", false),
    ] {
        let found = problems(&web(&format!("env = {{ {name} = \"{value}\" }}")));
        assert_eq!(found.is_empty(), is_taken, "{name}: {found:?}");
    }
}
