//! The variables of the environment and of `.env`, and the ways to read a value that may use them.

use std::{
    cell::{Cell, OnceCell, RefCell},
    collections::{BTreeMap, BTreeSet},
    path::Path,
    rc::Rc,
};

use driver_config::inputs::Inputs;
use driver_project::{
    meaning::is_credential,
    outcome::{ImportError, Result},
    template::{Template, Variable},
    yaml::Node,
};
use executor_secret::variables::EnvFormat;
use reconciler_core::tree::CollectTree as _;

use super::document::Value;

/// The most text that variables may add to the input.
const ADDED_BYTES_MAX: usize = 8 << 20;

/// Compose sets this variable to the project's name.
pub(super) const PROJECT_NAME: &str = "COMPOSE_PROJECT_NAME";

type Values = BTreeMap<String, Rc<str>>;

/// The values of variables during the import.
pub(super) struct Variables {
    values: Values,
    /// The names that only `.env` sets, and that a shell therefore lacks.
    from_file: BTreeSet<String>,
    has_file: bool,
    /// The env files of included projects, in the order in which they were read.
    included: RefCell<Vec<(String, Values)>>,
    project: OnceCell<Rc<str>>,
    is_used: Cell<bool>,
    /// True if the result has a variable that the input did not have.
    is_offered: Cell<bool>,
    /// True if `.env` is a folder, such as a virtual environment.
    has_folder: bool,
    added_bytes: Cell<usize>,
    /// The variables that were used without having a value or a default.
    unset: RefCell<BTreeSet<String>>,
    /// The variables that the result has as plain text.
    fixed: BTreeSet<String>,
    /// The variables that are secrets, whatever their names suggest.
    secrets: BTreeSet<String>,
}

/// The variables that the env file `file` sets, on top of `outer`.
fn read_file(
    directory: &Path,
    file: &str,
    outer: impl IntoIterator<Item = (String, String)>,
) -> Result<Values> {
    let mut all = executor_secret::variables::Variables::new(outer);
    let listed = all.read_as(directory, file, EnvFormat::Compose);
    let listed = listed.map_err(|error| ImportError::env_file(&directory.join(file), &error))?;
    let value = |name: String| {
        let value = Rc::from(all.get(&name)?.value.as_deref().ok()?);
        Some((name, value))
    };
    Ok(listed.into_iter().filter_map(value).collect_tree())
}

impl Variables {
    pub(super) fn read(directory: &Path, inputs: &Inputs) -> Result<Self> {
        let has_file = directory.join(".env").is_file();
        let mut values = Values::new();
        if has_file {
            values = read_file(directory, ".env", inputs.variables.clone())?;
        }
        let from_file = values.keys().filter(|name| !inputs.variables.contains_key(*name));
        let from_file = from_file.cloned().collect_tree();
        values.extend(
            inputs.variables.iter().map(|(name, value)| (name.clone(), value.as_str().into())),
        );
        Ok(Self {
            values,
            from_file,
            has_file,
            included: RefCell::default(),
            project: OnceCell::new(),
            is_used: Cell::new(false),
            is_offered: Cell::new(false),
            has_folder: directory.join(".env").is_dir(),
            added_bytes: Cell::new(0),
            unset: RefCell::default(),
            fixed: BTreeSet::new(),
            secrets: BTreeSet::new(),
        })
    }

    /// Reads the env file of an included project. Its variables count only for that project.
    pub(super) fn include(&self, directory: &Path, file: &str) -> Result<()> {
        if self.included.borrow().iter().all(|(known, _)| known != file) {
            let outer = self.values.iter().map(|(name, value)| (name.clone(), value.to_string()));
            let values = read_file(directory, file, outer)?;
            self.included.borrow_mut().push((file.to_owned(), values));
        }
        Ok(())
    }

    /// Makes the result have `value` in place of the variable `name`.
    pub(super) fn fix(&mut self, name: &str, value: &str) {
        self.values.insert(name.to_owned(), value.into());
        self.fixed.insert(name.to_owned());
    }

    /// Counts the secret `name` as set, because it will be before a deploy.
    pub(super) fn expect_secret(&mut self, name: &str) {
        self.values.insert(name.to_owned(), "secret".into());
        self.secrets.insert(name.to_owned());
    }

    pub(super) fn is_secret(&self, name: &str) -> bool {
        is_credential(name) || self.secrets.contains(name)
    }

    /// Parses `text` without counting its variables as used. Invalid text stays literal.
    pub(super) fn peek(&self, text: &str) -> Template {
        let template = Template::parse(text, &|name| self.value_in_result(name));
        template
            .filter(|found| found.added_bytes() < ADDED_BYTES_MAX >> 7)
            .unwrap_or_else(|| Template::literal(text))
    }

    /// Makes `${COMPOSE_PROJECT_NAME}` stand for `name` from now on.
    pub(super) fn set_project(&self, name: &str) {
        self.project.get_or_init(|| name.into());
    }

    /// The value that Compose gives a variable in the file of `node`.
    fn value_at(&self, name: &str, node: &Node) -> Option<Rc<str>> {
        let project = self.project.get().filter(|_| name == PROJECT_NAME);
        let included = self.included.borrow();
        let in_file = |file: &String| included.iter().find(|(known, _)| known == file)?.1.get(name);
        project
            .or_else(|| self.values.get(name))
            .or_else(|| node.origin.env_files.iter().find_map(in_file))
            .cloned()
    }

