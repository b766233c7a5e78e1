//! Keeps the secrets that nodes were given, in a private file beside the journal.
//!
//! A source has only the present value of a secret. The file tells a later process which nodes have
//! another one, which value an old node gets again after a failed deploy, and which values old logs may have.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs, io,
    path::{Path, PathBuf},
};

use executor_util::atomic_file::{if_found, write_private};
use reconciler_model::{
    desired::SecretRef,
    id::{GroupId, LogicalNodeId, RevisionDigest},
};
use serde::{Deserialize, Serialize};

/// The name of the file in the state directory.
pub const FILE: &str = "node-secrets.json";

/// The most sets of values that are kept for one group. The oldest is dropped first.
const STARTS_MAX: usize = 64;

/// The most values that are redacted. This is enough for years of daily rotation.
pub(super) const VALUES_MAX: usize = 4_096;

pub(super) type Values = BTreeMap<SecretRef, String>;

/// It holds secrets, so it has no `Debug`.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct History {
    /// By group, oldest first.
    starts: BTreeMap<GroupId, Vec<Start>>,
    /// Every value that a node or a setup may have printed, oldest first.
    given: Vec<String>,
    /// Set in the driver, which alone writes the file.
    #[serde(skip)]
    file: Option<PathBuf>,
}

/// The values that some nodes of one revision were last started with.
///
/// The first of a revision counts for each slot that no other lists. So a large group costs one write.
#[derive(Serialize, Deserialize)]
struct Start {
    revision: RevisionDigest,
    slots: BTreeSet<u32>,
    values: Values,
}

impl History {
    /// The history in the state directory `dir`. One that cannot be read is empty.
    pub(super) fn read(dir: &Path) -> Self {
        let read = || -> io::Result<Option<Self>> {
            let Some(bytes) = if_found(fs::read(dir.join(FILE)))? else { return Ok(None) };
            serde_json::from_slice(&bytes)
                .map_err(|_may_quote_a_secret| io::ErrorKind::InvalidData.into())
        };
        let history = read().inspect_err(|error| tracing::warn!(%error, "cannot read {FILE}"));
        history.ok().flatten().unwrap_or_default()
    }

    /// Like [`Self::read`], and writes each change back.
    pub(super) fn own(dir: &Path) -> Self {
        Self { file: Some(dir.join(FILE)), ..Self::read(dir) }
    }

    pub(super) const fn is_owned(&self) -> bool {
        self.file.is_some()
    }

    fn starts_of(&self, group: &GroupId, revision: RevisionDigest) -> impl Iterator<Item = &Start> {
        self.starts.get(group).into_iter().flatten().filter(move |start| start.revision == revision)
    }

    /// The values that the node of `revision` in `slot` was last started with.
    pub(super) fn of_node(
        &self,
        slot: &LogicalNodeId,
        revision: RevisionDigest,
    ) -> Option<&Values> {
        let starts = || self.starts_of(&slot.group, revision);
        let own = starts().find(|start| start.slots.contains(&slot.index));
        own.or_else(|| starts().next()).map(|start| &start.values)
    }

    /// The newest values that any node of `revision` was started with.
    pub(super) fn of_revision(&self, group: &GroupId, revision: RevisionDigest) -> Option<&Values> {
        self.starts_of(group, revision).last().map(|start| &start.values)
    }

    pub(super) fn note_start(
        &mut self,
        slot: &LogicalNodeId,
        revision: RevisionDigest,
        values: Values,
    ) {
        if self.of_node(slot, revision) == Some(&values) {
            return;
        }

        let starts = self.starts.entry(slot.group.clone()).or_default();
        let mut is_first = true;
        let mut is_listed = false;
        starts.retain_mut(|start| {
            if start.revision != revision {
                return true;
            }
            if start.values == values {
                start.slots.insert(slot.index);
                is_listed = true;
            } else {
                start.slots.remove(&slot.index);
            }
            std::mem::take(&mut is_first) || !start.slots.is_empty()
        });
        if !is_listed {
            starts.push(Start { revision, slots: [slot.index].into(), values });
        }
        starts.drain(..starts.len().saturating_sub(STARTS_MAX));
        self.write();
    }

    pub(super) fn given(&self) -> &[String] {
        &self.given
    }

    /// Call it before a node or a setup gets `values`.
    pub(super) fn note_given(&mut self, values: &[&str]) {
        let is_known = |value: &&str| self.given.iter().any(|known| known == value);
        if !self.is_owned() || values.iter().all(is_known) {
            return;
        }

        self.given.retain(|known| !values.contains(&known.as_str()));
        self.given.extend(values.iter().map(|value| (*value).to_owned()));
        self.given.drain(..self.given.len().saturating_sub(VALUES_MAX));
        self.write();
    }

    /// Removes the file, and starts again.
    pub(super) fn clear(&mut self) {
        let Some(file) = self.file.take() else { return };
        if let Err(error) = if_found(fs::remove_file(&file)) {
            tracing::warn!(%error, "cannot remove {FILE}");
        }
        *self = Self { file: Some(file), ..Self::default() };
    }

    /// A full disk must not keep a node from starting, and the next change writes everything again.
    fn write(&self) {
        let Some(file) = &self.file else { return };
        let write = || write_private(file, &serde_json::to_vec(self)?);
        if let Err(error) = write() {
            tracing::warn!(%error, "cannot write {FILE}");
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn a_later_process_knows_the_values_of_each_node() {
        let dir = tempfile::tempdir().unwrap();
        let [revision, other] = [b"a", b"b"].map(|text| RevisionDigest::of(text));
        let slot = |index| LogicalNodeId::new("web".parse().unwrap(), index);
        let values = |value: &str| Values::from([("env:KEY".parse().unwrap(), value.to_owned())]);

        let mut history = History::own(dir.path());
        for (index, value, expected) in [
            (0, "a", ["a", "a", "a"]),
            (1, "b", ["a", "b", "a"]),
            (0, "b", ["b", "b", "a"]),
            (1, "c", ["b", "c", "a"]),
            (0, "a", ["a", "c", "a"]),
        ] {
            history.note_start(&slot(index), revision, values(value));
            let later = History::read(dir.path());
            let found = [0, 1, 2].map(|index| later.of_node(&slot(index), revision).cloned());
            assert_eq!(found, expected.map(|value| Some(values(value))));
            assert_eq!(later.of_node(&slot(0), other), None);
        }

        let file = dir.path().join(FILE);
        assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
        history.clear();
        assert!(!file.exists());
    }
}
