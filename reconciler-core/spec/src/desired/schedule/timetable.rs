//! The firings of all schedules.
//!
//! A driver keeps them in the record of the run. A shape can carry them too, because the released API
//! passes them to the reconciler in that way. They are never part of its content.

use alloc::{collections::BTreeMap, string::String, sync::Arc, vec::Vec};
use core::fmt;

use serde::{Deserialize, Serialize};

use super::settings::{Cron, JobSchedule};
use crate::{
    desired::{ClusterShape, compact_serde::is_default},
    id::{Fence, GroupId, LogicalNodeId, ResourceName},
    redact::Redacted,
    time::Timestamp,
};

/// The number of runs that a schedule remembers.
const RUNS_KEPT: usize = 5;

/// Something that has a schedule.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Scheduled {
    /// A job.
    Job(GroupId),
    /// The backups of a volume.
    Backup(ResourceName),
}

impl fmt::Display for Scheduled {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Job(group) => write!(f, "job {group}"),
            Self::Backup(volume) => write!(f, "backup of {volume}"),
        }
    }
}

/// The firings of one schedule.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Firings {
    /// The schedule that `next` belongs to. `None` while nothing fires by itself.
    pub cron: Option<Cron>,
    /// The time of the next firing.
    pub next: Option<Timestamp>,
    /// Every firing up to this time has been handled.
    pub handled: Timestamp,
    /// The latest runs, oldest first. Only the last one can be open.
    pub runs: Vec<ScheduledRun>,
    /// The archives that `keep` may delete, oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub archives: Vec<BackupFile>,
    #[doc(hidden)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub newest: Option<NewestBackup>,
}

/// The last archive that a schedule has written.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct NewestBackup {
    /// The start of its backup.
    pub at: Timestamp,
    /// Its path, or `HOST:PATH`.
    pub archive: String,
    /// `None` for the driver's machine.
    pub host: Option<String>,
    /// True if it is on the volume's machine, and no `after` command may have copied it.
    pub is_beside_volume: bool,
}

/// The nodes that a driver of 0.1.3 has stopped for a backup. A later one makes a data task of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct BackupStop {
    /// The number of the schedule's run.
    pub run: u32,
    /// The driver that last stopped or started the nodes.
    pub fence: Fence,
    pub since: Timestamp,
    /// Empty once they were started again.
    pub slots: Vec<LogicalNodeId>,
}

/// One run of a scheduled job, or one backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct ScheduledRun {
    /// Counts the runs from 1. The attempts of a job have it as their round.
    pub number: u32,
    /// The time of its firing, or `None` if an operator asked for it.
    pub due: Option<Timestamp>,
    /// When a driver began it.
    pub started: Option<Timestamp>,
    /// The number of firings that were skipped because it was still running.
    #[serde(skip_serializing_if = "is_default")]
    pub skipped: u32,
    /// Its end, or `None` while it is open.
    pub end: Option<RunEnd>,
}

/// The end of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RunEnd {
    /// When it ended.
    pub at: Timestamp,
    /// How it ended.
    pub outcome: RunOutcome,
    /// The cause of a failure, or the archive of a backup.
    pub detail: Option<Redacted>,
}

impl RunEnd {
    /// Describes the end of a run.
    pub const fn new(at: Timestamp, outcome: RunOutcome, detail: Option<Redacted>) -> Self {
        Self { at, outcome, detail }
    }
}

/// How a run ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum RunOutcome {
    /// Every node exited with status 0, or the archive was written.
    Succeeded,
    /// It failed, and has no attempts left.
    Failed,
    /// A newer run took its place.
    Replaced,
    /// Its group was stopped or emptied.
    Stopped,
}

impl RunOutcome {
    /// The stable name.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Succeeded => "succeeded",
            Self::Failed => "failed",
            Self::Replaced => "replaced",
            Self::Stopped => "stopped",
        }
    }
}

/// An archive that a scheduled backup wrote.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct BackupFile {
    /// Its absolute path.
    pub path: String,
    /// Its length. A file with another length is not this archive any more.
    pub bytes: u64,
    /// The host that has it, unless it is on the driver's machine.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub quality: ArchiveQuality,
    /// True if it has no file.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_empty: bool,
}

/// The result of the backup that wrote an archive, from worst to best.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[doc(hidden)]
pub enum ArchiveQuality {
    /// It lacks a slot whose copy was lost.
    Partial,
    /// A writer that should have been stopped ran during the copy. Only versions before 0.2.0 kept such an archive.
    Inconsistent,
    /// The `after` command failed.
    AfterFailed,
    #[default]
    Good,
}

impl BackupFile {
    /// Describes an archive.
    pub const fn new(path: String, bytes: u64) -> Self {
        Self { path, bytes, host: None, quality: ArchiveQuality::Good, is_empty: false }
    }
}

