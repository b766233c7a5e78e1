//! Describes a command line to the code that runs it on the server of `[driver] host`.

use std::{
    ffi::OsString,
    io::{self, IsTerminal as _},
    os::unix::ffi::{OsStrExt as _, OsStringExt as _},
    path::{Path, PathBuf},
};

use clap::ArgMatches;
use tui_server::{CommandLine, Deploy, Direction, Kind, ResetFlags};
use tui_session::args::{global::OutputFormat, inputs::AllowFlag};

use super::help;

/// The arguments that name a file on the user's machine, by verb and id.
const FILES: [(&str, &str, Direction); 10] = [
    ("apply", "plan", Direction::In),
    ("console", "record", Direction::Out),
    ("env export", "target", Direction::Out),
    ("journal backup", "target", Direction::Out),
    ("journal compact", "backup", Direction::In),
    ("journal export", "target", Direction::Out),
    ("journal restore", "backup", Direction::In),
    ("support create", "bundle", Direction::Out),
    ("volume backup", "path", Direction::Out),
    ("volume restore", "source", Direction::In),
];

/// Returns `None` for a command that needs no run. `words` are those that `matches` came from.
pub(crate) fn describe(mut words: Vec<OsString>, matches: &ArgMatches) -> Option<CommandLine> {
    let (mut names, mut args) = (Vec::new(), matches);
    while let Some((name, inner)) = args.subcommand() {
        names.push(name);
        args = inner;
    }
    let verb = names.join(" ");
    let kind = kind(&names, args)?;
    let listed = FILES.into_iter().filter(|(of, ..)| *of == verb).map(|(_, id, way)| (id, way));
    let mut files = Vec::new();
    for (id, direction) in listed.chain([("output_format", Direction::Out)]) {
        let Some(path) = file_named_by(args, id) else { continue };
        // Any other word is the name of a snapshot.
        if names != ["volume", "restore"] || path.is_file() {
            files.push((disambiguate(&mut words, id, path), direction));
        }
    }
    let may_ask = value(args, "yes") == Some(&false) && !is_set(args, "dry_run");
    let mut assignments =
        args.try_get_many::<String>("assignments").into_iter().flatten().flatten();
    let reads_value = assignments.any(|word| !word.contains('='));
    let reads_input = matches!(names[..], ["attach" | "console" | "exec" | "fetch" | "run"])
        || reads_value
        || (may_ask && io::stdin().is_terminal());
    let uses_volumes = matches!(names[..], ["volume", "backup" | "list" | "restore" | "snapshot"]);
    let is_of_env = matches!(names[..], ["env", "set" | "unset"])
        || (names == ["rollback"] && is_set(args, "env"));
    let sets_variables = is_of_env && !is_set(args, "dry_run");
    Some(CommandLine { words, kind, files, reads_input, uses_volumes, sets_variables })
}

/// The value of the argument `id` of the innermost verb, if that is a file.
fn file_named_by<'a>(args: &'a ArgMatches, id: &str) -> Option<&'a PathBuf> {
    if let Some((_, inner)) = args.subcommand() {
        return file_named_by(inner, id);
    }
    if let Some(OutputFormat::File(path)) = value(args, id) {
        return Some(path);
    }
    value(args, id)
}

/// Makes the argument `id` the last word that ends with its `path`, and returns that path.
///
/// The server's path replaces the last such word, which in `journal backup json -o json` is the
/// wrong one. The file is then spelled `./json`. Only the parser knows which word it is.
fn disambiguate(words: &mut Vec<OsString>, id: &str, path: &Path) -> PathBuf {
    let typed = path.as_os_str().as_bytes();
    let prefix = if path.is_absolute() { b"/." } else { b"./" };
    let mut unique = typed.to_vec();
    while words.iter().any(|word| word.as_bytes().ends_with(&unique)) {
        unique = [prefix, unique.as_slice()].concat();
    }
    let mut trials = Vec::new();
    for (index, word) in words.iter().enumerate() {
        let Some(flag) = word.as_bytes().strip_suffix(typed) else { continue };
        let mut trial = words.clone();
        trial[index] = OsString::from_vec([flag, &unique].concat());
        trials.push(trial);
    }
    // If the last one is the file, nothing has to change.
    trials.pop();
    for trial in trials {
        if let Ok(matches) = help::command().try_get_matches_from(&trial)
            && let Some(respelled) = file_named_by(&matches, id)
            && respelled.as_os_str().as_bytes() == unique
        {
            *words = trial;
            return respelled.clone();
        }
    }
    path.to_owned()
}

