//! Detects plaintext credentials in commands and values.
//!
//! The rules are narrower than those for redaction: masking a harmless word costs little, but a
//! false positive here rejects a valid file.

use std::ops::Range;

use executor_util::placeholder;
use reconciler_model::{
    desired::BootSpec,
    redact::{ends_as_secret, is_secret_key},
};

/// Suffixes of credential names, without separators. Plain `token` and `secret` are not included:
/// `--eos-token` is not a credential, and `--secret` often names a vault entry.
const SUFFIXES: [&str; 11] = [
    "password",
    "passwd",
    "passphrase",
    "requirepass",
    "apikey",
    "secretkey",
    "secretaccesskey",
    "clientsecret",
    "apitoken",
    "authtoken",
    "accesstoken",
];
/// Words that mark a flag as a boolean switch, as in `--no-password`.
const SWITCHES: [&str; 8] = ["no", "ask", "prompt", "skip", "use", "with", "allow", "show"];
/// Values that select a behaviour and cannot be credentials.
const CHOICES: [&str; 10] = ["true", "false", "yes", "no", "on", "off", "none", "stdin", "0", "1"];

/// Suffixes of variables that look like credential names but hold a plain setting.
const KINDS: [&str; 5] = ["_METHOD", "_MODE", "_TYPE", "TOKENIZER", "AUTHOR"];

/// Last words of variables that say something about a credential or a service, as in `AUTH_URL`.
const ABOUT: [&str; 16] = [
    "URL", "URI", "HOST", "PORT", "DOMAIN", "ENDPOINT", "VERSION", "TAG", "IMAGE", "USER",
    "USERNAME", "NAME", "EMAIL", "DIR", "PATH", "FILE",
];

/// Prefixes of widely used access tokens.
const TOKEN_PREFIXES: [&str; 12] = [
    "AKIA",
    "ASIA",
    "AIza",
    "eyJ",
    "ghp_",
    "ghs_",
    "github_pat_",
    "glpat-",
    "hf_",
    "sk-",
    "sk_live_",
    "xox",
];
/// Shorter words are not taken for tokens, whatever their prefix.
const TOKEN_LEN_MIN: usize = 20;

/// Returns true if a variable with a credential-like name holds only a setting, such as a mode, a
/// number or a path.
pub fn is_setting(name: &str, value: &str) -> bool {
    let is_amount = value.parse::<u32>().is_ok_and(|n| n < 1_000_000) && name.contains('_');
    let is_path = value.starts_with('/') || value.starts_with("./");
    let is_kind = KINDS.iter().any(|end| name.to_ascii_uppercase().ends_with(end));
    is_choice(value) || (!ends_as_secret(name) && (is_amount || is_path || is_kind))
}

/// Returns true if the name of a variable says that its value is a credential.
pub fn is_credential_variable(name: &str, value: &str) -> bool {
    let last = name.rsplit(['_', '.', '-']).next().unwrap_or(name).to_ascii_uppercase();
    let is_named = is_secret_key(name) || (name != "PWD" && matches!(&*last, "PW" | "PWD"));
    // Base64 can start with a slash, but has no dots.
    let is_path =
        value.contains('.') && ["/", "./", "../", "~/"].iter().any(|s| value.starts_with(s));
    is_named
        && !value.is_empty()
        && !ABOUT.contains(&&*last)
        && !is_path
        && !is_setting(name, value)
}

/// Returns true if `text` contains a private key or an access token of a well-known service.
pub fn has_token(text: &str) -> bool {
    // tidy: reads a value that may be a PEM key
    let is_token = |word: &str| {
        word.len() >= TOKEN_LEN_MIN && TOKEN_PREFIXES.iter().any(|start| word.starts_with(start))
    };
    let mut words = text.split(|c: char| !c.is_ascii_alphanumeric() && !matches!(c, '_' | '-'));
    text.contains("PRIVATE KEY-----") || words.any(is_token)
}

fn is_choice(value: &str) -> bool {
    CHOICES.iter().any(|choice| value.eq_ignore_ascii_case(choice))
}

