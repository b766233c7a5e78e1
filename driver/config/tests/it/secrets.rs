//! Secrets: references are accepted, and literal credentials are refused without being shown.

use super::support::{HEAD, checked, problems};

fn web(boot: &str) -> String {
    format!("{HEAD}[group.web]\ncount = 1\n[group.web.boot]\ncommand = [\"x\"]\n{boot}\n")
}

#[test]
fn secret_references_are_accepted() {
    let text = web(r#"secret_env = { API_TOKEN = "env:API_TOKEN", DB = "file:keys/db" }"#);
    let loaded = checked(&text).expect("a valid file");
    let spec = &loaded.shape.groups().next().expect("a group").spec;
    let found: Vec<_> = spec.boot.secret_env.iter().map(|(k, v)| format!("{k} {v}")).collect();
    assert_eq!(found, ["API_TOKEN env:API_TOKEN", "DB file:keys/db"]);
}

#[test]
fn invalid_reference_is_refused_and_never_shown() {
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
fn variable_cannot_be_in_both_env_and_secret_env() {
    let found = problems(&web("env = { DB = \"a\" }\nsecret_env = { DB = \"env:DB\" }"));
    assert_eq!(found.len(), 1, "{found:?}");
    assert!(found[0].message.contains("`DB` is set in both `env` and `secret_env`"), "{found:?}");
}

#[test]
fn provider_without_secrets_is_a_capability_gap() {
    let text = web(r#"secret_env = { DB = "env:DB" }"#)
        .replace("count = 1", "count = 1\nprovider = \"mine\"");
    let text = format!("{text}[provider.mine]\nkind = \"exec\"\nprogram = \"p\"\n");
    let found = problems(&text);
    assert_eq!(found.len(), 1, "{found:?}");
    assert!(found[0].message.contains("capability gap"), "{found:?}");
    assert!(found[0].hint.as_deref().is_some_and(|hint| hint.contains("`secrets` to true")));
}

/// This holds in commands and variables, and also when the surrounding syntax is broken.
#[test]
fn literal_credential_is_refused_and_never_shown() {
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
fn arguments_that_only_mention_credentials_are_accepted() {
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

#[test]
fn variables_that_only_configure_credentials_are_accepted() {
    for (name, value, is_accepted) in [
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
        assert_eq!(found.is_empty(), is_accepted, "{name}: {found:?}");
    }
}

#[test]
fn a_command_is_split_before_its_variables_are_filled() {
    let file = |reference: &str| {
        web(&format!("secret_env = {{ DB = \"{reference}\" }}"))
            .replace("version = 1", "version = 2")
    };
    let loaded = checked(&file("cmd:  pass show ${NO_SUCH_VARIABLE:-my shop}/db")).unwrap();
    let reference = &loaded.shape.groups().next().unwrap().spec.boot.secret_env["DB"];
    assert_eq!(reference.command(), Some("pass show 'my shop/db'"));
    assert_eq!(reference.to_string().parse().as_ref(), Ok(reference));
    let rows = [
        ("cmd: ", "`cmd:` must be followed by a command"),
        ("cmd:pass show db | head -1", "the command uses `|`, which needs a shell"),
        ("cmd:pass 'db", "the command has an unclosed quote"),
    ];
    for (reference, message) in rows {
        let found: Vec<_> = problems(&file(reference)).into_iter().map(|it| it.message).collect();
        assert_eq!(found, [message]);
    }
}
