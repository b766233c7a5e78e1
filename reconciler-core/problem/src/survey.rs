//! Collects the problems that a run has at one moment.

use alloc::{string::ToString, vec::Vec};

use super::{Problem, ProblemKind};
use crate::{
    desired::ClusterShape, id::GroupId, observed::ClusterState, redact::Redacted, time::Timestamp,
};

/// The problems of a run at `now`. A run that is down gets no new one.
pub fn present(observed: &ClusterState, desired: &ClusterShape, now: Timestamp) -> Vec<Problem> {
    let mut survey = Survey { observed, desired, now, found: Vec::new() };
    if desired.origin().down || desired.is_blank() {
        survey.keep_hosts_with_nodes();
        return survey.found;
    }
    survey.add_machines();
    survey.add_returns();
    survey.add_reverted_volumes();
    survey.add_supports();
    survey.add_services();
    survey.add_crashes();
    survey.add_failing_releases();
    survey.add_exposures();
    survey.add_schedules();
    survey.add_data_tasks();
    survey.add_outputs();
    survey.add_idle_machines();
    survey.found.sort_by_key(|problem| problem.kind);
    survey.found
}

pub(super) struct Survey<'a> {
    pub(super) observed: &'a ClusterState,
    pub(super) desired: &'a ClusterShape,
    pub(super) now: Timestamp,
    found: Vec<Problem>,
}

impl<'a> Survey<'a> {
    pub(super) fn add(
        &mut self,
        kind: ProblemKind,
        subject: &str,
        group: Option<&GroupId>,
        message: &str,
    ) {
        self.push(Problem {
            kind,
            subject: subject.to_string(),
            group: group.cloned(),
            message: Redacted::new(message),
            failing_revision: None,
        });
    }

    /// Two providers may have the same host.
    pub(super) fn push(&mut self, problem: Problem) {
        if !self.found.iter().any(|known| known.is_same(&problem)) {
            self.found.push(problem);
        }
    }

    pub(super) fn reported(&self, kind: ProblemKind, subject: &str) -> Option<&'a Problem> {
        self.observed
            .run_record()
            .problems
            .iter()
            .find(|problem| problem.kind == kind && problem.subject == subject)
    }

    /// Keeps a reported problem of which it is not known that it has ended.
    pub(super) fn keep(&mut self, kind: ProblemKind, subject: &str) {
        if let Some(problem) = self.reported(kind, subject) {
            self.push(problem.clone());
        }
    }
}
