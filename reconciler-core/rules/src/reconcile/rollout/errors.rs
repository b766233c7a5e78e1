//! Judges an update by the answers of its nodes.
//!
//! Visitors choose their requests, so only evidence that they cannot fake rolls a release back:
//!
//! | Evidence | Result |
//! |---|---|
//! | New nodes fail the gateway's requests for the front page | Rollback |
//! | They fail more of the requests that were assigned at random | Rollback |
//! | They do not answer the gateway's request for a page, while an old node does | Rollback |
//! | With `judge_for` and no migration, they fail its requests for a URL that used to work | Rollback |
//! | They fail or lack pages, compared with earlier answers | A problem |
//! | Visitors give up | A warning |
#![allow(missing_docs, reason = "internal")]

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::String,
    vec::Vec,
};
use core::{cmp::Reverse, fmt};

use reconciler_model::routing::serving;
use serde::{Deserialize, Serialize};

use super::{
    backends::has_visitors,
    evidence::{ERRORS_MIN, ErrorVerdict, Evidence},
};
use crate::{
    desired::{ClusterShape, GroupKind, Percent, RunNodeGroupSpec},
    id::GroupId,
    observed::{
        ClusterState, NodeStage,
        answers::{Period, Reading, Tally, Update},
        gateways::Health,
        pages::{Figures, Finding, FrontPage, Judging, Recheck},
    },
    reconcile::deploy_jobs,
    time::{Millis, Timestamp},
};

/// The default of `max_errors`.
#[doc(hidden)]
pub const MAX_ERRORS: Percent = Percent::from_hundredths(500);
/// How much longer than `observation` a node is watched while it is suspect, or counts are missing.
const EXTENSION_MAX: Millis = Millis::from_secs(30);
/// The least and the most seconds that the driver is given to notice that a dependency is down.
const NOTICE_MIN: u64 = 3;
const NOTICE_MAX: u64 = 60;
/// Fewer lost pages were probably removed on purpose.
const LOST_PAGES_MIN: usize = 3;
const PATHS_SHOWN: usize = 3;

/// The errors of a group's new nodes beside those of its old ones.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErrorComparison {
    pub group: GroupId,
    pub new: Tally,
    pub old: Tally,
    pub verdict: ErrorVerdict,
    /// `None` if errors do not fail this update.
    pub max_errors: Option<Percent>,
    /// The paths that new nodes failed most often, with the number of times. They may hold visitors'
    /// secrets, so no message has them.
    pub failing_paths: Vec<(String, u32)>,
    /// The answers of new nodes for pages that old ones were not asked for, if those are the fault.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uncompared: Option<Tally>,
    /// Set if only the old nodes have one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub front_page: Option<FrontPage>,
    /// For a finished update, the end of `judge_for`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rolls_back_until: Option<Timestamp>,
    /// A dependency that is not ready, so that errors do not count.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_for: Option<GroupId>,
    /// The visitors who gave up on pages that have not recovered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gave_up: Option<u32>,
    /// True if a page does not answer the gateway's own request.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub hangs: bool,
    /// The verdict by the evidence that may roll back. Only the driver has it.
    #[serde(skip)]
    pub proven: ErrorVerdict,
}

/// The services that `group` may need: those that it names, and those that serve only the run itself.
fn dependencies<'a>(desired: &'a ClusterShape, group: &'a GroupId) -> Vec<&'a RunNodeGroupSpec> {
    let inner = desired.services().filter(|(_, service)| service.http.is_none());
    let inner = inner.filter_map(|(_, service)| desired.group(&service.group));
    let mut open: Vec<_> = inner
        .filter(|other| other.count_on() > 0)
        .map(|other| &other.group)
        .chain([group])
        .collect();
    let mut seen = BTreeSet::new();
    let mut found = Vec::new();
    while let Some(name) = open.pop() {
        let Some(spec) = desired.group(name) else { continue };
        if !seen.insert(name) {
            continue;
        }
        let used = spec.spec.services_used();
        let used = desired.services().filter(|(name, _)| used.contains(name));
        open.extend(spec.policy.after.keys().chain(used.map(|(_, service)| &service.group)));
        let is_asleep = spec.count == 0 && desired.autoscale(name).is_some();
        if name != group && spec.policy.kind == GroupKind::Service && !is_asleep {
            found.push(spec.as_ref());
        }
    }
    found
}

