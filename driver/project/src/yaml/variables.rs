//! The variables of the environment and of `.env`, and the ways to read a value that may use them.

use std::{
    cell::{Cell, RefCell},
    collections::{BTreeMap, BTreeSet},
    path::Path,
    rc::Rc,
};

use driver_config::Inputs;
use executor_secret::variables::{self as env, EnvFormat};
use reconciler_core::tree::CollectTree as _;

use super::Node;
use crate::{
    outcome::{ImportError, Result},
    template::{Template, Variable},
};

/// The most text that variables may add to a value that is only inspected.
const ADDED_BYTES_MAX: usize = 64 << 10;

/// Compose sets this variable to the project's name.
pub const PROJECT_NAME: &str = "COMPOSE_PROJECT_NAME";

type Values = BTreeMap<String, Rc<str>>;

/// The values of variables during the import.
#[derive(Default)]
pub struct Variables {
    shell: Values,
    /// Those of `.env`.
    file: Values,
    /// The env files of included projects, in the order in which they were read.
    pub included: RefCell<Vec<(String, Values)>>,
    /// The variables that the result has as plain text.
    fixed: RefCell<Values>,
    /// The variables that are secrets whatever their names suggest, and will be set before a deploy.
    pub secrets: RefCell<BTreeSet<String>>,
    /// True once the result uses a variable of the input.
    pub is_used: Cell<bool>,
    /// True if the result has a variable that the input did not have.
    pub is_offered: Cell<bool>,
    /// The variables that were used without having a value or a default.
    pub unset: RefCell<BTreeSet<String>>,
    /// The size of all files so far, with their aliases, `extends` and variables expanded.
    pub(super) expanded_bytes: Cell<usize>,
}

impl Variables {
    pub fn read(directory: &Path, inputs: &Inputs) -> Result<Rc<Self>> {
        let shell = inputs.variables.iter().map(|(name, value)| (name.clone(), Rc::from(&**value)));
        let mut all = Self { shell: shell.collect_tree(), ..Self::default() };
        if directory.join(".env").is_file() {
            all.file = all.read_file(directory, ".env")?;
        }
        Ok(Rc::new(all))
    }

    fn read_file(&self, directory: &Path, file: &str) -> Result<Values> {
        let outer = self.file.iter().chain(&self.shell);
        let mut all =
            env::Variables::new(outer.map(|(name, text)| (name.clone(), text.to_string())));
        let names = all.read_as(directory, file, EnvFormat::Compose).map_err(|error| {
            let message = format!("{}: {error}", directory.join(file).display());
            ImportError::hinted(message, "fix the env file, then import again")
        })?;

        let value = |name: &str| Some(Rc::from(all.get(name)?.value.as_deref().ok()?));
        Ok(names.iter().filter_map(|name| Some((name.clone(), value(name)?))).collect_tree())
    }

    /// Reads the env file of an included project. Its variables count only for that project.
    pub fn include(&self, directory: &Path, file: &str) -> Result<()> {
        if self.included.borrow().iter().all(|(known, _)| known != file) {
            self.included.borrow_mut().push((file.to_owned(), self.read_file(directory, file)?));
        }
        Ok(())
    }

    /// Makes the result have `value` in place of the variable `name`.
    pub fn fix(&self, name: &str, value: &str) {
        self.fixed.borrow_mut().insert(name.to_owned(), value.into());
    }

    pub fn get(&self, name: &str) -> Option<Rc<str>> {
        if self.secrets.borrow().contains(name) {
            return Some("secret".into());
        }
        self.shell.get(name).or(self.file.get(name)).cloned()
    }

    /// True if only `.env` sets it, so that a shell lacks it.
    pub fn is_from_file(&self, name: &str) -> bool {
        self.file.contains_key(name) && !self.shell.contains_key(name)
    }

    /// The value that Compose gives a variable below the included env `files`.
    fn value_below(&self, name: &str, files: &[String]) -> Option<Rc<str>> {
        let included = self.included.borrow();
        let in_file = |file: &String| included.iter().find(|(known, _)| known == file)?.1.get(name);
        let fixed = self.fixed.borrow().get(name).cloned();
        fixed.or(self.get(name)).or(files.iter().find_map(in_file).cloned())
    }

    /// The value that a variable has in the imported file, which has one list of env files.
    pub fn value_in_result(&self, name: &str) -> Option<Rc<str>> {
        let included = self.included.borrow();
        let last = included.iter().rev().find_map(|(_, values)| values.get(name));
        self.value_below(name, &[]).or(last.cloned())
    }

    /// Parses `text` without counting its variables as used. Invalid text stays literal.
    pub fn peek(&self, text: &str) -> Template {
        let template = Template::parse(text, &|name| self.value_in_result(name));
        let template = template.filter(|found| found.added_bytes() < ADDED_BYTES_MAX);
        template.unwrap_or_else(|| Template::literal(text))
    }

