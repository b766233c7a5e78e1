//! Adds a confirmed change to the releases, and drops what no rollback can reach.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::String,
    sync::Arc,
    vec::Vec,
};

use super::{BootEdit, Outcome, outcome::Progress, rename, restored_revision, values};
use crate::{
    desired::{
        ClusterShape, RunNodeGroupSpec,
        settings::releases::{
            Abandoned, End, KEPT, Kept, Kind, Refresh, Release, ReleaseNote, Releases, Step,
        },
    },
    id::GroupId,
    observed::ClusterState,
    redact::Redacted,
    time::Timestamp,
    util::tree::CollectTree as _,
};

/// The number of releases that are listed. Every stored shape has them.
const LISTED: usize = 50;
/// The number of those that are listed besides, because they ended during their preparation.
const ABANDONED: usize = 10;

/// A confirmed change.
#[expect(clippy::struct_excessive_bools, reason = "the conditions are independent")]
pub struct Deploy<'a> {
    pub kind: Kind,
    pub refresh: Option<Refresh>,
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
        Release {
            number: old.origin().releases.last_number().saturating_add(1),
            at: self.at,
            author: Redacted::new(self.author),
            kind: self.kind,
            commit: self.note.commit.as_deref().map(Redacted::new),
            message: self.note.message.as_deref().map(Redacted::new),
            groups: steps.collect_tree(),
            committed_at: self.note.committed_at,
            old_result: None,
            setups: BTreeMap::new(),
            removed: BTreeMap::new(),
            parent: self.note.ancestors.get(1).cloned(),
            refresh: self.refresh,
            reshapes: self.reshapes,
            callers: Vec::new(),
            unready_callers: Vec::new(),
            end: None,
        }
    }

    fn step(&self, old: &ClusterShape, group: &RunNodeGroupSpec) -> Option<Step> {
        let before = old.group(&group.group);
        if let Some(before) = before.filter(|before| before.revision == group.revision) {
            // A revision that `down` has cut short gets another chance, in a release of its own.
            let (_, last) = old.origin().releases.last_of(&group.group)?;
            let is_resumed = last.end.is_some() && before.count == 0 && group.count > 0;
            return is_resumed.then(|| Step { end: None, ..last.clone() });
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
            restores: if self.kind == Kind::Deploy { None } else { restored_revision(old, group) },
            from: before.map(|before| before.revision),
            to: group.revision,
            keys: before.map(|before| (self.keys)(before, group)).unwrap_or_default(),
            files: self.note.files.get(&group.group).copied(),
            end: None,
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
/// `new` has the releases so far, and `observed` is the state before the change.
pub fn after_deploy(
    observed: &ClusterState,
    [old, new]: [&ClusterShape; 2],
    deploy: &Deploy<'_>,
) -> Option<Releases> {
    let mut releases = new.origin().releases.clone();
    let mut release = deploy.release(old, new);
    if let Some(confirmed) = releases.preparing.take_if(|_| deploy.is_prepared) {
        release.number = confirmed.number;
        release.at = confirmed.at;
        releases.values.preparing = None;
    }
    end_steps(&mut releases, &Progress::of(observed, old), new, deploy.kind);
    if deploy.kind == Kind::Deploy {
        let is_ready = |name: &GroupId| {
            observed.group(name).is_some_and(|seen| seen.ready() > seen.completed())
        };
        (release.callers, release.unready_callers) =
            new.stale_callers(old).into_keys().partition(is_ready);
        release
            .unready_callers
            .retain(|name| new.services().any(|(_, service)| service.group == *name));
    }
    if deploy.kind == Kind::Rollback {
        end_skipped_steps(&mut releases, &release);
    }
    let is_release = !release.groups.is_empty() || deploy.reshapes;
    if is_release {
        releases.list.push(Arc::new(release));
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
    (releases != new.origin().releases).then_some(releases)
}

/// Ends the steps of the groups that get another revision in `new`, or lose their nodes too early.
fn end_steps(releases: &mut Releases, before: &Progress<'_>, new: &ClusterShape, by: Kind) {
    let old = before.live;
    let known = &old.origin().releases;
    let results: BTreeMap<_, _> = known
        .list
        .iter()
        .map(|release| (release.number, before.of_release(release)))
        .collect_tree();
    for group in old.groups() {
        let name = &group.group;
        let next = new.group(name);
        let is_replaced = next.is_some_and(|next| next.revision != group.revision);
        let is_emptied = group.count > 0 && next.is_none_or(|next| next.count == 0);
        if !is_replaced && !is_emptied {
            continue;
        }
        let outcome = match known.last_of(name).and_then(|(last, _)| results.get(&last.number)) {
            Some(Outcome::Deployed) => Outcome::Deployed,
            Some(whole) if old.run_settings().atomic && *whole != Outcome::RolledBack => *whole,
            Some(_) | None => before.of_group(name),
        };
        if is_replaced {
            replace(releases, group, end_of(outcome, by));
        } else if outcome != Outcome::Deployed {
            end_last_step(releases, name, end_of(outcome, by));
        }
    }
}

/// A rollback across restarts undoes the deploy before them too.
fn end_skipped_steps(releases: &mut Releases, rollback: &Release) {
    for (name, back) in &rollback.groups {
        let mut deploys = releases.list.iter_mut().filter(|release| release.is_plain_deploy());
        if let Some(deploy) = deploys.rfind(|release| release.groups.contains_key(name))
            && let Some(step) = Arc::make_mut(deploy).groups.get_mut(name)
            && step.from == Some(back.restores.unwrap_or(back.to))
            && step.end == Some(End::Replaced)
        {
            step.end = Some(End::Undone);
        }
    }
}

fn end_last_step(releases: &mut Releases, group: &GroupId, end: End) {
    let last = releases.list.iter_mut().rev().find(|release| release.groups.contains_key(group));
    if let Some(step) = last.and_then(|release| Arc::make_mut(release).groups.get_mut(group)) {
        let is_unproven = step.end.is_none() && releases.values.on_trial.contains_key(&step.to);
        if is_unproven && matches!(end, End::Failed | End::Undone) {
            step.variables = None;
        }
        step.end.get_or_insert(end);
    }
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
        (Kind::AutomaticRollback, _) | (Kind::Deploy, Outcome::Held | Outcome::Failed) => {
            End::Failed
        }
        (Kind::Rollback, _) => End::Undone,
        (Kind::Deploy, Outcome::InProgress | Outcome::Paused | Outcome::Superseded) => {
            End::Unfinished
        }
        (Kind::Deploy, _) => End::Replaced,
    }
}

/// Notes how the revision of `group` ended, and keeps it for a rollback.
fn replace(releases: &mut Releases, group: &RunNodeGroupSpec, end: End) {
    let name = &group.group;

    // A further rollback undoes the deploy that the last one restored, and not that rollback.
    let goes_on = end == End::Undone
        && releases.last_of(name).is_some_and(|(last, _)| last.kind != Kind::Deploy);
    end_last_step(releases, name, if goes_on { End::Replaced } else { end });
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
    let first = deploys.clone().take(KEPT).last().map_or(0, |release| release.number);
    // Restarts must not push out the deploys that a rollback can undo.
    let plain = deploys.filter(|release| release.is_plain_deploy()).take(KEPT);
    let recent =
        || releases.list.iter().filter(|release| release.number >= first).chain(plain.clone());
    // The last good revision outlasts any number of failures.
    let whole: BTreeSet<_> = releases
        .kept
        .iter()
        .filter(|kept| recent().any(|release| release.groups.contains_key(&kept.group)))
        .filter_map(|kept| releases.last_whole(&kept.group))
        .collect_tree();
    releases.kept.retain(|kept| {
        let mut steps = recent().filter_map(|release| release.groups.get(&kept.group));
        let is_recent = steps.any(|step| step.from == Some(kept.revision));
        live.group(&kept.group).is_some() && (is_recent || whole.contains(&kept.revision))
    });
    let specs = || live.groups().map(|it| &it.spec).chain(releases.kept.iter().map(|it| &it.spec));
    releases.contexts.retain(|image, _| specs().any(|it| it.shape.image.as_ref() == Some(image)));
}