fn steady_since(
    observed: &ClusterState,
    desired: &ClusterShape,
    group: &GroupId,
) -> Option<Timestamp> {
    let mut latest = Timestamp::ZERO;
    for dependency in dependencies(desired, group) {
        let nodes = serving(observed, &dependency.group);
        latest = latest.max(nodes.filter_map(|(node, _)| node.ready_since()).min()?);
    }
    Some(latest)
}

/// The seconds in which the probes find a dependency of `group` to be down.
fn notice_seconds(desired: &ClusterShape, group: &GroupId) -> u64 {
    let mut longest = 0;
    for dependency in dependencies(desired, group) {
        let probes = &dependency.policy.probes;
        let Some(probe) = probes.readiness.as_ref().or(probes.liveness.as_ref()) else { continue };
        let one_try = probe.interval.get().saturating_add(probe.timeout.get());
        longest = longest.max(one_try.saturating_mul(probe.failures.into()) / 1_000);
    }
    longest.saturating_add(NOTICE_MIN).min(NOTICE_MAX)
}

/// True unless every migration is known to have completed before `update` began. The old code may not work
/// with the data of a later one.
fn has_migrated(observed: &ClusterState, desired: &ClusterShape, update: Update) -> bool {
    let jobs = deploy_jobs::matching(desired, |_| true).into_iter();
    let mut nodes = jobs.filter_map(|job| observed.group(job)).flat_map(|job| job.records());
    let has_run_since = nodes.any(|node| {
        !matches!(node.stage, NodeStage::Dormant { completed: Some(at), .. } if at < update.since)
    });
    has_run_since || !deploy_jobs::pending(observed, desired).is_empty()
}

/// The comparison that the gateways are to make for `group`. A rollback is not overruled, so it has none.
pub fn judging(
    observed: &ClusterState,
    desired: &ClusterShape,
    group: &GroupId,
) -> Option<Judging> {
    let probation = observed.run_record().probations.get(group);
    let (update, prior) = if let Some(open) = observed.rollout(group) {
        // A return to the last revision that worked is as good as a rollback. Judging it would make the
        // gateways forget its answers, which alone can show whether the failure has ended.
        if probation.is_some_and(|earlier| earlier.has_failed && earlier.prior == open.target) {
            return None;
        }
        (observed.update_of(group)?, open.prior.as_ref()?.revision)
    } else {
        probation.map(|probation| (probation.update, probation.prior))?
    };
    let wanted = desired.group(group)?;
    if wanted.revision != update.target
        || !has_visitors(desired, group)
        || max_errors(desired, group).is_some_and(|limit| limit.fraction() >= 1.0)
        || desired.origin().down
        || (observed.rollout(group).is_some() && desired.origin().releases.goes_back(group))
    {
        return None;
    }

    let has_judge_for = desired.settings(group).is_some_and(|own| own.judge_for.is_some());
    Some(Judging {
        update,
        prior,
        steady_since: steady_since(observed, desired, group),
        rechecks: has_judge_for && !has_migrated(observed, desired, update),
    })
}

fn figures<'a>(observed: &'a ClusterState, group: &GroupId, update: Update) -> Vec<&'a Figures> {
    let readings = observed.gateways().readings(group).map(|(_, reading)| reading);
    let current = readings.filter(|reading| reading.update == update);
    current.flat_map(|reading| &reading.services).collect()
}

/// The figures of one update from all gateways.
struct Case<'a> {
    figures: &'a [&'a Figures],
    /// The driver's present view, which a gateway may not have yet.
    judging: Option<Judging>,
    notice_seconds: u64,
    limit: Percent,
}

impl<'a> Case<'a> {
    fn findings(&self) -> impl Iterator<Item = &'a Finding> + use<'a> {
        self.figures.iter().flat_map(|figures| &figures.findings)
    }

