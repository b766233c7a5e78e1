//! The result of an import: the new file with its notes, or an error.

use std::{
    collections::BTreeSet,
    fmt,
    path::{Path, PathBuf},
};

use driver_config::parse::source::ReadError;
use driver_sections::Build;
use executor_secret::variables::EnvFileError;
use serde::Serialize;

/// A converted file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Imported {
    /// The version 2 file.
    pub text: String,
    /// The directory at which its relative paths start. Empty for the current one.
    pub directory: PathBuf,
    /// Everything that was changed or not carried over, the most important first.
    pub notes: Vec<Note>,
    /// Shell commands that build the images, to be run in the current directory.
    pub builds: Vec<String>,
    /// The context and the Dockerfile of each image that is built.
    #[doc(hidden)]
    #[serde(skip)]
    pub contexts: Vec<Build>,
    /// The Compose project to take down before the new file is applied.
    #[doc(hidden)]
    #[serde(skip)]
    pub project: Option<String>,
    /// True if the input expects its programs to come back after a reboot.
    #[doc(hidden)]
    #[serde(skip)]
    pub starts_at_boot: bool,
    /// The secrets to generate.
    #[doc(hidden)]
    #[serde(skip)]
    pub generated: BTreeSet<String>,
    /// The secrets that the user must supply.
    #[doc(hidden)]
    #[serde(skip)]
    pub missing: BTreeSet<String>,
    /// The variables for which `.env` has a public value.
    #[doc(hidden)]
    #[serde(skip)]
    pub samples: BTreeSet<String>,
    #[doc(hidden)]
    #[serde(skip)]
    pub questions: Vec<Question>,
}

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
    /// The run behaves differently from the input.
    Difference,
    /// Nothing is lost.
    Harmless,
}

impl Note {
    pub(super) fn ranked(self, rank: Rank) -> Self {
        Self { rank, ..self }
    }

    /// A note about a whole file.
    pub(super) fn general(file: &Path, message: impl Into<String>) -> Self {
        Self {
            file: file.to_owned(),
            line: None,
            key: None,
            message: message.into(),
            rank: Rank::Difference,
        }
    }

    pub(super) fn at(file: &Path, line: usize, key: &str, message: impl Into<String>) -> Self {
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

pub(super) type Result<T> = std::result::Result<T, ImportError>;

impl ImportError {
    pub(super) fn at(file: &Path, line: usize, message: impl fmt::Display) -> Self {
        let message = format!("{}:{line}: {message}", file.display());
        Self { message, hint: "fix that line, then import the file again" }
    }

    pub(super) fn env_file(file: &Path, error: &EnvFileError) -> Self {
        Self {
            message: format!("{}: {error}", file.display()),
            hint: "fix the env file, then import again",
        }
    }

    pub(super) fn general(message: impl Into<String>) -> Self {
        let hint = "name a Compose file or a Procfile: `levelhead import compose.yaml`";
        Self { message: message.into(), hint }
    }

    pub(super) fn hinted(message: impl Into<String>, hint: &'static str) -> Self {
        Self { message: message.into(), hint }
    }

    /// Returns a suggested fix.
    pub const fn hint(&self) -> &'static str {
        self.hint
    }
}

impl From<ReadError> for ImportError {
    fn from(error: ReadError) -> Self {
        match &error {
            ReadError::Io { source, .. } => Self::general(format!("{error}: {source}")),
            ReadError::NotUtf8 { .. } | ReadError::Changed { .. } => {
                Self { message: error.to_string(), hint: error.hint() }
            }
            ReadError::Link { .. } | ReadError::NotRegular { .. } | ReadError::TooLarge { .. } => {
                Self::general(error.to_string())
            }
        }
    }
}
