//! Builds a group's `env` and `secret_env` from those tables, its env files and its credentials.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use driver_syntax::diagnostics::diagnostic::{Diagnostic, Report};
use executor_secret::variables::{EnvFormat, EnvReference, Piece};
use executor_util::placeholder;
use reconciler_core::tree::CollectTree as _;
use toml::{
    Spanned,
    de::{DeTable, DeValue},
};

use super::{
    braces::as_template,
    env_files::EnvFile,
    fill::{Filler, Place, Problem, holds_credential},
    scope::Use,
    tree::{self, Value},
    wiring::{GroupFile, GroupWiring},
};

/// The secrets of one group.
#[derive(Clone, Default)]
pub(super) struct NodeEnv {
    /// The names in the `secret_env` that the file has.
    declared: BTreeSet<String>,
    /// The references to add to it, with the places that need them.
    pub(super) added: BTreeMap<String, (String, Range<usize>)>,
}

impl NodeEnv {
    pub(super) const fn new(declared: BTreeSet<String>) -> Self {
        Self { declared, added: BTreeMap::new() }
    }

    pub(super) fn declares(&self, name: &str) -> bool {
        self.declared.contains(name)
    }

    pub(super) fn add_secret(&mut self, name: String, reference: String, span: &Range<usize>) {
        self.added.entry(name).or_insert_with(|| (reference, span.clone()));
    }
}

impl Filler {
    /// Fills the table of the group at `path`.
    pub(super) fn group(&mut self, group: &mut DeTable<'_>, path: &[&str], out: &mut Report) {
        let names = |key| -> BTreeSet<String> {
            let table = group.get("boot").and_then(|boot| boot.get_ref().get(key));
            let keys = table.and_then(|it| it.get_ref().as_table()).into_iter().flatten();
            keys.map(|(name, _)| name.get_ref().to_string()).collect_tree()
        };
        let (declared, mut taken) = (names("secret_env"), names("env"));
        taken.extend(declared.iter().cloned());
        let mut wiring = GroupWiring::of(group.get("boot"), &declared, taken);
        self.node = NodeEnv::new(declared);
        for (key, member) in group.iter_mut() {
            self.walk(member, &[path, &[key.get_ref().as_ref()]].concat(), out);
        }
        if let Some(boot) = group.get_mut("boot").and_then(|it| tree::table_mut(it.get_mut())) {
            self.each_in(boot, "secret_env", Self::secret, out);
            self.each_in(boot, "secret_files", Self::secret, out);
            self.each_in(boot, "env", Self::variable, out);
            if let Some(files) = boot.remove("env_file") {
                wiring.files = self.group_files(&files, out);
                self.env_files(&wiring, boot, out);
            }
        }
        self.environment.wiring.groups.extend(path.last().map(|name| ((*name).to_owned(), wiring)));
        for (name, (reference, span)) in std::mem::take(&mut self.node.added) {
            if let Some(boot) = tree::ensure_table(group, "boot", &span) {
                insert(boot, "secret_env", name, tree::string(span, reference));
            }
        }
    }

