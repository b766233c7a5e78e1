//! Detects plaintext credentials in commands and values.
//!
//! The rules are narrower than those for redaction: masking a harmless word costs little, but a
//! false positive here rejects a valid file.

use std::ops::Range;

use reconciler_core::redact::ends_as_secret;

use crate::config::{
    diagnostics::diagnostic::{Diagnostic, Report},
    parse::reader::At,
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

/// Returns true if a variable with a credential-like name holds only a setting, such as a mode, a
/// number or a path.
pub(crate) fn is_setting(name: &str, value: &str) -> bool {
    let is_amount = value.parse::<u32>().is_ok_and(|n| n < 1_000_000) && name.contains('_');
    let is_path = value.starts_with('/') || value.starts_with("./");
    let is_kind = KINDS.iter().any(|end| name.to_ascii_uppercase().ends_with(end));
    is_choice(value) || (!ends_as_secret(name) && (is_amount || is_path || is_kind))
}

fn is_choice(value: &str) -> bool {
    CHOICES.iter().any(|choice| value.eq_ignore_ascii_case(choice))
}

/// Reports each of `texts` that contains a credential. The texts are consecutive arguments.
pub(crate) fn check(texts: &[At<&str>], out: &mut Report) {
    let mut before = ["", ""];
    for text in texts {
        if !find(text.value, &mut before).is_empty() {
            let message = "this looks like a plaintext credential";
            let hint = "pass it through `secret_env`, and have the program read that variable";
            let found = Diagnostic::new(text.span.clone(), message);
            out.push(found.label("value hidden").hint(hint).secret());
        }
        if text.value.is_empty() {
            before = ["", ""];
        }
    }
}

/// Returns true if an HTTP header contains a credential.
pub(crate) fn is_in_header(name: &str, value: &str) -> bool {
    let authorization = name.to_ascii_lowercase().ends_with("authorization");
    (authorization || is_credential_name(name)) && !value.is_empty() && !is_choice(value)
}

/// Returns the spans of the words in `text` that contain a credential. `before` carries the
/// previous two words from call to call.
pub(crate) fn find<'a>(text: &'a str, before: &mut [&'a str; 2]) -> Vec<Range<usize>> {
    let (mut found, mut at) = (Vec::new(), 0);
    for piece in text.split(|c: char| c.is_ascii_whitespace() || c == ',') {
        if !piece.is_empty() {
            let word = unquoted(piece);
            if is_credential(*before, word) {
                found.push(at..at + piece.len());
            }
            *before = [before[1], word];
        }
        at += piece.len() + 1;
    }
    found
}

fn unquoted(word: &str) -> &str {
    word.trim_matches(['"', '\'', '\\'])
}

fn is_credential([second_last, last]: [&str; 2], word: &str) -> bool {
    let is_header = second_last.to_ascii_lowercase().ends_with("authorization:")
        && ["bearer", "basic"].iter().any(|scheme| last.eq_ignore_ascii_case(scheme));
    let announced = is_header || (last.starts_with('-') && is_credential_name(last));
    // A lower-case name that is not a flag may be a variable in a script.
    let assigned = word.split_once('=').filter(|(name, _)| {
        (name.starts_with('-') || !name.contains(char::is_lowercase)) && is_credential_name(name)
    });
    let values = [announced.then_some(word), assigned.map(|(_, value)| value), url_password(word)];
    values.into_iter().flatten().map(unquoted).any(is_literal)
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
