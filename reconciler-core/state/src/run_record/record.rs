//! The record of a run, and the facts that change it.

use alloc::{
    boxed::Box,
    collections::{BTreeMap, BTreeSet},
    string::String,
    vec::Vec,
};

use serde::{Deserialize, Serialize};

use super::{
    JobHistory,
    action::DataAction,
    expulsion::Expulsions,
    support::Support,
    task::{DataTask, TaskStage},
};
use crate::{
    desired::{
        Firings, NewestBackup, Scheduled, Timetable, VolumeMove, problem::Problem,
        settings::releases::Outcome,
    },
    id::{Fence, GroupId, LogicalNodeId, PlanHash, ProviderName, ResourceName, RevisionDigest},
    redact::Redacted,
    time::Timestamp,
};

/// The number of ended tasks that are kept for their clients.
const ENDED_KEPT: usize = 16;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RunRecord {
    /// The problems that were reported and have not ended.
    pub problems: Vec<Problem>,
    /// The open data tasks and the latest ended ones, oldest first.
    pub tasks: Vec<DataTask>,
    /// The highest number that a task has had.
    pub last_task: u64,
    pub arrival: Option<Arrival>,
    /// The reason for each volume whose last move has failed, until a file is applied.
    pub failed_moves: BTreeMap<ResourceName, Redacted>,
    pub plan_fence: Option<PlanFence>,
    pub timetable: Timetable,
    /// The final result of each listed release, by its number.
    pub results: BTreeMap<u64, Outcome>,
    /// The last restore of each volume.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub restored: BTreeMap<ResourceName, Restored>,
    /// The volumes whose disk has returned from a snapshot, until the user decides about each.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub reverted: BTreeMap<ResourceName, Reversion>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub probations: BTreeMap<GroupId, Probation>,
    #[serde(skip_serializing_if = "Expulsions::is_empty")]
    pub expelled: Expulsions,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub supports: Vec<Support>,
    /// The last runs of each job, oldest first.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub jobs: BTreeMap<GroupId, Vec<JobHistory>>,
    /// The digest of each provider's capabilities and options, which the open operations run under.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub capabilities: BTreeMap<ProviderName, PlanHash>,
    /// The providers on which a group was removed or stopped, until a listing shows what is left.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub removals: BTreeMap<ProviderName, Removal>,
    /// The providers that rent machines, and are known to be able to list all of them.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub fully_listed: BTreeSet<ProviderName>,
}

/// A removal that no listing has confirmed. The journal may not know every node, for example after it
/// was restored from a backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Removal {
    pub since: Timestamp,
    /// False if any partial listing is enough, because a deploy must not wait for an unreachable host.
    pub is_strict: bool,
}

/// Identifies one update. A second try of a revision is not judged by the errors of the first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Update {
    pub target: RevisionDigest,
    pub since: Timestamp,
}

/// A finished update whose answers are still compared with those of the revision before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Probation {
    pub update: Update,
    pub prior: RevisionDigest,
    pub ended_at: Timestamp,
    /// False if a hook has run, its rollback was refused, or the run was down.
    pub may_roll_back: bool,
    /// True from a failure until this revision or a later one is as good as `prior`.
    pub has_failed: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restored {
    pub at: Timestamp,
    /// The last release whose migrations the archive has had.
    pub release: u64,
}

/// The state of a volume's backups when its server returned with an earlier disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reversion {
    /// The newest good archive on another machine, if it is later than the disk.
    pub newer: Option<NewestBackup>,
    /// The paths of the archives that `keep` must not delete.
    pub spared: BTreeSet<String>,
}

/// A move whose volumes are on the new host, while their nodes are not ready yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Arrival {
    pub moved: VolumeMove,
    /// True once a writer has served there, which makes the old copies out of date.
    pub has_served: bool,
}

/// Keeps plans valid across a driver that ran only for a data task or a provider test.
///
/// A plan's hash covers the fence, which each driver raises. Without this, a snapshot between `plan` and
/// `apply` would make the plan stale.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanFence {
    pub driver: Fence,
    /// The fence that plans have in place of `driver`.
    pub plans: Fence,
}

#[derive(Clone, Debug)]
pub enum RunFact {
    Problems(Vec<Problem>),
    /// A task is new or has changed.
    Task(Box<DataTask>),
    Arrival(Option<Arrival>),
    /// With `None`, the failure of the volume's last move is forgotten.
    MoveFailure(ResourceName, Option<Redacted>),
    PlanFence(PlanFence),
    /// With `None`, the schedule was removed.
    Firings(Scheduled, Option<Box<Firings>>),
    Results(BTreeMap<u64, Outcome>),
    Restored(ResourceName, Restored),
    /// With `None`, the user has decided.
    Reverted(ResourceName, Option<Reversion>),
    /// With `None`, it has ended.
    Probation(GroupId, Option<Probation>),
    Expelled(Expulsions),
    Supports(Vec<Support>),
    Capabilities(BTreeMap<ProviderName, PlanHash>),
    Jobs(GroupId, Vec<JobHistory>),
    /// With `None`, a listing has confirmed it.
    Removal(ProviderName, Option<Removal>),
    FullyListed(ProviderName),
}

