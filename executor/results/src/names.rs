//! Guesses checkpoints from their names. A wrong guess changes only the order of the states.

use std::{
    ffi::OsStr,
    path::{Path, PathBuf},
};

const CHECKPOINT_WORDS: [&str; 12] = [
    "checkpoint",
    "chkpt",
    "ckpt",
    "ep",
    "epoch",
    "global",
    "iter",
    "iteration",
    "save",
    "snapshot",
    "step",
    "tmp",
];

/// The place of a checkpoint among the others of its trainer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Numbered {
    /// Its path without the digits of its name.
    pub(crate) series: PathBuf,
    pub(crate) numbers: Vec<u64>,
    pub(crate) path: PathBuf,
}

impl Numbered {
    /// Accepts names such as `checkpoint-500`, `global_step500`, `epoch=1-step=80.ckpt` and `500`.
    pub(crate) fn of(path: &Path) -> Option<Self> {
        let name = path.file_name()?.to_str()?.to_ascii_lowercase();
        let first_word =
            name.split(|c: char| !c.is_ascii_alphabetic()).find(|word| !word.is_empty());
        let is_checkpoint = first_word.is_some_and(|word| CHECKPOINT_WORDS.contains(&word))
            || path.extension() == Some(OsStr::new("ckpt"))
            || is_number(path);
        let digits = name.split(|c: char| !c.is_ascii_digit());
        let numbers: Vec<u64> = digits.filter_map(|digits| digits.parse().ok()).collect();
        if !is_checkpoint || numbers.is_empty() {
            return None;
        }
        let series = path.with_file_name(without_digits(path));
        Some(Self { series, numbers, path: path.to_owned() })
    }

    /// The checkpoint that is `folder` or has it. A bare number counts last, because it may name a trial.
    pub(crate) fn around(folder: &Path) -> Option<Self> {
        let all = folder.ancestors().filter_map(Self::of);
        all.max_by_key(|found| (!is_number(&found.path), usize::MAX - found.path.iter().count()))
    }
}

fn is_number(path: &Path) -> bool {
    path.file_name().is_some_and(|name| name.as_encoded_bytes().iter().all(u8::is_ascii_digit))
}

/// The last name of `path`, with a `#` for each number.
pub(crate) fn without_digits(path: &Path) -> String {
    let mut text = String::new();
    for c in path.file_name().unwrap_or_default().to_string_lossy().chars() {
        if !c.is_ascii_digit() {
            text.push(c);
        } else if !text.ends_with('#') {
            text.push('#');
        }
    }
    text
}

/// True for Levelhead's own entries at the top of a folder. They are never transferred.
pub(crate) fn is_reserved(path: &Path) -> bool {
    path.iter().next().is_some_and(|first| first == ".levelhead" || first == ".levelhead-partial")
}

/// True for a log whose rows may be the job's work, and not only its diary.
pub(crate) fn is_table(path: &Path) -> bool {
    path.extension()
        .is_some_and(|found| ["csv", "jsonl", "ndjson", "tsv"].iter().any(|known| found == *known))
}

pub(crate) fn is_lock(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy().to_ascii_lowercase();
    name.split(['.', '_', '-']).any(|part| ["lock", "lockfile", "pid"].contains(&part))
}