    /// The requests that were assigned at random.
    ///
    /// Failures alone could be faked. A visitor who knows a flaw in a new page gets 500 from new nodes and
    /// 404 from old ones, and one who leaves early sees only the failures of the faster release. So old
    /// nodes must also have served more.
    fn drawn(&self) -> (Evidence, ErrorVerdict) {
        let samples = || self.figures.iter().flat_map(|figures| &figures.samples);
        let failed = Evidence::of(samples().map(|sample| sample.failed));
        let unserved = Evidence::of(samples().map(|sample| sample.unserved));
        let verdict = failed.verdict(self.limit).min(unserved.verdict(self.limit));
        (failed, verdict)
    }

    /// True if `failures` of a gateway's own requests, a second apart, are neither a slow start nor the
    /// outage of a dependency that the probes have yet to notice.
    fn has_lasted(&self, figures: &Figures, failures: u32) -> bool {
        let is_steady = self.judging.is_none_or(|judging| {
            judging.steady_since.is_some() && judging.steady_since == figures.judging.steady_since
        });
        failures >= ERRORS_MIN && is_steady && u64::from(failures) >= self.notice_seconds
    }

    /// The front page that new nodes owe, and the verdict on it.
    fn front_page(&self) -> Option<(FrontPage, ErrorVerdict)> {
        let owing = self.figures.iter().filter(|one| one.has_new_nodes && one.front.is_awaited());
        let figures = owing.max_by_key(|figures| figures.front.failures)?;
        let front = figures.front;

        // No outage explains a missing page, or an error that old nodes do not have.
        let is_own_fault = front.new < Some(500) || figures.has_old_nodes;
        let is_worse = (is_own_fault && front.failures >= ERRORS_MIN)
            || self.has_lasted(figures, front.failures);
        Some((front, if is_worse { ErrorVerdict::Worse } else { ErrorVerdict::Suspect }))
    }

    /// True if a gateway has confirmed that a URL fails which used to work, and that is above the limit.
    fn fails_recheck(&self) -> bool {
        if self.judging.is_some_and(|judging| !judging.rechecks) {
            return false;
        }

        self.figures.iter().any(|figures| {
            let allowed = f64::from(figures.totals.new.requests) * self.limit.fraction();
            figures.findings.iter().any(|finding| {
                self.has_lasted(figures, finding.failed_rechecks)
                    && f64::from(finding.answers.new.errors) > allowed
            })
        })
    }

    /// The pages that fail more often than they used to. Each is judged alone first, so that no flood of
    /// other requests hides it.
    fn failing_pages(&self) -> Vec<&'a Finding> {
        let are_worse = |pages: &[&Finding]| {
            let evidence = Evidence::of(pages.iter().map(|page| page.answers));
            evidence.verdict(self.limit) == ErrorVerdict::Worse
        };
        let is_worse = |page: &&Finding| page.failed_rechecks >= ERRORS_MIN || are_worse(&[page]);
        let alone: Vec<_> = self.findings().filter(is_worse).collect();

        // On a quiet site, only the sum is clear. Each finding begins with a fault, so a few mean nothing.
        let together: Vec<_> = self.findings().filter(|page| page.answers.new.errors > 2).collect();
        if alone.is_empty() && are_worse(&together) { together } else { alone }
    }

    /// The pages that no longer answer at all.
    fn hanging_pages(&self) -> Vec<&'a Finding> {
        let hangs = |finding: &&Finding| match finding.recheck {
            Recheck::OnlyOldAnswers => true,
            Recheck::Unanswered => finding.answers.old.served() > 0,
            Recheck::Passed | Recheck::Failed => false,
        };
        self.findings().filter(hangs).collect()
    }

    /// The pages that are gone, if they are most of the site. A release may remove some on purpose.
    fn lost_pages(&self) -> Vec<&'a Finding> {
        let is_lost = |page: &&Finding| page.missing > 0 && page.answers.new.served() == 0;
        for figures in self.figures {
            let lost: Vec<_> = figures.findings.iter().filter(is_lost).collect();
            if lost.len() >= LOST_PAGES_MIN
                && lost.len() > figures.kept_pages
                && faults(&lost) >= ERRORS_MIN
            {
                return lost;
            }
        }
        Vec::new()
    }

    /// The failing pages that nothing can be compared with, if they get two thirds of `requests`.
    fn unknown_pages(&self, requests: u32) -> Vec<&'a Finding> {
        let is_unknown = |page: &&Finding| {
            page.answers.old.requests == 0 && page.answers.new.errors >= ERRORS_MIN
        };
        let mut unknown: Vec<_> = self.findings().filter(is_unknown).collect();
        if faults(&unknown) / 2 <= requests / 3 {
            unknown.clear();
        }
        unknown
    }
}

