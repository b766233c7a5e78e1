//! Judges an update by the answers that its nodes give to real requests.
//!
//! `evidence` has the statistics. This module decides which answers may count: errors after the old nodes
//! have gone may be those of a dependency, so they count only while every dependency is known to be up.
#![allow(missing_docs, reason = "internal")]

use alloc::{collections::BTreeSet, string::String, vec::Vec};
use core::{cmp::Reverse, fmt};

use reconciler_model::routing::serving;
use serde::{Deserialize, Serialize};

use super::{
    backends::has_visitors,
    evidence::{ErrorVerdict, Evidence, Scope},
};
use crate::{
    desired::{ClusterShape, GroupKind, Percent, RunNodeGroupSpec},
    id::GroupId,
    observed::{
        ClusterState,
        answers::{Reading, Tally, Update},
        gateways::Health,
        pages::{Figures, FrontPage, Judging},
    },
    time::{Millis, Timestamp},
};

/// The limit for a warning and a problem if the group has no `max_errors`.
const WARN_ABOVE: Percent = Percent::from_hundredths(500);
/// How much longer than `observation` a node is watched while it is suspect, or counts are missing.
const EXTENSION_MAX: Millis = Millis::from_secs(30);
/// With fewer compared requests, an update is not judged yet.
const REQUESTS_MIN: u32 = 20;
/// The least and the most milliseconds that the driver is given to notice that a dependency is down.
const NOTICE_MIN: u64 = 3_000;
const NOTICE_MAX: u64 = 60_000;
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
    /// The answers of new nodes for pages that old ones were not asked for.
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

/// The time in which the probes find a dependency of `group` to be down.
fn notice_time(desired: &ClusterShape, group: &GroupId) -> Millis {
    let mut longest = 0;
    for dependency in dependencies(desired, group) {
        let probes = &dependency.policy.probes;
        let time = probes.readiness.as_ref().or(probes.liveness.as_ref()).map_or(0, |probe| {
            probe
                .interval
                .get()
                .saturating_add(probe.timeout.get())
                .saturating_mul(probe.failures.into())
        });
        longest = longest.max(time.saturating_add(NOTICE_MIN));
    }
    Millis::new(longest.min(NOTICE_MAX))
}

/// The comparison that the gateways are to make for `group`. A rollback is not overruled, so it has none.
pub fn judging(
    observed: &ClusterState,
    desired: &ClusterShape,
    group: &GroupId,
) -> Option<Judging> {
    let (update, prior) = if let Some(open) = observed.rollout(group) {
        (observed.update_of(group)?, open.prior.as_ref()?.revision)
    } else {
        let probation = observed.run_record().probations.get(group)?;
        (probation.update, probation.prior)
    };
    let wanted = desired.group(group)?;
    if wanted.revision != update.target
        || !has_visitors(desired, group)
        || desired.origin().down
        || (observed.rollout(group).is_some() && desired.origin().releases.goes_back(group))
    {
        return None;
    }
    Some(Judging { update, prior, steady_since: steady_since(observed, desired, group) })
}

fn figures<'a>(
    observed: &'a ClusterState,
    group: &GroupId,
    update: Option<Update>,
) -> Vec<&'a Figures> {
    let readings = observed.gateways().readings(group).map(|(_, reading)| reading);
    let current = readings.filter(|reading| update.is_none_or(|update| update == reading.update));
    current.flat_map(|reading| &reading.services).collect()
}

impl ErrorComparison {
    /// The comparison as it is if no dependency was down.
    pub fn new(group: &GroupId, figures: &[&Figures], max_errors: Option<Percent>) -> Self {
        Self::within(Scope::InSequence, group, figures, max_errors)
    }

