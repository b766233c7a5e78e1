//! Decides which revisions get the secrets of a deploy, and when those become the run's own.

use alloc::vec::Vec;

use super::{
    Deploy, Fallback, Kind, Outcome, Refresh, Releases, Values, ValuesInUse, outcome::Progress,
    rotation::uses_rotated,
};
use crate::{
    desired::{ClusterShape, GroupKind, RunNodeGroupSpec},
    id::{GroupId, RevisionDigest},
    time::Timestamp,
};

/// A run without secrets or env files stores nothing about them.
pub(super) fn has_any(shape: &ClusterShape, deploy: &Deploy<'_>) -> bool {
    deploy.note.values != Values::default()
        || shape.groups().any(|group| !group.spec.all_secrets().secret_env.is_empty())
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

/// Lets the old nodes of an update keep the secrets that they run with. `progress` is of the shape
/// that has replaced `old`.
pub(super) fn follow_fallbacks(
    values: &mut ValuesInUse,
    old: &ClusterShape,
    progress: &Progress<'_>,
) {
    values.fallbacks.retain(|name, fallback| {
        let Some((before, group)) = old.group(name).zip(progress.live.group(name)) else {
            return false;
        };
        if group.count == 0 {
            return false;
        }
        if group.revision == fallback.revision {
            // A person who restarts the nodes in place asks for the present values.
            fallback.is_active &= before.power == group.power;
            return true;
        }
        // If every node has started with the new values since, the old ones may be revoked by now.
        fallback.is_active |= ready_times(progress, name, fallback.revision)
            .any(|since| since <= fallback.ready_since);
        fallback.is_active
    });
}

fn ready_times(
    progress: &Progress<'_>,
    group: &GroupId,
    revision: RevisionDigest,
) -> impl Iterator<Item = Timestamp> {
    let nodes = progress.observed.group(group).into_iter().flat_map(|seen| seen.records());
    nodes.filter(move |node| node.revision == revision && node.is_ready()).map(|node| node.since)
}

/// Remembers the present secrets for the services that have not tried those of `staged`.
fn add_fallbacks(values: &mut ValuesInUse, staged: &Values, progress: &Progress<'_>) {
    let live = progress.live;
    values
        .fallbacks
        .retain(|name, old| live.group(name).is_some_and(|group| group.revision == old.revision));
    for group in live.groups().filter(|group| group.policy.kind == GroupKind::Service) {
        let revision = group.revision;
        if values.on_trial.contains_key(&revision) || !uses_rotated(&group.spec, staged) {
            continue;
        }
        let times = || ready_times(progress, &group.group, revision);
        let earlier = values.fallbacks.remove(&group.group);
        let earlier =
            earlier.filter(|old| old.is_active || times().any(|since| since <= old.ready_since));
        let set = earlier.map(|old| old.set).or_else(|| values.current.secrets.clone());
        if let Some((set, ready_since)) = set.zip(times().max()) {
            values.fallbacks.insert(
                group.group.clone(),
                Fallback { revision, set, ready_since, is_active: false },
            );
        }
    }
}

pub(super) fn accept(releases: &mut Releases, progress: &Progress<'_>) {
    let has_release = !releases.values.on_trial.is_empty();
    let first = releases.last_number().saturating_add(u64::from(!has_release));
    let values = &mut releases.values;
    let Some(staged) = values.staged.take() else { return };
    add_fallbacks(values, &staged, progress);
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