fn faults(pages: &[&Finding]) -> u32 {
    pages.iter().fold(0, |sum, page| sum.saturating_add(page.faults()))
}

fn worst_paths(pages: &[&Finding]) -> Vec<(String, u32)> {
    let mut by_path: BTreeMap<&String, u32> = BTreeMap::new();
    for page in pages.iter().filter(|page| !page.path.is_empty()) {
        let sum = by_path.entry(&page.path).or_default();
        *sum = sum.saturating_add(page.faults());
    }

    let mut paths: Vec<_> = by_path.into_iter().map(|(path, sum)| (path.clone(), sum)).collect();
    paths.sort_by_key(|(_, sum)| Reverse(*sum));
    paths.truncate(PATHS_SHOWN);
    paths
}

impl ErrorComparison {
    /// The comparison for a group without dependencies.
    pub fn new(group: &GroupId, figures: &[&Figures], max_errors: Option<Percent>) -> Self {
        let limit = max_errors.unwrap_or(MAX_ERRORS);
        Self::judge(group, &Case { figures, judging: None, notice_seconds: 0, limit }, max_errors)
    }

    fn judge(group: &GroupId, case: &Case<'_>, max_errors: Option<Percent>) -> Self {
        let (drawn, of_draws) = case.drawn();
        let front = case.front_page();
        let of_front = front.map_or(ErrorVerdict::Fine, |(_, verdict)| verdict);
        let hanging = case.hanging_pages();

        let mut proven = of_draws.max(of_front);
        if hanging.iter().any(|page| page.recheck == Recheck::OnlyOldAnswers)
            || case.fails_recheck()
        {
            proven = ErrorVerdict::Worse;
        }

        let totals = Evidence::of(case.figures.iter().map(|figures| figures.totals));
        let failing = case.failing_pages();
        let lost = case.lost_pages();
        let unknown = case.unknown_pages(totals.new.requests);
        let mut blamed = [&hanging[..], &failing, &lost, &unknown].concat();

        // The numbers are those of the strongest evidence.
        let mut uncompared = None;
        let counts = if of_draws == ErrorVerdict::Worse {
            drawn
        } else if !failing.is_empty() {
            Evidence::of(failing.iter().map(|page| page.answers))
        } else if !lost.is_empty() {
            let missing = |page: &Finding| Tally { requests: page.missing, errors: page.missing };
            Evidence::of(lost.iter().map(|page| Period { new: missing(page), ..page.answers }))
        } else if !unknown.is_empty() {
            uncompared = Some(Evidence::of(unknown.iter().map(|page| page.answers)).new);
            totals
        } else if drawn.new.requests > 0 {
            drawn
        } else {
            totals
        };

        let mut verdict = ErrorVerdict::Worse;
        if blamed.is_empty() {
            // One fault may be chance.
            blamed.extend(case.findings().filter(|page| page.faults() > 1));
            let is_in_doubt = blamed.iter().any(|page| page.answers.new.errors > 1);
            verdict = if is_in_doubt { proven.max(ErrorVerdict::Suspect) } else { proven };
        }

        let gave_up = case.findings().fold(0, |sum: u32, page| sum.saturating_add(page.gave_up));
        Self {
            group: group.clone(),
            new: counts.new,
            old: counts.old,
            verdict,
            max_errors,
            failing_paths: worst_paths(&blamed),
            uncompared,
            front_page: front.map(|(front, _)| front).filter(|front| front.new.is_some()),
            rolls_back_until: None,
            waits_for: None,
            gave_up: (gave_up > 1).then_some(gave_up),
            hangs: !hanging.is_empty(),
            proven,
        }
    }

