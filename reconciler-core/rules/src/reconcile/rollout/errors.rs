//! Judges an update by the answers that its nodes give to real requests.
//!
//! An outage of a database fails requests of both revisions. Totals would blame it on whichever had
//! more traffic at the time, so the two are compared within each period in which the same nodes
//! served, and only the differences are added up. This is the Cochran-Mantel-Haenszel test.
//!
//! For example, with `max_errors = "5%"`, a new node that fails 7 of 7 requests while an old one fails
//! none of 7 is worse. After 2 of 2 it is only suspect, and is watched for longer.
#![allow(missing_docs, reason = "internal")]

use alloc::{collections::BTreeMap, string::String, vec::Vec};
use core::{cmp::Reverse, fmt};

use serde::{Deserialize, Serialize};

use crate::{
    desired::{ClusterShape, Percent, RunNodeGroupSpec},
    id::GroupId,
    observed::{
        ClusterState,
        answers::{Answers, Period, Reading, Tally, Update},
        gateways::Health,
    },
    time::{Millis, Timestamp},
};

/// The limit above which `up` warns if the group has no `max_errors`.
const WARN_ABOVE: Percent = Percent::from_hundredths(500);
/// Fewer errors decide nothing.
const ERRORS_MIN: u32 = 5;
/// The squared number of standard deviations that a difference must reach. Chance gives that in
/// about one of 4,000 comparisons.
const SIGNIFICANCE: f64 = 12.0;
/// How much longer than `observation` a node is watched while it is suspect, or counts are missing.
const EXTENSION_MAX: Millis = Millis::from_secs(30);
/// An overlap with fewer requests to new nodes does not rule out a warning.
const THIN_OVERLAP: u32 = 20;
const PATHS_SHOWN: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ErrorVerdict {
    /// The new nodes are within the limit, or have had no requests.
    Fine,
    /// They are above it, but that may be chance.
    Suspect,
    Worse,
}

/// The errors of a group's new nodes beside those of its old ones.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErrorComparison {
    pub group: GroupId,
    pub new: Tally,
    pub old: Tally,
    pub verdict: ErrorVerdict,
    /// `None` if errors do not fail this update.
    pub max_errors: Option<Percent>,
    /// The paths that new nodes failed most often, with the number of times.
    pub failing_paths: Vec<(String, u32)>,
}

/// The sums of the test.
#[derive(Default)]
struct Evidence {
    new: Tally,
    old: Tally,
    /// The errors of new nodes beyond their share of all errors.
    excess: f64,
    /// The excess that a difference of 100 percentage points would give.
    weight: f64,
    variance: f64,
}

impl Evidence {
    fn add(&mut self, period: Period) {
        if period.new.requests == 0 || period.old.requests == 0 {
            return;
        }
        self.new = self.new.and(period.new);
        self.old = self.old.and(period.old);
        let requests = f64::from(period.total().requests);
        let errors = f64::from(period.total().errors);
        let new_share = f64::from(period.new.requests) / requests;
        self.excess += f64::from(period.new.errors) - errors * new_share;
        self.weight += f64::from(period.old.requests) * new_share;
        self.variance +=
            new_share * (1.0 - new_share) * errors * (requests - errors) / (requests - 1.0);
    }

    /// Compares nodes that never served together, as a single node without surge.
    fn add_in_sequence(&mut self, answers: &Answers) {
        if !answers.baseline.ends_badly() {
            let new = answers.periods.iter().map(|period| period.new);
            let new = new.fold(Tally::default(), Tally::and);
            self.add(Period { new, old: answers.baseline.tally() });
        }
    }

    fn verdict(&self, limit: Percent) -> ErrorVerdict {
        // The margin keeps rounding from putting an exact match above the limit.
        if self.excess <= self.weight * limit.fraction() + 1e-6 {
            ErrorVerdict::Fine
        } else if self.new.errors >= ERRORS_MIN
            && self.excess * self.excess >= SIGNIFICANCE * self.variance
        {
            ErrorVerdict::Worse
        } else {
            ErrorVerdict::Suspect
        }
    }
}

