//! Keeps the records of a host's tunnels, one document per attempt.
//!
//! A tunnel is recorded before it is opened, so the next driver can always close it. The journal has
//! a copy in each lease, which replaces a missing document.

use std::{
    collections::{BTreeMap, BTreeSet},
    os::fd::OwnedFd,
    time::Instant,
};

use executor_os::ports::hold_for_node;
use executor_util::documents::{Document, Documents, Queued};
use reconciler_model::{id::Uuid, tree::CollectTree as _};

use super::record::Record;

#[derive(Debug)]
pub(super) struct Node {
    pub(super) record: Record,
    /// The record as its document has it. It differs while a write is in progress.
    saved: Option<Record>,
    /// When the record was read or last changed.
    pub(super) changed: Instant,
    /// The connection that has all its tunnels, and since when.
    pub(super) open: Option<(String, Instant)>,
    /// The time of a failure that may leave the attempt without a lease, whose end would close this.
    abandoned_at: Option<Instant>,
    /// Keeps other nodes from taking the local ports while the tunnels are down.
    reserved: Vec<OwnedFd>,
}

impl Node {
    fn new(record: Record, saved: Option<Record>) -> Self {
        let reserved = reserve(&record);
        let abandoned_at = record.is_abandoned.then(Instant::now);
        Self { record, saved, changed: Instant::now(), open: None, abandoned_at, reserved }
    }
}

fn reserve(record: &Record) -> Vec<OwnedFd> {
    hold_for_node(&record.to_node.iter().map(|it| it.local).collect::<Vec<_>>())
}

#[derive(Debug)]
pub(super) struct Store {
    documents: Documents,
    /// Read at first use.
    nodes: Option<BTreeMap<Uuid, Node>>,
}

impl Store {
    pub(super) const fn new(documents: Documents) -> Self {
        Self { documents, nodes: None }
    }

    pub(super) fn nodes(&mut self) -> &mut BTreeMap<Uuid, Node> {
        let read = |document: Document| {
            let record: Record = serde_json::from_slice(&document.content).ok()?;
            Some((document.name.parse().ok()?, Node::new(record.clone(), Some(record))))
        };
        let documents = &self.documents;
        self.nodes.get_or_insert_with(|| {
            documents.list().into_iter().flatten().filter_map(read).collect_tree()
        })
    }

    pub(super) fn get(&mut self, attempt: Uuid) -> Option<Record> {
        self.nodes().get(&attempt).map(|node| node.record.clone())
    }

    /// Changes a record in memory. It must be saved before its tunnels are opened.
    pub(super) fn put(&mut self, attempt: Uuid, record: Record) {
        if self.nodes().get(&attempt).is_some_and(|node| node.record == record) {
            return;
        }
        let mut node = Node::new(record, None);
        if let Some(before) = self.nodes().remove(&attempt) {
            node.saved = before.saved;
            node.abandoned_at = before.abandoned_at;
            node.reserved.extend(before.reserved);
        }
        self.nodes().insert(attempt, node);
    }

    pub(super) fn set_abandoned(&mut self, attempt: Uuid, is_abandoned: bool) {
        if let Some(node) = self.nodes().get_mut(&attempt) {
            node.abandoned_at = is_abandoned.then(Instant::now);
            node.record.is_abandoned = is_abandoned && node.record.lease.is_none();
        }
    }

    /// The attempts that are over if a complete listing, begun at `asked`, lacks them. Any other may
    /// be about to get its lease.
    pub(super) fn expected_at(&mut self, asked: Instant) -> Vec<Uuid> {
        let expected = self.nodes().iter().filter(|(_, node)| match node.record.lease {
            Some(_) => node.changed < asked,
            None => node.abandoned_at.is_some_and(|at| at <= asked),
        });
        expected.map(|(attempt, _)| *attempt).collect()
    }

    /// Submits the record of `attempt`, unless it is saved. Pass the result to [`Self::end_save`].
    pub(super) fn begin_save(&mut self, attempt: Uuid) -> Option<(Record, Queued<()>)> {
        let node = self.nodes().get(&attempt)?;
        if node.saved.as_ref() == Some(&node.record) {
            return None;
        }
        let record = node.record.clone();
        let write = self.documents.put_json_async(&attempt.to_string(), &record);
        Some((record, write))
    }

    /// Undoes a change that could not be saved, unless a later one includes it.
    pub(super) fn end_save(&mut self, attempt: Uuid, record: Record, is_saved: bool) {
        let Some(node) = self.nodes().get_mut(&attempt) else { return };
        if is_saved {
            node.saved = Some(record);
        } else if node.record == record {
            match &node.saved {
                Some(saved) => node.record = saved.clone(),
                None => drop(self.nodes().remove(&attempt)),
            }
        }
    }

    pub(super) fn remove(&mut self, attempt: Uuid) -> Queued<()> {
        self.nodes().remove(&attempt);
        self.documents.remove_async(&attempt.to_string())
    }

    /// Forgets the records that another process has removed, so that they are not opened again.
    pub(super) fn refresh(&mut self) {
        if self.nodes().is_empty() {
            return;
        }
        let Ok(stored) = self.documents.list() else { return };
        let stored: BTreeSet<Uuid> =
            stored.iter().filter_map(|entry| entry.name.parse().ok()).collect_tree();
        self.nodes().retain(|attempt, node| node.saved.is_none() || stored.contains(attempt));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attempt_without_a_lease_is_closed_only_after_it_has_failed() {
        let dir = tempfile::tempdir().unwrap();
        let mut store = Store::new(Documents::files(dir.path()));
        let attempt = Uuid::from_bytes([7; 16]);
        store.put(attempt, Record::default());
        assert!(store.expected_at(Instant::now()).is_empty());
        store.set_abandoned(attempt, true);
        // Reopening its tunnels in the background changes the record.
        store.put(attempt, Record { attempt: Some(attempt), ..Record::default() });
        assert_eq!(store.expected_at(Instant::now()), [attempt]);
    }
}
