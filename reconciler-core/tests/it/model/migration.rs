//! The model's rule for the commit of a migration.

use reconciler_core::{
    desired::{GroupKind, RunNodeGroupSpec},
    observed::NodeRecord,
    time::Millis,
};

use super::{
    group::{GroupView, count, is_behind, second, should_run, to_run},
    node::{has_ended_well, is_live, is_on_trial, is_open, may_run, serves},
};

impl GroupView<'_> {
    /// Whether the old nodes are gone and, if the update has not ended yet, the new ones are verified.
    pub(super) fn has_migrated(&self, spec: &RunNodeGroupSpec) -> bool {
        let is_new = |r: &NodeRecord| r.revision == spec.revision && second(r).is_none();
        self.records().all(is_new)
            && (self.state.rollout(self.name).is_none() || self.is_verified(spec))
    }

    fn is_verified(&self, spec: &RunNodeGroupSpec) -> bool {
        let is_job = spec.policy.kind == GroupKind::Job;
        let is_done = |r: &NodeRecord| {
            let is_as_asked = if should_run(spec, r) {
                serves(r) && has_ended_well(r) == is_job
            } else {
                is_live(r) && !may_run(r) && (is_job || !has_ended_well(r))
            };
            let is_calm = !is_open(r) && r.hold.is_none() && !is_behind(spec, r);
            r.slot.index < spec.count && is_as_asked && is_calm && !is_on_trial(r)
        };
        // An observation time is over only when the update ends.
        to_run(spec) > 0
            && spec.policy.update.observation == Millis::ZERO
            && self.hold().is_none()
            && self.strays().next().is_none()
            && self.records().all(is_done)
            && count(self.records(), is_done) == spec.count
    }
}
