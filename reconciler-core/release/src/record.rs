//! Adds a confirmed change to the releases, and drops what no rollback can reach.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::String,
    sync::Arc,
    vec::Vec,
};

use super::{BootEdit, Outcome, Rollback, Scope, atomic, outcome::Progress, rename, values};
use crate::{
    desired::{
        ClusterShape, RunNodeGroupSpec,
        settings::releases::{
            Abandoned, KEPT, KeptShape, Kind, Link, Refresh, Release, ReleaseNote, Releases, Step,
        },
    },
    id::GroupId,
    observed::ClusterState,
    redact::Redacted,
    time::Timestamp,
    util::tree::CollectTree as _,
};

/// The number of releases that are listed.
const LISTED: usize = 50;
/// The number of those that are listed besides, because they ended during their preparation.
const ABANDONED: usize = 10;

/// A confirmed change.
#[expect(clippy::struct_excessive_bools, reason = "the conditions are independent")]
pub struct Deploy<'a> {
    pub kind: Kind,
    pub refresh: Option<Refresh>,
    /// For a rollback that does more than reverse an update, what it restores.
    pub rollback: Option<&'a Rollback>,
    /// True if it is a release even if no group gets another revision.
    pub reshapes: bool,
    pub at: Timestamp,
    pub author: &'a str,
    pub note: &'a ReleaseNote,
    /// True if it applies the cluster file.
    pub is_file: bool,
    /// True if the driver has noticed an edit of that file by itself.
    pub is_reload: bool,
    /// True if it is the release that has been preparing.
    pub is_prepared: bool,
    /// True if a capacity or a budget may leave no room for a further node.
    pub is_room_limited: bool,
    /// Lists the keys that differ between two revisions of a group.
    pub keys: &'a dyn Fn(&RunNodeGroupSpec, &RunNodeGroupSpec) -> Vec<String>,
}

impl Deploy<'_> {
    fn release(&self, old: &ClusterShape, new: &ClusterShape) -> Release {
        let steps =
            new.groups().filter_map(|group| Some((group.group.clone(), self.step(old, group)?)));
        let in_use = old.origin().releases.values.newest();
        let dropped = old
            .groups()
            .filter(|group| self.restores_everything() && new.group(&group.group).is_none());

        Release {
            number: old.origin().releases.last_number().saturating_add(1),
            variables: self.note.values.variables.clone().or_else(|| in_use.variables.clone()),
            at: self.at,
            author: Redacted::new(self.author),
            kind: self.kind,
            commit: self.note.commit.as_deref().map(Redacted::new),
            message: self.note.message.as_deref().map(Redacted::new),
            groups: steps.collect_tree(),
            committed_at: self.note.committed_at,
            removed: dropped
                .map(|group| (group.group.clone(), group.spec.provider.clone()))
                .collect_tree(),
            parent_commit: self.note.ancestors.get(1).cloned(),
            refresh: self.refresh,
            reshapes: self.reshapes,
            is_atomic: Some(new.is_atomic()),
            ..Release::default()
        }
    }

    fn restores_everything(&self) -> bool {
        self.rollback.is_some_and(|rollback| rollback.scope == Scope::Everything)
    }

    fn step(&self, old: &ClusterShape, group: &RunNodeGroupSpec) -> Option<Step> {
        let before = old.group(&group.group);
        if let Some(before) = before.filter(|before| before.revision == group.revision) {
            // A revision that `down` has cut short gets another chance, in a release of its own.
            let releases = &old.origin().releases;
            let (_, last) = releases.last_of(&group.group)?;
            let is_resumed =
                releases.cut_short.contains(&group.group) && before.count == 0 && group.count > 0;
            return is_resumed.then(|| Step { variables: None, parent: None, ..last.clone() });
        }
        // A group that had no image counts as new, because it has nothing to go back to.
        let before = before.filter(|before| !before.spec.is_unbuilt());
        let variables = match (before, self.refresh) {
            (Some(before), Some(Refresh::Variables)) => {
                Some(BootEdit::between(&before.spec.boot, &group.spec.boot))
            }
            _ => None,
        };
        Some(Step {
            variables,
            keys: before.map(|before| (self.keys)(before, group)).unwrap_or_default(),
            files: self.note.files.get(&group.group).copied(),
            ..Step::new(before.map(|before| before.revision), group.revision)
        })
    }
}

