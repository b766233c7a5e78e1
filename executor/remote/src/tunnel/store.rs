//! Keeps the records of a host's tunnels, one document per attempt.
//!
//! A tunnel is recorded before it is opened, so the next driver can always close it. The journal has
//! a copy in each lease, which replaces a missing document.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    os::fd::OwnedFd,
    time::Instant,
};

use executor_os::ports::hold_for_node;
use executor_plugin::documents::{Document, Documents};
use reconciler_core::id::Uuid;

use super::record::Record;

#[derive(Debug)]
pub(super) struct Node {
    pub(super) record: Record,
    /// When the record was read or last changed.
    pub(super) changed: Instant,
    /// The connection that has all its tunnels, and since when.
    pub(super) open: Option<(String, Instant)>,
    /// Keeps other nodes from taking the local ports while the tunnels are down.
    reserved: Vec<OwnedFd>,
}

impl Node {
    fn new(record: Record) -> Self {
        let reserved = reserve(&record);
        Self { record, changed: Instant::now(), open: None, reserved }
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
        let read = |it: Document| {
            Some((it.name.parse().ok()?, Node::new(serde_json::from_slice(&it.content).ok()?)))
        };
        let documents = &self.documents;
        self.nodes.get_or_insert_with(|| {
            documents.list().into_iter().flatten().filter_map(read).collect()
        })
    }

    pub(super) fn get(&mut self, attempt: Uuid) -> Option<Record> {
        self.nodes().get(&attempt).map(|node| node.record.clone())
    }

    pub(super) fn put(&mut self, attempt: Uuid, record: Record) -> io::Result<()> {
        if self.nodes().get(&attempt).is_some_and(|node| node.record == record) {
            return Ok(());
        }
        self.documents.put_json(&attempt.to_string(), &record)?;
        let mut node = Node::new(record);
        node.reserved.extend(self.nodes().remove(&attempt).into_iter().flat_map(|it| it.reserved));
        self.nodes().insert(attempt, node);
        Ok(())
    }

    pub(super) fn remove(&mut self, attempt: Uuid) {
        drop(self.documents.remove(&attempt.to_string()));
        self.nodes().remove(&attempt);
    }

    /// Forgets the records that another process has removed, so that they are not opened again.
    pub(super) fn refresh(&mut self) {
        if self.nodes().is_empty() {
            return;
        }
        let Ok(stored) = self.documents.list() else { return };
        let stored: BTreeSet<Uuid> = stored.iter().filter_map(|it| it.name.parse().ok()).collect();
        self.nodes().retain(|attempt, _| stored.contains(attempt));
    }
}
