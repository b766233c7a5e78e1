//! Redaction of free text: no secrets, no terminal control characters, and a bounded length.

use proptest::prelude::*;
use reconciler_core::{
    limits,
    redact::{Redacted, arguments, is_secret_key, output_line},
};

/// The secret used in these tests.
const CANARY: &str = "hunter2";

/// Texts from which the secret must be removed.
const TEXTS: [&str; 36] = [
    "token=hunter2",
    "TOKEN=hunter2",
    "password: hunter2",
    "password = hunter2",
    "db_password : hunter2",
    "password=\"hunter2\"",
    "password=\"a hunter2 b\" rest",
    "password='x hunter2' rest",
    "password=\"a\\\" hunter2\" rest",
    "{\"token\":\"hunter2\"}",
    "{\"user\":\"me\",\"token\":\"hunter2\",\"n\":1}",
    "{\"a\":{\"secret\":\"my hunter2 phrase\"},\"b\":2}",
    "{\\\"token\\\":\\\"hunter2\\\"}",
    "{\\\"token\\\":\\\"my hunter2\\\"}",
    "\"token\": \"hunter2\"",
    "\"token\" : \"hunter2\"",
    "token => hunter2",
    "token > hunter2",
    "(Bearer hunter2",
    "Authorization: Bearer hunter2",
    "authorization: basic hunter2",
    "bearer hunter2",
    "Bearer\thunter2",
    "curl --token hunter2 x",
    "curl --token=hunter2 x",
    "AWS_SECRET_ACCESS_KEY=hunter2",
    "api-key=hunter2",
    "apiKey: hunter2",
    "x.private_key=hunter2",
    "https://me:hunter2@host/path",
    "https://hunter2@host",
    "see https://host/?a=1&token=hunter2&b=2 there",
    "to\u{200b}ken=hunter2",
    "tok\u{7}en=hunter2",
    "pass\u{202e}word=hunter2",
    "credential:\nhunter2",
];

#[test]
fn secrets_are_removed_in_every_notation() {
    for text in TEXTS {
        let clean = Redacted::new(text);
        assert!(!clean.as_str().contains(CANARY), "{text:?} became {clean}");
        assert!(clean.as_str().contains("[redacted]"), "{text:?} became {clean}");
    }
}

#[test]
fn text_around_a_secret_is_kept() {
    let rows = [
        ("exit status 3: out of memory", "exit status 3: out of memory"),
        ("listen on 0.0.0.0:80", "listen on 0.0.0.0:80"),
        (
            "{\"user\":\"me\",\"token\":\"x\",\"n\":1}",
            "{\"user\":\"me\",\"token\":[redacted],\"n\":1}",
        ),
        ("https://me:x@host/p?q=1", "https://[redacted]@host/p?q=1"),
        ("a=1 token=x b=2", "a=1 token=[redacted] b=2"),
        ("no basic auth credentials", "no basic auth credentials"),
        ("monkey=1 keyboard:2", "monkey=1 keyboard:2"),
        // The first match in a word wins, and the rest of the word is removed with it.
        ("token=https://me:x@host/p", "token=[redacted]"),
        ("https://me:x@host/?token=y", "https://[redacted]@host/?token=[redacted]"),
        ("{\\\"token\\\":\\\"my x\\\",\\\"n\\\":1}", "{\\\"token\\\":[redacted] ,\\\"n\\\":1}"),
        ("add `a_key = \"file:a.key\"`, then", "add `a_key = \"file:a.key\"`, then"),
        ("secret_env = { TOKEN = \"env:T\" }", "secret_env = { TOKEN = \"env:T\" }"),
        ("secret_env = { TOKEN = \"x\" }", "secret_env = { TOKEN = [redacted] }"),
        ("token = \"file:db?pw=x\"", "token = [redacted]"),
        ("a\tb\nc\r\nd", "a b c  d"),
    ];
    for (text, want) in rows {
        assert_eq!(Redacted::new(text).as_str(), want);
    }
}

#[test]
fn control_and_bidi_characters_are_removed() {
    let clean = Redacted::new("a\u{1b}[31mred\u{9b}2J\u{7}\u{202e}b\u{2066}c\u{feff}d\u{0}");
    assert_eq!(clean.as_str(), "a[31mred2Jbcd");
}

#[test]
fn length_limit_holds_even_inside_a_character() {
    for letter in ["a", "\u{e9}", "\u{20ac}", "\u{1f600}"] {
        for n in 0..1_100 {
            let clean = Redacted::new(&letter.repeat(n));
            assert!(clean.as_str().len() <= limits::TEXT_LEN_MAX);
            assert_eq!(clean.as_str().ends_with('~'), letter.len() * n > limits::TEXT_LEN_MAX);
        }
    }
}

