//! The rules of a `.dockerignore`.
//!
//! They look like git's, but differ: each starts at the top of the context, braces are plain text,
//! and an exception can reach into an excluded folder.

use std::{
    fs, io,
    iter::Peekable,
    ops::RangeInclusive,
    path::{Path, PathBuf},
    str::Chars,
};

use executor_util::{atomic_file::if_found, boot_files::SKIPPED};
use ignore::WalkBuilder;

use crate::{files::unreadable, ignore_file, scan::normalized};

#[derive(Clone, Debug, PartialEq, Eq)]
enum Token {
    Literal(char),
    /// `?`
    One,
    /// `[a-z]` or `[^a-z]`
    Class {
        is_negated: bool,
        ranges: Vec<RangeInclusive<char>>,
    },
    /// `*`
    Name,
    /// `**/`
    Folders,
    /// `**` at the end, or at the start before plain text.
    Anything,
}

/// A path with Docker's wildcards.
#[derive(Clone, Debug)]
pub struct Pattern(Vec<Token>);

impl Pattern {
    pub fn new(text: &str) -> Self {
        let mut tokens = Vec::new();
        let mut rest = text.chars().peekable();
        while let Some(next) = rest.next() {
            tokens.push(match next {
                '*' if rest.next_if_eq(&'*').is_some() => {
                    let has_slash = rest.next_if_eq(&'/').is_some();
                    let is_plain = rest.clone().all(|c| !"*?[]\\".contains(c));
                    let is_suffix = tokens.is_empty() && !has_slash && is_plain;
                    if is_suffix || rest.peek().is_none() {
                        Token::Anything
                    } else {
                        Token::Folders
                    }
                }
                '*' => Token::Name,
                '?' => Token::One,
                '[' => class(&mut rest),
                '\\' => Token::Literal(rest.next().unwrap_or(next)),
                _ => Token::Literal(next),
            });
        }
        Self(tokens)
    }

    /// The pattern that matches only `path`.
    pub fn escape(path: &Path) -> String {
        let mut text = String::new();
        for c in path.to_string_lossy().chars() {
            if "*?[]\\!#^".contains(c) {
                text.push('\\');
            }
            text.push(if c.is_control() { '?' } else { c });
        }
        text
    }

    pub fn matches(&self, path: &Path) -> bool {
        let path = path.to_string_lossy();
        // The offsets at which the tokens so far can end, in ascending order.
        let mut ends = vec![0];
        for token in &self.0 {
            ends = ends.into_iter().flat_map(|start| token.ends(&path, start)).collect();
            ends.sort_unstable();
            ends.dedup();
            if ends.is_empty() {
                return false;
            }
        }
        ends.contains(&path.len())
    }

    /// False if nothing in `folder` can match.
    fn may_reach(&self, folder: &Path) -> bool {
        let folder = format!("{}/", folder.display());
        for (token, c) in self.0.iter().zip(folder.chars()) {
            if *token != Token::Literal(c) {
                return !matches!(token, Token::Literal(_));
            }
        }
        true
    }
}

impl Token {
    /// The offsets in `path` at which a match from `start` can end.
    fn ends(&self, path: &str, start: usize) -> Vec<usize> {
        let mut ends = Vec::new();
        let repeats = matches!(self, Self::Name | Self::Folders | Self::Anything);
        ends.extend(repeats.then_some(start));
        for (at, c) in path[start..].char_indices() {
            let fits = match self {
                Self::Literal(wanted) => c == *wanted,
                Self::One | Self::Name => c != '/',
                Self::Class { is_negated, ranges } => {
                    ranges.iter().any(|range| range.contains(&c)) != *is_negated
                }
                Self::Folders | Self::Anything => true,
            };
            if fits && (c == '/' || *self != Self::Folders) {
                ends.push(start + at + c.len_utf8());
            }
            if !fits || !repeats {
                break;
            }
        }
        ends
    }
}

/// Reads up to the closing bracket. Docker itself reports one that is missing.
fn class(rest: &mut Peekable<Chars<'_>>) -> Token {
    let is_negated = rest.next_if_eq(&'^').is_some();
    let mut ranges = Vec::new();
    while let Some(first) = rest.next().filter(|c| *c != ']') {
        let first = if first == '\\' { rest.next().unwrap_or(first) } else { first };
        let last = rest.next_if_eq(&'-').and_then(|_| rest.next());
        ranges.push(first..=last.unwrap_or(first));
    }
    Token::Class { is_negated, ranges }
}

#[derive(Clone, Debug)]
struct Rule {
    pattern: Pattern,
    is_exception: bool,
}

#[derive(Clone, Debug, Default)]
pub struct DockerIgnore(Vec<Rule>);

impl DockerIgnore {
    pub const FILE: &str = ".dockerignore";

    /// The ignore file of one Dockerfile, such as `Dockerfile.dockerignore`, if it exists. With
    /// `BuildKit`, it replaces that of the context.
    pub fn of_dockerfile(dockerfile: &Path) -> Option<PathBuf> {
        Some(dockerfile.with_added_extension("dockerignore")).filter(|file| file.is_file())
    }

