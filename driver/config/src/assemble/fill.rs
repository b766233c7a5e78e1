//! Fills `${NAME}` in the strings of a parsed file.
//!
//! It works on the tree, after commands have been split, so a value can add neither keys nor
//! arguments. A credential is replaced by a reference to it.

use std::{collections::BTreeMap, ops::Range, path::PathBuf, sync::Arc};

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    parse::version::FileVersion,
};
use executor_secret::{
    credential,
    variables::{EnvReference, ExpandError, OwnedVariables, Piece, Variables, expand},
};
use executor_util::placeholder::EMBEDDED_PREFIX;
use reconciler_core::redact::ends_as_secret;
use reconciler_core::{hazard::Hazard, id::GroupId};
use toml::de::DeValue;

use super::{
    braces::{self, Mixed},
    environment::Environment,
    expansion::Expansion,
    node_env::NodeEnv,
    references::COMMAND,
    scope::{Scope, Use},
    tree::Value,
};

/// The most text that variables may add to a file.
const BYTES_MAX: usize = 16 << 20;

/// How many bytes around a variable decide whether a credential belongs there.
const CONTEXT: usize = 200;

/// Stands for a variable while its surroundings are examined. It is not a literal credential.
const STAND_IN: &str = "$v";

/// The purpose of a string, which decides whether it can have placeholders and secrets.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Place<'a> {
    /// An argument of a command, with the end of the arguments before it.
    Argument(&'a str),
    /// The value of this variable in `env`.
    Env(&'a str),
    /// The value of this header of a probe.
    Header(&'a str),
    /// A label, logging option or config of a container.
    Container,
    Workdir,
    Other,
}

impl<'a> Place<'a> {
    /// The place at `path` from the top of the file. Arrays add nothing to a path.
    fn of(path: &[&'a str], before: &'a str) -> Self {
        match path {
            ["group", _, "boot", "command" | "entrypoint"]
            | ["group", _, "boot", "verify" | "healthcheck", "command"]
            | ["group", _, "policy", "hooks", _, "command"]
            | ["group", _, "policy", "probes", _, "exec"] => Self::Argument(before),
            ["group", _, "policy", "probes", _, "headers", name] => Self::Header(name),
            ["group", _, "boot", "workdir"] => Self::Workdir,
            ["group", _, "shape", "labels", _]
            | ["group", _, "boot", "configs", _]
            | ["group", _, "boot", "logging", "options", _] => Self::Container,
            _ => Self::Other,
        }
    }
}

/// Fills the strings of one file.
#[derive(Clone)]
pub(super) struct Filler {
    pub(super) scope: Scope,
    pub(super) environment: Environment,
    pub(super) version: FileVersion,
    pub(super) base_dir: PathBuf,
    /// The env files that were looked for.
    pub(super) files: Vec<PathBuf>,
    /// The values outside commands and `env` that had a variable, with their places.
    pub(super) filled: Vec<(Range<usize>, String)>,
    /// The places of the strings that could not be filled.
    pub(super) failed: Vec<Range<usize>>,
    /// The group whose strings are being filled.
    group: Option<GroupId>,
    /// The secrets of the current group.
    pub(super) node: NodeEnv,
    pub(super) bytes: usize,
    pub(super) expansion: Expansion,
}

impl Filler {
    pub(super) fn new(
        environment: BTreeMap<String, String>,
        owner: Option<&Arc<OwnedVariables>>,
        version: FileVersion,
        base_dir: PathBuf,
    ) -> Self {
        let mut scope = Scope::new(Variables::new(environment).owned_by(owner));
        scope
            .secret_names
            .extend(owner.iter().flat_map(|owner| owner.run.secret_names.iter().cloned()));
        Self {
            scope,
            version,
            base_dir,
            files: Vec::new(),
            filled: Vec::new(),
            failed: Vec::new(),
            group: None,
            node: NodeEnv::default(),
            environment: Environment::default(),
            bytes: 0,
            expansion: Expansion::default(),
        }
    }

    /// Fills every string in `value`, which is at `path`.
    pub(super) fn walk(&mut self, value: &mut Value<'_>, path: &[&str], out: &mut Report) {
        if self.version == FileVersion::V2 {
            self.environment.wiring.note_key(path, value);
        }
        if let DeValue::Table(table) = value.get_mut() {
            if let ["group", name] = path {
                self.group = name.parse().ok();
                if self.expansion.refusal.is_none() {
                    self.group(table, path, out);
                }
                return;
            }
            for (key, member) in table.iter_mut() {
                let path = [path, &[key.get_ref().as_ref()]].concat();
                if !matches!(*path, ["group", _, "boot", "env" | "secret_env" | "secret_files"]) {
                    self.walk(member, &path, out);
                }
            }
        } else if let DeValue::Array(items) = value.get_mut() {
            let mut before = String::new();
            for item in items.iter_mut() {
                let Some(text) = item.get_ref().as_str() else {
                    self.walk(item, path, out);
                    continue;
                };
                let next = format!("{before} {text} ");
                self.string(item, Place::of(path, &before), out);
                next[next.ceil_char_boundary(next.len().saturating_sub(CONTEXT))..]
                    .clone_into(&mut before);
            }
        } else if let Some(text) = value.get_ref().as_str().filter(|it| is_reference(path, it)) {
            match self.secret_reference(text, &value.span(), out) {
                Ok(text) => *value.get_mut() = DeValue::String(text.into()),
                Err(problem) => self.fail(value.span(), problem, out),
            }
        } else {
            self.string(value, Place::of(path, ""), out);
        }
    }

    fn string(&mut self, value: &mut Value<'_>, place: Place<'_>, out: &mut Report) {
        let Some(text) = value.get_ref().as_str().filter(|it| it.contains(['$', '{'])) else {
            return;
        };
        let span = value.span();
        let filled = self.pieces(text).and_then(|pieces| self.join(&pieces, place, &span, out));
        match filled {
            Ok(filled) => {
                let is_plain = matches!(place, Place::Other | Place::Container);
                if is_plain && self.version == FileVersion::V2 && text.contains("${") {
                    self.filled.push((span, filled.clone()));
                }
                *value.get_mut() = DeValue::String(filled.into());
            }
            Err(problem) => self.fail(span, problem, out),
        }
    }

    pub(super) fn fail(&mut self, span: Range<usize>, problem: Problem, out: &mut Report) {
        let Problem { message, hint } = problem;
        let problem = || Diagnostic::new(span.clone(), message).hint(hint);
        if self.bytes > BYTES_MAX {
            self.expansion.refusal.get_or_insert_with(problem);
        } else {
            out.push(problem());
        }
        self.failed.push(span);
    }

    /// Splits `text` into what is written and the variables that it takes.
    pub(super) fn pieces<'t>(&mut self, text: &'t str) -> Result<Vec<Piece<'t>>, Problem> {
        if self.version == FileVersion::V1 {
            return Ok(vec![Piece::Text(text)]);
        }
        let mut is_empty = |name: &str| {
            self.record(name, Use::Tested);
            self.scope.variables.get(name).map(|variable| variable.is_empty())
        };
        Ok(expand(text, &mut is_empty)?)
    }

    fn record(&mut self, name: &str, how: Use) {
        let Some(variable) = self.scope.variables.get(name).cloned() else { return };
        self.scope.record(variable.uses.iter().map(String::as_str).chain([name]), how);
        if self.scope.variables.in_environment(name).is_none() {
            self.note_file_use(name, how);
        }
    }

    /// The value of a variable that is set.
    pub(super) fn value(&mut self, name: &str) -> Result<String, Problem> {
        self.check_bytes()?;
        let value = self.scope.variables.get(name).map(|variable| variable.value.clone());
        self.accept(name, value.unwrap_or_else(|| Ok(String::new())))
    }

    /// Checks a variable's value, and counts it against the limit.
    pub(super) fn accept(
        &mut self,
        name: &str,
        value: Result<String, String>,
    ) -> Result<String, Problem> {
        let value = value.map_err(|why| {
            let hint = "correct the env file; a value in single quotes is not expanded";
            Problem::new(format!("`{name}` cannot be expanded in its env file ({why})"), hint)
        })?;
        self.bytes += value.len();
        self.check_bytes().map(|()| value)
    }

    fn check_bytes(&self) -> Result<(), Problem> {
        if self.bytes > BYTES_MAX {
            let message = "variables add more than 16 MiB to the file";
            return Err(Problem::new(message, "pass large values in files instead"));
        }
        Ok(())
    }

    /// The secret reference to the variable `name`.
    pub(super) fn reference(&mut self, name: &str) -> String {
        self.record(name, Use::Referenced);
        EnvReference::to(&self.scope.variables, name).to_string()
    }

    /// Joins `pieces` into the text for `place`.
    pub(super) fn join(
        &mut self,
        pieces: &[Piece<'_>],
        place: Place<'_>,
        span: &Range<usize>,
        out: &mut Report,
    ) -> Result<String, Problem> {
        let (mut mixed, mut around) = (Mixed::default(), Surroundings::new(pieces, place));
        for piece in pieces {
            match *piece {
                Piece::Text(text) => mixed.push_written(text),
                Piece::Variable(name) => {
                    let value = self.value(name)?;
                    if self.is_secret(name, &value, place, around.announces_credential(), out)? {
                        let (variable, source) =
                            (format!("{EMBEDDED_PREFIX}{name}"), self.reference(name));
                        mixed.push_written(&format!("{{secret:{variable}}}"));
                        self.node.add_secret(variable, source, span);
                    } else {
                        self.record(name, Use::Copied);
                        mixed.push_value(&value);
                    }
                }
            }
            around.pass(*piece);
        }
        let is_lenient = out.rules.lenient_placeholders;
        Ok(match place {
            Place::Argument(_) | Place::Env(_) => {
                self.check_placeholders(&mixed, span, out);
                mixed.template(is_lenient)
            }
            Place::Workdir => mixed.workdir(is_lenient),
            Place::Header(_) | Place::Container | Place::Other => mixed.into_text(),
        })
    }

    /// True if the variable must be stored as a reference. Fails if `place` cannot hold one.
    pub(super) fn is_secret(
        &mut self,
        name: &str,
        value: &str,
        place: Place<'_>,
        is_announced: bool,
        out: &Report,
    ) -> Result<bool, Problem> {
        let variable = self.scope.variables.get(name);
        let is_credential = variable.is_some_and(|it| self.scope.is_credential(name, it));
        let is_wanted = match place {
            Place::Argument(_) => is_announced,
            Place::Env(key) => is_announced || holds_credential(key, value, out),
            Place::Header(key) => is_announced || credential::is_in_header(key, value),
            Place::Container => return Ok(is_credential),
            Place::Workdir | Place::Other if is_credential => {
                let message =
                    format!("`{name}` looks like a credential, which this key would store");
                let hint = "credentials can be used in commands, `env`, labels and probe headers; \
                            if this is not one, give the variable another name";
                return Err(Problem::new(message, hint));
            }
            Place::Workdir | Place::Other => return Ok(false),
        };
        if is_wanted && !is_credential && !value.is_empty() {
            self.scope.used_as_credentials.insert(name.to_owned());
        }
        Ok(is_credential || self.scope.used_as_credentials.contains(name))
    }

    fn check_placeholders(&self, mixed: &Mixed, span: &Range<usize>, out: &mut Report) {
        for found in mixed.written().filter(|found| !braces::is_embedded(found)) {
            if let Some(name) = found.secret_name().filter(|name| !self.node.declares(name)) {
                let message =
                    format!("the text refers to `{name}`, which `secret_env` does not have");
                let hint = "declare it in [group.NAME.boot]: secret_env = { NAME = \"file:PATH\" }";
                out.push(Diagnostic::new(span.clone(), message).hint(hint));
            } else if out.rules.lenient_placeholders
                && let Some(near) = braces::intended(&found)
            {
                let message =
                    format!("`{{{}}}` is not a placeholder and is left as it is", found.name);
                let hint = format!(
                    "did you mean `{{{near}}}`? For the text itself, write `{{brace}}{}}}`",
                    found.name
                );
                let problem = Diagnostic::new(span.clone(), message).hint(hint);
                if let Some(group) = &self.group {
                    out.refuse_group(group, Hazard::UnknownPlaceholder, problem);
                }
            }
        }
    }
}

/// True if `text` is filled like a member of `secret_env`, although `path` is outside the groups.
fn is_reference(path: &[&str], text: &str) -> bool {
    match path {
        ["store", "password" | "encryption_key"] => text.starts_with(COMMAND),
        ["notify", "url" | "heartbeat"] | ["service", _, "basic_auth"] => true,
        _ => false,
    }
}

/// True if the `env` variable `key` is clearly meant for a credential, or would be refused as one.
pub(super) fn holds_credential(key: &str, value: &str, out: &Report) -> bool {
    if !out.rules.warn_credentials {
        return reconciler_core::redact::is_secret_key(key) && !credential::is_setting(key, value);
    }
    let upper = key.to_ascii_uppercase();
    let is_clear = ends_as_secret(key) || upper.contains("PASSWORD") || upper.contains("SECRET");
    is_clear && credential::is_credential_variable(key, value)
}

/// The text around each variable of a string.
struct Surroundings {
    /// The string, with [`STAND_IN`] for each variable.
    text: String,
    /// The offset of the current piece.
    at: usize,
}

impl Surroundings {
    fn new(pieces: &[Piece<'_>], place: Place<'_>) -> Self {
        let before = if let Place::Argument(before) = place { before } else { "" };
        let text = pieces.iter().fold(before.to_owned(), |text, piece| text + masked(*piece));
        Self { text, at: before.len() }
    }

    const fn pass(&mut self, piece: Piece<'_>) {
        self.at += masked(piece).len();
    }

    /// True if the current variable follows `--password`, is the password of a URL, or the like.
    fn announces_credential(&self) -> bool {
        const SAMPLE: &str = "sample-value-7f3a";
        let (before, after) = (&self.text[..self.at], &self.text[self.at + STAND_IN.len()..]);
        let before = &before[before.ceil_char_boundary(before.len().saturating_sub(CONTEXT))..];
        let text = [before, SAMPLE, &after[..after.floor_char_boundary(CONTEXT)]].concat();
        credential::values(&text, &mut ["", ""]).iter().any(|value| value.contains(SAMPLE))
    }
}

const fn masked(piece: Piece<'_>) -> &str {
    match piece {
        Piece::Text(text) => text,
        Piece::Variable(_) => STAND_IN,
    }
}

/// Why a string cannot be filled.
pub(super) struct Problem {
    message: String,
    hint: String,
}

impl Problem {
    pub(super) fn new(message: impl Into<String>, hint: impl Into<String>) -> Self {
        Self { message: message.into(), hint: hint.into() }
    }
}

impl From<ExpandError> for Problem {
    fn from(error: ExpandError) -> Self {
        const SET: &str = "set it in the environment, or in a file that you name at the top: `env_file = \".env\"`";
        let hint = match error {
            ExpandError::Unset(_) => format!(
                "{SET}; or give a default, as in `${{NAME:-default}}`; or, in a script for \
                 [\"sh\", \"-c\", …], write `$${{NAME}}` to leave it to the shell"
            ),
            ExpandError::Required { .. } => SET.to_owned(),
            ExpandError::Unclosed | ExpandError::Malformed | ExpandError::TooDeep => {
                "write `${NAME}` or `${NAME:-default}`, or `$${` for the text `${`".to_owned()
            }
        };
        Self::new(error.to_string(), hint)
    }
}
