//! Has the controller report the run's problems.

use std::time::Duration;

use reconciler_core::problem::Watch;
use tokio::time::Instant;

use crate::context::Context;

/// The least time between two surveys, unless something asks for one.
const PERIOD: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(crate) struct Problems {
    watch: Watch,
    surveyed_at: Option<Instant>,
}

impl Problems {
    /// Returns true if a problem has begun or ended.
    pub(crate) fn poll(&mut self, cx: &mut Context, is_paused: bool) -> bool {
        let is_asked =
            std::mem::take(&mut cx.work.has_new_condition) || cx.controller.shape().origin().down;
        if !is_asked && self.surveyed_at.is_some_and(|at| at.elapsed() < PERIOD) {
            return false;
        }
        self.surveyed_at = Some(Instant::now());
        if !is_paused {
            for feature in cx.features.all().iter() {
                feature.before_survey(cx);
            }
        }
        let Some(commit) = cx.controller.report_problems(&mut self.watch, cx.now()) else {
            return false;
        };
        if is_paused {
            for feature in cx.features.all().iter() {
                feature.report_while_paused(cx);
            }
        }
        cx.submit(commit);
        true
    }

    pub(crate) fn next_at(&self) -> Option<Instant> {
        self.watch.is_waiting().then(|| Instant::now() + PERIOD)
    }
}
