//! Prints output files on this machine, and follows them across rotations and replacements.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use executor::{
    output::{More, OutputReader},
    secret::Secrets,
};

use super::print::show;
use crate::cli::{
    output::{
        exit::{Exit, Failure},
        print,
    },
    session::context::Context,
};

/// The files that were read so far.
pub(crate) struct Files<'a> {
    context: &'a Context,
    secrets: &'a Secrets,
    /// By [`identity`], with a flag that is set once the file's heading was printed.
    readers: BTreeMap<PathBuf, (OutputReader, bool)>,
}

impl<'a> Files<'a> {
    pub(crate) const fn new(context: &'a Context, secrets: &'a Secrets) -> Self {
        Self { context, secrets, readers: BTreeMap::new() }
    }

    /// Prints the new lines of each file, at most `lines` of each; returns true if there were any.
    ///
    /// A last line without a newline is printed only if the file is `finished`.
    pub(crate) fn print(
        &mut self,
        paths: &[PathBuf],
        lines: usize,
        finished: bool,
    ) -> Result<bool, Failure> {
        let mut printed = false;
        // A reader reads the rotated part together with the file itself.
        let mut paths: Vec<PathBuf> = paths.iter().map(|path| unrotated(path)).collect();
        paths.dedup();
        for path in &paths {
            let open = || (OutputReader::new(path.clone(), self.secrets), false);
            let (reader, has_heading) = self.readers.entry(identity(path)).or_insert_with(open);
            reader.moved_to(path);
            let More { text, missed } = reader.more().map_err(|error| {
                Failure::new(Exit::Unavailable, format!("cannot read {}: {error}", path.display()))
            })?;
            if missed {
                print::note(format!("== {}: lines were rotated away unread", path.display()));
            }
            let text = if finished { text + &reader.finish() } else { text };
            printed |= !text.is_empty();
            let text = last_lines(&text, lines);
            show(self.context, path, text, !*has_heading);
            *has_heading |= !text.is_empty();
        }
        Ok(printed)
    }

    /// Drops the readers of all files but `paths`: a new node in the same slot may use their names
    /// again.
    pub(crate) fn retain(&mut self, paths: &[PathBuf]) {
        self.readers.retain(|known, _| paths.iter().any(|path| identity(path) == *known));
    }
}

/// The attempt's directory and the file's name, which stay the same when the attempt is archived.
pub(crate) fn identity(path: &Path) -> PathBuf {
    let attempt = path.parent().and_then(Path::file_name).unwrap_or_default();
    Path::new(attempt).join(unrotated(path).file_name().unwrap_or_default())
}

fn unrotated(path: &Path) -> PathBuf {
    let is_rotated =
        path.file_name().is_some_and(|name| name.as_encoded_bytes().ends_with(b".log.1"));
    if is_rotated { path.with_extension("") } else { path.to_owned() }
}

/// The last `lines` lines of `text`.
fn last_lines(text: &str, lines: usize) -> &str {
    let len: usize = text.split_inclusive('\n').rev().take(lines).map(str::len).sum();
    text.get(text.len() - len..).unwrap_or_default()
}
