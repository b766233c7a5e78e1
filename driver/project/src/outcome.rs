//! The notes, questions and errors that reading a project has for the user.

use std::{
    fmt,
    path::{Path, PathBuf},
};

use driver_config::parse::source::ReadError;
use serde::Serialize;

/// A choice that the project leaves open. The first answer was taken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Question {
    From(Vec<String>),
    Web(Vec<String>),
}

/// Something in the input that was changed or not carried over.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[non_exhaustive]
pub struct Note {
    /// The input file.
    pub file: PathBuf,
    /// The 1-based line, unless the note is about the whole file.
    pub line: Option<usize>,
    /// The path of the key, such as `services.web.logging`.
    pub key: Option<String>,
    /// What happened, and what to do instead.
    pub message: String,
    /// How much it matters.
    #[doc(hidden)]
    pub rank: Rank,
}

/// How much a note matters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Rank {
    /// The user must do something, or the run fails or lacks data.
    Action,
    /// No file states it, so the user should check it.
    Guess,
    /// The run behaves differently from the input.
    Difference,
    /// Nothing is lost.
    Harmless,
}

impl Note {
    #[doc(hidden)]
    #[must_use]
    pub fn ranked(self, rank: Rank) -> Self {
        Self { rank, ..self }
    }

    /// A note about a whole file.
    #[doc(hidden)]
    pub fn general(file: &Path, message: impl Into<String>) -> Self {
        let message = message.into();
        Self { file: file.to_owned(), line: None, key: None, message, rank: Rank::Difference }
    }

    #[doc(hidden)]
    pub fn at(file: &Path, line: usize, key: &str, message: impl Into<String>) -> Self {
        Self { line: Some(line), key: Some(key.to_owned()), ..Self::general(file, message) }
    }
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.file.display())?;
        if let Some(line) = self.line {
            write!(f, ":{line}")?;
        }
        if let Some(key) = &self.key {
            write!(f, ": {key}")?;
        }
        write!(f, ": {}", self.message)
    }
}

/// The input cannot be read, or is not a valid Compose file or Procfile.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct ImportError {
    message: String,
    hint: &'static str,
}

pub type Result<T> = std::result::Result<T, ImportError>;

impl ImportError {
    #[doc(hidden)]
    pub fn at(file: &Path, line: usize, message: impl fmt::Display) -> Self {
        let message = format!("{}:{line}: {message}", file.display());
        Self { message, hint: "fix that line, and try again" }
    }

    #[doc(hidden)]
    pub fn general(message: impl Into<String>) -> Self {
        let hint = "name a Compose file or a Procfile: `levelhead import compose.yaml`";
        Self { message: message.into(), hint }
    }

    #[doc(hidden)]
    pub fn hinted(message: impl Into<String>, hint: &'static str) -> Self {
        Self { message: message.into(), hint }
    }

    /// Returns a suggested fix.
    pub const fn hint(&self) -> &'static str {
        self.hint
    }
}

impl From<ReadError> for ImportError {
    fn from(error: ReadError) -> Self {
        // The reader's hint for a missing file is about a cluster file.
        if let ReadError::Io { source, .. } = &error {
            return Self::general(format!("{error}: {source}"));
        }
        Self::hinted(error.to_string(), error.hint())
    }
}
