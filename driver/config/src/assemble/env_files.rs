//! Reads the `env_file` keys and the files that they name.

use std::{io, ops::Range, path::Path};

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys,
    parse::reader::{self, Section},
};
use executor_secret::variables::{EnvFileError, EnvFormat, Variables};
use reconciler_core::release::EnvFiles;
use serde::{Deserialize, Serialize};

use super::tree::Value;

/// The most files in one `env_file`.
const FILES_MAX: usize = 32;

/// An env file, and the place that names it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct EnvFile {
    /// The path, which may be relative to the config file's directory.
    pub(super) path: String,
    pub(super) is_required: bool,
    pub(super) format: EnvFormat,
    #[serde(skip)]
    pub(super) span: Range<usize>,
}

impl EnvFile {
    /// Reads the value of an `env_file` key.
    pub(super) fn list(value: &Value<'_>, out: &mut Report) -> Vec<Self> {
        let items = value.get_ref().as_array().map_or(std::slice::from_ref(value), |items| items);
        if items.len() > FILES_MAX {
            let hint = format!("at most {FILES_MAX} are allowed");
            out.push(Diagnostic::new(value.span(), "too many env files").hint(hint));
            return Vec::new();
        }
        items.iter().filter_map(|item| Self::entry(item, out)).collect()
    }

    fn entry(item: &Value<'_>, out: &mut Report) -> Option<Self> {
        let mut format = EnvFormat::Strict;
        let (path, is_required) = if item.get_ref().is_table() {
            let entry = Section::open(item, &keys::ENV_FILE, out);
            entry.require("path", "write `{ path = \".env\", required = false }`", out);
            let is_required = entry.raw("required").is_none_or(|value| {
                // A variable gives text.
                let text = value.get_ref().as_str().and_then(|text| text.parse().ok());
                value.get_ref().as_bool().or(text).unwrap_or_else(|| {
                    out.push(reader::wrong_type(value, "true or false"));
                    true
                })
            });
            match entry.text("format", out) {
                None => {}
                Some(word) if word.value == "compose" => format = EnvFormat::Compose,
                Some(word) if word.value == "raw" => format = EnvFormat::Raw,
                Some(word) => {
                    let hint = "use \"compose\" or \"raw\", or remove `format`";
                    out.push(
                        Diagnostic::new(word.span, "unknown format of an env file").hint(hint),
                    );
                }
            }
            (entry.text("path", out)?, is_required)
        } else {
            (reader::text(item, "the path of an env file", out)?, true)
        };
        // Secret references contain the path, and `./` must not change a revision.
        let short = path.value.strip_prefix("./").unwrap_or(path.value);
        Some(Self { path: short.to_owned(), is_required, format, span: path.span })
    }

    /// Adds the file's variables to `variables`, and returns their names.
    pub(super) fn read(
        &self,
        base_dir: &Path,
        variables: &mut Variables,
        kept: &EnvFiles,
        out: &mut Report,
    ) -> Vec<String> {
        let error = match variables.read_as(base_dir, &self.path, self.format) {
            Ok(names) => return names,
            Err(error) => error,
        };
        let hint = match &error {
            EnvFileError::Io(error) if error.kind() == io::ErrorKind::NotFound => {
                if let Some(kept) = kept.get(&self.path) {
                    return variables.restore(&self.path, self.format, kept);
                }
                if !self.is_required {
                    return Vec::new();
                }
                if self.span.is_empty() {
                    "check the path".to_owned()
                } else {
                    let path = toml::Value::from(self.path.as_str());
                    format!("create it, or make it optional: {{ path = {path}, required = false }}")
                }
            }
            EnvFileError::Io(_) => "give a readable UTF-8 file of NAME=value lines".to_owned(),
            EnvFileError::Syntax { .. } => {
                "write one NAME=value per line, with single quotes around special characters".into()
            }
        };
        let message = format!("cannot read the env file {} ({error})", self.path);
        out.push(Diagnostic::new(self.span.clone(), message).hint(hint));
        Vec::new()
    }
}
