//! Decides which revisions get the secrets of a deploy, and when those become the run's own.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

use super::{Deploy, Kind, Outcome, Refresh, Releases, Values, ValuesInUse, outcome::Progress};
use crate::{
    desired::{ClusterShape, GroupKind, RunNodeGroupSpec},
    observed::ClusterState,
};

/// A run without secrets or env files stores nothing about them.
pub(super) fn has_any(shape: &ClusterShape, deploy: &Deploy<'_>) -> bool {
    deploy.note.values != Values::default()
        || shape.groups().any(|group| !group.spec.all_secrets().secret_env.is_empty())
}

/// True if only changes of `env` are being rolled out. Once the driver has undone those, the run is as
/// its file and its variables declare it, so nothing is left for a person to repair.
pub fn tries_only_variables(observed: &ClusterState, live: &ClusterShape) -> bool {
    let releases = live.origin().releases.list.iter().rev();
    let mut open = releases
        .take_while(|release| observed.result_of(release) != Some(Outcome::Deployed))
        .peekable();
    open.peek().is_some() && open.all(|release| release.refresh == Some(Refresh::Variables))
}

/// The groups whose declared revision has yet to prove itself.
fn unproven<'a>(releases: &Releases, progress: &Progress<'a>) -> Vec<&'a RunNodeGroupSpec> {
    let is_unproven = |group: &&RunNodeGroupSpec| {
        let is_open = super::is_rolling_out(progress.observed, releases, &group.group);
        is_open || (!releases.values.is_refresh && progress.migrations.contains(&group.group))
    };
    progress.live.groups().map(AsRef::as_ref).filter(is_unproven).collect()
}

/// Notes the values of a change that has just taken effect.
pub(super) fn after_deploy(releases: &mut Releases, progress: &Progress<'_>, deploy: &Deploy<'_>) {
    let live = progress.live;
    let sets_variables = deploy.refresh == Some(Refresh::Variables);
    if deploy.kind != Kind::Deploy || (live.origin().down && !sets_variables) {
        releases.values.staged = None;
        let restored = releases.list.last().filter(|release| release.kind != Kind::Deploy);
        for step in restored.iter().flat_map(|release| release.groups.values()) {
            releases.values.on_trial.remove(&step.to);
        }
        return;
    }
    if !has_any(live, deploy) && releases.values == ValuesInUse::default() {
        return;
    }
    let values = &mut releases.values;
    values.is_refresh = deploy.refresh.is_some() && (values.staged.is_none() || values.is_refresh);
    if deploy.is_file || sets_variables {
        releases.values.staged = Some(deploy.note.values.clone());
    }
    let set = releases.values.staged.get_or_insert_default().secrets.clone();
    for group in unproven(releases, progress) {
        // A deploy that returns to the code of the old nodes must not give them its values.
        let is_old = group.policy.kind == GroupKind::Service
            && releases.last_served(&group.group).is_some_and(|old| old.revision == group.revision);
        if !is_old {
            releases.values.on_trial.insert(group.revision, set.clone());
        }
    }
    releases.values.on_trial.retain(|revision, _| {
        let kept = releases.shapes.iter().flat_map(|kept| kept.shape.groups());
        live.groups().chain(kept).any(|group| group.revision == *revision)
    });
    releases.values.is_unproven = true;
    if unproven(releases, progress).is_empty() {
        accept(releases, progress);
    }
}

/// Accepts the staged values once their deploy has succeeded.
pub(super) fn settle(releases: &mut Releases, progress: &Progress<'_>) {
    if releases.values.staged.is_none()
        || !(releases.values.is_refresh || progress.migrations.is_empty())
    {
        return;
    }
    // An earlier release may be on hold for ever. That matters only while it has old nodes.
    let has_old_nodes = |group: &&RunNodeGroupSpec| {
        progress
            .observed
            .group(&group.group)
            .is_some_and(|seen| seen.outdated(group.revision).0 > 0)
            && group.policy.kind == GroupKind::Service
    };
    if unproven(releases, progress).iter().any(has_old_nodes) {
        return;
    }
    match releases.list.last().and_then(|release| progress.observed.result_of(release)) {
        Some(Outcome::Deployed) => accept(releases, progress),
        Some(_) => releases.values.staged = None,
        None => {}
    }
}

