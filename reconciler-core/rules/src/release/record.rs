//! Adds a confirmed change to the releases, and drops what no rollback can reach.

use alloc::{collections::BTreeMap, string::String, sync::Arc, vec::Vec};

use super::outcome::{Outcome, of_live};
use crate::{
    desired::{
        ClusterShape, RunNodeGroupSpec,
        settings::releases::{End, KEPT, Kept, Kind, Release, ReleaseNote, Releases, Step},
    },
    observed::ClusterState,
    redact::Redacted,
    time::Timestamp,
};

/// The number of releases that are listed. Every stored shape has them.
const LISTED: usize = 50;

/// A confirmed change.
pub struct Deploy<'a> {
    pub kind: Kind,
    pub at: Timestamp,
    pub author: &'a str,
    pub note: &'a ReleaseNote,
    /// Lists the keys that differ between two revisions of a group.
    pub keys: &'a dyn Fn(&RunNodeGroupSpec, &RunNodeGroupSpec) -> Vec<String>,
}

/// The releases after `deploy` has replaced `old` by `new`. `None` if no group got another revision.
/// `new` has the releases so far, and `observed` is the state before the change.
pub fn after_deploy(
    observed: &ClusterState,
    [old, new]: [&ClusterShape; 2],
    deploy: &Deploy<'_>,
) -> Option<Releases> {
    let (mut releases, mut groups) = (new.origin().releases.clone(), BTreeMap::new());
    for group in new.groups() {
        let (name, before) = (&group.group, old.group(&group.group));
        if before.is_some_and(|before| before.revision == group.revision) {
            continue;
        }
        let step = Step {
            from: before.map(|before| before.revision),
            to: group.revision,
            keys: before.map(|before| (deploy.keys)(before, group)).unwrap_or_default(),
            files: deploy.note.files.get(name).copied(),
            end: None,
        };
        groups.insert(name.clone(), step);
        if let Some(before) = before {
            replace(&mut releases, before, end_of(of_live(observed, old, name), deploy.kind));
        }
    }
    if groups.is_empty() {
        return None;
    }
    releases.list.push(Arc::new(Release {
        number: releases.list.last().map_or(1, |last| last.number.saturating_add(1)),
        at: deploy.at,
        author: Redacted::new(deploy.author),
        kind: deploy.kind,
        commit: deploy.note.commit.as_deref().map(Redacted::new),
        message: deploy.note.message.as_deref().map(Redacted::new),
        groups,
    }));
    trim(&mut releases, new);
    Some(releases)
}

/// The releases once the shape of a `file` is applied, apart from the release that this makes.
pub fn after_file(mut releases: Releases, file: &ClusterShape) -> Releases {
    let options = &file.origin().options;
    releases.undone.retain(|name, undone| {
        let is_declared = |group: &Arc<RunNodeGroupSpec>| group.spec.written_digest() == *undone;
        options.keeps_release && file.group(name).is_some_and(is_declared)
    });
    releases.contexts.extend(options.release.contexts.clone());
    releases
}

const fn end_of(outcome: Outcome, by: Kind) -> End {
    match (by, outcome) {
        (Kind::AutomaticRollback, _) | (Kind::Deploy, Outcome::Held) => End::Failed,
        (Kind::Rollback, _) => End::Undone,
        (Kind::Deploy, Outcome::InProgress | Outcome::Paused) => End::Unfinished,
        (Kind::Deploy, _) => End::Replaced,
    }
}

/// Notes how the revision of `group` ended, and keeps it for a rollback.
fn replace(releases: &mut Releases, group: &RunNodeGroupSpec, end: End) {
    let name = &group.group;
    let last = releases.list.iter_mut().rev().find(|release| release.groups.contains_key(name));
    // A further rollback undoes the deploy that the last one restored, and not that rollback.
    let goes_on = end == End::Undone && last.as_ref().is_some_and(|it| it.kind != Kind::Deploy);
    if let Some(step) = last.and_then(|release| Arc::make_mut(release).groups.get_mut(name)) {
        step.end.get_or_insert(if goes_on { End::Replaced } else { end });
    }
    let number = releases.number_of(name, group.revision, u64::MAX).filter(|_| goes_on);
    let deploy = releases.list.iter_mut().find(|release| Some(release.number) == number);
    let step = deploy.and_then(|release| Arc::make_mut(release).groups.get_mut(name));
    if let Some(step) = step.filter(|step| step.end == Some(End::Replaced)) {
        step.end = Some(End::Undone);
    }
    if end == End::Undone {
        releases.undone.entry(name.clone()).or_insert_with(|| group.spec.written_digest());
    }
    releases.kept.retain(|kept| kept.group != *name || kept.revision != group.revision);
    releases.kept.push(Arc::new(Kept {
        group: name.clone(),
        revision: group.revision,
        spec: Arc::clone(&group.spec),
        probes: group.policy.probes.clone(),
        hooks: group.policy.hooks.clone(),
    }));
}

fn trim(releases: &mut Releases, live: &ClusterShape) {
    releases.list.drain(..releases.list.len().saturating_sub(LISTED));
    let deploys = releases.list.iter().rev().filter(|release| release.kind == Kind::Deploy);
    let first = deploys.take(KEPT).last().map_or(0, |release| release.number);
    let recent = || releases.list.iter().filter(|release| release.number >= first);
    releases.kept.retain(|kept| {
        let mut steps = recent().filter_map(|release| release.groups.get(&kept.group));
        live.group(&kept.group).is_some() && steps.any(|step| step.from == Some(kept.revision))
    });
    let specs = || live.groups().map(|it| &it.spec).chain(releases.kept.iter().map(|it| &it.spec));
    releases.contexts.retain(|image, _| specs().any(|it| it.shape.image.as_ref() == Some(image)));
}
