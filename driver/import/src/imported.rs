//! The result of an import: the new file with its notes.

use std::{collections::BTreeSet, path::PathBuf};

use driver_project::outcome::{Note, Question};
use driver_sections::Build;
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
