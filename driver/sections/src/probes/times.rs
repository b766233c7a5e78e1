//! Checks a probe's durations against each other and against the group's timeouts.

use std::ops::Range;

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    parse::{
        quantity,
        setting::{Setting, report_conflict},
    },
};
use reconciler_core::{desired::ProbeKind, time::Millis};

/// The group's timeouts within which a probe must pass.
pub(crate) struct Bounds {
    /// The time that a node may take to join.
    pub(crate) bootstrap: Setting,
    /// The time that an update may go without progress.
    pub(crate) progress: Setting,
}

/// The timing settings of one probe.
pub(crate) struct Times {
    /// The location of the probe.
    pub(crate) at: Range<usize>,
    pub(crate) initial_delay: Setting,
    pub(crate) interval: Setting,
    pub(crate) timeout: Setting,
    pub(crate) successes: u32,
}

impl Times {
    /// Reports conflicting settings, and a probe that could not pass before the group's timeout.
    pub(crate) fn check(&self, kind: ProbeKind, bounds: &Bounds, out: &mut Report) {
        // The default timeout may exceed the interval; only an explicit one is an error.
        if self.timeout.span.is_some() && self.timeout.value > self.interval.value {
            let message = "the probe's `timeout` is longer than its `interval`";
            report_conflict(&self.timeout, &self.interval, message, out);
        }
        match kind {
            ProbeKind::Startup => {
                let message = "the startup probe cannot pass within the `bootstrap` timeout";
                self.within(&bounds.bootstrap, message, out);
            }
            ProbeKind::Readiness | ProbeKind::Liveness => {
                let message = "the probe cannot pass within the update's `progress_deadline`";
                self.within(&bounds.progress, message, out);
            }
        }
    }

    /// Reports a liveness window that is too short to contain two probe failures.
    pub(crate) fn check_window(&self, window: &Setting, out: &mut Report) {
        if window.value < self.interval.value && window.value > Millis::ZERO {
            let message = "`liveness_window` is shorter than the probe's `interval`";
            report_conflict(&self.interval, window, message, out);
        }
    }

    /// Checks that the probe can pass within `bound`. The first try may come too early, so at least
    /// one interval is needed.
    fn within(&self, bound: &Setting, message: &str, out: &mut Report) {
        let intervals = u64::from(self.successes.saturating_sub(1).max(1));
        let probing = self.interval.value.get().saturating_mul(intervals);
        let least = Millis::new(self.initial_delay.value.get().saturating_add(probing));
        if least < bound.value || bound.value == Millis::ZERO {
            return;
        }
        let delay = self.initial_delay.value.get();
        let longer = if delay >= probing { &self.initial_delay } else { &self.interval };
        let span = longer.span.clone().unwrap_or_else(|| self.at.clone());
        let label = format!("the probe needs at least {}", quantity::show(least));
        let hint = format!(
            "{}; raise `{}` or lower `initial_delay` and `interval`",
            bound.label(),
            bound.key
        );
        let diagnostic = Diagnostic::new(span, message).label(label).hint(hint);
        out.push(match &bound.span {
            Some(span) => diagnostic.related(span.clone(), bound.label()),
            None => diagnostic,
        });
    }
}