impl ErrorComparison {
    pub fn new<'a>(
        group: &GroupId,
        answers: impl Iterator<Item = &'a Answers> + Clone,
        max_errors: Option<Percent>,
    ) -> Self {
        let has_overlapped = answers.clone().any(|service| service.has_overlapped);
        let mut side_by_side = Evidence::default();
        let mut in_sequence = Evidence::default();
        let mut paths: BTreeMap<&String, u32> = BTreeMap::new();
        for service in answers {
            service.periods.iter().for_each(|period| side_by_side.add(*period));
            in_sequence.add_in_sequence(service);
            for (path, errors) in &service.failing_paths {
                let sum = paths.entry(path).or_default();
                *sum = sum.saturating_add(*errors);
            }
        }
        // Without `max_errors` an update does not wait for requests, and a warning needs less proof.
        let warns = max_errors.is_none()
            && side_by_side.new.requests < THIN_OVERLAP
            && in_sequence.verdict(WARN_ABOVE) == ErrorVerdict::Worse;
        let evidence = if has_overlapped && !warns { side_by_side } else { in_sequence };
        let mut paths: Vec<_> = paths.into_iter().collect();
        paths.sort_by_key(|(_, errors)| Reverse(*errors));
        paths.truncate(PATHS_SHOWN);
        Self {
            group: group.clone(),
            new: evidence.new,
            old: evidence.old,
            verdict: evidence.verdict(max_errors.unwrap_or(WARN_ABOVE)),
            max_errors,
            failing_paths: paths.into_iter().map(|(path, errors)| (path.clone(), errors)).collect(),
        }
    }

    /// The comparison for the update of `group` to its desired revision, if gateways have counted any.
    /// It outlasts that update.
    pub fn of(observed: &ClusterState, desired: &ClusterShape, group: &GroupId) -> Option<Self> {
        let target = desired.group(group)?.revision;
        let open = observed.update_of(group);
        let readings = observed.gateways().readings(group).filter(move |(_, reading)| {
            reading.update.target == target && open.is_none_or(|open| open == reading.update)
        });
        readings.clone().next()?;
        let answers = readings.flat_map(|(_, reading)| &reading.services);
        Some(Self::new(group, answers, max_errors(desired, group)))
    }
}

impl fmt::Display for ErrorComparison {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.new.requests == 0 {
            return f.write_str("no requests to compare new and old nodes yet");
        }
        let rate = |tally: Tally| f64::from(tally.errors) * 100.0 / f64::from(tally.requests);
        let Self { new, old, .. } = *self;
        write!(f, "new nodes failed {} of {} requests", new.errors, new.requests)?;
        write!(f, " ({:.1}%), old nodes {} of {}", rate(new), old.errors, old.requests)?;
        write!(f, " ({:.1}%)", rate(old))?;
        if let Some(limit) = self.max_errors {
            write!(f, ", and max_errors is {limit}")?;
        }
        let mut separator = "; failing paths: ";
        for (path, _) in &self.failing_paths {
            write!(f, "{separator}{path}")?;
            separator = ", ";
        }
        Ok(())
    }
}

/// A person who goes back to an earlier release is not overruled.
fn max_errors(desired: &ClusterShape, group: &GroupId) -> Option<Percent> {
    let limit = desired.settings(group)?.max_errors?;
    desired.origin().releases.rolled_back_from(group).is_none().then_some(limit)
}

/// The effect of the errors on an update in one pass.
#[derive(Clone, Copy, Debug)]
pub(super) enum Judgement {
    Fail,
    /// The observation of a new node has to end by this time, in place of now.
    ClearedUntil(Timestamp),
}

impl Judgement {
    /// `None` unless errors can fail the open update of `wanted`.
    pub(super) fn of(
        observed: &ClusterState,
        desired: &ClusterShape,
        wanted: &RunNodeGroupSpec,
        now: Timestamp,
    ) -> Option<Self> {
        let group = &wanted.group;
        max_errors(desired, group)?;
        let update = observed.update_of(group).filter(|open| open.target == wanted.revision)?;
        let mut services = desired.services();
        if !services.any(|(_, service)| service.group == *group && service.http.is_some()) {
            return None;
        }
        // The extension must not run into the progress deadline.
        let policy = &wanted.policy.update;
        let spare = policy.progress_deadline.get().saturating_sub(policy.observation.get());
        let extension = EXTENSION_MAX.get().min(spare / 4);
        let earliest = Timestamp::from_millis(now.as_millis().saturating_sub(extension));
        let comparison = ErrorComparison::of(observed, desired, group);
        Some(match comparison.map(|comparison| comparison.verdict) {
            Some(ErrorVerdict::Worse) => Self::Fail,
            Some(ErrorVerdict::Suspect) => Self::ClearedUntil(earliest),
            Some(ErrorVerdict::Fine) | None => {
                Self::ClearedUntil(counted_until(observed, group, update, now).max(earliest))
            }
        })
    }
}

