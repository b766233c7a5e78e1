//! Advice for the spellings of Compose and grep that have another form here.

use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue, ErrorKind};

pub(crate) const COMMAND_AFTER_DASHES: &str =
    "a command goes after `--`, as in `levelhead run web -- ls -l`";
const BUILDS: &str = "`levelhead up` always builds, and `levelhead plan` builds without deploying";
const CONTEXT: &str = "`--grep PATTERN -C N` shows N lines before and after each match";

/// A verb, a word that it does not take, and the advice. An empty verb is for unknown verbs.
const ADVICE: [(&str, &str, &str); 14] = [
    ("", "build", BUILDS),
    ("", "pull", "`levelhead restart --rolling GROUP` pulls the image and replaces the nodes"),
    ("up", "--build", BUILDS),
    ("up", "--force-recreate", "`levelhead restart --rolling GROUP` replaces unchanged nodes"),
    ("up", "--scale", "use `levelhead scale GROUP=N`, or set `count` in the file"),
    ("up", "--wait", "leave it out; `up` always waits, unless you pass --detach"),
    ("up", "--remove-orphans", "leave it out; `up` removes the groups that the file has lost"),
    ("down", "--remove-orphans", "leave it out; `down` removes the nodes of all groups"),
    ("run", "--rm", "leave it out; the node of a command is always removed"),
    ("ps", "-a", "leave it out; stopped nodes are always listed"),
    ("status", "-a", "stopped nodes are always listed, and --all lists all runs"),
    ("logs", "-A", CONTEXT),
    ("logs", "-B", CONTEXT),
    ("logs", "-i", "start the pattern with (?i) to ignore case, as in `--grep '(?i)error'`"),
];

/// The advice that replaces the parser's guess for the command line `words`.
pub(crate) fn advice(error: &clap::Error, words: &[OsString]) -> Option<&'static str> {
    let has = |verb: &str| words.iter().any(|word| word == verb);
    let is_verb = error.kind() == ErrorKind::InvalidSubcommand;
    let kind = if is_verb { ContextKind::InvalidSubcommand } else { ContextKind::InvalidArg };
    let Some(ContextValue::String(found)) = error.get(kind) else { return None };
    if error.kind() == ErrorKind::ValueValidation && has("run") && found == "<GROUP>..." {
        return Some(COMMAND_AFTER_DASHES);
    }
    let fits = |verb: &str| if is_verb { verb.is_empty() } else { has(verb) };
    let row = ADVICE.iter().find(|(verb, word, _)| word == found && fits(verb));
    row.map(|(.., advice)| *advice)
}
