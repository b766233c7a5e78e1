//! The variables of the environment and of `.env`, and the ways to read a value that may use them.

use std::{
    cell::{Cell, RefCell},
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use reconciler_core::redact::ends_as_secret;

use super::{
    document::Value,
    outcome::Result,
    template::{Template, Variable},
    yaml::Node,
};
use crate::config::{inputs::Inputs, parse::source};

/// The values of variables during the import.
pub(super) struct Variables {
    values: BTreeMap<String, String>,
    /// The names that only `.env` sets, and that a shell therefore lacks.
    from_file: BTreeSet<String>,
    has_file: bool,
    is_used: Cell<bool>,
    /// The variables that were used without having a value or a default.
    unset: RefCell<BTreeSet<String>>,
}

impl Variables {
    pub(super) fn read(directory: &Path, inputs: &Inputs) -> Result<Self> {
        let path = directory.join(".env");
        let has_file = path.is_file();
        let mut values = inputs.variables.clone();
        let mut from_file = BTreeSet::new();
        if has_file {
            for line in source::read(&path)?.text.lines() {
                let Some((name, value)) = line.trim().trim_start_matches("export ").split_once('=')
                else {
                    continue;
                };
                if !inputs.variables.contains_key(name) {
                    values.insert(name.to_owned(), value.trim_matches(['"', '\'']).to_owned());
                    from_file.insert(name.to_owned());
                }
            }
        }
        Ok(Self {
            values,
            from_file,
            has_file,
            is_used: Cell::new(false),
            unset: RefCell::default(),
        })
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str)
    }

    pub(super) fn is_from_file(&self, name: &str) -> bool {
        self.from_file.contains(name)
    }

    /// Records that the file passes a variable on by name.
    pub(super) fn pass(&self) {
        self.is_used.set(true);
    }

    /// The top-level `env_file`, if the file uses any variable.
    pub(super) fn env_file(&self) -> Option<Value> {
        let file = if self.has_file { Value::text(".env") } else { Value::optional_file(".env") };
        self.is_used.get().then(|| Value::List(vec![file]))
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
        let template = Template::parse(text, &self.values).ok_or_else(|| node.error(message))?;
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

/// Replaces the variables that `chosen` selects with their values, and says so in a note.
pub(super) fn resolved(
    template: &Template,
    node: &Node,
    chosen: impl Fn(&Variable) -> bool,
) -> Template {
    for variable in template.variables().iter().filter(|it| chosen(it)) {
        node.note(format!(
            "{} cannot stay a variable here, so its current value was used",
            variable.name
        ));
    }
    template.resolve(chosen)
}

/// True for the name of a variable that holds a credential, and not a setting about one.
pub(super) fn is_credential(name: &str) -> bool {
    let upper = name.to_ascii_uppercase();
    ends_as_secret(name)
        || ["PASS", "_PW", "_PWD", "_KEY_BASE", "_KEYS"]
            .iter()
            .any(|end| upper.ends_with(end) && !upper.ends_with("BYPASS"))
}
