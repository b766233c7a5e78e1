//! Keeps the values of env files out of the journal, in a private file beside it.
//!
//! A row has a marker with a digest in place of each such value, and gets the value back when it is
//! read. Specs and their revisions are therefore the same as without the file. If it lacks a value, as
//! after a restore on another machine, the marker stays in the spec, and no node starts with it.

use std::{
    borrow::Cow,
    collections::BTreeMap,
    fs::{self, File, OpenOptions},
    io::{self, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
};

use checkpoint_journal::store::OpenError;
use reconciler_model::{
    desired::{ClusterShape, NodeSpec},
    tree::CollectTree as _,
};
use rusqlite::{Connection, ffi, types::Type};
use serde::de::DeserializeOwned;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use crate::{codec::decode_error, reader::Reader};

/// The name of the file in the state directory.
pub const FILE: &str = "env-values.json";

/// The most values that are kept. The oldest that no release has are dropped first.
const VALUES_MAX: usize = 4_096;
/// A shorter value cannot be told from other text, so it is replaced only where it stands alone.
const PART_LEN_MIN: usize = 6;
/// The hex digits of the digest in a marker.
const DIGITS: usize = 32;

/// The stored settings of a node that are free text. The others name something, such as a volume.
const TEXT_SETTINGS: [&str; 7] = [
    "setup.",
    "install.command.",
    "entrypoint.command",
    "healthcheck.command",
    "configs.",
    "logging.options.",
    "for.kubernetes.spec",
];

/// The content of the file. It has no `Debug`.
#[derive(Default)]
pub(crate) struct EnvValues {
    by_marker: BTreeMap<String, String>,
}

impl EnvValues {
    /// The values beside the journal of `conn`. A value is stored before the rows that need it, so
    /// call this after the first read of a transaction.
    pub(crate) fn beside(conn: &Connection) -> rusqlite::Result<Self> {
        let stored = path_beside(conn).map(|path| read(&path)).transpose().map_err(as_sql_error)?;
        let by_marker = stored.into_iter().flatten().map(|value| (marker(&value), value));
        Ok(Self { by_marker: by_marker.collect_tree() })
    }

    /// Stores the values that `shape` has from env files. Call it before the shape is written.
    pub(crate) fn keep(&mut self, conn: &Connection, shape: &ClusterShape) -> rusqlite::Result<()> {
        let mut values: Vec<&str> = shape.env_file_values().collect();
        let Some(path) = path_beside(conn).filter(|_| !values.is_empty()) else { return Ok(()) };

        // While the shape has the marker of a value, its stored form must read back with that marker.
        if shape.groups().any(|group| group.spec.lacks_env_value()) {
            let json = serde_json::to_string(shape).unwrap_or_default();
            values.retain(|value| !json.contains(&marker(value)));
        }

        add(&path, &values).map_err(as_sql_error)?;
        self.by_marker.extend(values.into_iter().map(|value| (marker(value), value.to_owned())));
        Ok(())
    }

    /// The JSON of a row, with a marker for each value.
    pub(crate) fn conceal(&self, json: Vec<u8>) -> serde_json::Result<Vec<u8>> {
        if self.by_marker.is_empty() {
            return Ok(json);
        }
        let mut document = serde_json::from_slice(&json)?;
        self.conceal_below(&mut document);
        serde_json::to_vec(&document)
    }

    fn conceal_below(&self, value: &mut Value) {
        if let Value::Array(items) = value {
            for item in items {
                self.conceal_below(item);
            }
        } else if let Value::Object(fields) = value {
            for (key, member) in fields {
                for text in free_texts(key, member) {
                    self.conceal_in(text);
                }
                self.conceal_below(member);
            }
        }
    }

    fn conceal_in(&self, text: &mut String) {
        // tidy: reads the stored form of the values of env files
        let is_in_text = |value: &str| {
            value == text.as_str() || (value.len() >= PART_LEN_MIN && text.contains(value))
        };
        let found: Vec<_> = self.by_marker.iter().filter(|(_, value)| is_in_text(value)).collect();
        if found.is_empty() {
            return;
        }

        let mut concealed = String::new();
        let mut rest = text.as_str();
        while let Some(first) = rest.chars().next() {
            let here = found.iter().filter(|(_, value)| rest.starts_with(value.as_str()));
            let length = if rest.starts_with(NodeSpec::ENV_VALUE_MARKER) {
                // A part of a marker must not be taken for a value.
                let marker = rest.split_inclusive('}').next().unwrap_or(rest);
                concealed.push_str(marker);
                marker.len()
            } else if let Some((marker, value)) = here.max_by_key(|(_, value)| value.len()) {
                concealed.push_str(marker);
                value.len()
            } else {
                concealed.push(first);
                first.len_utf8()
            };
            rest = rest.get(length..).unwrap_or_default();
        }
        *text = concealed;
    }

    /// Parses the JSON of a row, with the value of each marker that has one.
    pub(crate) fn parse<T: DeserializeOwned>(&self, json: &[u8]) -> rusqlite::Result<T> {
        serde_json::from_slice(&self.reveal(json)).map_err(|error| decode_error(Type::Blob, error))
    }

    fn reveal<'a>(&self, json: &'a [u8]) -> Cow<'a, [u8]> {
        // tidy: reads the stored form of the values of env files
        if self.by_marker.is_empty() {
            return Cow::Borrowed(json);
        }
        let Ok(mut rest) = str::from_utf8(json) else { return Cow::Borrowed(json) };

        let mut revealed = String::with_capacity(json.len());
        while let Some((before, after)) = rest.split_once(NodeSpec::ENV_VALUE_MARKER) {
            revealed.push_str(before);
            let (digest, tail) = after.split_once('}').unwrap_or_default();
            if let Some(value) = self.by_marker.get(&marker_of(digest)) {
                revealed.push_str(&escaped(value));
                rest = tail;
            } else {
                revealed.push_str(NodeSpec::ENV_VALUE_MARKER);
                rest = after;
            }
        }
        revealed.push_str(rest);
        Cow::Owned(revealed.into_bytes())
    }
}

