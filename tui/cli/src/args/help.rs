//! Adds the groups, descriptions and examples of `help.txt` to the parser's help.

use std::ffi::OsString;

use clap::{Command, CommandFactory as _};
use tui_text::help::{EXAMPLES, Entry, groups};

use super::commands::Cli;

/// The summary of `help`, which clap adds only when it parses.
const HELP_SUMMARY: &str = "Show the description, options and examples of a command";

const TERMS: &str = "\
Terms:
  run     Everything that one cluster file declares, like a Compose project
  group   A set of identical nodes, like a Compose service
  node    One process, container or machine of a group, such as web-0
  driver  The process that supervises a run and restarts failed nodes

Run `levelhead help COMMAND` for details and examples.";

/// The verbs that the short help lists.
const FIRST_VERBS: [&str; 14] = [
    "init", "dev", "plan", "up", "status", "logs", "console", "scale", "restart", "exec", "env",
    "rollback", "driver", "down",
];

/// The verbs whose job another verb or a flag does. They have their own help, but no list shows them.
const DUPLICATES: [&str; 3] = ["apply", "resume", "version"];

/// The end of the short help.
const FIRST_STEPS: &str = "\
New here? Run `levelhead dev` in your project, or `levelhead init` for a demo.
See `levelhead help COMMAND` for examples, and `levelhead help --all` for more.";

/// The two forms of the main help.
#[derive(Clone, Copy)]
enum Listing {
    Short,
    Complete,
}

/// The parser for `words`. It turns `help --all`, which clap does not know, into a long `--help`.
pub(crate) fn command_for(words: &mut Vec<OsString>) -> Command {
    let command = command();
    let is_help = |word: &OsString| matches!(word.to_str(), Some("help" | "--help" | "-h"));
    let is_all = |word: &OsString| matches!(word.to_str(), Some("--all" | "-a"));
    let has_verb = words.iter().skip(1).any(|word| command.find_subcommand(word).is_some());
    if has_verb || !words.iter().any(is_help) || !words.iter().any(is_all) {
        return command;
    }
    words.splice(1.., ["--help".into()]);
    let template = main_template(&command, Listing::Complete);
    command.help_template(template)
}

/// The parser, with its complete help.
pub(crate) fn command() -> Command {
    let entries: Vec<Entry> = groups().flat_map(|(_, entries)| entries).collect();
    let command = Cli::command().mut_subcommands(|verb| describe(verb, "", &entries));
    let template = main_template(&command, Listing::Short);
    command.help_template(template).after_help(TERMS)
}

/// Adds the description and examples to `verb` and its subcommands.
fn describe(verb: Command, parent: &str, entries: &[Entry]) -> Command {
    let path = format!("{parent} {}", verb.get_name());
    let path = path.trim_start();
    let Some(entry) = entries.iter().find(|entry| entry.path == path) else { return verb };
    let summary = verb.get_about().map(ToString::to_string).unwrap_or_default();
    verb.long_about(format!("{summary}.\n\n{}", paragraphs(entry.description)))
        .after_help(format!("{EXAMPLES}{}", entry.examples))
        .mut_subcommands(|below| describe(below, path, entries))
}

/// Puts each paragraph on one line, which clap then wraps to the terminal's width.
pub(super) fn paragraphs(description: &str) -> String {
    let lines: Vec<String> =
        description.split("\n\n").map(|text| text.replace('\n', " ")).collect();
    lines.join("\n\n")
}

/// The one-line summary of the verb or subcommand at `path`.
pub(super) fn summary(root: &Command, path: &str) -> String {
    if path == "help" {
        return HELP_SUMMARY.to_owned();
    }
    let verb = path.split(' ').try_fold(root, |parent, name| parent.find_subcommand(name));
    verb.and_then(Command::get_about).map(ToString::to_string).unwrap_or_default()
}

/// False for a subcommand, and for the second name of a job.
pub(super) fn is_listed(path: &str) -> bool {
    !path.contains(' ') && !DUPLICATES.contains(&path)
}

