//! Finds the cluster file on a command line.
//!
//! `-f FILE` is accepted before and after any verb, but verbs declare the file in different ways,
//! and for some `-f` also means `--follow`. [`normalize`] rewrites the words into the form that the
//! verb declares, so that the parser stays unambiguous.

use std::{
    collections::VecDeque,
    ffi::{OsStr, OsString},
    os::unix::ffi::OsStrExt as _,
    path::{Path, PathBuf},
};

use clap::{Arg, ArgMatches, Command, parser::ValueSource};
use tui_project::lookup;

use super::commands::{Cli, Verb};

/// The cluster file of the innermost verb that has an argument named `file`.
pub(crate) fn chosen(matches: &ArgMatches) -> PathBuf {
    let levels = std::iter::successors(Some(matches), |level| Some(level.subcommand()?.1));
    let files = levels.filter_map(|level| level.try_get_one::<PathBuf>("file").ok().flatten());
    files.last().cloned().unwrap_or_else(|| PathBuf::from("cluster.toml"))
}

fn is_given(matches: &ArgMatches) -> bool {
    let mut levels = std::iter::successors(Some(matches), |level| Some(level.subcommand()?.1));
    levels.any(|level| {
        level.try_contains_id("file").is_ok_and(|has_file| has_file)
            && level.value_source("file") != Some(ValueSource::DefaultValue)
    })
}

/// The cluster file to use instead, in a subfolder of a project or if a Procfile is named.
pub(crate) fn of_project(cli: &Cli, matches: &ArgMatches) -> Option<PathBuf> {
    if !cli.verb.as_ref().is_none_or(Verb::reads_file) || cli.global.driver.attach.is_some() {
        return None;
    }
    if is_given(matches) {
        lookup::beside(&chosen(matches))
    } else {
        lookup::in_parents(cli.global.state_dir.as_deref())
    }
}

/// `words`, which gave `matches`, with `file` as their cluster file.
pub(crate) fn with_file(
    root: &Command,
    mut words: Vec<OsString>,
    matches: &ArgMatches,
    file: PathBuf,
) -> Vec<OsString> {
    if is_given(matches) {
        let given = chosen(matches);
        let as_flag = joined("--file=", given.as_os_str().as_bytes());
        if let Some(word) = words.iter_mut().find(|word| **word == as_flag) {
            *word = joined("--file=", file.as_os_str().as_bytes());
        } else if let Some(word) = words.iter_mut().find(|word| **word == given) {
            *word = file.into();
        }
        return words;
    }
    words.insert(1, joined("--file=", file.as_os_str().as_bytes()));
    normalize(root, words)
}

/// True if `word`, which may also be a group or a node, means a file.
pub(crate) fn is_file(word: &OsStr) -> bool {
    word.as_encoded_bytes().iter().any(|byte| matches!(byte, b'/' | b'.'))
        || Path::new(word).is_file()
}

/// Rewrites `-f` and `--file` in `words`, a command line for `root`.
pub(crate) fn normalize(root: &Command, words: Vec<OsString>) -> Vec<OsString> {
    let mut rest = VecDeque::from(words);
    let kept = rest.pop_front().into_iter().collect();
    let mut line = Line { root, verb: root, rest, kept, after_verb: 1, files: Vec::new() };
    while let Some(word) = line.rest.pop_front() {
        match line.read(word) {
            Step::Continue => {}
            Step::Stop => break,
            // The parser explains what this lacks.
            Step::NoFile => return line.kept.into_iter().take(1).chain(["-f".into()]).collect(),
        }
    }
    line.finish()
}

enum Step {
    Continue,
    /// The remaining words are not options of Levelhead.
    Stop,
    /// `-f` has no value.
    NoFile,
}

/// A command line that is being read.
struct Line<'c> {
    root: &'c Command,
    /// The innermost verb so far.
    verb: &'c Command,
    rest: VecDeque<OsString>,
    kept: Vec<OsString>,
    /// The position in `kept` after the verb's name.
    after_verb: usize,
    files: Vec<OsString>,
}

