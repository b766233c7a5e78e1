//! Relates the records of scheduled jobs to their runs.

use crate::{
    desired::{ClusterShape, Firings, Scheduled},
    id::GroupId,
    observed::{ClusterState, NodeRecord},
};
use alloc::vec::Vec;

impl ClusterState {
    /// True for a scheduled job that only follows its schedule. It counts as converged, whether or
    /// not it is running.
    ///
    /// False while nodes are stopped or removed for an edit, and if an operator is needed.
    pub fn is_on_schedule(&self, desired: &ClusterShape, group: &GroupId) -> bool {
        let wanted = desired.schedule(group).and_then(|_| desired.group(group));
        let Some(wanted) = wanted.filter(|wanted| wanted.count > 0) else { return false };
        let runs =
            1..=self.firings(desired, &Scheduled::Job(group.clone())).map_or(0, Firings::latest);
        let belongs = |record: &NodeRecord| {
            let index = record.slot.index;
            let is_of_run = runs.contains(&record.round) && !wanted.power.is_off(index);
            index < wanted.count
                && (record.is_destroyed() || is_of_run)
                && record.hold.as_deref() == record.failure_hold()
        };
        self.group(group).is_none_or(|seen| {
            seen.hold().is_none() && seen.strays() == 0 && seen.records().all(|it| belongs(it))
        })
    }

    /// True for a scheduled job that has no node at the moment.
    pub fn is_between_runs(&self, desired: &ClusterShape, group: &GroupId) -> bool {
        let mut records = self.group(group).into_iter().flat_map(|seen| seen.records());
        self.is_on_schedule(desired, group)
            && records.all(|record| record.is_destroyed() && record.second.is_none())
    }

    /// Drops the records of the scheduled jobs whose runs go on unaffected from `base` to `target`.
    ///
    /// Call it on the state that a plan is made from. A run then neither appears in the plan of an
    /// unrelated change, nor makes that stale.
    pub fn leave_out_runs(&mut self, base: &ClusterShape, target: &ClusterShape) {
        for job in target.scheduled() {
            let Scheduled::Job(name) = &job else { continue };
            if self.firings(base, &job) == self.firings(target, &job)
                && self.is_on_schedule(base, name)
                && self.is_on_schedule(target, name)
            {
                let records = self.group(name).into_iter().flat_map(|seen| seen.records());
                let slots: Vec<_> = records.map(|record| record.slot.clone()).collect();
                for slot in &slots {
                    self.remove(slot);
                }
            }
        }
    }
}
