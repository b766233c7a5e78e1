//! Limits how much templates and env files may add to a file.
//!
//! Both are copied into each group that names them, so a small file could fill the memory. They are
//! counted before they are copied.

use std::{collections::BTreeMap, ops::Range};

use driver_syntax::diagnostics::diagnostic::{Diagnostic, Report};
use toml::de::{DeTable, DeValue};

use super::{env_files::EnvFile, fill::Filler};

const BYTES_MAX: usize = 64 << 20;
/// The memory that a value takes besides its text.
const VALUE_BYTES: usize = 128;
/// The same for a table.
const TABLE_BYTES: usize = 1_024;
/// The same for a variable of the top-level env files, which a group's own files may use.
const SHARED_BYTES: usize = 16;

#[derive(Clone, Default)]
pub(super) struct Expansion {
    bytes: usize,
    /// Set at the first limit that is passed. It is then the only problem of the file.
    pub(super) refusal: Option<Diagnostic>,
}

impl Expansion {
    /// Counts a copy that is asked for at `span`. Returns false if it must not be made.
    pub(super) fn add(&mut self, bytes: usize, span: &Range<usize>) -> bool {
        self.bytes = self.bytes.saturating_add(bytes);
        if self.bytes > BYTES_MAX && self.refusal.is_none() {
            let message = format!(
                "templates and env files expand the file past the limit of {} MiB",
                BYTES_MAX >> 20
            );
            let hint = "each group gets its own copy of them; share fewer keys, or use `count` in \
                        place of many groups";
            self.refusal = Some(Diagnostic::new(span.clone(), message).hint(hint));
        }
        self.refusal.is_none()
    }
}

pub(super) fn table_bytes(table: &DeTable<'_>) -> usize {
    table.iter().map(|(key, value)| key.get_ref().len() + value_bytes(value.get_ref())).sum()
}

fn value_bytes(value: &DeValue<'_>) -> usize {
    VALUE_BYTES
        + match value {
            DeValue::Table(table) => TABLE_BYTES + table_bytes(table),
            DeValue::Array(items) => items.iter().map(|item| value_bytes(item.get_ref())).sum(),
            DeValue::String(text) => text.len(),
            DeValue::Integer(number) => number.as_str().len(),
            DeValue::Float(number) => number.as_str().len(),
            DeValue::Boolean(_) | DeValue::Datetime(_) => 0,
        }
}

impl Filler {
    /// Counts the `boot.env_file` of every group. Their other problems are reported when they are used.
    pub(super) fn count_env_files(&mut self, root: &DeTable<'_>) {
        let groups = root.get("group").and_then(|groups| groups.get_ref().as_table());
        let shared: usize = self.environment.read.values().map(BTreeMap::len).sum();
        let mut trial = self.clone();
        let mut known = BTreeMap::new();
        for (_, group) in groups.into_iter().flatten() {
            let boot = group.get_ref().get("boot");
            let Some(mut value) = boot.and_then(|boot| boot.get_ref().get("env_file")).cloned()
            else {
                continue;
            };
            trial.walk(&mut value, &["env_file"], &mut Report::default());
            let mut files = Vec::new();
            for file in EnvFile::list(&value, &mut Report::default()) {
                let own = if self.is_of_other_run(&file) { &self.environment.own[..] } else { &[] };
                files.push(file);
                files.extend_from_slice(own);
            }
            let paths: Vec<_> =
                files.iter().map(|file| (file.path.clone(), file.format as u8)).collect();
            let bytes = *known.entry(paths).or_insert_with(|| self.env_file_bytes(&files));
            if !self.expansion.add(bytes.saturating_add(shared * SHARED_BYTES), &value.span()) {
                return;
            }
        }
    }

    fn env_file_bytes(&self, files: &[EnvFile]) -> usize {
        let mut variables = self.scope.variables.clone();
        let mut bytes = 0;
        for file in files {
            let mut problems = Report::default();
            for name in
                file.read(&self.base_dir, &mut variables, &self.environment.kept, &mut problems)
            {
                let value = variables.in_files(&name).and_then(|found| found.value.as_ref().ok());
                bytes += VALUE_BYTES + name.len() + value.map_or(0, String::len);
            }
            if bytes > BYTES_MAX {
                break;
            }
        }
        bytes
    }
}
