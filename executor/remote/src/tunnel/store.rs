//! Keeps the records of a host's tunnels, one file per attempt.
//!
//! A tunnel is recorded before it is opened, so the next driver can always close it. The journal has
//! a copy in each lease, which replaces a missing file.

use std::{collections::BTreeMap, fs, io, os::fd::OwnedFd, path::PathBuf, time::Instant};

use executor_os::ports::hold_for_node;
use reconciler_core::id::Uuid;

use super::record::Record;
use crate::link::write_json;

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
    dir: PathBuf,
    /// Read at first use.
    nodes: Option<BTreeMap<Uuid, Node>>,
}

impl Store {
    pub(super) const fn new(dir: PathBuf) -> Self {
        Self { dir, nodes: None }
    }

    pub(super) fn nodes(&mut self) -> &mut BTreeMap<Uuid, Node> {
        let read = |entry: fs::DirEntry| {
            let attempt = entry.file_name().to_str()?.parse().ok()?;
            Some((attempt, Node::new(serde_json::from_slice(&fs::read(entry.path()).ok()?).ok()?)))
        };
        let dir = &self.dir;
        self.nodes.get_or_insert_with(|| {
            fs::read_dir(dir).into_iter().flatten().flatten().filter_map(read).collect()
        })
    }

    pub(super) fn get(&mut self, attempt: Uuid) -> Option<Record> {
        self.nodes().get(&attempt).map(|node| node.record.clone())
    }

    pub(super) fn put(&mut self, attempt: Uuid, record: Record) -> io::Result<()> {
        if self.nodes().get(&attempt).is_some_and(|node| node.record == record) {
            return Ok(());
        }
        write_json(&self.dir.join(attempt.to_string()), &record)?;
        let mut node = Node::new(record);
        node.reserved.extend(self.nodes().remove(&attempt).into_iter().flat_map(|it| it.reserved));
        self.nodes().insert(attempt, node);
        Ok(())
    }

    pub(super) fn remove(&mut self, attempt: Uuid) {
        drop(executor_plugin::mirror::remove(&self.dir.join(attempt.to_string())));
        self.nodes().remove(&attempt);
        // Fails unless that was the last one.
        drop(fs::remove_dir(&self.dir));
    }

    /// Forgets the records that another process has removed, so that they are not opened again.
    pub(super) fn refresh(&mut self) {
        let dir = self.dir.clone();
        self.nodes().retain(|attempt, _| dir.join(attempt.to_string()).exists());
    }
}
