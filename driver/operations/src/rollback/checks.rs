//! The checks that end a rollback: one inspection and every declared probe, on each restored node.

use std::collections::BTreeMap;

use reconciler_core::{
    desired::{Probe, ProbeKind},
    effect::{Inspection, WorkloadState},
    id::{AttemptId, LogicalNodeId},
    limits,
    observed::{NodeRecord, ProbeAnswer, ProbeVerdict},
    time::{Millis, Timestamp},
};

/// The delay before a check that gave no answer is repeated. It grows with each try.
const RETRY_DELAY: Millis = Millis::from_secs(1);

/// One check of one restored node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Check {
    pub slot: LogicalNodeId,
    pub attempt: AttemptId,
    /// The probe to run, or `None` for the inspection.
    pub probe: Option<ProbeKind>,
}

/// The progress of a check that has not passed yet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// When to run it. `None` while it runs, or if the regular probe schedule runs it next.
    due: Option<Timestamp>,
    failures: u32,
    /// The last failure.
    error: Option<String>,
    /// True once it has failed as often as it may.
    exhausted: bool,
}

impl Progress {
    fn fail(&mut self, error: String, limit: u32) {
        self.failures = self.failures.saturating_add(1);
        self.exhausted |= self.failures >= limit;
        self.error = Some(error);
    }

    fn retry_later(&mut self, now: Timestamp) {
        let delay = Millis::new(RETRY_DELAY.get().saturating_mul(self.failures.into()));
        self.due = Some(now.after(delay.min(limits::BACKOFF_CAP)));
    }
}

/// How far the verification of a rollback has come.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Health {
    /// The group is not restored yet.
    #[default]
    Unchecked,
    /// These checks have yet to pass.
    Checking(BTreeMap<Check, Progress>),
    /// Every check passed, and that is journaled.
    Verified,
}

impl Health {
    /// Schedules every check of the given nodes.
    pub(crate) fn of<'a>(nodes: impl Iterator<Item = &'a NodeRecord>, now: Timestamp) -> Self {
        let mut checks = BTreeMap::new();
        for node in nodes {
            let kinds = ProbeKind::ALL.into_iter();
            let probes = kinds.filter(|kind| node.has_probe(*kind));
            for probe in probes.map(Some).chain([None]) {
                // A probe that has no verdict yet may still be in its initial delay.
                let waits = probe.is_some_and(|kind| {
                    kind != ProbeKind::Startup && node.verdict(kind) == ProbeVerdict::Unproven
                });
                let check = Check { slot: node.slot.clone(), attempt: node.attempt, probe };
                checks.insert(
                    check,
                    Progress { due: (!waits).then_some(now), ..Progress::default() },
                );
            }
        }
        Self::Checking(checks)
    }

    fn open(&self) -> impl Iterator<Item = (&Check, &Progress)> {
        let checks = if let Self::Checking(checks) = self { Some(checks) } else { None };
        checks.into_iter().flatten()
    }

    fn open_mut(&mut self) -> Option<&mut BTreeMap<Check, Progress>> {
        if let Self::Checking(checks) = self { Some(checks) } else { None }
    }

    /// True if the checks were run and all of them passed.
    pub(crate) fn has_passed(&self) -> bool {
        matches!(self, Self::Checking(checks) if checks.is_empty())
    }

    /// When the next check is due.
    pub(crate) fn next_due(&self) -> Option<Timestamp> {
        self.open().filter_map(|(_, progress)| progress.due).min()
    }

    /// Takes the checks that are due.
    pub(crate) fn take_due(&mut self, now: Timestamp) -> impl Iterator<Item = Check> {
        let checks = self.open_mut().into_iter().flatten();
        checks.filter_map(move |(check, progress)| {
            progress.due.take_if(|at| *at <= now).map(|_| check.clone())
        })
    }

    /// The failed checks with their errors. If the group has `degraded` meanwhile, one failure is
    /// enough.
    pub(crate) fn failures(&self, degraded: bool) -> impl Iterator<Item = (&LogicalNodeId, &str)> {
        let failed = self.open().filter(move |(_, progress)| progress.exhausted || degraded);
        failed.filter_map(|(check, progress)| Some((&check.slot, progress.error.as_deref()?)))
    }

    /// Gives every open check all its tries again.
    pub(crate) fn retry(&mut self, now: Timestamp) {
        for progress in self.open_mut().into_iter().flat_map(BTreeMap::values_mut) {
            *progress = Progress { due: Some(now), ..Progress::default() };
        }
    }

    /// Records an inspection. Returns true if a check was waiting for it.
    ///
    /// `is_reported` is false if the provider has never reported the state of a workload. The lease
    /// is then the only evidence there is.
    pub(crate) fn inspected(
        &mut self,
        check: &Check,
        inspection: &Inspection,
        is_reported: bool,
        now: Timestamp,
    ) -> bool {
        let Some(checks) = self.open_mut() else { return false };
        let Some(progress) = checks.get_mut(check) else { return false };
        match inspection {
            Inspection::Present { workload: WorkloadState::Unknown, .. } if is_reported => {
                let error = "its provider cannot tell whether it is running".to_owned();
                progress.fail(error, limits::EFFECT_TRIES_MAX);
            }
            Inspection::Present {
                workload: WorkloadState::Running { .. } | WorkloadState::Unknown,
                ..
            } => return checks.remove(check).is_some(),
            Inspection::Present { .. } | Inspection::Absent => {
                progress.fail("it is not running".to_owned(), 1);
            }
            Inspection::Unknown { why } => {
                progress.fail(format!("it cannot be inspected: {why}"), limits::EFFECT_TRIES_MAX);
            }
        }
        progress.retry_later(now);
        true
    }

    /// Records the result of a probe. Returns true if a check was waiting for it.
    pub(crate) fn probed(
        &mut self,
        check: &Check,
        probe: &Probe,
        answer: &ProbeAnswer,
        now: Timestamp,
    ) -> bool {
        let Some(checks) = self.open_mut() else { return false };
        let Some((progress, kind)) = checks.get_mut(check).zip(check.probe) else { return false };
        let name = kind.as_str();
        match answer {
            ProbeAnswer::Passed => return checks.remove(check).is_some(),
            ProbeAnswer::Failed(why) => {
                progress.fail(format!("its {name} probe failed: {why}"), probe.failures);
                // The regular schedule repeats liveness and readiness probes, but not startup
                // probes.
                progress.due = (kind == ProbeKind::Startup).then(|| now.after(probe.interval));
            }
            ProbeAnswer::Unknown(why) => {
                let error = format!("its {name} probe could not be run: {why}");
                progress.fail(error, limits::EFFECT_TRIES_MAX);
                progress.retry_later(now);
            }
        }
        true
    }
}
