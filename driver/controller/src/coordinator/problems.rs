//! Journals the beginning and the end of problems, together with their notifications.

use checkpoint::{model::event::Subject, store::Commit};
use reconciler_core::{
    desired::NotifyEvent,
    observed::conditions::ConditionFact,
    problem::{self, Change, Watch},
    run_record::RunFact,
    time::Timestamp,
};

use super::state::Controller;

impl Controller {
    pub fn fold_condition(&mut self, fact: ConditionFact) {
        self.cluster.fold_condition(fact);
    }

    /// Returns a commit if `watch` has anything to report.
    pub fn report_problems(&mut self, watch: &mut Watch, now: Timestamp) -> Option<Commit> {
        let reported = &self.cluster.run_record().problems;
        // The driver of a run that goes down does not stay for a grace period.
        let changes = if self.shape().origin().down {
            *watch = Watch::default();
            reported.iter().cloned().map(Change::Ended).collect()
        } else {
            watch.advance(&problem::present(&self.cluster, self.shape(), now), reported, now)
        };
        if changes.is_empty() {
            return None;
        }
        let mut reported = reported.clone();
        let mut commit = Commit { at: now, ..Commit::default() };
        for change in changes {
            change.apply_to(&mut reported);
            let (event, text) = match &change {
                Change::Began(problem) => (NotifyEvent::Problem, problem.to_string()),
                Change::Ended(problem) => {
                    (NotifyEvent::Resolved, format!("resolved: {}", problem.headline()))
                }
            };
            self.recorder.record(Subject::Run, "problem", &text, now, &mut commit);
            self.recorder.notifications.add_problem(event, change.problem(), now);
        }
        self.cluster.fold_run_record(RunFact::Problems(reported));
        Some(commit)
    }
}
