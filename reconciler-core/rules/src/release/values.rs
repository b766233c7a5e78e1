//! Decides which revisions get the secrets of a deploy, and when those become the run's own.

use alloc::vec::Vec;

use super::{Deploy, Kind, Outcome, Releases, Values, ValuesInUse, outcome::Progress};
use crate::desired::{ClusterShape, GroupKind, RunNodeGroupSpec};

/// A run without secrets or env files stores nothing about them.
pub(super) fn has_any(shape: &ClusterShape, deploy: &Deploy<'_>) -> bool {
    deploy.note.values != Values::default()
        || shape.groups().any(|group| !group.spec.all_secrets().secret_env.is_empty())
}

/// The groups whose declared revision has yet to prove itself.
fn unproven<'a>(releases: &Releases, progress: &Progress<'a>) -> Vec<&'a RunNodeGroupSpec> {
    let is_unproven = |group: &&RunNodeGroupSpec| {
        let is_open = releases.last_of(&group.group).is_some_and(|(release, step)| {
            release.kind == Kind::Deploy
                && progress.observed.result_of(release).is_none()
                && step.end.is_none()
        });
        is_open || progress.migrations.contains(&group.group)
    };
    progress.live.groups().map(AsRef::as_ref).filter(is_unproven).collect()
}

/// Notes the values of a change that has just taken effect.
pub(super) fn after_deploy(releases: &mut Releases, progress: &Progress<'_>, deploy: &Deploy<'_>) {
    let live = progress.live;
    if deploy.kind != Kind::Deploy || live.origin().down {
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
    if deploy.is_file {
        releases.values.staged = Some(deploy.note.values.clone());
    }
    let set = releases.values.staged.get_or_insert_default().secrets.clone();
    for group in unproven(releases, progress) {
        // A deploy that returns to the code of the old nodes must not give them its values.
        let is_old = group.policy.kind == GroupKind::Service
            && releases.last_whole(&group.group) == Some(group.revision);
        if !is_old {
            releases.values.on_trial.insert(group.revision, set.clone());
        }
    }
    releases.values.on_trial.retain(|revision, _| {
        live.groups().any(|group| group.revision == *revision)
            || releases.kept.iter().any(|kept| kept.revision == *revision)
    });
    releases.values.is_unproven = true;
    if unproven(releases, progress).is_empty() {
        accept(releases);
    }
}

/// Accepts the staged values once their deploy has succeeded.
pub(super) fn settle(releases: &mut Releases, progress: &Progress<'_>) {
    if releases.values.staged.is_none() || !progress.migrations.is_empty() {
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
        Some(Outcome::Deployed) => accept(releases),
        Some(_) => releases.values.staged = None,
        None => {}
    }
}

pub(super) fn accept(releases: &mut Releases) {
    let values = &mut releases.values;
    let Some(staged) = values.staged.take() else { return };
    if staged.secrets.is_some() {
        values.current.secrets = staged.secrets;
    }
    if !staged.env_files.is_empty() {
        values.current.env_files = staged.env_files;
    }
    values.on_trial.clear();
    values.is_unproven = releases.preparing.is_some();
}
