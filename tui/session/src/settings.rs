//! Locates and parses the user's settings file, which holds the console's key bindings.
//!
//! Settings are personal preferences. No run depends on them.

use std::{
    fs::File,
    io::{ErrorKind, Read as _},
    ops::Range,
    path::{Path, PathBuf},
    string::FromUtf8Error,
};

use toml::{
    Spanned,
    de::{DeTable, DeValue},
};
use tui_kit::{
    key::{Key, UnknownKey},
    keymap::{Keymap, Remap},
};

use crate::output::exit::{Exit, Failure};

/// Size limit of the file.
const BYTES_MAX: u64 = 64 << 10;

/// The location of the settings file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin {
    /// Given with `--config`, and required to exist.
    Named(PathBuf),
    /// The default path, where the file is optional.
    Standard(PathBuf),
    /// Neither `XDG_CONFIG_HOME` nor `HOME` is set.
    Nowhere,
}

impl Origin {
    /// Uses `named` if given, and otherwise the default path.
    pub fn of(named: Option<&Path>) -> Self {
        if let Some(path) = named {
            return Self::Named(path.to_owned());
        }
        let dir =
            |name: &str| std::env::var_os(name).map(PathBuf::from).filter(|it| it.is_absolute());
        let home = dir("XDG_CONFIG_HOME").or_else(|| dir("HOME").map(|home| home.join(".config")));
        home.map_or(Self::Nowhere, |home| {
            Self::Standard(home.join("levelhead").join("config.toml"))
        })
    }

    pub fn path(&self) -> Option<&Path> {
        match self {
            Self::Named(path) | Self::Standard(path) => Some(path),
            Self::Nowhere => None,
        }
    }
}

#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// The console's key bindings.
    pub keys: Keymap,
    /// The line number of each remap in `keys`, in the same order.
    pub lines: Vec<usize>,
}

/// Reads the settings, with defaults for everything that is not set.
pub fn read(origin: &Origin) -> Result<Settings, Failure> {
    let Some(path) = origin.path() else { return Ok(Settings::default()) };
    let mut bytes = Vec::new();
    let opened = File::open(path).and_then(|file| file.take(BYTES_MAX).read_to_end(&mut bytes));
    match (opened, origin) {
        (Err(error), Origin::Standard(_)) if error.kind() == ErrorKind::NotFound => {
            return Ok(Settings::default());
        }
        (Err(error), _) => {
            let failure =
                Failure::new(Exit::Invalid, format!("cannot read {}: {error}", path.display()));
            return Err(failure.hint("`levelhead config path` shows which file is used"));
        }
        (Ok(read), _) if u64::try_from(read).is_ok_and(|read| read >= BYTES_MAX) => {
            let text = format!("{} is larger than {BYTES_MAX} bytes", path.display());
            return Err(Failure::new(Exit::Invalid, text).hint("bind only the keys that differ"));
        }
        (Ok(_), _) => {}
    }
    let text = String::from_utf8(bytes).map_err(|bad| not_utf8(path, &bad))?;
    parse(&text).map_err(|problems| {
        let locate = |(span, what): (Range<usize>, String)| {
            let (line, column) = line_and_column(&text, span.start);
            format!("{}:{line}:{column}: {what}", path.display())
        };
        let details = problems.into_iter().map(locate).collect();
        let failure = Failure::new(Exit::Invalid, "the settings are not valid");
        Failure {
            details,
            ..failure.hint(
                "fix the errors above; `levelhead config show` then lists all actions and keys",
            )
        }
    })
}

fn not_utf8(path: &Path, bad: &FromUtf8Error) -> Failure {
    let good = bad.as_bytes().get(..bad.utf8_error().valid_up_to()).unwrap_or_default();
    let good = String::from_utf8_lossy(good);
    let (line, column) = line_and_column(&good, good.len());
    let text = format!("{}:{line}:{column}: this is not UTF-8", path.display());
    Failure::new(Exit::Invalid, text).hint("save the file as UTF-8")
}

/// The 1-based line and character column of a byte offset.
fn line_and_column(text: &str, at: usize) -> (usize, usize) {
    let before = text.get(..at).unwrap_or(text);
    let line = before.rsplit('\n').next().unwrap_or_default();
    (before.matches('\n').count() + 1, line.chars().count() + 1)
}

type Problem = (Range<usize>, String);

fn parse(text: &str) -> Result<Settings, Vec<Problem>> {
    let (root, errors) = DeTable::parse_recoverable(text);
    let broken = errors
        .into_iter()
        .map(|error| (error.span().unwrap_or(text.len()..text.len()), error.message().to_owned()));
    let broken: Vec<Problem> = broken.collect();
    let (mut bound, mut problems) = (Vec::new(), Vec::new());
    for (name, value) in root.get_ref() {
        match (name.get_ref().as_ref(), value.get_ref().as_table()) {
            ("keys", Some(scopes)) => keys(scopes, &mut bound, &mut problems),
            ("keys", None) => {
                problems.push((
                    value.span(),
                    "`keys` must be a table, such as [keys.panes]".to_owned(),
                ));
            }
            (other, _) => {
                problems.push((name.span(), format!("unknown setting `{other}`; expected `keys`")));
            }
        }
    }
    // Sort by position, so that a conflict is reported on the later binding.
    bound.sort_by_key(|(span, _): &(Range<usize>, Remap)| span.start);
    let (spans, remaps): (Vec<_>, Vec<_>) = bound.into_iter().unzip();
    let line = |span: &Range<usize>| line_and_column(text, span.start).0;
    match Keymap::with(&remaps) {
        Ok(keys) if problems.is_empty() && broken.is_empty() => {
            return Ok(Settings { keys, lines: spans.iter().map(line).collect() });
        }
        Ok(_) => {}
        Err(errors) => problems.extend(errors.into_iter().map(|(at, error)| {
            let span = spans.get(at).cloned().unwrap_or_default();
            (span, error.to_string())
        })),
    }
    // On a line with a syntax error, other errors are only consequences of it.
    problems.retain(|(span, _)| broken.iter().all(|(at, _)| line(at) != line(span)));
    problems.extend(broken);
    problems.sort_by_key(|(span, _)| span.start);
    Err(problems)
}