    /// Replaces each member of the table `key` by what `fill` makes of it, or removes it.
    fn each_in(
        &mut self,
        boot: &mut DeTable<'_>,
        key: &str,
        fill: fn(&mut Self, &str, &Value<'_>, &mut Report) -> Result<Filled, Problem>,
        out: &mut Report,
    ) {
        let Some(table) = boot.get_mut(key).and_then(|it| tree::table_mut(it.get_mut())) else {
            return;
        };
        for (name, mut value) in std::mem::take(table) {
            match fill(self, name.get_ref(), &value, out) {
                Ok(Filled::Text(text)) => *value.get_mut() = DeValue::String(text.into()),
                Ok(Filled::Unchanged) => {}
                Ok(Filled::Removed) => continue,
                Err(problem) => self.fail(value.span(), problem, out),
            }
            table.insert(name, value);
        }
    }

    fn secret(&mut self, _: &str, value: &Value<'_>, out: &mut Report) -> Result<Filled, Problem> {
        let Some(text) = value.get_ref().as_str() else { return Ok(Filled::Unchanged) };
        self.secret_reference(text, &value.span(), out).map(Filled::Text)
    }

    /// Fills a value of `env`. One that is only a credential moves to `secret_env`.
    pub(super) fn variable(
        &mut self,
        key: &str,
        value: &Value<'_>,
        out: &mut Report,
    ) -> Result<Filled, Problem> {
        let pieces = match value.get_ref().as_str() {
            Some(text) => self.pieces(text)?,
            None if !is_optional(value) => return Ok(Filled::Unchanged),
            None if self.scope.variables.get(key).is_some() => vec![Piece::Variable(key)],
            None => return Ok(Filled::Removed),
        };
        if let ([Piece::Variable(name)], false) = (&*pieces, self.node.declares(key)) {
            let text = self.value(name)?;
            if self.is_secret(name, &text, Place::Env(key), false, out)? {
                let reference = self.reference(name);
                self.node.add_secret(key.to_owned(), reference, &value.span());
                return Ok(Filled::Removed);
            }
        }
        self.join(&pieces, Place::Env(key), &value.span(), out).map(Filled::Text)
    }

    /// True for a file whose readers get all the variables of the run's own files, too.
    fn is_of_project(&self, file: &EnvFile) -> bool {
        file.path == ".env" || self.environment.of_project.contains(&file.path)
    }

    /// The files of `boot.env_file`, with the run's own files wherever their values win.
    fn group_files(&self, value: &Value<'_>, out: &mut Report) -> Vec<GroupFile> {
        let mut files = Vec::new();
        for mut file in EnvFile::list(value, out) {
            if file.format == EnvFormat::Compose {
                file.format = EnvFormat::ComposeService;
            }
            let is_overridden = self.is_of_other_run(&file) || self.environment.base_len.is_none();
            let adds_names = self.is_of_project(&file);
            files.push(GroupFile {
                file: self.as_needed(file),
                adds_names: true,
                is_override: false,
            });
            if is_overridden {
                let own = self.environment.own.iter().cloned();
                files.extend(own.map(|file| GroupFile { file, adds_names, is_override: true }));
            }
        }
        files
    }

    /// Adds the variables of the group's files and of `env set`, unless it has its own of that name.
    pub(super) fn env_files(
        &mut self,
        group: &GroupWiring,
        boot: &mut DeTable<'_>,
        out: &mut Report,
    ) {
        // The files' own variables count only for this group.
        let outer = self.scope.variables.clone();
        let mut listed = BTreeMap::new();
        let mut span = 0..0;
        for GroupFile { file, adds_names, is_override } in &group.files {
            let names = if *is_override {
                // Its problems were reported when it was first read.
                self.read_env_file(file, &mut Report::default())
            } else {
                span = file.span.clone();
                self.read_env_file(file, out)
            };
            if *adds_names {
                let names = names.into_iter().chain(outer.added_by_hand(&file.path).cloned());
                listed.extend(names.map(|name| (name, span.clone())));
            }
        }
        for (name, span) in listed.into_iter().filter(|(name, _)| !group.taken.contains(name)) {
            match self.file_variable(&name, &span, out) {
                Ok(Some(text)) => insert(boot, "env", name, tree::string(span, text)),
                Ok(None) => {}
                Err(problem) => self.fail(span, problem, out),
            }
        }
        self.scope.variables = outer;
    }

    /// The text for `env` of a variable of the group's files, unless it is a credential or unset.
    pub(super) fn file_variable(
        &mut self,
        name: &str,
        span: &Range<usize>,
        out: &mut Report,
    ) -> Result<Option<String>, Problem> {
        let Some(variable) = self.scope.variables.in_files(name).cloned() else { return Ok(None) };
        let value = self.accept(name, variable.value.clone())?;
        if let Some(found) =
            placeholder::find(&value).find(|found| found.is_known() && !found.doubled)
        {
            let message = format!(
                "the placeholder `{{{}}}` in {name} is not filled, because it is in an env file",
                found.name
            );
            let hint = format!("to have it filled, move {name} to `boot.env`");
            out.warn(Diagnostic::new(span.clone(), message).hint(hint));
        }
        let parts = || variable.uses.iter().map(String::as_str);
        let is_used = parts().chain([name]).any(|it| self.scope.used_as_credentials.contains(it));
        let is_secret = !value.is_empty()
            && (is_used
                || self.scope.is_credential(name, &variable)
                || holds_credential(name, &value, out)
                || is_login(name, &value));
        let how = if is_secret { Use::Referenced } else { Use::Copied };
        self.scope.record(parts(), how);
        self.note_file_use(name, how);
        if is_secret {
            let reference = EnvReference::to_files(&self.scope.variables, name);
            self.node.add_secret(name.to_owned(), reference.to_string(), span);
            return Ok(None);
        }
        Ok(Some(as_template(&value)))
    }
}

/// The new state of a member of `env` or `secret_env`.
pub(super) enum Filled {
    Text(String),
    /// It has the wrong type, which its reader reports.
    Unchanged,
    Removed,
}

/// True for `{ optional = true }`, which passes on a variable only if it is set.
pub(super) fn is_optional(value: &Value<'_>) -> bool {
    let table = value.get_ref().as_table().filter(|table| table.len() == 1);
    table.and_then(|table| table.get("optional")?.get_ref().as_bool()) == Some(true)
}

fn insert<'d>(boot: &mut DeTable<'d>, table: &'static str, name: String, value: Value<'d>) {
    if let Some(table) = tree::ensure_table(boot, table, &value.span()) {
        table.insert(Spanned::new(value.span(), name.into()), value);
    }
}

/// True for `user:password` in a variable such as `SITE_LOGIN`.
pub(super) fn is_login(name: &str, value: &str) -> bool {
    let has_password = value.split_once(':').is_some_and(|(_, rest)| !rest.starts_with("//"));
    has_password && matches!(name.rsplit('_').next(), Some("LOGIN" | "AUTH"))
}
