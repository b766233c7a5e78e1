//! The facts about a run that arrive apart from its snapshots: its report, its releases,
//! and the workloads of the nodes on screen.

use std::{collections::BTreeMap, mem::take, path::Path};

use driver_protocol::{
    DomainView, NodeView, ResourceView, RunState,
    history::{HistoryEntry, PendingEdits},
    status::{JobView, MachineState, Report, ScheduleView},
};
use reconciler_core::{
    id::{Generation, GroupId, LogicalNodeId},
    job::Fetched,
    time::Timestamp,
    tree::CollectTree as _,
};
use serde::{Deserialize, Serialize};

use super::{Model, external::Brief, popup::Popup};

/// The rows above the screen whose workloads are read too, so that scrolling shows no gaps.
const ROWS_ABOVE: usize = 8;
/// The most workloads that are read at once.
const WORKLOADS_MAX: usize = 300;

/// A new value, which replaces the last one of its kind.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Fact {
    /// Oldest first.
    Releases(Vec<HistoryEntry>),
    Report(Box<Report>),
    /// Earlier recordings have this and the next two in place of a report.
    Schedules(Vec<ScheduleView>),
    Domains(Vec<DomainView>),
    Jobs(Vec<JobView>),
    Edits(PendingEdits),
    /// The other optional features.
    Features(Vec<Brief>),
    Workloads {
        nodes: BTreeMap<LogicalNodeId, Workload>,
        /// The groups with `together`.
        ranked: Vec<GroupId>,
    },
    /// A confirmed plan has started a driver, which exits with the console.
    OwnDriver,
}

/// The release and the process of one attempt.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Workload {
    pub attempt: u64,
    pub release: Option<u64>,
    pub pid: Option<u32>,
}

/// The part of a snapshot that facts depend on. They are read again when it changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Interest {
    pub phase: (Generation, RunState),
    /// The nodes on screen, each with the start of its stage.
    pub nodes: Vec<(LogicalNodeId, Timestamp)>,
}

/// The sums over the nodes of a job.
#[derive(Clone, Debug, Default)]
pub struct JobTotals {
    /// The folder that has a folder of outputs for each node.
    pub folder: Option<String>,
    /// Has the time of the latest fetch.
    pub fetched: Option<Fetched>,
    /// The number of machines that are billed although their job has ended.
    pub idle: usize,
    /// The first node that has a problem, with that problem.
    pub problem: Option<(LogicalNodeId, String)>,
}

impl JobTotals {
    fn add(&mut self, job: &JobView) {
        let folder = || Some(Path::new(job.outputs.as_ref()?).parent()?.display().to_string());
        self.folder = self.folder.take().or_else(folder);
        self.problem =
            self.problem.take().or_else(|| Some((job.slot.clone(), job.problem.clone()?)));
        self.idle += usize::from(job.machine == Some(MachineState::Idle));
        self.fetched = self.fetched.into_iter().chain(job.fetched).reduce(|sum, more| Fetched {
            at: sum.at.max(more.at),
            files: sum.files.saturating_add(more.files),
            bytes: sum.bytes.saturating_add(more.bytes),
        });
    }
}

#[derive(Clone, Debug, Default)]
pub struct Facts {
    /// Newest first.
    pub releases: Vec<HistoryEntry>,
    pub schedules: Vec<ScheduleView>,
    /// Its schedules and jobs are moved to the fields for those.
    pub report: Report,
    pub edits: PendingEdits,
    pub features: Vec<Brief>,
    pub jobs: BTreeMap<LogicalNodeId, JobView>,
    pub totals: BTreeMap<GroupId, JobTotals>,
    pub ranked: Vec<GroupId>,
    workloads: BTreeMap<LogicalNodeId, Workload>,
}

impl Facts {
    /// The node's workload. It is empty until that of the node's present attempt has been read.
    pub fn workload(&self, node: &NodeView) -> Workload {
        let known = self.workloads.get(&node.slot).filter(|known| known.attempt == node.attempt);
        known.copied().unwrap_or_default()
    }

    pub fn rank(&self, slot: &LogicalNodeId) -> Option<u32> {
        self.ranked.contains(&slot.group).then_some(slot.index)
    }

    /// True for a group that has ranks, outputs or rented machines.
    pub fn is_job(&self, group: &GroupId) -> bool {
        self.totals.contains_key(group) || self.ranked.contains(group)
    }

    fn set_jobs(&mut self, jobs: Vec<JobView>) {
        self.totals.clear();
        for job in &jobs {
            self.totals.entry(job.slot.group.clone()).or_default().add(job);
        }
        self.jobs = jobs.into_iter().map(|job| (job.slot.clone(), job)).collect_tree();
    }
}

impl Model {
    /// Displays `fact`.
    #[doc(hidden)]
    pub fn show_fact(&mut self, fact: Fact) {
        let facts = &mut self.facts;
        match fact {
            Fact::Releases(releases) => facts.releases = releases.into_iter().rev().collect(),
            Fact::Schedules(schedules) => facts.schedules = schedules,
            Fact::Edits(edits) => facts.edits = edits,
            // They do not name their services.
            Fact::Domains(_) => {}
            Fact::Report(mut report) => {
                facts.schedules = take(&mut report.features.schedules);
                facts.set_jobs(take(&mut report.features.jobs));
                facts.report = *report;
            }
            Fact::Features(features) => facts.features = features,
            Fact::Workloads { nodes, ranked } => (facts.workloads, facts.ranked) = (nodes, ranked),
            Fact::Jobs(jobs) => facts.set_jobs(jobs),
            Fact::OwnDriver => self.options.embedded = true,
        }
        self.dirty = true;
        self.list_problems();
        self.sync_cursors();
    }

    /// True if the run has no driver.
    #[doc(hidden)]
    pub fn is_unsupervised(&self) -> bool {
        self.live.as_ref().is_some_and(|view| view.state == RunState::Unattended)
    }

    /// True if the run has or wants a node. It has none before the first `up` and after `down`.
    #[doc(hidden)]
    pub fn has_nodes(&self) -> bool {
        self.live.as_ref().is_some_and(|view| view.want > 0 || !view.nodes.is_empty())
    }

    /// `None` unless the screen shows the present.
    #[doc(hidden)]
    pub fn interest(&self) -> Option<Interest> {
        let is_live = self.is_connected() && !self.paused;
        let view = self.shown.as_deref().filter(|_| is_live)?;
        let count = (usize::from(self.screen.height) + ROWS_ABOVE).min(WORKLOADS_MAX);
        let listed = self.rows.nodes(view, self.fleet.top().saturating_sub(ROWS_ABOVE), count);
        let opened =
            if let Some(Popup::Detail { slot, .. }) = &self.popup { self.node(slot) } else { None };
        let nodes = listed.chain(opened).map(|node| (node.slot.clone(), node.since)).collect();
        Some(Interest { phase: (view.generation, view.state), nodes })
    }

    /// The volumes, networks and services, as `status` has them once a report has arrived.
    #[doc(hidden)]
    pub fn reported_resources(&self) -> &[ResourceView] {
        let reported = &self.facts.report.resources;
        if reported.is_empty() { &self.resources } else { reported }
    }
}