    /// Answers outside `scope` can only raise a doubt.
    fn within(
        scope: Scope,
        group: &GroupId,
        figures: &[&Figures],
        max_errors: Option<Percent>,
    ) -> Self {
        let limit = max_errors.unwrap_or(WARN_ABOVE);
        let mut decisive =
            [Scope::Certain, scope].into_iter().map(|scope| Evidence::of(figures, scope));
        let worse = decisive.find(|evidence| evidence.verdict(limit) == ErrorVerdict::Worse);
        let most = if worse.is_some() { ErrorVerdict::Worse } else { ErrorVerdict::Suspect };
        let evidence = worse.unwrap_or_else(|| Evidence::of(figures, Scope::Unmatched));
        let mut paths: Vec<_> = evidence
            .failing_paths
            .iter()
            .map(|(path, errors)| (String::clone(path), *errors))
            .collect();
        paths.sort_by_key(|(_, errors)| Reverse(*errors));
        paths.truncate(PATHS_SHOWN);
        Self {
            group: group.clone(),
            new: evidence.new,
            old: evidence.old,
            verdict: evidence.verdict(limit).min(most),
            max_errors,
            failing_paths: paths,
            uncompared: (evidence.uncompared.errors > 0).then_some(evidence.uncompared),
            front_page: evidence.front.filter(|front| front.new.is_some()),
            rolls_back_until: None,
            waits_for: None,
        }
    }

    /// The comparison of the last counts of `group`, whichever update they are from.
    pub fn latest(observed: &ClusterState, desired: &ClusterShape, group: &GroupId) -> Self {
        Self::new(group, &figures(observed, group, None), max_errors(desired, group))
    }

    /// The comparison for the update of `group` that is being judged.
    pub fn of(observed: &ClusterState, desired: &ClusterShape, group: &GroupId) -> Option<Self> {
        let judging = judging(observed, desired, group)?;
        let figures = figures(observed, group, Some(judging.update));
        let gateways = observed.gateways();
        let counted_at = gateways.readings(group).map(|(_, reading)| reading.asked_at).max();
        let noticed_at =
            gateways.worse_since(group).map(|since| since.after(notice_time(desired, group)));
        let is_steady = judging.steady_since.is_some()
            && figures.iter().all(|figures| figures.judging == judging)
            && noticed_at.is_some_and(|at| counted_at >= Some(at));
        // An outage outside the run looks the same. Only `judge_for` accepts that risk after an overlap.
        let is_spared = observed.rollout(group).is_some()
            && desired
                .settings(group)
                .is_some_and(|own| own.max_errors.is_some() && own.judge_for.is_none())
            && figures.iter().any(|figures| figures.has_overlapped);
        let scope = if is_steady && !is_spared { Scope::InSequence } else { Scope::Certain };
        let mut needed = dependencies(desired, group).into_iter().map(|spec| &spec.group);
        let waits_for = needed.find(|name| serving(observed, name).next().is_none()).cloned();
        Some(Self { waits_for, ..Self::within(scope, group, &figures, max_errors(desired, group)) })
    }

    /// True if the release is worse, or fails most requests on pages that cannot be compared.
    pub fn is_problem(&self) -> bool {
        let others = self.uncompared.unwrap_or_default();
        let fails_most =
            others.errors >= REQUESTS_MIN && others.errors / 2 > others.and(self.new).requests / 3;
        let is_off = self.max_errors.is_some_and(|limit| limit.fraction() >= 1.0);
        self.verdict == ErrorVerdict::Worse || (fails_most && !is_off)
    }

    /// False while there are too few requests to tell.
    pub fn is_judged(&self) -> bool {
        match self.verdict {
            ErrorVerdict::Fine => {
                self.new.requests >= REQUESTS_MIN && self.waits_for.is_none() && !self.is_problem()
            }
            ErrorVerdict::Suspect => false,
            ErrorVerdict::Worse => true,
        }
    }
}

impl fmt::Display for ErrorComparison {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(FrontPage { old: Some(old), new: Some(new), .. }) = self.front_page {
            let way = if new == 404 { " (to remove it on purpose, answer with 410)" } else { "" };
            return write!(
                f,
                "new nodes answer the front page with {new}, and old nodes with {old}{way}"
            );
        }
        if let Some(dependency) = &self.waits_for
            && self.verdict != ErrorVerdict::Worse
        {
            return write!(f, "errors do not count while `{dependency}` is not ready");
        }
        if let Some(others) = self.uncompared
            && self.verdict != ErrorVerdict::Worse
        {
            write!(
                f,
                "{} failed on pages that old nodes were not asked for; otherwise ",
                others.errors
            )?;
        }
        if self.new.requests == 0 {
            return f.write_str("no requests to compare new and old nodes");
        }
        let rate = |tally: Tally| f64::from(tally.errors) * 100.0 / f64::from(tally.requests);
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
        max_errors(desired, group)?;
        observed.rollout(group)?;
        let update = judging(observed, desired, group)?.update;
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