/// Returns true if an HTTP header contains a credential.
pub fn is_in_header(name: &str, value: &str) -> bool {
    let authorization = name.to_ascii_lowercase().ends_with("authorization");
    (authorization || is_credential_name(name)) && !value.is_empty() && !is_choice(value)
}

/// Returns the spans of the words in `text` that contain a credential. `before` carries the
/// previous two words from call to call.
pub fn find<'a>(text: &'a str, before: &mut [&'a str; 2]) -> Vec<Range<usize>> {
    words(text, before).into_iter().map(|(word, _)| word).collect()
}

/// Returns the credentials in `text`, without the flags and URLs around them.
pub fn values<'a>(text: &'a str, before: &mut [&'a str; 2]) -> Vec<&'a str> {
    words(text, before).into_iter().map(|(_, value)| value).collect()
}

/// Returns the credentials that are written out in the command and environment of `boot`.
pub(super) fn literals(boot: &BootSpec) -> Vec<&str> {
    let mut before = ["", ""];
    let mut all: Vec<_> = boot.command.iter().flat_map(|word| values(word, &mut before)).collect();
    for (name, value) in &boot.env {
        if is_credential_variable(name, value) && placeholder::find(value).next().is_none() {
            all.push(value);
        }
        all.extend(values(value, &mut ["", ""]));
    }
    all
}

/// Returns true if `boot` has credentials, as references or written out.
pub fn any_in(boot: &BootSpec) -> bool {
    !boot.secret_env.is_empty() || !literals(boot).is_empty()
}

fn words<'a>(text: &'a str, before: &mut [&'a str; 2]) -> Vec<(Range<usize>, &'a str)> {
    let (mut found, mut at) = (Vec::new(), 0);
    for piece in text.split(|c: char| c.is_ascii_whitespace() || c == ',') {
        if !piece.is_empty() {
            let word = unquoted(piece);
            found.extend(credential_in(*before, word).map(|value| (at..at + piece.len(), value)));
            *before = [before[1], word];
        }
        at += piece.len() + 1;
    }
    found
}

fn unquoted(word: &str) -> &str {
    word.trim_matches(['"', '\'', '\\'])
}

fn credential_in<'a>([second_last, last]: [&str; 2], word: &'a str) -> Option<&'a str> {
    let is_header = second_last.to_ascii_lowercase().ends_with("authorization:")
        && ["bearer", "basic"].iter().any(|scheme| last.eq_ignore_ascii_case(scheme));
    let announced = is_header || (last.starts_with('-') && is_credential_name(last));
    // A lower-case name that is not a flag may be a variable in a script.
    let assigned = word.split_once('=').filter(|(name, _)| {
        (name.starts_with('-') || !name.contains(char::is_lowercase)) && is_credential_name(name)
    });
    let values = [announced.then_some(word), assigned.map(|(_, value)| value), url_password(word)];
    values.into_iter().flatten().map(unquoted).find(|value| is_literal(value))
}

fn is_credential_name(name: &str) -> bool {
    let name = name.trim_start_matches('-').to_ascii_lowercase();
    let is_switch = name.split(['-', '_']).any(|part| SWITCHES.contains(&part));
    let joined = name.replace(['-', '_', '.'], "");
    let is_name = joined.chars().all(|c| c.is_ascii_alphanumeric());
    is_name && !is_switch && (joined == "token" || SUFFIXES.iter().any(|end| joined.ends_with(end)))
}

/// Returns the password in `scheme://user:password@host`.
fn url_password(word: &str) -> Option<&str> {
    let host = word.split_once("://")?.1.split(['/', '?', '#']).next()?;
    Some(host.rsplit_once('@')?.0.split_once(':')?.1)
}

/// Returns false for a path, a variable, a placeholder or anything else that is not a literal
/// value.
fn is_literal(value: &str) -> bool {
    let elsewhere = ["-", "/", "./", "../", "~", "@", "<", ">", "|", "&", ";", "env:", "file:"];
    !value.is_empty()
        && !value.contains(['$', '{', '`', '(', '['])
        && !elsewhere.iter().any(|begin| value.starts_with(begin))
        && !is_choice(value)
}
