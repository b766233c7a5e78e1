//! Admits, launches and halts the nodes of a group with `together`, all at once.

use alloc::vec::Vec;

use super::{JobChange, JobDecision, JobFacts};
use crate::{
    cost::Gate,
    desired::RunNodeGroupSpec,
    id::LogicalNodeId,
    observed::{ClusterState, NodeRecord},
    reconcile::node::together::Unit,
};

pub(super) fn decide(
    observed: &ClusterState,
    wanted: &RunNodeGroupSpec,
    gate: Option<&mut Gate<'_>>,
) -> Vec<JobDecision> {
    let (unit, none) = (Unit::of(observed, wanted), JobFacts::default());
    let each = |change: JobChange,
                cause: Option<LogicalNodeId>,
                applies: &dyn Fn(&NodeRecord, &JobFacts) -> bool| {
        let found =
            unit.members().filter(|it| it.is_live() && applies(it, it.job().unwrap_or(&none)));
        let decide = |record| JobDecision {
            cause: cause.clone(),
            ..JobDecision::new(record, change.clone())
        };
        found.map(decide).collect::<Vec<_>>()
    };
    let has_failed = |record: &NodeRecord| record.is_stuck() && !record.is_retrying();
    if let Some(failed) = unit.members().find(|record| has_failed(record)) {
        let others = each(JobChange::Abandon, Some(failed.slot.clone()), &|record, job| {
            !has_failed(record)
                && (record.may_own() || job.admitted.is_some() || record.own_failures() > 0)
        });
        if !others.is_empty() || !failed.is_live() {
            return keeping_failures(observed, failed, others);
        }
        // It is held before its create, and its retry comes first.
        return each(JobChange::Admit(unit.roster()), None, &|it, job| {
            has_failed(it) && job.admitted.is_none()
        });
    }
    let (roster, broken) = (unit.roster(), unit.first_not(is_launched));
    let halted = each(JobChange::Halt, broken.clone(), &|_, job| {
        (broken.is_some() && job.launch.is_some())
            || job.admitted.as_ref().is_some_and(|it| *it != roster)
    });
    if broken.is_none() || !halted.is_empty() {
        return halted;
    }
    if let Some(stranded) = unit.members().find(|record| record.is_stranded()) {
        // The others would be billed for as long as they wait.
        let others = each(JobChange::Abandon, Some(stranded.slot.clone()), &|record, _| {
            record.may_own() && record.outputs().is_some() && !record.is_machine_stopped()
        });
        return keeping_failures(observed, stranded, others);
    }
    if unit.members().any(|record| record.shares_outputs() && record.has_unfetched_outputs()) {
        return Vec::new();
    }
    let admitted = each(JobChange::Admit(roster), None, &|_, job| job.admitted.is_none());
    if !admitted.is_empty() {
        return if unit.refusal(gate).is_none() { admitted } else { Vec::new() };
    }
    if unit.laggard().is_some() {
        // A node may have completed just before it could be stopped.
        return each(JobChange::Halt, None, &|record, _| record.is_completed());
    }
    let failures = unit.members().map(NodeRecord::own_failures).max().unwrap_or(0);
    each(JobChange::Launch(failures), None, &|_, _| true)
}

/// Abandoned nodes forget their failures, so that releasing one slot resumes the group. `heir`, the
/// node that they wait for, takes over their count.
fn keeping_failures(
    observed: &ClusterState,
    heir: &NodeRecord,
    mut abandoned: Vec<JobDecision>,
) -> Vec<JobDecision> {
    let records = abandoned.iter().filter_map(|decision| observed.record(&decision.slot));
    let failures = records.filter_map(|record| record.failed_attempts()).max().unwrap_or(0);
    if failures > heir.own_failures() {
        abandoned.push(JobDecision::new(heir, JobChange::Inherit(failures)));
    }
    abandoned
}

/// True if the node is about to start, runs or has completed, as part of the group's last start.
fn is_launched(record: &NodeRecord) -> bool {
    record.job().and_then(|job| job.launch).is_some_and(|session| {
        session == record.next_session
            || (session.next() == record.next_session && record.is_started())
    })
}