/// Only a very long word is itself cut.
#[test]
fn truncation_keeps_whole_words() {
    let words = "word ".repeat(400);
    let clean = Redacted::new(&words);
    assert!(
        clean.as_str().ends_with("word ~")
            && words.starts_with(clean.as_str().trim_end_matches('~'))
    );
    let clean = Redacted::new(&format!("a {}", "x".repeat(3_000)));
    assert_eq!(clean.as_str().len(), limits::TEXT_LEN_MAX - 1);
    assert!(clean.as_str().starts_with("a x") && clean.as_str().ends_with("x~"));
}

#[test]
fn secret_keys_are_distinguished_from_similar_ones() {
    for key in ["TOKEN", "DB_PASSWORD", "client-secret", "KEY", "ssh.key", "ACCESS_KEY_ID", "auth"]
    {
        assert!(is_secret_key(key), "{key}");
    }
    for key in ["monkey", "keyboard", "PATH", "user", ""] {
        assert!(!is_secret_key(key), "{key}");
    }
}

proptest! {
    #![proptest_config(proptest::test_runner::Config { failure_persistence: None, ..Default::default() })]

    /// A stored text therefore reads back unchanged.
    #[test]
    fn redaction_is_idempotent(
        parts in prop::collection::vec(
            prop_oneof![
                prop::sample::select(TEXTS.to_vec()).prop_map(str::to_owned),
                ".{0,40}",
                "[ -~]{0,12}",
                prop::sample::select(vec!["\"", "'", "=", ":", " ", "://", "@", "\\", "[redacted]",
                    "token", "bearer", "--key", "a"]).prop_map(str::to_owned),
                (900_usize..1_030).prop_map(|n| "x".repeat(n)),
            ],
            0..8,
        )
    ) {
        let once = Redacted::new(&parts.concat());
        prop_assert!(once.as_str().len() <= limits::TEXT_LEN_MAX);
        prop_assert_eq!(&Redacted::new(once.as_str()), &once);
        let json = serde_json::to_string(&once).expect("a text serializes");
        prop_assert_eq!(serde_json::from_str::<Redacted>(&json).expect("a text deserializes"), once);
    }
}

#[test]
fn workload_output_loses_only_explicit_secrets() {
    for line in [
        r#"{"usage":{"prompt_tokens":5},"author":"Ann"}"#,
        "src/auth.rs:12:5\ttokenizer.py:33",
        "Basic configuration loaded from https://example.org",
        "PASS: 401 Unauthorized: ann@example.org is locked",
        r#"app.secret_key = os.environ["SECRET_KEY"]"#,
        "connect(password=os.getenv('DB_PASSWORD'), user=name)",
    ] {
        assert_eq!(output_line(line), line);
    }
    for (line, shown) in [
        ("a\tDB_PASS=hunter2 b", "a\tDB_PASS=[redacted] b"),
        ("--api-key hunter2", "--api-key [redacted]"),
        (r#"token = os.getenv("TOKEN","hunter2")"#, "token = [redacted]"),
        ("Authorization: Basic hunter2", "Authorization: Basic [redacted]"),
        ("to postgres://ann:hunter2@db/x", "to postgres://[redacted]@db/x"),
    ] {
        assert_eq!(output_line(line), shown);
    }
}

#[test]
fn only_the_argument_after_a_secret_option_is_hidden() {
    let shown: Vec<_> = arguments(["token", "-v", "--token", CANARY, "--token=x", "y"]).collect();
    assert_eq!(shown, ["token", "-v", "--token", "[redacted]", "--token=[redacted]", "y"]);
}

#[test]
fn error_texts_about_authentication_stay_readable() {
    for text in ["auth_error: Invalid user key", "Unauthorized: no", "use Basic Authentication."] {
        assert_eq!(Redacted::new(text).as_str(), text);
    }
    for text in ["auth_error=hunter2", "auth_error: token: hunter2", "auth_error: Basic hunter2"] {
        assert!(!Redacted::new(text).as_str().contains("hunter2"), "{text}");
    }
}

#[test]
fn error_about_a_file_or_program_with_a_secret_name_stays_readable() {
    for text in [
        "cat: db-password: No such file or directory",
        "it said \"sh: 1: pass: not found\")",
        "reading secret/data/token: permission denied",
        "it said \"token: expired\"",
    ] {
        assert_eq!(Redacted::new(text).as_str(), text);
    }
    for text in ["password: nothing", "password=no", "password: \"no\"", "--password no"] {
        assert!(Redacted::new(text).as_str().ends_with("[redacted]"), "{text}");
    }
}
