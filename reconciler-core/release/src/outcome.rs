//! The result of a release, and which release serves.
//!
//! A result is stored once the release has ended. After that, only a rollback changes it.

use alloc::collections::{BTreeMap, BTreeSet};

use super::{Kind, Outcome, Release, Releases, deploy_jobs, rename, target, values};
use crate::{desired::ClusterShape, id::GroupId, observed::ClusterState};

/// The stored result of `release`, or else the most remarkable outcome among its groups.
pub fn outcome(release: &Release, observed: &ClusterState, live: &ClusterShape) -> Outcome {
    Progress::of(observed, live).of_release(release)
}

/// The releases that matter to a run now. A rollback goes by the release that it has restored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pointers {
    pub serving: Option<u64>,
    pub rolling_out: Option<u64>,
    /// The release that a rollback without arguments returns to.
    pub previous: Option<u64>,
}

pub fn pointers(observed: &ClusterState, live: &ClusterShape) -> Pointers {
    let releases = &live.origin().releases;
    let progress = Progress::of(observed, live);

    let mut serving = releases.list.last();
    let rolling_out = serving.filter(|last| !is_final(progress.of_release(last)));
    if rolling_out.is_some() {
        let mut list = releases.list.iter();
        serving = list.rfind(|release| progress.of_release(release) == Outcome::Deployed);
    }

    let undone = target::last_in_effect(observed, live, None).ok();
    Pointers {
        serving: serving.and_then(|release| releases.known_as(release.number)),
        rolling_out: rolling_out.and_then(|release| releases.known_as(release.number)),
        previous: undone.and_then(|release| releases.known_as(release.parent?)),
    }
}

/// True while the revision that a deploy has given `group` has yet to prove itself.
pub fn is_rolling_out(observed: &ClusterState, releases: &Releases, group: &GroupId) -> bool {
    let Some((release, _)) = releases.last_of(group) else { return false };
    if release.kind != Kind::Deploy || releases.cut_short.contains(group) {
        return false;
    }

    // The update of this group goes on if a later release has replaced only the others.
    observed
        .result_of(release)
        .is_none_or(|result| result != Outcome::Deployed && observed.rollout(group).is_some())
}

const fn is_final(outcome: Outcome) -> bool {
    !matches!(outcome, Outcome::InProgress | Outcome::Paused | Outcome::Held)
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
        let outcome = progress.of_release(release);
        if !is_final(outcome) {
            continue;
        }
        results.insert(release.number, outcome);

        // A release that was given up is deployed again once a rollback to it has succeeded.
        let has_just_succeeded =
            outcome == Outcome::Deployed && observed.result_of(release).is_none();
        if has_just_succeeded
            && let Some(restored) = release.restores.and_then(|number| results.get_mut(&number))
        {
            *restored = Outcome::Deployed;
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
            return result;
        }

        let releases = &self.live.origin().releases;
        let all = release.groups.keys().map(|name| {
            // A change that replaces an unfinished update stores a result at once.
            let is_replaced =
                releases.last_of(name).is_some_and(|(last, _)| last.number != release.number);
            // A scheduled job without new code waits for no migration.
            let is_idle = !release.is_plain_deploy() && self.live.schedule(name).is_some();
            if is_replaced || is_idle { Outcome::Deployed } else { self.of_group(name) }
        });

        let has_pending_part = releases.baseline().is_some_and(|kept| {
            releases.split_after(kept.release).1.iter().any(|later| later.number == release.number)
        });
        let least = if has_pending_part { Outcome::InProgress } else { Outcome::Deployed };
        all.fold(least, Ord::max)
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