    /// The value that a variable has in the imported file, which has one list of env files.
    pub(super) fn value_in_result(&self, name: &str) -> Option<Rc<str>> {
        let included = self.included.borrow();
        let in_files = || included.iter().rev().find_map(|(_, values)| values.get(name));
        self.values.get(name).or_else(in_files).cloned()
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(Rc::as_ref)
    }

    pub(super) fn is_from_file(&self, name: &str) -> bool {
        self.from_file.contains(name)
    }

    /// Records that the file passes a variable on by name.
    pub(super) fn pass(&self) {
        self.is_used.set(true);
    }

    /// Parses `text`, whose variable lets a checkout change what the input has fixed.
    pub(super) fn offer(&self, text: &str) -> Template {
        self.is_offered.set(true);
        Template::parse(text, &|_| None).unwrap_or_default()
    }

    /// The top-level `env_file`, if the file uses any variable.
    pub(super) fn env_files(&self) -> Vec<Value> {
        let included = self.included.borrow();
        let included = included.iter().map(|(file, _)| Value::env_file(file, true, "compose"));
        let own = Value::env_file(".env", self.has_file && self.is_used.get(), "compose");
        let is_needed = self.is_used.get() || (self.is_offered.get() && !self.has_folder);
        if is_needed { included.chain([own]).collect() } else { Vec::new() }
    }

    pub(super) fn unset(&self) -> Vec<String> {
        self.unset.borrow().iter().cloned().collect()
    }

    /// Reads a string, and keeps its variables.
    pub(super) fn template(&self, node: &Node) -> Result<Template> {
        self.parse(node.text()?, node)
    }

    /// Parses `text`, which belongs to `node`.
    pub(super) fn parse(&self, text: &str, node: &Node) -> Result<Template> {
        let message =
            "invalid variable; write `${NAME}` or `${NAME:-default}`, or `$$` for a dollar sign";
        let template = Template::parse(text, &|name| self.value_at(name, node))
            .ok_or_else(|| node.error(message))?;
        let template = template.resolve_nested(&|variable| {
            let is_ambiguous = variable.found != self.value_in_result(&variable.name);
            if is_ambiguous && variable.name != PROJECT_NAME {
                let name = &variable.name;
                node.note(format!(
                    "{name} differs between the included projects, so its current value was used"
                ));
            }
            is_ambiguous
                || self.fixed.contains(&variable.name)
                || (variable.name == PROJECT_NAME && variable.found.is_some())
        });
        self.added_bytes.set(self.added_bytes.get() + template.added_bytes());
        if self.added_bytes.get() > ADDED_BYTES_MAX {
            return Err(node.error(format!(
                "the variables add more than {} MiB to the file",
                ADDED_BYTES_MAX >> 20
            )));
        }
        for variable in template.variables() {
            self.pass();
            if variable.found.is_none() && variable.has_no_default() {
                self.unset.borrow_mut().insert(variable.name.clone());
            }
        }
        Ok(template)
    }

    /// Reads a setting that Compose ignores when it is empty, and a config file rejects.
    pub(super) fn setting(&self, node: Option<&Node>) -> Result<Option<Template>> {
        let Some(node) = node else { return Ok(None) };
        let template = self.template(node)?;
        let is_required = template.variables().iter().any(|it| it.operator.ends_with('?'));
        if is_required || !template.value().is_empty() {
            return Ok(Some(template));
        }
        if let Some(variable) = template.variables().first() {
            node.note(format!("not imported: {} is empty; set it and import again", variable.name));
        }
        Ok(None)
    }

    /// Reads a string that decides the structure of the file, and so cannot stay a variable.
    pub(super) fn fixed(&self, node: &Node) -> Result<String> {
        Ok(resolved(&self.template(node)?, node, |_| true).value())
    }

    /// Reads a switch that decides the structure of the file.
    pub(super) fn flag(&self, node: Option<&Node>) -> Result<Option<bool>> {
        let Some(node) = node else { return Ok(None) };
        match self.fixed(node)?.to_ascii_lowercase().as_str() {
            "true" | "yes" | "on" | "y" => Ok(Some(true)),
            "false" | "no" | "off" | "n" => Ok(Some(false)),
            "" => Ok(None),
            _ => Err(node.wrong_type("true or false")),
        }
    }
}

/// The files that `COMPOSE_FILE` names. The import reports an error in `.env` later.
pub(super) fn compose_files(directory: &Path) -> Option<Vec<String>> {
    let Ok(variables) = Variables::read(directory, &Inputs::from_environment()) else {
        return None;
    };
    let list = variables.get("COMPOSE_FILE").filter(|list| !list.is_empty())?;
    let separator = variables.get("COMPOSE_PATH_SEPARATOR").filter(|text| !text.is_empty());
    let files = list.split(separator.unwrap_or(":")).filter(|file| !file.is_empty());
    Some(files.map(|file| file.trim_start_matches("./").to_owned()).collect())
}

/// Replaces the variables that `chosen` selects with their values, and says so in a note.
pub(super) fn resolved(
    template: &Template,
    node: &Node,
    chosen: impl Fn(&Variable) -> bool,
) -> Template {
    for variable in template.variables().iter().filter(|it| chosen(it)) {
        let result = if variable.value().is_empty() {
            "and it is empty now; set it and import again"
        } else {
            "so its current value was used"
        };
        node.note(format!("{} cannot stay a variable here, {result}", variable.name));
    }
    template.resolve(chosen)
}
