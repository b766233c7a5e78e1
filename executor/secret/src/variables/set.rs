//! The variables of an environment and of a list of env files.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::Path,
    sync::Arc,
};

use reconciler_model::{release::KeptVariable, tree::CollectTree as _};

use super::{
    env_file::{self, EnvFileError, EnvFormat},
    expand::{Piece, expand},
    owned::OwnedVariables,
};

/// The most text that the env files may expand to. It stops values that double on every line.
const BYTES_MAX: usize = 8 << 20;

/// The most variables that one value may be made from.
const USES_MAX: usize = 64;

/// One variable. Its value may be a credential, so it does not implement `Debug`.
#[non_exhaustive]
pub struct Variable {
    /// The value, or why it cannot be expanded. That matters only if the variable is used.
    pub value: Result<String, String>,
    /// The variables that the value is made from, directly or not.
    pub uses: BTreeSet<String>,
    /// The positions of the files that define it and those variables.
    files: BTreeSet<usize>,
}

impl Variable {
    fn new(value: Result<String, String>) -> Self {
        Self { value, uses: BTreeSet::new(), files: BTreeSet::new() }
    }

    /// True if the value is the empty text.
    pub fn is_empty(&self) -> bool {
        self.value.as_deref() == Ok("")
    }
}

/// The variables that `template` may use.
#[doc(hidden)]
pub fn names_in(template: &str) -> impl Iterator<Item = &str> {
    let parts = template.split("$$").flat_map(|part| part.split("${").skip(1));
    parts.filter_map(|rest| rest.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').next())
}

/// Variables by name.
type ByName = BTreeMap<String, Arc<Variable>>;

/// An environment with env files below it. A later file wins over an earlier one.
#[derive(Clone)]
pub struct Variables {
    environment: Arc<ByName>,
    from_files: ByName,
    /// The variables of the project's files, once a service's own file has been read.
    of_project: Option<ByName>,
    /// The files as references name them.
    files: Vec<(String, EnvFormat)>,
    bytes: usize,
    /// True if a malformed line spoils only the variable that it names.
    pub(super) is_tolerant: bool,
    owner: Option<Arc<OwnedVariables>>,
}

impl Variables {
    /// The variables of `environment`, with no files.
    pub fn new(environment: impl IntoIterator<Item = (String, String)>) -> Self {
        let variable = |(name, value)| (name, Arc::new(Variable::new(Ok(value))));
        let environment = Arc::new(environment.into_iter().map(variable).collect_tree());
        Self {
            environment,
            from_files: ByName::new(),
            of_project: None,
            files: Vec::new(),
            bytes: 0,
            is_tolerant: false,
            owner: None,
        }
    }

    /// Reads env files with the values of a run on a server. Call it before the first file.
    #[doc(hidden)]
    #[must_use]
    pub fn owned_by(mut self, owner: Option<&Arc<OwnedVariables>>) -> Self {
        for (name, value) in owner.iter().flat_map(|owner| &owner.run.by_hand) {
            Arc::make_mut(&mut self.environment).remove(name);
            self.from_files.insert(name.clone(), Arc::new(Variable::new(Ok(value.clone()))));
        }
        self.owner = owner.cloned();
        self
    }

    /// The names that `env set` has given a value.
    #[doc(hidden)]
    pub fn set_by_hand(&self) -> impl Iterator<Item = &String> {
        self.owner.iter().flat_map(|owner| owner.run.by_hand.keys())
    }

    /// Those of them that the readers of the env file at `path` get.
    #[doc(hidden)]
    pub fn added_by_hand(&self, path: &str) -> impl Iterator<Item = &String> {
        self.owner.iter().flat_map(move |owner| owner.run.added_to(path))
    }

    fn by_hand(&self, name: &str) -> Option<&String> {
        self.owner.as_ref()?.run.by_hand.get(name)
    }

    fn entries(
        &mut self,
        base_dir: &Path,
        file: &str,
        format: EnvFormat,
    ) -> Result<Vec<env_file::Entry>, EnvFileError> {
        let Some(owner) = &self.owner else {
            return env_file::read(&base_dir.join(file), format, self.is_tolerant);
        };
        let mut merged = owner.read(base_dir, file, format)?;
        for entry in &mut merged.entries {
            if let Some(value) = owner.run.by_hand.get(&entry.name) {
                *entry = env_file::Entry::literal(&entry.name, value);
            } else if merged.of_checkout.is_none() || owner.seed.is_done {
                // A machine without the file usually lacks the shell's variables that it uses, too.
                let template =
                    entry.template_as(format).unwrap_or_else(|| format!("${{{}}}", entry.name));
                let used =
                    names_in(&template).filter(|name| !owner.run.by_hand.contains_key(*name));
                for (name, value) in
                    used.filter_map(|name| owner.run.environment.get_key_value(name))
                {
                    let variable = || Arc::new(Variable::new(Ok(value.clone())));
                    Arc::make_mut(&mut self.environment)
                        .entry(name.clone())
                        .or_insert_with(variable);
                }
            }
        }
        Ok(merged.entries)
    }

    /// The variables of this process, without those that are not UTF-8.
    pub fn of_process() -> impl Iterator<Item = (String, String)> {
        let all = std::env::vars_os();
        all.filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
    }

    /// Reads the env file `file`, which is relative to `base_dir`. Returns the names that it lists.
    ///
    /// # Errors
    ///
    /// Fails if the file cannot be read, is malformed or is too large.
    pub fn read(&mut self, base_dir: &Path, file: &str) -> Result<Vec<String>, EnvFileError> {
        self.read_as(base_dir, file, EnvFormat::Strict)
    }

    /// Like [`Self::read`], for a file in any format.
    ///
    /// # Errors
    ///
    /// Fails if the file cannot be read, is malformed or is too large.
    #[doc(hidden)]
    pub fn read_as(
        &mut self,
        base_dir: &Path,
        file: &str,
        format: EnvFormat,
    ) -> Result<Vec<String>, EnvFileError> {
        let entries = self.entries(base_dir, file, format)?;
        let position = self.begin_file(file, format);
        let mut names = Vec::new();
        for entry in entries {
            let template = entry.template_as(format);
            let name = entry.name;
            let template = match template {
                Some(template) => Some(template),
                None => self.get(&name).map(|_| format!("${{{name}}}")),
            };
            if let Some(template) = template {
                let mut variable = self.expanded(&template)?;
                variable.files.insert(position);
                self.from_files.insert(name.clone(), Arc::new(variable));
            }
            names.push(name);
        }
        Ok(names)
    }

    /// Like [`Self::read_as`], for a file of which only `kept` is known. References stay the same.
    #[doc(hidden)]
    pub fn restore(
        &mut self,
        file: &str,
        format: EnvFormat,
        kept: &BTreeMap<String, KeptVariable>,
    ) -> Vec<String> {
        let position = self.begin_file(file, format);
        for (name, KeptVariable { value, uses }) in kept {
            let mut files = BTreeSet::from([position]);
            for used in uses {
                let is_of_project =
                    self.of_project.as_ref().is_some_and(|all| all.contains_key(used));
                if is_of_project || used == name || !kept.contains_key(used) {
                    files.extend(self.visible_in_files(used).iter().flat_map(|used| &used.files));
                }
            }
            let value = self.by_hand(name).or(value.as_ref()).cloned().ok_or_else(|| {
                format!("the server lacks it; deploy once from a checkout that has {file}")
            });
            self.from_files
                .insert(name.clone(), Arc::new(Variable { value, uses: uses.clone(), files }));
        }
        kept.keys().cloned().collect()
    }

    /// Returns the position of the file.
    fn begin_file(&mut self, file: &str, format: EnvFormat) -> usize {
        if format == EnvFormat::ComposeService {
            self.of_project.get_or_insert_with(|| self.from_files.clone());
        }
        self.files.push((file.to_owned(), format));
        self.files.len() - 1
    }

    /// The variable of the environment, or else of the files.
    pub fn get(&self, name: &str) -> Option<&Arc<Variable>> {
        self.in_environment(name).or_else(|| self.in_files(name))
    }

    /// The variable of the environment.
    pub fn in_environment(&self, name: &str) -> Option<&Arc<Variable>> {
        self.environment.get(name)
    }

    /// The variable of the files.
    pub fn in_files(&self, name: &str) -> Option<&Arc<Variable>> {
        self.from_files.get(name)
    }

    /// The files that are needed to compute `name` again, in order.
    pub fn files_of(&self, name: &str) -> Vec<String> {
        self.sources_of(name).into_iter().map(|(file, _)| file).collect()
    }

    pub(super) fn sources_of(&self, name: &str) -> Vec<(String, EnvFormat)> {
        let positions = self.in_files(name).into_iter().flat_map(|variable| &variable.files);
        positions.filter_map(|position| self.files.get(*position).cloned()).collect()
    }

    /// The variable of the files that a value in the current file refers to.
    fn visible_in_files(&self, name: &str) -> Option<&Arc<Variable>> {
        self.of_project.as_ref().and_then(|all| all.get(name)).or_else(|| self.in_files(name))
    }

    fn visible(&self, name: &str) -> Option<&Arc<Variable>> {
        self.in_environment(name).or_else(|| self.visible_in_files(name))
    }

    fn expanded(&mut self, template: &str) -> io::Result<Variable> {
        let mut variable = Variable::new(Ok(String::new()));
        let pieces = expand(template, &mut |name| {
            let used = self.visible(name)?;
            variable.uses.extend(used.uses.iter().cloned().chain([name.to_owned()]));
            // The files do not depend on the environment, so that a reference does not either.
            variable.files.extend(self.visible_in_files(name).iter().flat_map(|used| &used.files));
            Some(used.is_empty())
        });
        if variable.uses.len() > USES_MAX {
            return Err(io::Error::other(format!("a value uses more than {USES_MAX} variables")));
        }
        let text = |piece| match piece {
            Piece::Text(text) => Ok(text),
            Piece::Variable(name) => self
                .visible(name)
                .map_or(Ok(""), |used| used.value.as_deref().map_err(Clone::clone)),
        };
        let texts: Result<Vec<&str>, String> = pieces
            .map_err(|error| error.to_string())
            .and_then(|pieces| pieces.into_iter().map(text).collect());
        let length =
            texts.as_ref().map_or_else(String::len, |all| all.iter().map(|t| t.len()).sum());
        let bytes = self.bytes + length + variable.uses.iter().map(String::len).sum::<usize>();
        if bytes > BYTES_MAX {
            return Err(io::Error::other("its values expand to more than 8 MiB"));
        }
        variable.value = texts.map(|texts| texts.concat());
        self.bytes = bytes;
        Ok(variable)
    }
}
