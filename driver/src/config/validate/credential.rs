//! Finds what is unmistakably a credential in commands and values (P8).
//!
//! The rule is narrower than that of `redact`: hiding a harmless word costs little, refusing one bars a sound file.

use std::ops::Range;

use reconciler_core::redact::ends_as_secret;

use crate::config::{
    diagnostics::diagnostic::{Diagnostic, Report},
    parse::reader::At,
};

/// How the names of credentials end, without their separators. Not every `token` or `secret` is one: `--eos-token`
/// names a word, and `--secret` often an entry of a vault.
const ENDS: [&str; 11] = [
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
/// How switches begin, which take no value.
const SWITCHES: [&str; 8] = ["no", "ask", "prompt", "skip", "use", "with", "allow", "show"];
/// Values that choose a behaviour.
const CHOICES: [&str; 10] = ["true", "false", "yes", "no", "on", "off", "none", "stdin", "0", "1"];

/// How the names of variables end that choose among words.
const KINDS: [&str; 5] = ["_METHOD", "_MODE", "_TYPE", "TOKENIZER", "AUTHOR"];

/// True for a variable whose name reminds of a credential, and which only says how or where something is.
pub(crate) fn is_setting(name: &str, value: &str) -> bool {
    let is_amount = value.parse::<u32>().is_ok_and(|n| n < 1_000_000) && name.contains('_');
    let is_path = value.starts_with('/') || value.starts_with("./");
    let is_kind = KINDS.iter().any(|end| name.to_ascii_uppercase().ends_with(end));
    is_choice(value) || (!ends_as_secret(name) && (is_amount || is_path || is_kind))
}

fn is_choice(value: &str) -> bool {
    CHOICES.iter().any(|choice| value.eq_ignore_ascii_case(choice))
}

/// Refuses each of `texts`, which follow each other as arguments do, that holds a credential.
pub(crate) fn check(texts: &[At<&str>], out: &mut Report) {
    let mut before = ["", ""];
    for text in texts {
        if !find(text.value, &mut before).is_empty() {
            let message = "this looks like a credential written into the file";
            let hint = "keep it out of this file: refer to it in `secret_env`, and have the program or a shell read that variable";
            let found = Diagnostic::new(text.span.clone(), message);
            out.push(found.label("not shown").hint(hint).secret());
        }
        if text.value.is_empty() {
            before = ["", ""];
        }
    }
}

/// True if an HTTP header holds a credential.
pub(crate) fn is_in_header(name: &str, value: &str) -> bool {
    let authorization = name.to_ascii_lowercase().ends_with("authorization");
    (authorization || names_one(name)) && !value.is_empty() && !is_choice(value)
}

/// Where the words of `text` stand that hold one; `before` are the last two words, and are kept so.
pub(crate) fn find<'a>(text: &'a str, before: &mut [&'a str; 2]) -> Vec<Range<usize>> {
    let (mut found, mut at) = (Vec::new(), 0);
    for piece in text.split(|c: char| c.is_ascii_whitespace() || c == ',') {
        if !piece.is_empty() {
            let word = unquoted(piece);
            if holds_one(*before, word) {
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

fn holds_one([second_last, last]: [&str; 2], word: &str) -> bool {
    let is_header = second_last.to_ascii_lowercase().ends_with("authorization:")
        && ["bearer", "basic"].iter().any(|scheme| last.eq_ignore_ascii_case(scheme));
    let announced = is_header || (last.starts_with('-') && names_one(last));
    // A name in lower case that is no option may be a variable of a script.
    let assigned = word.split_once('=').filter(|(name, _)| {
        (name.starts_with('-') || !name.contains(char::is_lowercase)) && names_one(name)
    });
    let values = [announced.then_some(word), assigned.map(|(_, value)| value), of_address(word)];
    values.into_iter().flatten().map(unquoted).any(is_written_out)
}

fn names_one(name: &str) -> bool {
    let name = name.trim_start_matches('-').to_ascii_lowercase();
    let is_switch = name.split(['-', '_']).any(|part| SWITCHES.contains(&part));
    let joined = name.replace(['-', '_', '.'], "");
    let is_name = joined.chars().all(|c| c.is_ascii_alphanumeric());
    is_name && !is_switch && (joined == "token" || ENDS.iter().any(|end| joined.ends_with(end)))
}

/// The password in `scheme://user:password@host`.
fn of_address(word: &str) -> Option<&str> {
    let host = word.split_once("://")?.1.split(['/', '?', '#']).next()?;
    Some(host.rsplit_once('@')?.0.split_once(':')?.1)
}

/// False for what says where a value is: a path, a variable, a placeholder; and for what is no value.
fn is_written_out(value: &str) -> bool {
    let elsewhere = ["-", "/", "./", "../", "~", "@", "<", ">", "|", "&", ";", "env:", "file:"];
    !value.is_empty()
        && !value.contains(['$', '{', '`', '(', '['])
        && !elsewhere.iter().any(|begin| value.starts_with(begin))
        && !is_choice(value)
}
