//! The conditions of a run's machines. They are not journaled, so each driver measures them again.
#![allow(missing_docs, reason = "internal")]

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::String,
    sync::Arc,
    vec::Vec,
};

use serde::{Deserialize, Serialize};

use super::{ClusterState, gateways::Machine};
use crate::{
    id::{AttemptId, GroupId, LogicalNodeId, ResourceName, RevisionDigest},
    redact::Redacted,
    time::{Millis, Timestamp},
};

/// A longer time between two counts of the standbys means that a deploy has interrupted them.
const COUNT_GAP_MAX: Millis = Millis::from_secs(15);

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

/// The standbys that the file declares, and those that can take over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StandbyCount {
    pub declared: usize,
    pub ready: usize,
    pub at: Timestamp,
}

/// The port on which a node serves a service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodePort {
    pub service: ResourceName,
    pub attempt: AttemptId,
    pub machine: Machine,
    pub port: u16,
}

/// This many recent crashes of one service node are a problem.
pub const CRASHES_MAX: usize = 4;

/// The last crashes of a service node that followed a stable time.
#[derive(Clone, Debug)]
pub struct Crashes {
    pub revision: RevisionDigest,
    pub times: Vec<Timestamp>,
    /// Those of the program itself. The others came with the loss or the restart of a machine.
    pub own_times: Vec<Timestamp>,
    is_failing: bool,
}

/// A machine that is not listed has not been measured yet.
#[derive(Clone, Debug, Default)]
pub struct Conditions {
    pub disks: BTreeMap<Machine, Vec<Disk>>,
    /// Whether the sshd of each host forwards connections to its nodes.
    pub forwards: BTreeMap<Machine, bool>,
    /// The ports behind TLS or a login that other machines can reach.
    pub open_ports: Option<Vec<NodePort>>,
    /// The reason that the journal cannot be written.
    pub journal_outage: Option<Redacted>,
    /// The result of the last try to back the journal up on other hosts.
    pub journal_backup: Option<Result<(), Redacted>>,
    pub standbys: Option<StandbyCount>,
    pub crashes: BTreeMap<LogicalNodeId, Crashes>,
    /// The first of the counts in a row that have found too few standbys.
    pub lacks_standby_since: Option<Timestamp>,
    /// The revisions whose code the driver cannot send to a host.
    pub missing_code: BTreeSet<RevisionDigest>,
    /// The slots that have adopted a running node, each with the end of its time to become ready.
    pub(crate) adopted: BTreeMap<LogicalNodeId, Timestamp>,
}

#[derive(Clone, Debug)]
pub enum ConditionFact {
    Disks(Machine, Vec<Disk>),
    Forwards(Machine, bool),
    OpenPorts(Vec<NodePort>),
    JournalOutage(Option<Redacted>),
    JournalBackup(Result<(), Redacted>),
    MissingCode(BTreeSet<RevisionDigest>),
    Standbys(StandbyCount),
}

#[doc(hidden)]
impl ClusterState {
    pub fn conditions(&self) -> &Conditions {
        &self.conditions
    }

    /// Call it when the record of `slot` has changed. Failures in a row count once, since they lead to a hold.
    pub fn count_crash(&mut self, slot: &LogicalNodeId, now: Timestamp) {
        let Some(node) = self.record(slot).filter(|node| !node.counts_whole_run()) else { return };
        let revision = node.revision;
        let is_failing = node.backoff.failures > 0;
        let is_own = node.crashes_in_a_row() > 0;
        if is_failing == self.conditions.crashes.get(slot).is_some_and(|known| known.is_failing) {
            return;
        }

        let all = &mut Arc::make_mut(&mut self.conditions).crashes;
        let known = all.remove(slot).filter(|known| known.revision == revision);
        let (mut times, mut own_times) =
            known.map(|known| (known.times, known.own_times)).unwrap_or_default();
        if is_failing {
            times.insert(0, now);
            times.truncate(CRASHES_MAX);
        }
        if is_own {
            own_times.insert(0, now);
            own_times.truncate(CRASHES_MAX);
        }
        all.insert(slot.clone(), Crashes { revision, times, own_times, is_failing });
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
            ConditionFact::OpenPorts(ports) => conditions.open_ports = Some(ports),
            ConditionFact::JournalOutage(why) => conditions.journal_outage = why,
            ConditionFact::JournalBackup(result) => conditions.journal_backup = Some(result),
            ConditionFact::Standbys(count) => {
                let follows_last = conditions
                    .standbys
                    .is_some_and(|last| count.at.since(last.at) <= COUNT_GAP_MAX);
                let since = match conditions.lacks_standby_since {
                    Some(since) if follows_last => since,
                    Some(_) | None => count.at,
                };
                conditions.lacks_standby_since = (count.ready < count.declared).then_some(since);
                conditions.standbys = Some(count);
            }
            ConditionFact::MissingCode(revisions) => {
                if core::mem::replace(&mut conditions.missing_code, revisions)
                    != conditions.missing_code
                {
                    let groups: Vec<GroupId> =
                        self.groups().map(|(name, _)| name.clone()).collect();
                    for group in &groups {
                        self.mark_group(group, 0);
                    }
                }
            }
        }
    }
}