/// The releases of `live` once `deploy` is confirmed, and its machines are being prepared for `target`.
pub fn preparing([live, target]: [&ClusterShape; 2], deploy: &Deploy<'_>) -> Releases {
    let mut releases = live.origin().releases.clone();
    let shipped = target.groups().filter(|group| group.spec.source().is_some());
    let setups =
        shipped.map(|group| (group.group.clone(), group.spec.provider.clone())).collect_tree();
    releases.preparing = Some(Arc::new(Release { setups, ..deploy.release(live, target) }));
    releases.values.preparing.clone_from(&deploy.note.values.secrets);
    releases.values.is_unproven |= deploy.is_file && values::has_any(target, deploy);
    releases
}

/// The releases of `live` once the one that is preparing has failed or, without a `failure`, was
/// cancelled.
pub fn abandoned(live: &ClusterShape, failure: Option<Redacted>) -> Releases {
    let mut releases = live.origin().releases.clone();
    let ended = releases.preparing.take().map(|release| Arc::new(Abandoned { release, failure }));
    releases.abandoned.extend(ended);
    releases.abandoned.drain(..releases.abandoned.len().saturating_sub(ABANDONED));
    releases.values.preparing = None;
    releases
}

/// The releases after `deploy` has replaced `old` by `new`. `None` if they stay the same.
/// Their results come with them. `new` has the releases so far, and `observed` is the state before the change.
pub fn after_deploy(
    observed: &ClusterState,
    [old, new]: [&ClusterShape; 2],
    deploy: &Deploy<'_>,
) -> (Option<Releases>, BTreeMap<u64, Outcome>) {
    let mut releases = new.origin().releases.clone();
    let mut release = deploy.release(old, new);
    if let Some(confirmed) = releases.preparing.take_if(|_| deploy.is_prepared) {
        release.number = confirmed.number;
        release.at = confirmed.at;
        releases.values.preparing = None;
    }
    if deploy.kind == Kind::Deploy {
        let is_ready = |name: &GroupId| {
            observed.group(name).is_some_and(|seen| seen.ready() > seen.completed())
        };
        (release.callers, release.unready_callers) =
            super::stale_callers([old, new]).into_keys().partition(is_ready);
        release
            .unready_callers
            .retain(|name| new.services().any(|(_, service)| service.group == *name));
    }

    let before = Progress::of(observed, old);
    let is_release = !release.groups.is_empty() || deploy.reshapes;
    note_ended_groups(&mut releases, &before, new, deploy.kind);
    if is_release {
        add(&mut releases, release, &before, new, deploy);
        trim(&mut releases, new);
    }

    let progress = Progress::of(observed, new);
    releases.retiring = rename::after_deploy(old, &progress, deploy);
    values::follow_fallbacks(&mut releases.values, old, &progress);
    // A saved count proves nothing about the secrets of a deploy that has failed.
    let has_values =
        (deploy.is_file && !deploy.is_reload) || deploy.refresh == Some(Refresh::Variables);
    if is_release || has_values || new.origin().down {
        values::after_deploy(&mut releases, &progress, deploy);
        // No node is left that could need the earlier values.
        if old.origin().down {
            values::accept(&mut releases, &progress);
        }
    }

    let results = results_after(&before, new, &releases, deploy);
    ((releases != new.origin().releases).then_some(releases), results)
}

/// The groups of `old` that get another revision in `new`, or lose their nodes.
fn ended_groups<'a>(
    old: &'a ClusterShape,
    new: &'a ClusterShape,
) -> impl Iterator<Item = &'a Arc<RunNodeGroupSpec>> {
    old.groups().filter(|group| match new.group(&group.group) {
        Some(next) => next.revision != group.revision || (group.count > 0 && next.count == 0),
        None => group.count > 0,
    })
}