    /// The comparison for the last update of `group` that this driver has rolled back.
    pub fn rolled_back(observed: &ClusterState, desired: &ClusterShape, group: &GroupId) -> Self {
        let readings = observed.gateways().rolled_back(group).iter();
        let figures: Vec<_> = readings.flat_map(|reading| &reading.services).collect();
        Self::new(group, &figures, max_errors(desired, group))
    }

    /// The comparison for the update of `group` that is being judged.
    pub fn of(observed: &ClusterState, desired: &ClusterShape, group: &GroupId) -> Option<Self> {
        let judging = judging(observed, desired, group)?;
        let max_errors = max_errors(desired, group);
        let case = Case {
            figures: &figures(observed, group, judging.update),
            judging: Some(judging),
            notice_seconds: notice_seconds(desired, group),
            limit: max_errors.unwrap_or(MAX_ERRORS),
        };

        let mut needed = dependencies(desired, group).into_iter().map(|spec| &spec.group);
        let waits_for = needed.find(|name| serving(observed, name).next().is_none()).cloned();
        Some(Self { waits_for, ..Self::judge(group, &case, max_errors) })
    }

    /// True if enough requests show that the new nodes work.
    pub fn is_cleared(&self) -> bool {
        self.verdict == ErrorVerdict::Fine
            && self.new.requests >= ERRORS_MIN * 2
            && self.waits_for.is_none()
    }
}

impl fmt::Display for ErrorComparison {
    /// It has only numbers, names and fixed words, so that an alert may repeat it.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(FrontPage { old: Some(old), new: Some(new), .. }) = self.front_page {
            let way = if new == 404 { " (to remove it on purpose, answer with 410)" } else { "" };
            return write!(
                f,
                "new nodes answer the front page with {new}, and old nodes with {old}{way}"
            );
        }
        if self.hangs {
            return f.write_str("new nodes do not answer a page that old nodes have served");
        }
        if let Some(Tally { errors, .. }) = self.uncompared {
            return write!(
                f,
                "new nodes failed {errors} requests for pages that old nodes were not asked for"
            );
        }
        if self.verdict != ErrorVerdict::Worse {
            if let Some(dependency) = &self.waits_for {
                return write!(f, "errors do not count while `{dependency}` is not ready");
            }
            if let Some(visitors) = self.gave_up {
                return write!(f, "{visitors} visitors gave up waiting for new nodes");
            }
        }
        if self.new.requests == 0 {
            return f.write_str("no requests to compare new and old nodes");
        }

        let rate =
            |tally: Tally| f64::from(tally.errors) * 100.0 / f64::from(tally.requests.max(1));
        let Self { new, old, .. } = *self;
        write!(f, "new nodes failed {} of {} requests", new.errors, new.requests)?;
        write!(f, " ({:.1}%), old nodes {} of {}", rate(new), old.errors, old.requests)?;
        write!(f, " ({:.1}%)", rate(old))?;
        self.max_errors.map_or(Ok(()), |limit| write!(f, ", and max_errors is {limit}"))
    }
}

fn max_errors(desired: &ClusterShape, group: &GroupId) -> Option<Percent> {
    desired.settings(group)?.max_errors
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
        // A release that began without a limit, as under 0.1.5, ends without one.
        max_errors(desired, group)?;
        observed.rollout(group)?;
        let update = judging(observed, desired, group)?.update;
        // The extension must not run into the progress deadline.
        let policy = &wanted.policy.update;
        let spare = policy.progress_deadline.get().saturating_sub(policy.observation.get());
        let extension = EXTENSION_MAX.get().min(spare / 4);
        let earliest = Timestamp::from_millis(now.as_millis().saturating_sub(extension));
        let comparison = ErrorComparison::of(observed, desired, group);
        Some(match comparison.map(|comparison| comparison.proven) {
            Some(ErrorVerdict::Worse) => Self::Fail,
            Some(ErrorVerdict::Suspect) => Self::ClearedUntil(earliest),
            Some(ErrorVerdict::Fine) | None => {
                Self::ClearedUntil(counted_until(observed, group, update, now).max(earliest))
            }
        })
    }
}

/// The time up to which every gateway that answers has reported the outcome of each request.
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
            until =
                until.min(reading.map_or(Timestamp::ZERO, |(_, reading)| reading.settled_until()));
        }
    }
    until
}