/// Gives the current secrets to the groups that a person stops, or restarts in place. `progress` is
/// of the shape that has replaced `old`.
pub(super) fn follow_fallbacks(
    values: &mut ValuesInUse,
    old: &ClusterShape,
    progress: &Progress<'_>,
) {
    let pairs = || old.groups().filter_map(|old| Some((old, progress.live.group(&old.group)?)));

    // A release restarts the callers of its groups too, and may fail.
    if pairs().any(|(before, after)| before.revision != after.revision) {
        return;
    }

    for (before, after) in pairs() {
        if after.count == 0 || before.power != after.power {
            values.untried.remove(&after.revision);
            values.fallbacks.remove(&after.group);
        }
    }
}

/// True if a node of the group's declared revision is ready or has completed.
fn works(progress: &Progress<'_>, group: &RunNodeGroupSpec) -> bool {
    let mut nodes =
        progress.observed.group(&group.group).into_iter().flat_map(|seen| seen.records());
    nodes.any(|node| node.revision == group.revision && (node.is_ready() || node.is_completed()))
}

/// Keeps the services that a deploy has left running on the last tried value of each secret.
///
/// `up` may bring a mistyped secret without replacing any node, and a crash must not be its first
/// trial. Once any group has succeeded with a value, the one before may be revoked, so all get it.
fn hold_back_untried(values: &mut ValuesInUse, staged: &Values, progress: &Progress<'_>) {
    let mut tried = BTreeSet::new();
    let mut left_running = Vec::new();

    // A service that is down has nothing to lose, and the new value may be its repair.
    for group in progress.live.groups().filter(|group| works(progress, group)) {
        if values.on_trial.contains_key(&group.revision) {
            tried.extend(group.spec.all_secrets().secret_env.values().cloned());
        } else if group.policy.kind == GroupKind::Service {
            left_running.push(group);
        }
    }

    let mut untried = BTreeMap::new();
    for group in &left_running {
        let mut sets = values.untried.get(&group.revision).cloned().unwrap_or_default();
        for secret in group.spec.all_secrets().secret_env.values() {
            if let Some(set) = &values.current.secrets
                && staged.rotated.contains(secret)
            {
                sets.entry(secret.clone()).or_insert_with(|| set.clone());
            }
        }

        sets.retain(|secret, _| !tried.contains(secret));
        if !sets.is_empty() {
            untried.insert(group.revision, sets);
        }
    }
    values.untried = untried;
    values.fallbacks.retain(|_, old| {
        old.is_active && left_running.iter().any(|group| group.revision == old.revision)
    });
}

pub(super) fn accept(releases: &mut Releases, progress: &Progress<'_>) {
    let has_release = !releases.values.on_trial.is_empty();
    let first = releases.last_number().saturating_add(u64::from(!has_release));
    let values = &mut releases.values;
    let Some(staged) = values.staged.take() else { return };
    hold_back_untried(values, &staged, progress);
    let rotated = staged.rotated.into_iter().map(|secret| (secret, first));
    values.changed_in.extend(rotated);
    values.changed_in.retain(|secret, _| {
        progress
            .live
            .groups()
            .any(|group| group.spec.boot.secret_env.values().any(|used| used == secret))
    });
    if staged.variables.is_some() {
        values.current.variables = staged.variables;
        values.current.set_by_hand = staged.set_by_hand;
        values.current.overriding = staged.overriding;
    }
    values.is_refresh = false;
    if staged.secrets.is_some() {
        values.current.secrets = staged.secrets;
    }
    if !staged.env_files.is_empty() {
        values.current.env_files = staged.env_files;
    }
    values.on_trial.clear();
    values.is_unproven = releases.preparing.is_some();
}