impl Line<'_> {
    fn read(&mut self, word: OsString) -> Step {
        match word.as_bytes() {
            b"--" => {
                self.kept.push(word);
                Step::Stop
            }
            b"--file" => self.file_from_next_word(),
            [b'-', b'-', name @ ..] => {
                if let Some(file) = name.strip_prefix(b"file=") {
                    self.files.push(OsStr::from_bytes(file).to_owned());
                } else {
                    let has_value =
                        self.takes_value(|arg| arg.get_long().map(str::as_bytes) == Some(name));
                    self.keep(word, has_value);
                }
                Step::Continue
            }
            [b'-', b'f', attached @ ..] => self.short_f(attached),
            [b'-', letter, more @ ..] => {
                let is_it = |arg: &Arg| arg.get_short() == Some(char::from(*letter));
                let (has_value, is_alone) = (self.takes_value(is_it), more.is_empty());
                if !has_value && more.contains(&b'f') && self.verb.get_arguments().any(is_it) {
                    self.kept.push(joined("-", &[*letter]));
                    self.rest.push_front(joined("-", more));
                } else {
                    self.keep(word, has_value && is_alone);
                }
                Step::Continue
            }
            _ => self.positional(word),
        }
    }

    /// Reads `-f`, with the characters that are `attached` to it.
    fn short_f(&mut self, attached: &[u8]) -> Step {
        let value = OsStr::from_bytes(attached.strip_prefix(b"=").unwrap_or(attached));
        let named = if attached.is_empty() { self.next_value() } else { Some(value) };
        let can_follow = self.verb.get_arguments().any(|arg| arg.get_long() == Some("follow"));
        if can_follow && !attached.starts_with(b"=") && !named.is_some_and(is_file) {
            self.kept.push("--follow".into());
            if !attached.is_empty() {
                self.rest.push_front(joined("-", attached));
            }
        } else if attached.is_empty() {
            return self.file_from_next_word();
        } else {
            self.files.push(value.to_owned());
        }
        Step::Continue
    }

    fn positional(&mut self, word: OsString) -> Step {
        let has = |wanted: fn(&Arg) -> bool| self.verb.get_arguments().any(wanted);
        if let Some(verb) = self.verb.find_subcommand(&word) {
            self.kept.push(word);
            (self.verb, self.after_verb) = (verb, self.kept.len());
        } else if has(|arg| arg.get_id() == "names_or_file") && is_file(&word) {
            self.files.push(word);
        } else if has(|arg| arg.get_id() == "counts")
            && !word.as_bytes().contains(&b'=')
            && let Some(count) =
                self.rest.pop_front_if(|next| next.as_bytes().iter().all(u8::is_ascii_digit))
        {
            // `scale web 3` means `scale web=3`.
            self.kept.push([word, count].join(OsStr::new("=")));
        } else {
            // A command that is run keeps its own `-f`.
            let is_command = has(Arg::is_trailing_var_arg_set);
            self.kept.push(word);
            if is_command {
                return Step::Stop;
            }
        }
        Step::Continue
    }

    fn next_value(&self) -> Option<&OsStr> {
        let next = self.rest.front().map(OsString::as_os_str);
        next.filter(|word| !matches!(word.as_bytes(), [b'-', _, ..]))
    }

    fn file_from_next_word(&mut self) -> Step {
        if self.next_value().is_none() {
            return Step::NoFile;
        }
        self.files.extend(self.rest.pop_front());
        Step::Continue
    }

    fn takes_value(&self, is_it: impl Fn(&Arg) -> bool) -> bool {
        let mut args = self.verb.get_arguments().chain(self.root.get_arguments());
        args.find(|arg| is_it(arg)).is_some_and(|arg| arg.get_action().takes_values())
    }

    fn keep(&mut self, option: OsString, with_value: bool) {
        self.kept.push(option);
        if with_value && self.next_value().is_some() {
            self.kept.extend(self.rest.pop_front());
        }
    }

    /// Puts the files right after the verb. A verb that reads no file ignores them.
    fn finish(mut self) -> Vec<OsString> {
        let mut args = self.verb.get_arguments();
        let declared = args.find(|arg| matches!(arg.get_id().as_str(), "file" | "files"));
        let files = self.files.iter().filter_map(|file| {
            let prefix = match declared?.get_long() {
                Some(_) => "--file=",
                None if file.as_bytes().starts_with(b"-") => "./",
                None => "",
            };
            Some(joined(prefix, file.as_bytes()))
        });
        let arguments = self.kept.split_off(self.after_verb.min(self.kept.len()));
        self.kept.into_iter().chain(files).chain(arguments).chain(self.rest).collect()
    }
}

fn joined(prefix: &str, rest: &[u8]) -> OsString {
    let mut word = OsString::from(prefix);
    word.push(OsStr::from_bytes(rest));
    word
}

#[cfg(test)]
mod tests {
    use super::normalize;
    use crate::args::help;

    #[test]
    fn the_file_goes_where_the_verb_declares_it() {
        for (typed, meant) in [
            ("-f a up -y", "up a -y"),
            ("up -yf a", "up a -y"),
            ("up --file=-a", "up ./-a"),
            ("up --typed -f", "-f"),
            ("--state-dir up -f a stop web", "--state-dir up stop --file=a web"),
            ("volume -fa ls", "volume ls --file=a"),
            ("-f a version", "version"),
            ("-f a", "--file=a"),
            ("ps web a.toml -o wide", "ps --file=a.toml web -o wide"),
            ("status --state-dir a/b web", "status --state-dir a/b web"),
            ("events -f web", "events --follow web"),
            ("events -f -f ./a", "events --file=./a --follow"),
            ("logs web-0 -f", "logs web-0 --follow"),
            ("agent tail -f a.log", "agent tail -f a.log"),
            ("agent -- tail -f a.log", "agent -- tail -f a.log"),
        ] {
            let words = ["levelhead"].into_iter().chain(typed.split(' ')).map(Into::into);
            let words = normalize(&help::command(), words.collect());
            assert_eq!(words[1..].join(" ".as_ref()), meant, "{typed}");
        }
    }
}