fn kind(names: &[&str], args: &ArgMatches) -> Option<Kind> {
    let is_given = |id| args.try_contains_id(id).unwrap_or(false);
    let deploy = |how| {
        let reset = ResetFlags {
            reset: is_set(args, "reset"),
            reset_inputs: is_set(args, "reset_inputs"),
            resume: is_set(args, "resume"),
            keep_finished: is_set(args, "keep_finished"),
            renew_certificates: is_set(args, "renew_certificates"),
            force: is_set(args, "force"),
            allow: AllowFlag::of(args).0,
        };
        Kind::Deploy { how, reset, message: value::<String>(args, "message").cloned() }
    };
    Some(match names {
        [
            "agent" | "completions" | "config" | "cp" | "dev" | "file" | "import" | "init" | "man"
            | "validate" | "version",
            ..,
        ]
        | ["host", "setup"]
        | ["support", "delete"] => return None,
        ["status"] if is_set(args, "all") => return None,
        ["port"] if is_set(args, "forward") => return None,
        ["fetch"] if !is_given("send") => return None,
        ["console"] if is_given("replay") => return None,
        ["journal", "verify"] if is_given("backup") => return None,
        ["driver"] if is_set(args, "launched") => return None,
        ["driver"] if is_set(args, "hand_over") => Kind::Other,
        ["driver"] if !is_set(args, "background") && !is_set(args, "stop") => Kind::Driver,
        ["driver"] if is_set(args, "stop") => Kind::StopDrivers,
        ["driver"] => Kind::StartDrivers,
        ["plan"] if is_given("without") => Kind::Read,
        ["plan"] => deploy(Deploy::Plan),
        ["up"] if is_set(args, "dry_run") => deploy(Deploy::Plan),
        ["up" | "apply"] if is_given("confirm") || is_given("plan") => deploy(Deploy::Reviewed),
        ["up" | "apply"] => deploy(Deploy::Ask { is_confirmed: is_set(args, "yes") }),
        ["doctor" | "offers" | "provider" | "supply", ..] => Kind::Providers,
        ["journal", "restore"] => Kind::Restore,
        ["journal", "move"] => Kind::MoveJournal,
        ["journal", ..] => Kind::Journal,
        ["status"] => Kind::Status,
        ["restart"] => Kind::Restart,
        ["export"] => Kind::Export,
        ["console"] => Kind::Console,
        []
        | ["env", "export" | "list"]
        | ["events" | "explain" | "history" | "metrics" | "names" | "port" | "trace"] => Kind::Read,
        _ => Kind::Other,
    })
}

fn value<'a, T: Clone + Send + Sync + 'static>(args: &'a ArgMatches, id: &str) -> Option<&'a T> {
    args.try_get_one(id).ok().flatten()
}

fn is_set(args: &ArgMatches, id: &str) -> bool {
    value(args, id) == Some(&true)
}

#[cfg(test)]
mod tests {
    use super::{FILES, OsString, describe, help};

    #[test]
    fn file_is_told_apart_from_a_later_word_with_its_text() {
        for (typed, sent) in [
            ("journal backup json -o json", "journal backup ./json -o json"),
            ("journal backup -o json json", "journal backup -o json json"),
            (
                "apply --plan=a --typed a --env-file ./a",
                "apply --plan=././a --typed a --env-file ./a",
            ),
            ("apply --plan /a --typed /a", "apply --plan /./a --typed /a"),
            ("volume backup data data", "volume backup data data"),
        ] {
            let words = ["levelhead"].into_iter().chain(typed.split(' '));
            let words: Vec<OsString> = words.map(Into::into).collect();
            let matches = help::command().try_get_matches_from(&words).unwrap();
            let line = describe(words, &matches).unwrap();
            assert_eq!(line.words[1..].join(" ".as_ref()), sent);
        }
    }

    #[test]
    fn each_argument_that_names_a_file_exists() {
        let root = help::command();
        for (verb, id, _) in FILES {
            let found = verb.split(' ').try_fold(&root, |it, name| it.find_subcommand(name));
            assert!(found.unwrap().get_arguments().any(|arg| arg.get_id() == id), "{verb} {id}");
        }
    }
}