impl Firings {
    /// The run that has not ended yet, if there is one.
    pub fn open(&self) -> Option<&ScheduledRun> {
        self.runs.last().filter(|run| run.end.is_none())
    }

    /// Ends the open run, and returns it.
    pub fn end(&mut self, end: RunEnd) -> Option<&ScheduledRun> {
        let run = self.open_mut()?;
        run.end = Some(end);
        Some(run)
    }

    #[doc(hidden)]
    pub fn open_mut(&mut self) -> Option<&mut ScheduledRun> {
        self.runs.last_mut().filter(|run| run.end.is_none())
    }

    /// The number of the latest run, or 0.
    #[doc(hidden)]
    pub fn latest(&self) -> u32 {
        self.runs.last().map_or(0, |run| run.number)
    }

    /// Opens the next run. The previous one must have ended.
    #[doc(hidden)]
    pub fn begin(&mut self, due: Option<Timestamp>) {
        let number = self.latest().saturating_add(1);
        self.runs.push(ScheduledRun { number, due, ..ScheduledRun::default() });
        self.runs.drain(..self.runs.len().saturating_sub(RUNS_KEPT));
    }
}

/// The firings of every schedule of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[doc(hidden)]
pub struct Timetable {
    jobs: BTreeMap<GroupId, Arc<Firings>>,
    backups: BTreeMap<ResourceName, Arc<Firings>>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub stops: BTreeMap<ResourceName, BackupStop>,
}

impl Timetable {
    pub(crate) const NONE: Self =
        Self { jobs: BTreeMap::new(), backups: BTreeMap::new(), stops: BTreeMap::new() };

    /// Everything that has firings, whether or not it still has a schedule.
    pub fn subjects(&self) -> impl Iterator<Item = Scheduled> {
        let jobs = self.jobs.keys().cloned().map(Scheduled::Job);
        jobs.chain(self.backups.keys().cloned().map(Scheduled::Backup))
    }

    pub fn get(&self, of: &Scheduled) -> Option<&Firings> {
        match of {
            Scheduled::Job(group) => self.of_job(group),
            Scheduled::Backup(volume) => self.backups.get(volume).map(Arc::as_ref),
        }
    }

    pub fn set(&mut self, of: &Scheduled, firings: Option<Firings>) {
        match (of, firings.map(Arc::new)) {
            (Scheduled::Job(group), Some(firings)) => self.jobs.insert(group.clone(), firings),
            (Scheduled::Job(group), None) => self.jobs.remove(group),
            (Scheduled::Backup(volume), Some(firings)) => {
                self.backups.insert(volume.clone(), firings)
            }
            (Scheduled::Backup(volume), None) => self.backups.remove(volume),
        };
    }

    pub fn of_job(&self, group: &GroupId) -> Option<&Firings> {
        self.jobs.get(group).map(Arc::as_ref)
    }
}

impl ClusterShape {
    /// The schedule of a group, if it is a scheduled job.
    pub fn schedule(&self, group: &GroupId) -> Option<&JobSchedule> {
        self.settings(group)?.schedule.as_ref()
    }

    /// Everything that has a schedule: the jobs, and then the volumes.
    pub fn scheduled(&self) -> impl Iterator<Item = Scheduled> {
        let jobs = self.settings.declared.iter().filter(|(_, it)| it.schedule.is_some());
        let backups = self.run_settings().backups.keys().cloned().map(Scheduled::Backup);
        jobs.map(|(name, _)| Scheduled::Job(name.clone())).chain(backups)
    }

    /// The firings of a schedule that were set with [`Self::with_firings`].
    pub fn firings(&self, of: &Scheduled) -> Option<&Firings> {
        self.timetable.get(of)
    }

    /// The same content and generation with other firings for one schedule.
    #[must_use]
    pub fn with_firings(mut self, of: &Scheduled, firings: Option<Firings>) -> Self {
        self.timetable.set(of, firings);
        self
    }

    /// The same content and generation with the firings of `live`.
    ///
    /// Every shape that does not derive from the live one needs this before it becomes live.
    /// Otherwise runs are forgotten, or repeated.
    #[must_use]
    pub fn with_firings_of(mut self, live: &Self) -> Self {
        self.timetable = live.timetable.clone();
        self.volume_moves.clone_from(&live.volume_moves);
        self
    }

    /// The same content and generation, in which an operator has asked a scheduled job for a run.
    /// That replaces an open one.
    #[must_use]
    pub fn with_run_requested(self, group: &GroupId) -> Self {
        let mut firings = self.timetable.of_job(group).cloned().unwrap_or_default();
        // An edit has no time. The rule that begins the new run corrects this one.
        firings.end(RunEnd::new(Timestamp::ZERO, RunOutcome::Replaced, None));
        firings.begin(None);
        self.with_firings(&Scheduled::Job(group.clone()), Some(firings))
    }
}