/// The layout of the main help. clap itself can list subcommands under only one heading.
fn main_template(command: &Command, listing: Listing) -> String {
    let header = command.get_styles().get_header();
    let literal = command.get_styles().get_literal();
    let title = |heading: &str| format!("\n{header}{heading}:{header:#}");
    let row = |verb: &str| format!("  {literal}{verb:<12}{literal:#} {}", summary(command, verb));

    let mut lines = vec!["{about}\n\n{usage-heading} {usage}".to_owned()];
    match listing {
        Listing::Short => {
            lines.push(title("Commands"));
            lines.extend(FIRST_VERBS.map(row));
            lines.push(format!("\n{FIRST_STEPS}"));
        }
        Listing::Complete => {
            for (heading, entries) in groups() {
                let verbs = entries.map(|entry| entry.path).filter(|path| is_listed(path));
                lines.push(title(heading));
                lines.extend(verbs.map(row));
            }
            lines.push(format!("{}\n{{options}}{{after-help}}", title("Options")));
        }
    }
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use clap::{Command, error::ErrorKind};

    use super::{DUPLICATES, FIRST_VERBS, command, groups};
    use crate::args::file_option::normalize;

    /// Collects the visible subcommands of `parent` at any depth, with their paths.
    fn visible(parent: &Command, prefix: &str, found: &mut Vec<(String, Command)>) {
        for verb in parent.get_subcommands().filter(|verb| !verb.is_hide_set()) {
            let path = format!("{prefix}{}", verb.get_name());
            visible(verb, &format!("{path} "), found);
            found.push((path, verb.clone()));
        }
    }

    fn help(words: &str) -> String {
        let line = format!("levelhead {words}");
        let mut words = line.split(' ').map(Into::into).collect();
        let error = super::command_for(&mut words).try_get_matches_from(words).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::DisplayHelp, "{line}: {error}");
        error.render().to_string()
    }

    #[test]
    fn every_visible_verb_is_in_exactly_one_group() {
        let mut verbs = Vec::new();
        visible(&command(), "", &mut verbs);
        let mut expected: Vec<&str> = verbs.iter().map(|(path, _)| path.as_str()).collect();
        expected.push("help");
        let mut listed: Vec<&str> = groups().flat_map(|(_, all)| all).map(|it| it.path).collect();
        expected.sort_unstable();
        listed.sort_unstable();
        assert_eq!(listed, expected);

        let main = help("help --all");
        for verb in listed.into_iter().filter(|path| !path.contains(' ')) {
            let is_shown = main.contains(&format!("\n  {verb} "));
            assert_eq!(is_shown, !DUPLICATES.contains(&verb), "{verb}: {main}");
        }
        assert_eq!(help("--help --all"), main);
        assert_eq!(help("--color never help --all"), main);
        assert_eq!(help("status --all --help"), help("status --help"));
        let list = main.lines().take_while(|line| *line != "Options:");
        assert_eq!(list.filter(|line| line.len() > 80).collect::<Vec<_>>(), [""; 0]);
    }

    #[test]
    fn short_help_fits_a_screen() {
        let short = help("--help");
        assert!(short.lines().count() <= 24, "{short}");
        assert!(short.lines().all(|line| line.len() <= 80), "{short}");
        let rows = short.lines().filter_map(|line| line.strip_prefix("  "));
        assert_eq!(rows.filter_map(|row| row.split(' ').next()).collect::<Vec<_>>(), FIRST_VERBS);
        assert!(short.contains("`levelhead dev`") && short.contains("help --all"), "{short}");
        assert_eq!(help("help"), short);
    }

    #[test]
    fn every_verb_has_examples_and_every_argument_has_help() {
        let mut verbs = Vec::new();
        visible(&command(), "", &mut verbs);
        for (path, verb) in verbs {
            let text = help(&format!("help {path}"));
            assert!(text.contains(&format!("Examples:\n  levelhead {path}")), "{text}");
            assert_eq!(help(&format!("{path} --help")), text);
            for arg in verb.get_arguments() {
                assert!(arg.get_help().is_some(), "{path}: {}", arg.get_id());
            }
        }
    }

    #[test]
    fn a_second_spelling_works_but_is_not_shown() {
        for (verb, hidden, line) in [
            ("update", "--rollback", "update web --rollback"),
            ("status", "wide, json", "status -o json"),
            ("driver", "--log-format", "driver --log-format json"),
            ("wait", "ready=", "wait --for ready=web"),
            ("wait", "generation", "wait --for generation=2"),
            (
                "ownership handoff",
                "--fence",
                "ownership handoff 7 --plan 3f9a1c07be42 --fence 3 --owner op:a --until 1 --to resume",
            ),
        ] {
            assert!(!help(&format!("help {verb}")).contains(hidden), "{verb}");
            command().try_get_matches_from(format!("levelhead {line}").split(' ')).unwrap();
        }
    }

    #[test]
    fn no_help_has_an_internal_term() {
        let paths = groups().flat_map(|(_, entries)| entries).map(|entry| entry.path);
        for path in paths.chain(["--all"]) {
            let text = help(&format!("help {path}")).to_lowercase();
            for term in ["fence", "generation", "swactor"] {
                assert!(!text.contains(term), "{text}");
            }
        }
    }

    #[test]
    fn every_example_parses() {
        let (unparsed, mut parser) = (command(), command());
        for entry in groups().flat_map(|(_, entries)| entries) {
            for line in entry.examples.replace("\\\n", "").lines() {
                let words = line.split(['#', '>', '|']).next().unwrap().split_whitespace();
                assert!(line.starts_with(&format!("  levelhead {}", entry.path)), "{line}");
                let mut words = normalize(&unparsed, words.map(Into::into).collect());
                if entry.path == "help" {
                    super::command_for(&mut words);
                }
                if let Err(error) = parser.try_get_matches_from_mut(words) {
                    assert_eq!(
                        (entry.path, error.kind()),
                        ("help", ErrorKind::DisplayHelp),
                        "{line}"
                    );
                }
            }
        }
    }
}
