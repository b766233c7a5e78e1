//! References to secrets in env files.
//!
//! A reference names its files, so every program that has a node's spec can read its secrets, also
//! after a rollback to a revision that was loaded with other files.

use std::{fmt, path::Path, sync::Arc};

use super::{env_file::EnvFormat, owned::OwnedVariables, set::Variables};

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

    /// The variable that the text after `env:` names.
    #[doc(hidden)]
    pub fn name_of(text: &str) -> &str {
        text.split_once(['@', '#']).map_or(text, |(name, _)| name)
    }

    /// Reads the text after `env:` with the variables of a run. `None` if it is a variable of the shell.
    #[doc(hidden)]
    pub fn read_owned(
        text: &str,
        base_dir: &Path,
        owner: &Arc<OwnedVariables>,
    ) -> Option<Result<String, String>> {
        let environment = match owner.checkout {
            Some(_) => owner.environment(Variables::of_process().collect()),
            None => owner.run.environment.clone(),
        };
        let variables = Variables::new(environment).owned_by(Some(owner));
        let value = if let Some(value) = owner.run.by_hand.get(Self::name_of(text)) {
            Ok(Some(value.clone()))
        } else {
            let reference = Self::parse(text)?;
            let is_in_shell = variables.in_environment(&reference.name).is_some()
                || owner.was_seeded_by_shell(&format!("env:{text}"));
            if reference.environment_wins && is_in_shell {
                return None;
            }
            reference.read_from(variables, base_dir)
        };
        Some(
            value.and_then(|value| {
                crate::source::of_variable(value).map_err(|error| error.to_string())
            }),
        )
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
        self.read_from(variables, base_dir)
    }

    fn read_from(
        &self,
        mut variables: Variables,
        base_dir: &Path,
    ) -> Result<Option<String>, String> {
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
