//! Describes a command line to the code that runs it on the server of `[driver] host`.

use std::{
    ffi::OsString,
    io::{self, IsTerminal as _},
    path::PathBuf,
};

use clap::ArgMatches;
use tui_server::{CommandLine, Deploy, Direction, Kind};
use tui_session::args::{global::OutputFormat, inputs::ResetFlags};

/// The arguments that name a file on the user's machine, by verb and id.
const FILES: [(&str, &str, Direction); 9] = [
    ("apply", "plan", Direction::In),
    ("console", "record", Direction::Out),
    ("journal backup", "target", Direction::Out),
    ("journal compact", "backup", Direction::In),
    ("journal export", "target", Direction::Out),
    ("journal restore", "backup", Direction::In),
    ("support create", "bundle", Direction::Out),
    ("volume backup", "path", Direction::Out),
    ("volume restore", "source", Direction::In),
];

/// Returns `None` for a command that needs no run. `words` are those that `matches` came from.
pub(crate) fn describe(words: Vec<OsString>, matches: &ArgMatches) -> Option<CommandLine> {
    let (mut names, mut args) = (Vec::new(), matches);
    while let Some((name, inner)) = args.subcommand() {
        names.push(name);
        args = inner;
    }
    let verb = names.join(" ");
    let kind = kind(&names, args)?;
    let listed = FILES.into_iter().filter(|(of, ..)| *of == verb);
    let listed = listed.filter_map(|(_, id, way)| Some((value::<PathBuf>(args, id)?.clone(), way)));
    let mut files: Vec<_> = listed.collect();
    if let Some(OutputFormat::File(path)) = value(args, "output_format") {
        files.push((path.clone(), Direction::Out));
    }
    // Any other word is the name of a snapshot.
    files.retain(|(path, _)| names != ["volume", "restore"] || path.is_file());
    let may_ask = value(args, "yes") == Some(&false) && !is_set(args, "dry_run");
    let reads_input =
        matches!(names[..], ["console" | "exec" | "run"]) || (may_ask && io::stdin().is_terminal());
    Some(CommandLine { words, kind, files, reads_input })
}

fn kind(names: &[&str], args: &ArgMatches) -> Option<Kind> {
    let is_given = |id| args.try_contains_id(id).unwrap_or(false);
    let deploy = |how| {
        let reset =
            ResetFlags { reset: is_set(args, "reset"), reset_inputs: is_set(args, "reset_inputs") };
        Kind::Deploy { how, reset, message: value::<String>(args, "message").cloned() }
    };
    Some(match names {
        [
            "agent" | "completions" | "config" | "cp" | "file" | "import" | "init" | "man"
            | "validate" | "version",
            ..,
        ]
        | ["support", "delete"] => return None,
        ["status"] if is_set(args, "all") => return None,
        ["console"] if is_given("replay") => return None,
        ["journal", "verify"] if is_given("backup") => return None,
        ["driver"] if is_set(args, "launched") => return None,
        ["driver"] if !is_set(args, "background") && !is_set(args, "stop") => Kind::Driver,
        ["plan"] => deploy(Deploy::Plan),
        ["up"] if is_set(args, "dry_run") => deploy(Deploy::Plan),
        ["up" | "apply"] if is_given("confirm") || is_given("plan") => deploy(Deploy::Reviewed),
        ["up" | "apply"] => deploy(Deploy::Ask { is_confirmed: is_set(args, "yes") }),
        ["doctor" | "offers" | "provider" | "supply", ..] => Kind::Providers,
        ["journal", "restore"] => Kind::Restore,
        ["journal", ..] => Kind::Journal,
        ["status"] => Kind::Status,
        ["export"] => Kind::Export,
        ["console"] => Kind::Console,
        [] | ["events" | "explain" | "history" | "metrics" | "names" | "port" | "trace"] => {
            Kind::Read
        }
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
    use super::FILES;
    use crate::args::help;

    #[test]
    fn each_argument_that_names_a_file_exists() {
        let root = help::command();
        for (verb, id, _) in FILES {
            let found = verb.split(' ').try_fold(&root, |it, name| it.find_subcommand(name));
            assert!(found.unwrap().get_arguments().any(|arg| arg.get_id() == id), "{verb} {id}");
        }
    }
}