impl RunRecord {
    pub fn fold(&mut self, fact: RunFact) {
        match fact {
            RunFact::Problems(problems) => self.problems = problems,
            RunFact::Expelled(expelled) => self.expelled = expelled,
            RunFact::Capabilities(digests) => self.capabilities = digests,
            RunFact::Supports(supports) => self.supports = supports,
            RunFact::Jobs(group, runs) if runs.is_empty() => drop(self.jobs.remove(&group)),
            RunFact::Jobs(group, runs) => drop(self.jobs.insert(group, runs)),
            RunFact::Removal(name, Some(removal)) => self.removals.extend([(name, removal)]),
            RunFact::Removal(name, None) => self.removals.retain(|known, _| *known != name),
            RunFact::FullyListed(name) => self.fully_listed.extend([name]),
            RunFact::Task(task) => self.put_task(*task),
            RunFact::Arrival(arrival) => self.arrival = arrival,
            RunFact::PlanFence(fence) => self.plan_fence = Some(fence),
            RunFact::MoveFailure(volume, Some(why)) => drop(self.failed_moves.insert(volume, why)),
            RunFact::MoveFailure(volume, None) => drop(self.failed_moves.remove(&volume)),
            RunFact::Firings(of, firings) => self.timetable.set(&of, firings.map(|boxed| *boxed)),
            RunFact::Results(results) => self.results = results,
            RunFact::Restored(volume, restore) => self.restored.extend([(volume, restore)]),
            RunFact::Reverted(volume, Some(found)) => self.reverted.extend([(volume, found)]),
            RunFact::Reverted(volume, None) => self.reverted.retain(|name, _| *name != volume),
            RunFact::Probation(group, Some(probation)) => {
                self.probations.extend([(group, probation)]);
            }
            RunFact::Probation(group, None) => self.probations.retain(|name, _| *name != group),
        }
    }

    fn put_task(&mut self, mut task: DataTask) {
        // These can be large, and the record is written often.
        if !task.is_open() {
            match &mut task.action {
                DataAction::Volume(work) => work.file = None,
                DataAction::DeleteSlotData(sets) => sets.clear(),
            }
        }
        let number = task.number;
        self.last_task = self.last_task.max(number);
        match self.tasks.iter_mut().find(|known| known.number == number) {
            Some(known) => *known = task,
            None => self.tasks.push(task),
        }
        // A schedule keeps its own results.
        self.tasks.retain(|task| task.is_open() || task.who.is_some());
        if self.tasks.iter().filter(|task| !task.is_open()).count() > ENDED_KEPT
            && let Some(oldest) =
                self.tasks.iter().position(|task| !task.is_open() && task.number != number)
        {
            self.tasks.remove(oldest);
        }
    }

    /// Prepares the record of a journal's backup for use. Since that was made, a restore, a deletion or a
    /// move in it may have ended, and nodes may have written data that a repetition would destroy.
    pub fn distrust(&mut self) {
        for task in self.tasks.iter_mut().filter(|task| task.is_open()) {
            task.is_cancelled |= !task.action.is_scheduled();
        }
        self.tasks.retain(|task| task.volume().is_some());
        if let Some(arrival) = &mut self.arrival {
            arrival.has_served = true;
        }
    }

    pub fn task(&self, number: u64) -> Option<&DataTask> {
        self.tasks.iter().find(|task| task.number == number)
    }

    pub fn open_tasks(&self) -> impl Iterator<Item = &DataTask> {
        self.tasks.iter().filter(|task| task.is_open())
    }

    pub fn open_tasks_of(&self, volume: &ResourceName) -> impl Iterator<Item = &DataTask> {
        self.open_tasks().filter(move |task| task.volume() == Some(volume))
    }

    /// The slots that are stopped for a task, each with that task.
    pub fn stopped(&self) -> impl Iterator<Item = (&DataTask, &LogicalNodeId)> {
        self.tasks.iter().flat_map(|task| task.stopped().iter().map(move |slot| (task, slot)))
    }

    /// The volumes that are being restored. No node may start on one: if the driver dies before it has
    /// journaled the end, the next one restores again, over whatever the node has written.
    pub fn restoring(&self) -> impl Iterator<Item = &ResourceName> {
        let active = self.tasks.iter().filter(|task| task.stage == TaskStage::Active);
        active.filter(|task| task.action.is_restore()).filter_map(DataTask::volume)
    }

    /// The move that waits for the nodes of `volume`.
    pub fn arrival_of(&self, volume: &ResourceName) -> Option<&Arrival> {
        self.arrival.as_ref().filter(|arrival| arrival.moved.volumes.contains(volume))
    }
}
