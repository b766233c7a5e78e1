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

New here? Run `levelhead init`, then `levelhead up -d`.
Run `levelhead help COMMAND` for details and examples.
Run `levelhead help --all` for all commands and options.";

/// The options that the short help lists.
const COMMON_OPTIONS: [(&str, &str); 4] = [
    ("-f, --file FILE", "Use this file instead of cluster.toml"),
    ("    --json", "Print JSON"),
    ("-h, --help", "Print help"),
    ("-V, --version", "Print the version"),
];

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
    let template = main_template(&command, true);
    command.help_template(template)
}

/// The parser, with its complete help.
pub(crate) fn command() -> Command {
    let entries: Vec<Entry> = groups().flat_map(|(_, entries)| entries).collect();
    let command = Cli::command().mut_subcommands(|verb| describe(verb, "", &entries));
    let template = main_template(&command, false);
    command.help_template(template).after_help(TERMS)
}

/// Adds the description and examples to `verb` and its subcommands.
fn describe(verb: Command, parent: &str, entries: &[Entry]) -> Command {
    let path = format!("{parent} {}", verb.get_name());
    let path = path.trim_start();
    let Some(entry) = entries.iter().find(|entry| entry.path == path) else { return verb };
    let summary = verb.get_about().map(ToString::to_string).unwrap_or_default();
    // clap wraps each paragraph to the terminal's width.
    let paragraphs: Vec<String> =
        entry.description.split("\n\n").map(|text| text.replace('\n', " ")).collect();
    verb.long_about(format!("{summary}.\n\n{}", paragraphs.join("\n\n")))
        .after_help(format!("{EXAMPLES}{}", entry.examples))
        .mut_subcommands(|below| describe(below, path, entries))
}

/// The layout of the main help. clap itself can list subcommands under only one heading.
fn main_template(command: &Command, is_complete: bool) -> String {
    let styles = command.get_styles();
    let (header, literal) = (styles.get_header(), styles.get_literal());
    let mut lines = vec!["{about}\n\n{usage-heading} {usage}".to_owned()];
    for (heading, entries) in groups().take(if is_complete { usize::MAX } else { 1 }) {
        lines.push(format!("\n{header}{heading}:{header:#}"));
        for Entry { path, .. } in entries.filter(|entry| !entry.path.contains(' ')) {
            let summary = command.find_subcommand(path).and_then(Command::get_about);
            let summary = summary.map_or_else(|| HELP_SUMMARY.to_owned(), ToString::to_string);

            lines.push(format!("  {literal}{path:<12}{literal:#} {summary}"));
        }
    }
    let common =
        COMMON_OPTIONS.map(|(flag, text)| format!("  {literal}{flag:<16}{literal:#} {text}"));
    let options = if is_complete { "{options}".to_owned() } else { common.join("\n") };
    lines.push(format!("\n{header}Options:{header:#}\n{options}{{after-help}}"));
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use clap::{Command, error::ErrorKind};

    use super::{command, groups};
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
            assert!(main.contains(&format!("\n  {verb} ")), "{verb}: {main}");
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
        assert!(short.lines().count() <= 50 && short.lines().all(|it| it.len() <= 80), "{short}");
        assert!(short.contains("`levelhead up -d`") && short.contains("help --all"), "{short}");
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
