//! Tells the variables of a run on a server how the cluster file wants them seeded.

use std::{collections::BTreeMap, path::Path, sync::Arc};

use driver_syntax::diagnostics::diagnostic::{Diagnostic, Report};
use executor_secret::variables::{OwnedVariables, Variables, names_in};
use executor_source::scan::EXPORT_HEADER;
use reconciler_core::redact::MARK;
use toml::de::DeTable;

use super::{environment::Environment, fill::Filler, tree};

impl Filler {
    /// Call it before the first env file is read. Returns the variables with which that is done.
    pub(super) fn seed(
        &mut self,
        root: &mut DeTable<'_>,
        mut owner: OwnedVariables,
        shell: &BTreeMap<String, String>,
        out: &mut Report,
    ) -> Arc<OwnedVariables> {
        let mut named = BTreeMap::new();
        for (_, member) in root.iter_mut() {
            tree::each_leaf(member, &mut |value| {
                let text = value.get_ref().as_str().unwrap_or_default();
                for name in names_in(text).chain(text.strip_prefix("env:")) {
                    owner.seed.required.extend(requires(text, name).then(|| name.to_owned()));
                    named.entry(name.to_owned()).or_insert_with(|| value.span());
                }
            });
        }

        if !owner.seed.is_done
            && let Some(path) = self.environment.export(&self.base_dir)
            && let Err(error) = owner.import(&self.base_dir, path)
        {
            let message = format!("cannot read the export {path} ({error})");
            out.push(Diagnostic::new(0..0, message).hint("use the file as `env export` wrote it"));
        }

        // The files of the command line have no place in the text of a cluster file or an overlay.
        for file in self.environment.own.iter().filter(|file| file.span.is_empty()) {
            owner.disregard(&self.base_dir, &file.path);
        }

        let counted = owner.environment(shell.clone());
        for (name, span) in named {
            if let Some(value) = shell.get(&name)
                && value != MARK
                && counted.get(&name) != Some(value)
                && !owner.run.has_value(&name, value)
            {
                let message = format!("the run keeps its {name}, and ignores that of your shell");
                let hint = format!("change it with `levelhead env set {name}`");
                out.warn(Diagnostic::new(span, message).hint(hint));
            }
        }

        let owner = Arc::new(owner);
        self.scope.variables = Variables::new(counted).owned_by(Some(&owner));
        self.scope.secret_names.clone_from(&owner.run.secret_names);
        owner
    }
}

/// True if `text` uses the variable `name` without a default.
fn requires(text: &str, name: &str) -> bool {
    text.strip_prefix("env:") == Some(name)
        || ["}", "?", ":?"].iter().any(|end| text.contains(&format!("${{{name}{end}")))
}

impl Environment {
    /// The env file of this run that `env export` has written, unless a later one is meant to win.
    ///
    /// Staging must not take production's values from an export that has become its `.env`.
    fn export(&self, base_dir: &Path) -> Option<&str> {
        // tidy: reads the file of `env export`
        let candidates = match self.own.last() {
            Some(last) => vec![last.path.as_str()],
            None if self.base_len.is_some() => return None,
            None => self.of_project.iter().map(String::as_str).chain([".env"]).collect(),
        };
        candidates.into_iter().find(|path| {
            let path = base_dir.join(path);
            path.is_file()
                && std::fs::read(path).is_ok_and(|text| text.starts_with(EXPORT_HEADER.as_bytes()))
        })
    }
}
