//! Tracks which env file each variable comes from.
//!
//! A file can describe several runs, such as production and staging. The env files that it names belong
//! to the first. Those of an overlay or of `--env-file` belong to the run that they are given for.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use driver_syntax::diagnostics::diagnostic::{Diagnostic, Report};
use executor_secret::variables::changed_on_reading;
use reconciler_core::{
    hazard::Hazard,
    redact::MARK,
    release::{EnvFiles, KeptVariable},
};

use super::{env_files::EnvFile, fill::Filler, scope::Use, wiring::Wiring};

#[derive(Clone, Default)]
pub(super) struct Environment {
    /// The length of the cluster file, if the run is not the one that this file names by itself.
    pub(super) base_len: Option<usize>,
    /// The env files that were given for such a run.
    pub(super) own: Vec<EnvFile>,
    /// The paths in the top-level `env_file`.
    pub(super) of_project: Vec<String>,
    /// Used in place of missing files.
    pub(super) kept: EnvFiles,
    /// The files that were read. A value is stored only if the nodes' specs have it too.
    pub(super) read: EnvFiles,
    borrowed: BTreeMap<String, Borrowed>,
    pub(super) wiring: Wiring,
}

/// The variables that a run takes from an env file of another run.
#[derive(Clone, Default)]
struct Borrowed {
    span: Range<usize>,
    /// Secret or not: a plain host name leads to that run's database all the same.
    names: BTreeSet<String>,
}

impl Filler {
    /// True if `file` was named for another run than this one.
    pub(super) fn is_of_other_run(&self, file: &EnvFile) -> bool {
        self.environment.base_len.is_some_and(|length| file.span.start < length)
            && self.filled.iter().all(|(span, _)| *span != file.span)
    }

    /// A run with env files of its own does not need those of another run.
    pub(super) fn as_needed(&self, mut file: EnvFile) -> EnvFile {
        file.is_required &= self.environment.own.is_empty() || !self.is_of_other_run(&file);
        file
    }

    /// Adds the variables of `file` to the scope, and returns their names.
    pub(super) fn read_env_file(&mut self, file: &EnvFile, out: &mut Report) -> Vec<String> {
        self.files.push(self.base_dir.join(&file.path));
        let names =
            file.read(&self.base_dir, &mut self.scope.variables, &self.environment.kept, out);
        if names.is_empty()
            && !self.base_dir.join(&file.path).exists()
            && !self.environment.kept.contains_key(&file.path)
        {
            return names;
        }
        if self.is_of_other_run(file)
            && self.environment.own.iter().all(|own| own.path != file.path)
        {
            self.environment.borrowed.entry(file.path.clone()).or_default().span =
                file.span.clone();
        }
        if !self.environment.read.contains_key(&file.path) {
            let is_set = |name: &str| self.scope.variables.get(name).is_some();
            for (name, why) in
                changed_on_reading(&self.base_dir.join(&file.path), file.format, is_set)
            {
                let message =
                    format!("the value of {name} in {} changes when it is read ({why})", file.path);
                out.warn(
                    Diagnostic::new(file.span.clone(), message)
                        .hint("write the exact value in single quotes"),
                );
            }
        }
        let read = self.environment.read.entry(file.path.clone()).or_default();
        for name in &names {
            let Some(variable) = self.scope.variables.in_files(name) else { continue };
            let value = self.scope.is_credential(name, variable).then(|| MARK.to_owned());
            read.entry(name.clone()).or_insert(KeptVariable { value, uses: variable.uses.clone() });
        }
        names
    }

    /// Notes that the value which the env files give `name` is used.
    pub(super) fn note_file_use(&mut self, name: &str, how: Use) {
        let variables = &self.scope.variables;
        let (Some(variable), Some(file)) =
            (variables.in_files(name), variables.files_of(name).pop())
        else {
            return;
        };
        if let Some(kept) = self.environment.read.get_mut(&file).and_then(|read| read.get_mut(name))
        {
            if how == Use::Copied || variable.is_empty() {
                kept.value = variable.value.clone().ok();
            } else {
                kept.value.get_or_insert_with(|| MARK.to_owned());
            }
        }
        for part in variable.uses.iter().map(String::as_str).chain([name]) {
            if variables.set_by_hand().any(|own| own == part) {
                continue;
            }
            let file = variables.files_of(part).pop();
            let Some(borrowed) = file.and_then(|file| self.environment.borrowed.get_mut(&file))
            else {
                continue;
            };
            if how != Use::Tested {
                borrowed.names.insert(part.to_owned());
            }
        }
    }

    /// Refuses the variables that this run takes from the env files of another run. A run on a server
    /// that `is_seeded` reads no further env file.
    pub(super) fn report_borrowed(&self, is_seeded: bool, out: &mut Report) {
        for (path, Borrowed { span, names }) in &self.environment.borrowed {
            if names.is_empty() {
                continue;
            }

            let own = if is_seeded {
                "give this run its own with `env set`"
            } else {
                "set them in a file of this run, and pass that with --env-file"
            };
            let names = Vec::from_iter(names.clone()).join(", ");
            let message =
                format!("this run takes {names} from {path}, the env file of another run");
            let hint = format!("{own}; to share them, pass --env-file {path} first");
            let problem = Diagnostic::new(span.clone(), message).hint(hint);

            // A checkout without the file deploys the values that the run has already.
            if self.base_dir.join(path).exists() {
                out.refuse(Hazard::BorrowedSecrets, problem);
            } else {
                out.warn(problem);
            }
        }
    }
}
