//! The conditions of a run's machines that decide nothing about a node. Each driver measures them again.
#![allow(missing_docs, reason = "internal")]

use alloc::{collections::BTreeMap, string::String, sync::Arc, vec::Vec};

use serde::{Deserialize, Serialize};

use super::{ClusterState, gateways::Machine};
use crate::redact::Redacted;

/// A file system. A total of zero means that it has no such limit.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Disk {
    /// A directory on it that the run uses.
    pub path: String,
    pub bytes: u64,
    pub free_bytes: u64,
    pub files: u64,
    pub free_files: u64,
}

/// A machine that is not listed has not been measured yet.
#[derive(Clone, Debug, Default)]
pub struct Conditions {
    pub disks: BTreeMap<Machine, Vec<Disk>>,
    /// Whether the sshd of each host forwards connections to its nodes.
    pub forwards: BTreeMap<Machine, bool>,
    /// The reason that the journal cannot be written.
    pub journal_outage: Option<Redacted>,
}

#[derive(Clone, Debug)]
pub enum ConditionFact {
    Disks(Machine, Vec<Disk>),
    Forwards(Machine, bool),
    JournalOutage(Option<Redacted>),
}

#[doc(hidden)]
impl ClusterState {
    pub fn conditions(&self) -> &Conditions {
        &self.conditions
    }

    pub fn fold_condition(&mut self, fact: ConditionFact) {
        let conditions = Arc::make_mut(&mut self.conditions);
        match fact {
            ConditionFact::Disks(machine, disks) => {
                conditions.disks.insert(machine, disks);
            }
            ConditionFact::Forwards(machine, forwards) => {
                conditions.forwards.insert(machine, forwards);
            }
            ConditionFact::JournalOutage(why) => conditions.journal_outage = why,
        }
    }
}
