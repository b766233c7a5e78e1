//! References to secrets in env files.
//!
//! A reference names its files, so every program that has a node's spec can read its secrets, also
//! after a rollback to a revision that was loaded with other files.

use std::{fmt, path::Path};

use super::{env_file::EnvFormat, set::Variables};

/// The mark before a file that is not in the default format. A `%` in a path is escaped.
const MARKS: [(&str, EnvFormat); 3] =
    [("%C", EnvFormat::Compose), ("%S", EnvFormat::ComposeService), ("%R", EnvFormat::Raw)];

/// The text after `env:` in a secret reference.
///
/// `NAME@FILES` is the variable of the environment, or else of the files. `NAME#FILES` is the
/// variable of the files. Colons separate the files, and are written as `%3A` inside one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EnvReference {
    name: String,
    environment_wins: bool,
    files: Vec<(String, EnvFormat)>,
}

impl EnvReference {
    /// The reference to [`Variables::get`].
    pub fn to(variables: &Variables, name: &str) -> Self {
        Self { name: name.to_owned(), environment_wins: true, files: variables.sources_of(name) }
    }

    /// The reference to [`Variables::in_files`].
    pub fn to_files(variables: &Variables, name: &str) -> Self {
        Self { environment_wins: false, ..Self::to(variables, name) }
    }

    /// The files that the text after `env:` names.
    pub fn files_of(text: &str) -> Vec<String> {
        Self::parse(text).into_iter().flat_map(|it| it.files).map(|(file, _)| file).collect()
    }

    /// Parses a reference that names files.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (name, files) = text.split_once(['@', '#'])?;
        let files = files.split(':').map(|file| {
            let marked =
                MARKS.iter().find_map(|(mark, format)| Some((file.strip_prefix(mark)?, *format)));
            let (file, format) = marked.unwrap_or((file, EnvFormat::Strict));
            (file.replace("%3A", ":").replace("%25", "%"), format)
        });
        let environment_wins = text[name.len()..].starts_with('@');
        Some(Self { name: name.to_owned(), environment_wins, files: files.collect() })
    }

    /// Reads the value, or returns `None` if the variable is not set.
    ///
    /// A typing error elsewhere in a file must not keep the nodes of a run from starting again.
    pub(crate) fn read(&self, base_dir: &Path) -> Result<Option<String>, String> {
        self.read_with(base_dir, false)
            .or_else(|error| self.read_with(base_dir, true).ok().flatten().map(Some).ok_or(error))
    }

    fn read_with(&self, base_dir: &Path, is_tolerant: bool) -> Result<Option<String>, String> {
        let mut variables = Variables::new(Variables::of_process());
        variables.is_tolerant = is_tolerant;
        let overridden = variables.in_environment(&self.name).filter(|_| self.environment_wins);
        if let Some(variable) = overridden {
            return variable.value.clone().map(Some);
        }
        for (file, format) in &self.files {
            variables
                .read_as(base_dir, file, *format)
                .map_err(|error| format!("{file}, {error}"))?;
        }
        variables.in_files(&self.name).map(|variable| variable.value.clone()).transpose()
    }
}

impl fmt::Display for EnvReference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "env:{}", self.name)?;
        let mut separator = if self.environment_wins { '@' } else { '#' };
        for (file, format) in &self.files {
            let mark =
                MARKS.iter().find(|(_, marked)| marked == format).map_or("", |(mark, _)| mark);
            write!(f, "{separator}{mark}{}", file.replace('%', "%25").replace(':', "%3A"))?;
            separator = ':';
        }
        Ok(())
    }
}