/// How far the revision of `group` has come. With `atomic`, that depends on its whole release.
fn reached(progress: &Progress<'_>, group: &GroupId) -> Outcome {
    let releases = &progress.live.origin().releases;
    if releases.cut_short.contains(group) {
        return Outcome::Superseded;
    }

    let Some((release, _)) = releases.last_of(group) else { return progress.of_group(group) };
    let whole = progress.of_release(release);
    // A superseded release stands or falls with the one that has replaced it.
    let is_open = progress.observed.result_of(release).is_none()
        || releases.baseline().is_some_and(|kept| kept.release < release.number);
    if whole == Outcome::Deployed || (is_open && atomic::applies(progress.live)) {
        return whole;
    }
    progress.of_group(group)
}

fn note_ended_groups(releases: &mut Releases, before: &Progress<'_>, new: &ClusterShape, by: Kind) {
    for group in ended_groups(before.live, new) {
        let name = &group.group;
        let Some(next) = new.group(name) else { continue };

        if next.revision == group.revision {
            if !releases.goes_back(name) && reached(before, name) != Outcome::Deployed {
                releases.cut_short.insert(name.clone());
            }
        } else if by == Kind::Rollback {
            releases.undone.entry(name.clone()).or_insert_with(|| group.spec.written_digest());
        }
    }
    releases.cut_short.retain(|name| new.group(name).is_some());
}

/// Lists `release`, and keeps the shape of the one that it replaces.
fn add(
    releases: &mut Releases,
    release: Release,
    before: &Progress<'_>,
    new: &ClusterShape,
    deploy: &Deploy<'_>,
) {
    let old = before.live;
    if !old.is_blank() && releases.shape(releases.newest()).is_none() {
        releases.shapes.push(Arc::new(KeptShape::of(releases.newest(), old)));
    }
    releases.cut_short.retain(|name| !release.groups.contains_key(name));

    let follows_success = match releases.list.last() {
        Some(last) => last.kind != Kind::Deploy || before.of_release(last) == Outcome::Deployed,
        None => !old.is_blank(),
    };
    let target = deploy.rollback.map(|rollback| rollback.release);
    let base = target.and_then(|number| releases.get(number)).map_or(0, |target| target.base);

    // A group that was removed since returns from the target too.
    let mut sources = BTreeMap::new();
    if let Some(rollback) = deploy.rollback {
        sources.extend(release.groups.keys().map(|name| (name.clone(), rollback.release)));
        sources.extend(rollback.groups.clone());
    }

    let link = Link {
        live: new,
        has_served: &|name| reached(before, name) == Outcome::Deployed,
        follows_success,
        target,
        sources: &sources,
        base: deploy.restores_everything().then_some(base),
    };
    releases.push(release, &link);
}

/// The results once `deploy` has led to the shape `new` and the releases `listed`.
fn results_after(
    before: &Progress<'_>,
    new: &ClusterShape,
    listed: &Releases,
    deploy: &Deploy<'_>,
) -> BTreeMap<u64, Outcome> {
    let Progress { observed, live: old, .. } = *before;
    let releases = &old.origin().releases;
    let given_up =
        if deploy.kind == Kind::AutomaticRollback { Outcome::Failed } else { Outcome::RolledBack };

    let mut ends = Vec::new();
    for group in ended_groups(old, new) {
        let name = &group.group;
        let Some((last, _)) = releases.last_of(name) else { continue };
        let is_replaced = new.group(name).is_some_and(|next| next.revision != group.revision);

        if is_replaced && deploy.kind != Kind::Deploy {
            let source = deploy.rollback.and_then(|rollback| rollback.groups.get(name)).copied();
            let undone = undone_releases(observed, [releases, listed], name, source);
            ends.extend(undone.into_iter().map(|number| (number, given_up)));
        }
        if observed.result_of(last).is_some() {
            continue;
        }

        let is_given_up = deploy.kind == Kind::AutomaticRollback
            || (deploy.kind == Kind::Rollback && last.kind == Kind::Deploy);
        match reached(before, name) {
            Outcome::Deployed if !(is_replaced && is_given_up) => {}
            _ if is_given_up => ends.push((last.number, given_up)),
            Outcome::Held | Outcome::Failed => ends.push((last.number, Outcome::Failed)),
            Outcome::Deployed
            | Outcome::InProgress
            | Outcome::Paused
            | Outcome::Superseded
            | Outcome::RolledBack => ends.push((last.number, Outcome::Superseded)),
        }
    }

    if let Some(rollback) = deploy.rollback.filter(|_| deploy.restores_everything()) {
        let later = releases.split_after(rollback.release).1.iter();

        // A group that has moved to another provider keeps its code.
        let staying = rollback.groups.keys().filter(|name| new.group(name).is_some());
        let kept: Vec<_> = staying.map(|name| listed.code_of(name)).collect();
        let later =
            later.filter(|release| rollback.reverses_update || !kept.contains(&release.number));
        let deploys = later.filter(|release| release.is_plain_deploy());
        ends.extend(deploys.map(|release| (release.number, given_up)));
    }

    // A release that has ended badly keeps that result. Otherwise the most remarkable end counts.
    let known = &observed.run_record().results;
    let mut results = known.clone();
    for (number, end) in ends {
        if known.get(&number).is_none_or(|result| *result == Outcome::Deployed) {
            let result = results.entry(number).or_insert(end);
            *result = end.max(*result);
        }
    }
    results
}