    /// A missing file has no rules.
    pub fn read(file: &Path) -> io::Result<Self> {
        ignore_file::check(file)?;
        let content = if_found(fs::read(file)).map_err(unreadable(file))?;
        Ok(Self::parse(&String::from_utf8_lossy(&content.unwrap_or_default())))
    }

    pub fn parse(text: &str) -> Self {
        let mut rules = Vec::new();
        let lines = text.trim_start_matches('\u{feff}').lines();
        for line in lines.filter(|line| !line.starts_with('#')).map(str::trim) {
            let exception = line.strip_prefix('!');
            let path = normalized(Path::new(exception.unwrap_or(line).trim()));
            let pattern = Pattern::new(path.to_string_lossy().trim_start_matches('/'));
            rules.push(Rule { pattern, is_exception: exception.is_some() });
        }
        Self(rules)
    }

    /// `path` starts at the top of the context.
    pub fn excludes(&self, path: &Path) -> bool {
        // Docker walks down, and tries a rule only where it would change the result. A rule that has
        // matched a folder in this way also holds for everything in it.
        let mut matched = vec![false; self.0.len()];
        let mut is_excluded = false;
        let mut walked = PathBuf::new();
        for part in path {
            walked.push(part);
            is_excluded = false;
            for (rule, holds) in self.0.iter().zip(&mut matched) {
                if *holds || (rule.is_exception == is_excluded && rule.pattern.matches(&walked)) {
                    *holds = true;
                    is_excluded = !rule.is_exception;
                }
            }
        }
        is_excluded
    }

    /// True if a line such as `!NAME` asks for this very file.
    pub fn asks_for(&self, path: &Path) -> bool {
        self.0.iter().any(|rule| rule.is_exception && rule.pattern.matches(path))
    }

    /// True for a file that Docker gets, and for a folder that may have one.
    pub(crate) fn admits(&self, root: &Path, entry: &ignore::DirEntry) -> bool {
        let path = entry.path().strip_prefix(root).unwrap_or(entry.path());
        let mut exceptions = self.0.iter().filter(|rule| rule.is_exception);
        !self.excludes(path)
            || (is_dir(entry) && exceptions.any(|rule| rule.pattern.may_reach(path)))
    }

    /// The files that Docker gets from the context `root`, however large it is. It leaves out those
    /// of git, Python's caches, and unreadable folders, which the build reports.
    pub fn files(&self, root: &Path) -> Vec<PathBuf> {
        let rules = self.clone();
        let top = root.to_owned();
        let mut walk = WalkBuilder::new(root);
        walk.standard_filters(false).sort_by_file_name(Ord::cmp).filter_entry(move |entry| {
            !SKIPPED.iter().any(|name| entry.file_name() == *name) && rules.admits(&top, entry)
        });
        let files = walk.build().flatten().filter(|entry| entry.depth() > 0 && !is_dir(entry));
        files.filter_map(|file| file.path().strip_prefix(root).map(Path::to_owned).ok()).collect()
    }
}

fn is_dir(entry: &ignore::DirEntry) -> bool {
    entry.file_type().is_some_and(|kind| kind.is_dir())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_mean_what_they_do_to_docker() {
        // The rules, the paths that they exclude, and those that they do not.
        let rows = [
            (".env\n\n.", ".env .env/a", "app/.env .envrc"),
            ("*.env", ".env é.env", "app/a.env"),
            ("**/.env", ".env a/b/.env", "a.env"),
            ("**.env", "a.env b/a.env", "env"),
            ("a/**/c\nd/**", "a/c a/b/b/c d/e/f", "a/bc d"),
            (" /a/../b/ \n./c//d", "b b/x c/d", "a"),
            ("!a/key\na", "a/key", "b"),
            ("**/.env\n!app", ".env app/.env", "app/a"),
            ("*\n**/.env\n! app", ".env", "app/.env"),
            ("a\n!a/key\na", "a/b", "a/key"),
            ("*\n!src\nsrc/*.key", "a src/a.key", "src/a src/b/a.key"),
            ("*.{key,pem}\n.env # mine", "a.{key,pem}", "a.key .env"),
            ("[a-c]?\n[^a-z]\n[!x]yz", "b1 1 xyz", "d1 b ayz"),
            ("#a\n #b\n\\*", "#b *", "#a c"),
        ];
        for (text, excluded, kept) in rows {
            let rules = DockerIgnore::parse(text);
            for (paths, expected) in [(excluded, true), (kept, false)] {
                for path in paths.split(' ') {
                    assert_eq!(rules.excludes(Path::new(path)), expected, "{path} by {text:?}");
                }
            }
        }
    }

    #[test]
    fn an_escaped_name_matches_itself() {
        for name in ["#a", "!a", "[id]/a*", "a\\b", "a\nb"].map(Path::new) {
            assert!(DockerIgnore::parse(&Pattern::escape(name)).excludes(name), "{name:?}");
        }
    }
}
