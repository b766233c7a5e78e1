//! Reads the firings and results of a run, and converts them to and from the form that a shape carries.
//!
//! Earlier releases stored them with the shape, and the released API passes firings in it. The shape's
//! then count in place of the record's. The target of a plan uses that to request a run of a job.

use alloc::{boxed::Box, collections::BTreeSet};

use super::ClusterState;
use crate::{
    desired::{
        ClusterShape, Firings, Scheduled, ScheduledRun,
        settings::releases::{Outcome, Release},
    },
    id::GroupId,
    run_record::{RunFact, RunRecord},
};

#[doc(hidden)]
impl ClusterState {
    /// The firings of a schedule, once a driver has seen it.
    pub fn firings<'a>(&'a self, desired: &'a ClusterShape, of: &Scheduled) -> Option<&'a Firings> {
        desired.firings(of).or_else(|| self.run_record().timetable.get(of))
    }

    /// Everything that has firings, whether or not it still has a schedule.
    pub fn fired(&self, desired: &ClusterShape) -> BTreeSet<Scheduled> {
        desired.timetable.subjects().chain(self.run_record().timetable.subjects()).collect()
    }

    /// The open run of a scheduled job, if slot `index` takes part in it.
    pub fn open_run<'a>(
        &'a self,
        desired: &'a ClusterShape,
        group: &GroupId,
        index: u32,
    ) -> Option<&'a ScheduledRun> {
        desired.group(group).filter(|spec| index < spec.count && !spec.power.is_off(index))?;
        self.firings(desired, &Scheduled::Job(group.clone()))?.open()
    }

    /// The result of `release`, once it is final.
    pub fn result_of(&self, release: &Release) -> Option<Outcome> {
        self.run_record().results.get(&release.number).copied()
    }

    /// Takes the history that `shape` carries into the record. Returns the shape without it, if it has any.
    pub fn take_history(&mut self, shape: &ClusterShape) -> Option<ClusterShape> {
        if shape.timetable.subjects().next().is_none()
            && shape.reported.is_empty()
            && shape.volume_moves.failed.is_empty()
            && shape.origin().releases.carried_results.is_empty()
        {
            return None;
        }
        let mut origin = shape.origin().clone();
        let mut results = self.run_record().results.clone();
        for (number, result) in core::mem::take(&mut origin.releases.carried_results) {
            // Version 0.1.4 has left a result as it was when the release was rolled back later.
            let known = results.entry(number).or_insert(result);
            if *known == Outcome::Deployed || result == Outcome::RolledBack {
                *known = result.max(*known);
            }
        }
        self.fold_run_record(RunFact::Results(results));
        let mut plain = shape.with_origin(origin);
        for of in shape.timetable.subjects() {
            plain.timetable.set(&of, None);
            let firings = shape.firings(&of).cloned().map(Box::new);
            self.fold_run_record(RunFact::Firings(of, firings));
        }
        for (volume, why) in core::mem::take(&mut plain.volume_moves.failed) {
            self.fold_run_record(RunFact::MoveFailure(volume, Some(why)));
        }
        if !plain.reported.is_empty() {
            self.fold_run_record(RunFact::Problems(core::mem::take(&mut plain.reported)));
        }
        Some(plain)
    }
}

impl RunRecord {
    /// `shape` with this history, for a store or a reader that knows no record.
    pub fn carried_by(&self, shape: &ClusterShape) -> ClusterShape {
        let mut origin = shape.origin().clone();
        origin.releases.carried_results = self.results.clone().into_iter().collect();
        let mut carrier = shape.with_origin(origin);
        carrier.timetable.clone_from(&self.timetable);
        carrier.volume_moves.failed.clone_from(&self.failed_moves);
        carrier.reported.clone_from(&self.problems);
        carrier
    }
}
