//! The result of a release, which is stored once it is final.

use alloc::collections::{BTreeMap, BTreeSet};

use super::{End, Outcome, Release, Releases, deploy_jobs, rename, values};
use crate::{desired::ClusterShape, id::GroupId, observed::ClusterState};

/// The stored result of `release`, or else the most remarkable outcome among its groups.
pub fn outcome(release: &Release, observed: &ClusterState, live: &ClusterShape) -> Outcome {
    Progress::of(observed, live).of_release(release)
}

/// The results of all listed releases, if a further one has become final.
pub fn results(observed: &ClusterState, live: &ClusterShape) -> Option<BTreeMap<u64, Outcome>> {
    let list = &live.origin().releases.list;
    if list.iter().all(|release| observed.result_of(release).is_some()) {
        return None;
    }
    let progress = Progress::of(observed, live);
    let mut results = BTreeMap::new();
    for release in list {
        let outcome = observed.result_of(release).unwrap_or_else(|| progress.of_release(release));
        if !matches!(outcome, Outcome::InProgress | Outcome::Paused | Outcome::Held) {
            results.insert(release.number, outcome);
        }
    }
    (results != observed.run_record().results).then_some(results)
}

/// The releases of `live` with what follows from their results. `None` if nothing has changed.
pub fn settled(observed: &ClusterState, live: &ClusterShape) -> Option<Releases> {
    let known = &live.origin().releases;
    if known.retiring.is_empty() && known.values.staged.is_none() {
        return None;
    }
    let progress = Progress::of(observed, live);
    let mut releases = known.clone();
    releases.retiring.retain(|name, _| rename::is_needed(&progress, name));
    values::settle(&mut releases, &progress);
    (releases != *known).then_some(releases)
}

/// Tells how far the declared revisions have come.
pub(super) struct Progress<'a> {
    pub(super) observed: &'a ClusterState,
    pub(super) live: &'a ClusterShape,
    /// The migrations that have not completed.
    pub(super) migrations: BTreeSet<&'a GroupId>,
}

impl<'a> Progress<'a> {
    pub(super) fn of(observed: &'a ClusterState, live: &'a ClusterShape) -> Self {
        Self { observed, live, migrations: deploy_jobs::pending(observed, live) }
    }

    pub(super) fn of_release(&self, release: &Release) -> Outcome {
        if let Some(result) = self.observed.result_of(release) {
            let has_end = |end| release.groups.values().any(|step| step.end == Some(end));
            if result == Outcome::Deployed && has_end(End::Failed) {
                return Outcome::Failed;
            }
            let is_undone = release.end == Some(End::Undone) || has_end(End::Undone);
            return if is_undone { result.max(Outcome::RolledBack) } else { result };
        }
        let all = release.groups.iter().map(|(name, step)| match step.end {
            Some(End::Replaced) => Outcome::Deployed,
            Some(End::Unfinished) => Outcome::Superseded,
            Some(End::Failed) => Outcome::Failed,
            Some(End::Undone) => Outcome::RolledBack,
            // A scheduled job without new code waits for no migration.
            None if !release.is_plain_deploy() && self.live.schedule(name).is_some() => {
                Outcome::Deployed
            }
            None => self.of_group(name),
        });
        all.max().unwrap_or(Outcome::Deployed).max(self.of_whole(release))
    }

    fn of_whole(&self, release: &Release) -> Outcome {
        let baseline = self.live.origin().releases.baseline();
        let is_open = baseline.is_some_and(|earlier| earlier.until <= release.number)
            && release.groups.values().all(|step| step.end.is_none());
        match release.end {
            Some(End::Undone) => Outcome::RolledBack,
            Some(_) => Outcome::Failed,
            None if is_open => Outcome::InProgress,
            None => Outcome::Deployed,
        }
    }

    pub(super) fn of_group(&self, name: &GroupId) -> Outcome {
        let Some(group) = self.live.group(name) else { return Outcome::Deployed };
        // A deploy does not run a scheduled job, which gets its new code after the migration.
        if self.live.schedule(name).is_some() {
            return if self.migrations.is_empty() {
                Outcome::Deployed
            } else {
                Outcome::InProgress
            };
        }
        let Some(state) = self.observed.group(name) else {
            return if group.count_on() == 0 { Outcome::Deployed } else { Outcome::InProgress };
        };
        let revision = group.revision;
        let update = self.observed.rollout(name);
        let has_served = || {
            let mut current = state.records().filter(|record| record.revision == revision);
            current.any(|record| record.served || record.is_ready() || record.is_completed())
        };
        let is_replaced = update.is_none() && state.outdated(revision).0 == 0;
        if is_replaced && !self.migrations.contains(name) && (group.count_on() == 0 || has_served())
        {
            let open = self.live.origin().releases.list.last().filter(|last| {
                last.groups.contains_key(name) && self.observed.result_of(last).is_none()
            });
            let callers = open.into_iter().flat_map(|release| {
                let names = release.callers.iter().chain(&release.unready_callers);
                names.map(|caller| of_caller(self.observed, self.live, release, caller))
            });
            callers.max().unwrap_or(Outcome::Deployed)
        } else if state.hold().is_some() || state.stuck(revision) > 0 {
            Outcome::Held
        } else if update.is_some_and(|update| update.paused) {
            Outcome::Paused
        } else {
            Outcome::InProgress
        }
    }
}

/// How far the restart of a release's caller has come. A web server's probe may be the only check of the
/// application behind it, as with PHP-FPM.
pub(super) fn of_caller(
    observed: &ClusterState,
    live: &ClusterShape,
    release: &Release,
    name: &GroupId,
) -> Outcome {
    let (Some(group), Some(seen)) = (live.group(name), observed.group(name)) else {
        return Outcome::Deployed;
    };
    let has_failed_since = seen.records().any(|node| node.backoff.not_before > Some(release.at));
    if group.count_on() == 0 {
        Outcome::Deployed
    } else if seen.is_behind(&group.power) {
        Outcome::InProgress
    } else if seen.ready() > 0 || seen.completed() > 0 {
        Outcome::Deployed
    } else if has_failed_since || seen.held() > 0 {
        Outcome::Held
    } else {
        Outcome::InProgress
    }
}