/// The time up to which every gateway that answers has reported its counts.
fn counted_until(
    observed: &ClusterState,
    group: &GroupId,
    update: Update,
    now: Timestamp,
) -> Timestamp {
    let mut until = now;
    for (machine, gateway) in observed.gateways().all() {
        if gateway.is_ingress && matches!(gateway.health, Health::Unknown | Health::Serving) {
            let is_wanted =
                |(of, reading): &(_, &Reading)| *of == machine && reading.update == update;
            let reading = observed.gateways().readings(group).find(is_wanted);
            until = until.min(reading.map_or(Timestamp::ZERO, |(_, reading)| reading.asked_at));
        }
    }
    until
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use super::*;
    use crate::id::RevisionDigest;

    fn revision(digit: &str) -> RevisionDigest {
        digit.repeat(64).parse().unwrap()
    }

    /// Each period is the errors and requests of new nodes, and then those of old ones.
    fn compared(periods: &[[u32; 4]]) -> ErrorComparison {
        compared_with(Some(Percent::from_hundredths(500)), periods)
    }

    fn compared_with(limit: Option<Percent>, periods: &[[u32; 4]]) -> ErrorComparison {
        let update = Some(Update { target: revision("1"), since: Timestamp::ZERO });
        let mut answers = Answers::default();
        for [new_errors, new, old_errors, old] in periods.iter().copied() {
            let sides = [(revision("1"), new_errors, new), (revision("0"), old_errors, old)];
            let serving = sides.iter().filter(|(.., requests)| *requests > 0);
            answers.begin_period(update, &serving.map(|side| side.0).collect::<Vec<_>>());
            for (revision, errors, requests) in sides {
                for left in (0..requests).rev() {
                    answers.count(revision, (left < errors).then_some("/cart"));
                }
            }
        }
        ErrorComparison::new(&"web".parse().unwrap(), [&answers].into_iter(), limit)
    }

    #[test]
    fn only_a_clear_difference_above_the_limit_is_worse() {
        for (period, verdict) in [
            ([0, 0, 0, 50], ErrorVerdict::Fine),
            ([2, 2, 0, 2], ErrorVerdict::Suspect),
            ([4, 4, 0, 400], ErrorVerdict::Suspect),
            ([7, 7, 0, 7], ErrorVerdict::Worse),
            ([25, 500, 0, 500], ErrorVerdict::Fine),
            ([26, 500, 0, 500], ErrorVerdict::Worse),
            ([260, 500, 250, 500], ErrorVerdict::Fine),
            ([0, 50, 50, 50], ErrorVerdict::Fine),
        ] {
            assert_eq!(compared(&[period]).verdict, verdict, "{period:?}");
        }
    }

    #[test]
    fn outage_is_not_blamed_on_the_revision_that_has_most_of_the_traffic() {
        let late = compared(&[[0, 100, 0, 900], [900, 900, 100, 100], [500, 500, 0, 0]]);
        assert_eq!(late.verdict, ErrorVerdict::Fine);
    }

    #[test]
    fn nodes_that_never_overlap_are_compared_unless_the_old_ones_had_begun_to_fail() {
        assert_eq!(compared(&[[0, 0, 0, 500], [20, 20, 0, 0]]).verdict, ErrorVerdict::Worse);
        assert_eq!(compared(&[[0, 0, 1, 500], [20, 20, 0, 0]]).verdict, ErrorVerdict::Fine);
    }

    #[test]
    fn errors_after_a_brief_overlap_are_enough_for_a_warning_but_not_for_a_rollback() {
        let periods = [[0, 0, 0, 500], [0, 1, 0, 1], [12, 48, 0, 0]];
        assert_eq!(compared_with(None, &periods).verdict, ErrorVerdict::Worse);
        assert_eq!(compared(&periods).verdict, ErrorVerdict::Fine);
    }

    #[test]
    fn text_has_the_numbers_and_the_paths() {
        assert_eq!(
            compared(&[[9, 10, 1, 40]]).to_string(),
            "new nodes failed 9 of 10 requests (90.0%), old nodes 1 of 40 (2.5%), and max_errors is \
             5%; failing paths: /cart"
        );
    }
}
