//! Passes readings of the load to the core, and journals the counts that it decides.

use std::sync::Arc;

use checkpoint::{model::event::Subject, store::Commit};
use reconciler_core::{
    id::GroupId,
    observed::LoadReading,
    placement::remember_data,
    run::{RunDecision, RunRule},
    time::Timestamp,
};

use super::state::Controller;
use crate::worklist::mark_changed;

const EVENT: &str = "autoscale";

impl Controller {
    /// Folds a reading, and returns true if it differs from the last one.
    pub fn fold_load(&mut self, group: &GroupId, reading: &LoadReading, now: Timestamp) -> bool {
        self.cluster.fold_load(self.desired.shape(), group, reading.clone(), now).as_ref()
            != Some(reading)
    }

    /// Returns a commit which reports that the readings of `group` have begun or ceased to fail.
    pub fn record_reading(
        &mut self,
        group: GroupId,
        reading: &LoadReading,
        now: Timestamp,
    ) -> Commit {
        let text = match &reading.gap {
            Some(why) => format!("the reading is missing: {why}"),
            None => "the load can be read again".to_owned(),
        };
        self.record_alone(Subject::Group(group), EVENT, &text, now)
    }

    /// Makes the next decision live, if there is one. The following pass opens a repair for it.
    pub fn autoscale(&mut self, now: Timestamp) -> Option<Commit> {
        let scaling = self.follow(RunRule::Autoscale, now).into_iter().find_map(|decision| {
            let RunDecision::Scale(scaling) = decision else { return None };
            // A group accepts no edit while its rollback is verified.
            (!self.operations.is_rolling_back(&scaling.group)).then_some(scaling)
        })?;
        let (old, mut commit) = (Arc::clone(self.shape()), Commit { at: now, ..Commit::default() });
        let next = remember_data(old.scaled(&scaling), &old, &self.cluster);
        let text = format!("{scaling} (change {})", next.generation);
        self.recorder.record(Subject::Group(scaling.group), EVENT, &text, now, &mut commit);
        self.desired.set_aside(next, &mut commit);
        self.schedule_resources(false, now);
        mark_changed(&mut self.cluster, self.desired.shape(), &old);
        Some(commit)
    }
}
