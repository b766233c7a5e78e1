//! Tells whether new nodes fail more requests than old ones, or chance explains the difference.
//!
//! Totals would blame an outage on whichever revision had more of the traffic at the time. So the two are
//! compared within each sample, and only the differences are added up. This is the
//! Cochran-Mantel-Haenszel test.
//!
//! For example, with `max_errors = "5%"`, a new node that fails 11 of 11 requests while an old one fails
//! none of 11 is worse. After 2 of 2 it is only suspect, and is watched for longer.
#![allow(missing_docs, reason = "internal")]

use serde::{Deserialize, Serialize};

use crate::{
    desired::Percent,
    observed::answers::{Period, Tally},
};

/// Fewer extra errors decide nothing.
pub(super) const ERRORS_MIN: u32 = 10;
/// The squared number of standard deviations that a difference must reach. Chance gives that in one of
/// 250,000 comparisons. It is that high because an update is compared again and again, and visitors can
/// choose when to stop.
const SIGNIFICANCE: f64 = 20.0;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ErrorVerdict {
    /// The new nodes are within the limit, or have had no requests.
    #[default]
    Fine,
    /// They are above it, but that may be chance.
    Suspect,
    Worse,
}

/// The sums of the test.
#[derive(Default)]
pub(super) struct Evidence {
    pub(super) new: Tally,
    pub(super) old: Tally,
    /// The errors that new nodes would not have had at the rates of the old ones.
    extra: f64,
    /// Their errors beyond their share of all errors.
    excess: f64,
    variance: f64,
}

impl Evidence {
    pub(super) fn of(periods: impl IntoIterator<Item = Period>) -> Self {
        let mut evidence = Self::default();
        for period in periods {
            evidence.add(period);
        }
        evidence
    }

    fn add(&mut self, Period { new, old }: Period) {
        self.new = self.new.and(new);
        self.old = self.old.and(old);
        if new.requests == 0 || old.requests == 0 {
            return;
        }

        let requests = f64::from(new.and(old).requests);
        let errors = f64::from(new.and(old).errors);
        let new_share = f64::from(new.requests) / requests;
        let excess = f64::from(new.errors) - errors * new_share;
        self.excess += excess;
        self.extra += excess / (1.0 - new_share);
        self.variance +=
            new_share * (1.0 - new_share) * errors * (requests - errors) / (requests - 1.0);
    }

    pub(super) fn verdict(&self, limit: Percent) -> ErrorVerdict {
        // The margins keep rounding from deciding an exact match.
        if self.extra <= f64::from(self.new.requests) * limit.fraction() + 1e-6 {
            return ErrorVerdict::Fine;
        }

        let is_clear = self.extra + 0.5 >= f64::from(ERRORS_MIN)
            && self.excess * self.excess + 1e-6 >= SIGNIFICANCE * self.variance;
        if is_clear { ErrorVerdict::Worse } else { ErrorVerdict::Suspect }
    }
}
