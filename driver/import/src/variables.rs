//! The variables of the environment and of `.env`, and the ways to read a value that may use them.

use std::{
    cell::{Cell, RefCell},
    collections::{BTreeMap, BTreeSet},
    path::Path,
    rc::Rc,
};

use driver_config::inputs::Inputs;
use reconciler_core::redact::ends_as_secret;

use super::{
    document::Value,
    outcome::{ImportError, Result},
    template::{Template, Variable},
    yaml::Node,
};

/// The most text that variables may add to the input.
const ADDED_BYTES_MAX: usize = 8 << 20;

/// The values of variables during the import.
pub(super) struct Variables {
    values: BTreeMap<String, Rc<str>>,
    /// The names that only `.env` sets, and that a shell therefore lacks.
    from_file: BTreeSet<String>,
    has_file: bool,
    is_used: Cell<bool>,
    added_bytes: Cell<usize>,
    /// The variables that were used without having a value or a default.
    unset: RefCell<BTreeSet<String>>,
}

impl Variables {
    pub(super) fn read(directory: &Path, inputs: &Inputs) -> Result<Self> {
        let path = directory.join(".env");
        let has_file = path.is_file();
        let mut all = executor_plugin::variables::Variables::new(inputs.variables.clone());
        let listed = if has_file { all.read(directory, ".env") } else { Ok(Vec::new()) };
        let listed = listed.map_err(|error| ImportError::env_file(&path, &error))?;
        let value =
            |name: &String| Some((name.clone(), Rc::from(all.get(name)?.value.as_deref().ok()?)));
        Ok(Self {
            values: inputs.variables.keys().chain(&listed).filter_map(value).collect(),
            from_file: listed
                .into_iter()
                .filter(|name| !inputs.variables.contains_key(name))
                .collect(),
            has_file,
            is_used: Cell::new(false),
            added_bytes: Cell::new(0),
            unset: RefCell::default(),
        })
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
        let template = Template::parse(text, &|name| self.values.get(name).cloned())
            .ok_or_else(|| node.error(message))?;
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

/// True for the name of a variable that holds a credential, and not a setting about one.
pub(super) fn is_credential(name: &str) -> bool {
    let upper = name.to_ascii_uppercase();
    ends_as_secret(name)
        || ["PASS", "_PW", "_PWD", "_KEY_BASE", "_KEYS"]
            .iter()
            .any(|end| upper.ends_with(end) && !upper.ends_with("BYPASS"))
}