/// Gives the journal in `dir` those of `values` that it needs and lacks.
///
/// # Errors
///
/// Fails if the journal or the file cannot be read, or the file cannot be written.
pub fn supply<'a>(dir: &Path, values: impl Iterator<Item = &'a str>) -> Result<(), OpenError> {
    let path = dir.join(FILE);
    let failed = |error| OpenError::io(&path, error);
    let stored = read(&path).map_err(failed)?;
    let mut lacking: Vec<&str> =
        values.filter(|value| stored.iter().all(|known| known != value)).collect();
    if lacking.is_empty() {
        return Ok(());
    }

    let Some(row) = Reader::open(dir)?.shape()? else { return Ok(()) };
    let json = serde_json::to_string(&*row.shape).unwrap_or_default();
    lacking.retain(|value| json.contains(&marker(value)));
    add(&path, &lacking).map_err(failed)
}

/// The strings in the field `key` of a row that may have a value. All others identify something, and
/// a driver must be able to read them without the file.
fn free_texts<'a>(key: &str, member: &'a mut Value) -> Vec<&'a mut String> {
    match (key, member) {
        ("command" | "argv" | "before" | "after" | "env_file_values", Value::Array(items)) => {
            items.iter_mut().flat_map(strings).collect()
        }
        ("env" | "headers", Value::Object(fields)) => {
            fields.values_mut().flat_map(strings).collect()
        }
        ("labels", Value::Object(fields)) => {
            let texts = fields.iter_mut().filter(|(name, _)| is_text_label(name));
            texts.flat_map(|(_, text)| strings(text)).collect()
        }
        ("value", member) => strings(member),
        _ => Vec::new(),
    }
}

/// The string `value`, or those in its lists.
fn strings(value: &mut Value) -> Vec<&mut String> {
    match value {
        Value::String(text) => vec![text],
        Value::Array(items) => items.iter_mut().flat_map(strings).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::Object(_) => Vec::new(),
    }
}

fn is_text_label(name: &str) -> bool {
    let Some(setting) = name.strip_prefix("levelhead.boot.") else { return true };
    TEXT_SETTINGS.iter().any(|prefix| setting.starts_with(prefix))
}

fn marker(value: &str) -> String {
    let digest = hex::encode(Sha256::digest(value));
    marker_of(digest.get(..DIGITS).unwrap_or_default())
}

fn marker_of(digest: &str) -> String {
    format!("{}{digest}}}", NodeSpec::ENV_VALUE_MARKER)
}

/// `value` as it is written inside a JSON string.
fn escaped(value: &str) -> String {
    let quoted = Value::from(value).to_string();
    quoted.get(1..quoted.len().saturating_sub(1)).unwrap_or_default().to_owned()
}

/// `None` for a database in memory.
fn path_beside(conn: &Connection) -> Option<PathBuf> {
    let journal = conn.path().filter(|path| !path.is_empty())?;
    Some(Path::new(journal).with_file_name(FILE))
}

/// The values in the file, oldest first. A damaged file has none, like one that is missing.
fn read(path: &Path) -> io::Result<Vec<String>> {
    let bytes = match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        bytes => bytes?,
    };
    Ok(serde_json::from_slice(&bytes).unwrap_or_else(|_may_quote_a_value| {
        tracing::error!(path = %path.display(), "the file with the values of env files is damaged");
        Vec::new()
    }))
}

/// Makes `values` the newest in the file, unless it has them all.
fn add(path: &Path, values: &[&str]) -> io::Result<()> {
    let mut stored = read(path)?;
    if values.iter().all(|value| stored.iter().any(|known| known == value)) {
        return Ok(());
    }

    stored.retain(|known| !values.contains(&known.as_str()));
    let room = VALUES_MAX.saturating_sub(values.len());
    stored.drain(..stored.len().saturating_sub(room));
    stored.extend(values.iter().map(|value| (*value).to_owned()));

    let temporary = path.with_extension(format!("{}.tmp", std::process::id()));
    let mut file =
        OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&temporary)?;
    file.write_all(&serde_json::to_vec(&stored)?)?;
    file.sync_all()?;
    fs::rename(&temporary, path)?;
    path.parent().map_or(Ok(()), |dir| File::open(dir)?.sync_all())
}

/// The file belongs to the journal, so its failures count as those of the database.
#[expect(clippy::needless_pass_by_value, reason = "it is passed to `map_err`")]
fn as_sql_error(error: io::Error) -> rusqlite::Error {
    let is_full = error.kind() == io::ErrorKind::StorageFull;
    let code = if is_full { ffi::SQLITE_FULL } else { ffi::SQLITE_IOERR };
    rusqlite::Error::SqliteFailure(ffi::Error::new(code), Some(format!("{FILE}: {error}")))
}