    /// Parses `text`, whose variable lets a checkout change what the input has fixed.
    pub fn offer(&self, text: &str) -> Template {
        self.is_offered.set(true);
        Template::parse(text, &|_| None).unwrap_or_default()
    }
}

impl Node {
    /// The current value of the text at a path of keys. Nothing is marked.
    pub fn value_at(&self, path: &[&str]) -> String {
        self.origin.variables.peek(self.text_at(path)).value()
    }

    /// The text of an entry of `environment` or `args`, where none stands for the variable of its name.
    pub fn assigned(&self) -> String {
        self.peek_text().map_or(format!("${}", self.key), str::to_owned)
    }

    /// The same with its variables. Nothing is marked.
    pub fn peek_assigned(&self) -> Template {
        self.origin.variables.peek(&self.assigned())
    }

    /// The path `written` in the file of this node, from the project's folder.
    pub fn path(&self, written: &str) -> String {
        let path = executor_source::scan::normalized(&self.origin.base.join(written));
        if path == Path::new("") { ".".to_owned() } else { path.display().to_string() }
    }

    /// Reads a string, and keeps its variables.
    pub fn template(&self) -> Template {
        self.parse(self.text())
    }

    /// Parses `text`, which belongs to this node.
    pub fn parse(&self, text: &str) -> Template {
        let all = &self.origin.variables;
        let parsed = Template::parse(text, &|name| all.value_below(name, &self.origin.env_files));
        let Some(template) = parsed else {
            self.fail("invalid variable; write `${NAME}` or `${NAME:-default}`, or `$$` for a dollar sign");
            return Template::default();
        };

        if self.spend(template.added_bytes()).is_err() {
            return Template::default();
        }

        let template = template.resolve(&|Variable { name, found, .. }| {
            let is_ambiguous = *found != all.value_in_result(name);
            if is_ambiguous {
                self.note(format!(
                    "{name} differs between the included projects, so its current value was used"
                ));
            }
            is_ambiguous || all.fixed.borrow().contains_key(name)
        });
        for variable in template.variables() {
            all.is_used.set(true);
            if variable.found.is_none() && variable.has_no_default() {
                all.unset.borrow_mut().insert(variable.name.clone());
            }
        }
        template
    }

    /// Reads a setting that Compose ignores when it is empty, and a config file rejects.
    pub fn setting(&self) -> Option<Template> {
        let template = self.template();
        if template.is_mandatory() || !template.value().is_empty() {
            return Some(template);
        }
        let variable = template.variables().first()?;
        self.note(format!("not imported: {} is empty; set it and import again", variable.name));
        None
    }

    pub fn setting_of(&self, key: &str) -> Option<Template> {
        self.get(key)?.setting()
    }

    /// Reads a string that decides the structure of the file, and so cannot stay a variable.
    pub fn fixed(&self) -> String {
        self.fill(&self.template())
    }

    /// The same for the entry `key`. It is empty if there is none.
    pub fn fixed_of(&self, key: &str) -> String {
        self.get(key).map(Self::fixed).unwrap_or_default()
    }

    /// Its own key. A config file fills variables only in values.
    pub fn fixed_key(&self) -> String {
        self.fill(&self.parse(&self.key))
    }

    /// Reads the switch `key`, which decides the structure of the file.
    pub fn flag_of(&self, key: &str) -> Option<bool> {
        let text = self.fixed_of(key).to_ascii_lowercase();
        let is_on = matches!(&*text, "true" | "yes" | "on" | "y");
        let is_off = matches!(&*text, "false" | "no" | "off" | "n");
        self.get(key)?.must_be(is_on || is_off || text.is_empty(), "true or false");
        (!text.is_empty()).then_some(is_on)
    }

    /// The current value of `template`, with a note on each variable.
    pub fn fill(&self, template: &Template) -> String {
        self.fill_some(template, |_| true).value()
    }

    /// Replaces the variables that `chosen` selects with their values, and says so in a note.
    pub fn fill_some(&self, template: &Template, chosen: impl Fn(&Variable) -> bool) -> Template {
        for variable in template.variables().iter().filter(|variable| chosen(variable)) {
            let result = if variable.value().is_empty() {
                "and it is empty now; set it and import again"
            } else {
                "so its current value was used"
            };
            self.note(format!("{} cannot stay a variable here, {result}", variable.name));
        }
        template.resolve(&chosen)
    }

    /// Makes `path`, which is in the file of this node, start at the project's directory.
    pub fn rebased(&self, path: &Template) -> Template {
        let base = self.origin.base.to_string_lossy();
        if base.is_empty() || path.value().starts_with(['/', '~']) {
            return path.clone();
        }
        path.edit(|path| format!("{base}/{}", path.trim_start_matches("./")))
    }
}
