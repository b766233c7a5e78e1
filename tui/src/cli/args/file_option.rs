//! Finds the cluster file on a command line.

use std::path::PathBuf;

use clap::ArgMatches;

/// The cluster file of the innermost verb that has an argument named `file`.
pub(crate) fn chosen(matches: &ArgMatches) -> PathBuf {
    let levels = std::iter::successors(Some(matches), |level| Some(level.subcommand()?.1));
    let files = levels.filter_map(|level| level.try_get_one::<PathBuf>("file").ok().flatten());
    files.last().cloned().unwrap_or_else(|| PathBuf::from("cluster.toml"))
}

/// True if `word`, which may also be a group or a node, means a file.
pub(crate) fn is_file(word: &std::ffi::OsStr) -> bool {
    word.as_encoded_bytes().iter().any(|byte| matches!(byte, b'/' | b'.'))
        || std::path::Path::new(word).is_file()
}