/// The deploys that `group` loses in the rollback from `old` to `new`. It returns to release `source`,
/// or without one only leaves its open update.
fn undone_releases(
    observed: &ClusterState,
    [old, new]: [&Releases; 2],
    group: &GroupId,
    source: Option<u64>,
) -> Vec<u64> {
    let Some((_, back)) = new.last_of(group) else { return Vec::new() };
    let code = old.code_of(group);
    if back.code != code {
        // The later changes of `env` stay, and a return to newer code undoes nothing.
        return old
            .get(code)
            .filter(|_| back.code < code)
            .map(|deploy| deploy.number)
            .into_iter()
            .collect();
    }

    // A secret that has been accepted stays in any rollback, and so do all variables if the code of
    // another group goes back.
    let mut steps = new.list.last().into_iter().flat_map(|rollback| &rollback.groups);
    let keeps_code =
        steps.all(|(name, step)| step.from.is_some() && step.code == old.code_of(name));
    let later = old.split_after(back.brought_by).1.iter().filter(|release| {
        let Some(step) = release.groups.get(group) else { return false };
        let is_reverted = keeps_code
            && source.is_some_and(|source| source < release.number)
            && step.variables != Some(BootEdit::default());
        release.refresh.is_some() && (is_reverted || observed.result_of(release).is_none())
    });
    later.map(|release| release.number).collect()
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

/// Drops the oldest releases, and the shapes that no rollback needs.
fn trim(releases: &mut Releases, live: &ClusterShape) {
    releases.list.drain(..releases.list.len().saturating_sub(LISTED));

    let deploys = releases.list.iter().rev().filter(|release| release.kind == Kind::Deploy);
    let first = deploys.clone().take(KEPT).last().map_or(0, |release| release.number);
    // Restarts must not push out the deploys that a rollback can undo.
    let plain = deploys.filter(|release| release.is_plain_deploy()).take(KEPT).last();
    let first_plain = plain.map_or(0, |release| release.number);

    let mut needed: BTreeSet<_> =
        releases.baseline().iter().map(|kept| kept.release).collect_tree();
    let mut replaced = 0;
    let mut replaced_deploy = 0;
    for release in &releases.list {
        if release.number >= first || (release.is_plain_deploy() && release.number >= first_plain) {
            needed.insert(replaced);
            // The last good release outlasts any number of failures.
            needed.extend(release.parent);
            needed.extend(release.groups.values().filter_map(|step| step.parent));
        }
        if release.is_plain_deploy() {
            if release.number >= first_plain {
                needed.insert(replaced_deploy);
            }
            replaced_deploy = release.number;
        }
        replaced = release.number;
    }
    needed.insert(replaced_deploy);
    releases.shapes.retain(|kept| needed.contains(&kept.release));

    let kept = releases.shapes.iter().flat_map(|kept| kept.shape.groups());
    let images: BTreeSet<_> = live
        .groups()
        .chain(kept)
        .filter_map(|group| group.spec.shape.image.as_ref())
        .collect_tree();
    releases.contexts.retain(|image, _| images.contains(image));
}