fn keys(scopes: &DeTable<'_>, bound: &mut Vec<(Range<usize>, Remap)>, problems: &mut Vec<Problem>) {
    for (scope, actions) in scopes {
        let Some(actions) = actions.get_ref().as_table() else {
            let name = scope.get_ref();
            problems
                .push((scope.span(), format!("`{name}` must be a table, such as [keys.{name}]")));
            continue;
        };
        for (action, value) in actions {
            let known = problems.len();
            let mut keys: Vec<Key> = Vec::new();
            for (span, word) in words(value, problems) {
                match word.parse() {
                    Ok(key) => keys.push(key),
                    Err(error) => {
                        let error: UnknownKey = error;
                        problems.push((span, format!("`{word}`: {error}")));
                    }
                }
            }
            let (scope, name) = (scope.get_ref().to_string(), action.get_ref().to_string());
            if problems.len() == known {
                bound.push((action.span(), Remap { scope, action: name, keys }));
            } else if let Err(error) = Keymap::knows(&scope, &name) {
                // Report an unknown action even though its keys are invalid too.
                problems.push((action.span(), error.to_string()));
            }
        }
    }
}

/// Reads a string or a list of strings.
fn words<'d>(
    value: &'d Spanned<DeValue<'_>>,
    problems: &mut Vec<Problem>,
) -> Vec<(Range<usize>, &'d str)> {
    let items = match value.get_ref() {
        DeValue::Array(items) => items.iter().collect(),
        DeValue::String(_)
        | DeValue::Integer(_)
        | DeValue::Float(_)
        | DeValue::Boolean(_)
        | DeValue::Datetime(_)
        | DeValue::Table(_) => vec![value],
    };
    let mut words = Vec::new();
    for item in items {
        match item.get_ref().as_str() {
            Some(word) => words.push((item.span(), word)),
            None => problems.push((
                item.span(),
                "a key must be in quotes: \"z\", \"Ctrl-R\", or a list of them".to_owned(),
            )),
        }
    }
    words
}

/// Selects the settings file.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct SettingsFile {
    /// Read settings from this file instead of `~/.config/levelhead/config.toml`.
    #[arg(long, value_name = "FILE", env = "LEVELHEAD_CONFIG")]
    pub(crate) config: Option<PathBuf>,
}

impl SettingsFile {
    pub fn origin(&self) -> Origin {
        Origin::of(self.config.as_deref())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(text: &str) -> Vec<(usize, usize, String)> {
        let problems = parse(text).unwrap_err();
        let locate = |(span, what): Problem| {
            let (line, column) = line_and_column(text, span.start);
            (line, column, what)
        };
        problems.into_iter().map(locate).collect()
    }

    #[test]
    fn keys_are_read_with_their_lines() {
        let text = "# mine\n[keys.panes]\nproblems = \"z\"\nplan = [\"p\", \"Ctrl-P\"]\n";
        let read = parse(text).unwrap();
        assert_eq!(read.keys.remaps().len(), 2);
        assert_eq!(read.lines, [3, 4]);
        assert_eq!(read.keys.remaps()[1].keys, [Key::Char('p'), Key::Ctrl('p')]);
    }

    #[test]
    fn errors_have_line_and_column() {
        for (text, line, column, word) in [
            ("[keys.panes]\nproblems = \"p\"\n", 2, 1, "`plan`"),
            ("[keys.panes]\nproblms = \"z\"\n", 2, 1, "expected one of"),
            ("\n[keys.pains]\nx = \"z\"\n", 3, 1, "unknown key scope `pains`"),
            ("[keys.panes]\nplan = \"alt-p\"\n", 2, 8, "unknown key;"),
            ("[keys.panes]\nplan = [\"p\", 3]\n", 2, 14, "quotes"),
            ("[keys.panes]\nplan = \"Ctrl-B\"\n", 2, 1, "reserved by the terminal"),
            ("colour = true\n", 1, 1, "unknown setting"),
            ("[keys.panes\n", 1, 12, ""),
            ("[keys.panes]\nplam = \"alt-p\"\n", 2, 1, "unknown action `plam`"),
        ] {
            let problems = refused(text);
            let found = problems
                .iter()
                .any(|(l, c, what)| (*l, *c) == (line, column) && what.contains(word));
            assert!(found, "{text:?}: {problems:?}");
        }
    }

    #[test]
    fn all_errors_are_reported_together() {
        let text = "colour = true\n[keys.panes]\nproblems = \"p\"\nplam = \"z\"\nzone = \"alt-p\"\n\
                    help = \"Ctrl-B\"\n\
                    open = nonsense\n[keys.pains]\nx = \"z\"\n[keys.panes]\n";
        let lines: Vec<usize> = refused(text).into_iter().map(|(line, ..)| line).collect();
        assert_eq!(lines, [1, 3, 4, 5, 6, 7, 9, 10], "{:?}", refused(text));
    }
}
