//! Decides which secrets are generated, and which the user has to supply.

use std::collections::BTreeSet;

use reconciler_core::tree::CollectTree as _;

use super::{
    Facts, Folder, Secret,
    env_files::{self, Values},
};

pub struct Secrets<'a> {
    /// The env file that gets the generated values.
    pub file: &'a str,
    /// The user's own values, and those that were generated earlier.
    pub known: Values,
    in_dotenv: BTreeSet<String>,
    /// The variables for which `.env` has a public value.
    pub samples: BTreeSet<String>,
    pub generated: BTreeSet<String>,
    /// Those that would be generated if there were no data yet.
    withheld: BTreeSet<String>,
    missing: BTreeSet<String>,
    optional: BTreeSet<String>,
}

impl<'a> Secrets<'a> {
    pub fn read(folder: &Folder<'_>, file: &'a str) -> Self {
        let mut known = env_files::private(folder, ".env");
        let in_dotenv = known.keys().cloned().collect_tree();
        let mut samples = env_files::values(folder, ".env");
        samples.retain(|name, value| !value.is_empty() && !known.contains_key(name));
        let samples = samples.into_keys().collect_tree();
        known.extend(
            env_files::values(folder, file).into_iter().filter(|(_, value)| !value.is_empty()),
        );
        let none = BTreeSet::new;
        Self {
            file,
            known,
            in_dotenv,
            samples,
            generated: none(),
            withheld: none(),
            missing: none(),
            optional: none(),
        }
    }

    pub fn is_in_dotenv(&self, name: &str) -> bool {
        self.in_dotenv.contains(name)
    }

    pub fn has(&self, name: &str) -> bool {
        self.known.contains_key(name) || self.generated.contains(name)
    }

    pub fn want(&mut self, name: &str, kind: &Secret, facts: &Facts) {
        if self.has(name) {
            return;
        }
        let list = match kind {
            Secret::Random if facts.existing_data.is_some() => &mut self.withheld,
            Secret::Random => &mut self.generated,
            Secret::Required => &mut self.missing,
            Secret::Optional => &mut self.optional,
            Secret::File(_) => return,
        };
        list.insert(name.to_owned());
    }

    /// The secrets without which no node starts.
    pub fn required(&self) -> BTreeSet<String> {
        &(&self.missing | &self.withheld) - &self.generated
    }

    pub fn report(&self, facts: &mut Facts) {
        let list =
            |names: BTreeSet<String>| (!names.is_empty()).then(|| Vec::from_iter(names).join(", "));
        if let Some(names) = list(self.generated.clone()) {
            facts.took(self.file, format!("generated {names} (keep a copy of this file)"));
        }
        if let Some(names) = list(&(&self.optional - &self.generated) - &self.required()) {
            facts.took(self.file, format!("add these secrets if you use them: {names}"));
        }
        if let Some(names) = list(self.required()) {
            facts.warn(self.file, format!("these secrets are missing: {names}; add them there, or delete from the cluster file those that you do not use"));
        }
        if let Some((names, data)) = list(self.withheld.clone()).zip(facts.existing_data.clone()) {
            facts.warn(
                self.file,
                format!(
                    "nothing was generated for {names}, because {data} may depend on the present values"
                ),
            );
        }
    }
}
