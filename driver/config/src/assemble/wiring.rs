//! Records how variables reach each group, so that a server can fill in other values without the file.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    sync::Arc,
};

use driver_syntax::{
    diagnostics::diagnostic::{Report, Rules},
    parse::version::FileVersion,
};
use executor_secret::variables::{EnvFormat, Listed, OwnedVariables, RunVariables, names_in};
use reconciler_core::{
    desired::{BootSpec, ClusterShape, NodeSpec, RunNodeGroupSpec, SecretRef},
    release::with_variables,
    tree::CollectTree as _,
};
use serde::{Deserialize, Serialize};
use toml::{
    Spanned,
    de::{DeTable, DeValue},
};

use super::{
    env_files::EnvFile,
    fill::{Filler, holds_credential},
    node_env::{Filled, NodeEnv, is_login, is_optional},
    tree::{self, Value},
};
use crate::run_variables::name_of;

/// The uses of variables in one cluster file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Wiring {
    is_version_1: bool,
    warns_of_credentials: bool,
    has_lenient_placeholders: bool,
    /// The files for `${NAME}`, in order.
    pub(super) project: Vec<EnvFile>,
    pub(super) groups: BTreeMap<String, GroupWiring>,
    pub(crate) credentials: BTreeSet<String>,
    /// For each variable, the keys with it that only `up` fills again.
    pub(crate) other_keys: BTreeMap<String, BTreeSet<String>>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct GroupWiring {
    pub(super) files: Vec<GroupFile>,
    /// The names in `env` and `secret_env`, and those in the latter.
    pub(super) taken: BTreeSet<String>,
    declared: BTreeSet<String>,
    /// The values of `env` that have a variable. `None` stands for `{ optional = true }`.
    env: BTreeMap<String, Option<String>>,
    /// The other values of `env`, where `env set` has overridden them. `env unset` puts them back.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    literals: BTreeMap<String, String>,
    /// The command, if it has a variable.
    command: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct GroupFile {
    pub(super) file: EnvFile,
    /// False if it only changes the values of the variables that other files add.
    pub(super) adds_names: bool,
    /// True if it comes from an overlay or from `--env-file`.
    pub(super) is_override: bool,
}

/// The strings of a value, or of its list.
fn texts<'v>(value: &'v Value<'_>) -> impl Iterator<Item = &'v str> {
    let items = value.get_ref().as_array().map_or(std::slice::from_ref(value), |items| items);
    items.iter().filter_map(|item| item.get_ref().as_str())
}

impl GroupWiring {
    pub(super) fn of(
        boot: Option<&Value<'_>>,
        declared: &BTreeSet<String>,
        taken: BTreeSet<String>,
    ) -> Self {
        let mut wiring = Self { taken, declared: declared.clone(), ..Self::default() };
        let get = |key| boot?.get_ref().get(key);
        for (name, value) in
            get("env").and_then(|env| env.get_ref().as_table()).into_iter().flatten()
        {
            if is_optional(value) || texts(value).flat_map(names_in).next().is_some() {
                wiring.env.insert(
                    name.get_ref().to_string(),
                    value.get_ref().as_str().map(str::to_owned),
                );
            }
        }
        if let Some(command) =
            get("command").filter(|command| texts(command).flat_map(names_in).next().is_some())
        {
            wiring.command = texts(command).map(str::to_owned).collect();
        }
        wiring
    }

    /// True if `env` has a value for `name` that is not made from the variable of that name.
    fn sets_itself(&self, name: &str) -> bool {
        let passes_it_on = match self.env.get(name) {
            Some(Some(template)) => names_in(template).any(|used| used == name),
            Some(None) => true,
            None => false,
        };
        self.taken.contains(name) && !self.declared.contains(name) && !passes_it_on
    }
}

impl Wiring {
    /// The groups in whose `boot.env` the value of `env set` replaces that of `name`.
    pub fn overridden_in(&self, name: &str, run: &RunVariables) -> Vec<&str> {
        let groups = self.groups.iter().filter(|_| run.overriding.contains(name));
        groups.filter(|(_, own)| own.sets_itself(name)).map(|(group, _)| group.as_str()).collect()
    }

    /// True if `group` has a value of its own for `name`, and so does not get that of `env set`.
    pub fn shadows(&self, group: &RunNodeGroupSpec, name: &str, run: &RunVariables) -> bool {
        let Some(own) = self.groups.get(group.group.as_str()) else { return false };
        if !own.declared.contains(name) {
            return own.sets_itself(name) && !run.overriding.contains(name);
        }

        let secret = group.spec.boot.secret_env.get(name);
        secret.is_some_and(|secret| name_of(secret) != name)
    }

    /// Remembers the values in `shape` that `run` is about to override.
    pub fn keep_literals(&mut self, shape: &ClusterShape, run: &RunVariables) {
        for group in shape.groups() {
            let Some(own) = self.groups.get_mut(group.group.as_str()) else { continue };
            for name in &run.overriding {
                if let Some(value) = group.spec.boot.env.get(name)
                    && own.sets_itself(name)
                    && !own.env.contains_key(name)
                {
                    own.literals.entry(name.clone()).or_insert_with(|| value.clone());
                }
            }
        }
    }

    /// The shape of a file with the values of `env set` in place of those of `boot.env`.
    ///
    /// The specs keep what follows from the replaced values, such as the use of a service. They are
    /// then the same as after `env set`, and `env unset` needs to restore only the value.
    pub(crate) fn overridden(
        &mut self,
        shape: &ClusterShape,
        owner: &Arc<OwnedVariables>,
    ) -> ClusterShape {
        self.keep_literals(shape, &owner.run);
        let mut specs = Vec::new();
        for group in shape.groups() {
            let mut spec = NodeSpec::clone(&group.spec);
            self.override_in(group.group.as_str(), owner, &mut spec.boot);
            specs.push((group.group.clone(), Arc::new(spec)));
        }
        with_variables(shape, specs)
    }

    fn override_in(&self, group: &str, owner: &Arc<OwnedVariables>, boot: &mut BootSpec) {
        let Some(own) = self.groups.get(group) else { return };
        let (mut filler, mut out) = self.filler_without_files(owner);
        for name in owner.run.overriding.iter().filter(|name| own.sets_itself(name)) {
            if let Ok(Some(text)) = filler.file_variable(name, &(0..0), &mut out) {
                boot.secret_env.remove(name);
                boot.env.insert(name.clone(), text);
            } else {
                boot.env.remove(name);
                boot.secret_env.insert(name.clone(), SecretRef::Env(name.clone()));
            }
        }
    }

    pub(super) fn note_key(&mut self, path: &[&str], value: &Value<'_>) {
        if !matches!(path, ["group", _, "boot", "command"]) {
            for name in texts(value).flat_map(names_in) {
                self.other_keys.entry(name.to_owned()).or_default().insert(path.join("."));
            }
        }
    }

    fn all_files(&self) -> impl Iterator<Item = &EnvFile> {
        let of_groups = self.groups.values().flat_map(|group| &group.files).map(|used| &used.file);
        self.project.iter().chain(of_groups)
    }

    /// Each env file once, with its format.
    pub fn files(&self) -> Vec<(&str, EnvFormat)> {
        let mut files = Vec::new();
        for file in self.all_files().map(|file| (file.path.as_str(), file.format)) {
            if !files.contains(&file) {
                files.push(file);
            }
        }
        files
    }

    /// Adds the groups of `earlier` that a rollback may bring back.
    pub fn keep_groups_of(&mut self, earlier: &Self, is_needed: impl Fn(&str) -> bool) {
        for (name, group) in earlier.groups.iter().filter(|(name, _)| is_needed(name)) {
            self.groups.entry(name.clone()).or_insert_with(|| group.clone());
        }
    }

    fn filler_without_files(&self, owner: &Arc<OwnedVariables>) -> (Filler, Report) {
        let version = if self.is_version_1 { FileVersion::V1 } else { FileVersion::V2 };
        // No path below this exists, and the files are those of the run.
        let nowhere = PathBuf::from("/dev/null");
        let mut filler = Filler::new(owner.run.environment.clone(), Some(owner), version, nowhere);
        filler.scope.used_as_credentials.clone_from(&self.credentials);
        let rules = Rules {
            warn_credentials: self.warns_of_credentials,
            lenient_placeholders: self.has_lenient_placeholders,
        };
        (filler, Report::with_rules(rules))
    }

    fn filler(&self, owner: &Arc<OwnedVariables>) -> (Filler, Report) {
        let (mut filler, mut out) = self.filler_without_files(owner);
        for file in &self.project {
            filler.read_env_file(file, &mut out);
        }
        (filler, out)
    }

    /// The parts of the `boot` of `group` that variables decide.
    pub(crate) fn fill(
        &self,
        group: &str,
        owner: &Arc<OwnedVariables>,
    ) -> Result<BootSpec, Box<Report>> {
        let Some(wiring) = self.groups.get(group) else { return Ok(BootSpec::default()) };
        let (mut filler, mut out) = self.filler(owner);
        // A variable that turns out to be a credential is one in the strings before that, too.
        filler.fill_group(group, wiring, &mut out);
        let mut boot = filler.fill_group(group, wiring, &mut out);
        boot.env.extend(wiring.literals.clone());
        self.override_in(group, owner, &mut boot);
        if out.is_empty() { Ok(boot) } else { Err(Box::new(out)) }
    }

    /// True if `group` can have the variable `name` only from an env file.
    pub(crate) fn is_left_to_files(&self, group: &str, name: &str) -> bool {
        self.groups
            .get(group)
            .is_some_and(|group| !group.files.is_empty() && !group.taken.contains(name))
    }

    /// The variables in use, by name. One that has different values in different groups is there with each.
    pub(crate) fn list(&self, owner: &Arc<OwnedVariables>) -> Vec<Listed> {
        let (project, mut out) = self.filler(owner);
        let mut all = Vec::new();
        for files in [&[][..]].into_iter().chain(self.groups.values().map(|group| &group.files[..]))
        {
            let mut filler = project.clone();
            for used in files {
                filler.read_env_file(&used.file, &mut out);
            }
            let scope = &filler.scope;
            for name in filler
                .environment
                .read
                .values()
                .flat_map(BTreeMap::keys)
                .chain(owner.run.by_hand.keys())
            {
                let Some(variable) = scope.variables.in_files(name) else { continue };
                let Ok(value) = variable.value.clone() else { continue };
                let is_secret = scope.is_credential(name, variable)
                    || holds_credential(name, &value, &out)
                    || is_login(name, &value)
                    || variable
                        .uses
                        .iter()
                        .chain([name])
                        .any(|part| self.credentials.contains(part));
                let file = if owner.run.by_hand.contains_key(name) {
                    None
                } else {
                    scope.variables.files_of(name).pop()
                };
                all.push(Listed { name: name.clone(), value, is_secret, file });
            }
        }
        all.sort_by(|one, other| (&one.name, &one.file).cmp(&(&other.name, &other.file)));
        all.dedup();
        all
    }
}

impl Filler {
    pub(super) fn wiring(&self, rules: Rules) -> Wiring {
        Wiring {
            is_version_1: self.version == FileVersion::V1,
            warns_of_credentials: rules.warn_credentials,
            has_lenient_placeholders: rules.lenient_placeholders,
            credentials: self.scope.used_as_credentials.clone(),
            ..self.environment.wiring.clone()
        }
    }

    fn fill_group(&mut self, name: &str, group: &GroupWiring, out: &mut Report) -> BootSpec {
        let mut boot = BootSpec::default();
        self.node = NodeEnv::new(group.declared.clone());
        let words = group.command.iter().map(|word| tree::string(0..0, word.clone()));
        let mut command = Spanned::new(0..0, DeValue::Array(words.collect()));
        self.walk(&mut command, &["group", name, "boot", "command"], out);
        boot.command = texts(&command).map(str::to_owned).collect();
        for (key, template) in &group.env {
            let optional = [(
                Spanned::new(0..0, "optional".into()),
                Spanned::new(0..0, DeValue::Boolean(true)),
            )];
            let value =
                template.clone().map_or(DeValue::Table(optional.into_iter().collect()), |text| {
                    DeValue::String(text.into())
                });
            match self.variable(key, &Spanned::new(0..0, value), out) {
                Ok(Filled::Text(text)) => boot.env.extend([(key.clone(), text)]),
                Ok(Filled::Unchanged | Filled::Removed) => {}
                Err(problem) => self.fail(0..0, problem, out),
            }
        }
        let mut table = DeTable::default();
        self.env_files(group, &mut table, out);
        for (key, value) in
            table.get("env").and_then(|env| env.get_ref().as_table()).into_iter().flatten()
        {
            boot.env.insert(key.get_ref().to_string(), texts(value).collect());
        }
        let added = self.node.added.iter();
        boot.secret_env = added
            .filter_map(|(key, (reference, _))| Some((key.clone(), reference.parse().ok()?)))
            .collect_tree();
        boot
    }
}
