//! Reads and parses the text files that git tracks or would add.

use std::path::Path;

use anyhow::{Context, Result};

use crate::shell::{Cmd, Shell};

pub(super) struct File {
    /// Relative to the workspace root.
    pub(super) path: String,
    pub(super) text: String,
    /// The syntax tree of a Rust file.
    pub(super) syntax: Option<syn::File>,
}

impl File {
    pub(super) fn new(path: &str, text: &str) -> Result<Self> {
        let is_rust = Path::new(path).extension().is_some_and(|extension| extension == "rs");
        let syntax = is_rust.then(|| syn::parse_file(text)).transpose();
        let syntax = syntax.with_context(|| format!("could not parse {path}"))?;
        Ok(Self { path: path.to_owned(), text: text.to_owned(), syntax })
    }

    /// Whether the whole file is test, benchmark or example code.
    pub(super) fn is_test(&self) -> bool {
        self.path
            .split('/')
            .any(|part| ["benches", "examples", "tests", "tests.rs"].contains(&part))
    }
}

/// Leaves out binary files, and files that are deleted but still in the index.
pub(super) fn read(shell: &Shell) -> Result<Vec<File>> {
    let paths = shell.read(&Cmd::new("git ls-files -co --exclude-standard -z"))?;
    let text = |path| Some((path, std::fs::read_to_string(shell.root().join(path)).ok()?));
    paths.split('\0').filter_map(text).map(|(path, text)| File::new(path, &text)).collect()
}
