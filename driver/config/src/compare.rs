//! Compares the config file with the live shape, by node count and by revision.

use std::collections::{BTreeMap, BTreeSet};

use reconciler_core::{desired::ClusterShape, id::GroupId, tree::CollectTree as _};

/// Returns `(group, file count, live count)` for each group whose counts differ. A missing group
/// counts as zero.
pub fn differs(
    file: &BTreeMap<GroupId, u32>,
    live: &BTreeMap<GroupId, u32>,
) -> Vec<(GroupId, u32, u32)> {
    let names: BTreeSet<&GroupId> = file.keys().chain(live.keys()).collect_tree();
    let count = |counts: &BTreeMap<GroupId, u32>, group| counts.get(group).copied().unwrap_or(0);
    names
        .into_iter()
        .map(|group| (group.clone(), count(file, group), count(live, group)))
        .filter(|(_, file, live)| file != live)
        .collect()
}

/// Returns the short revision digest of each group.
pub fn revisions(shape: &ClusterShape) -> BTreeMap<GroupId, String> {
    shape.groups().map(|spec| (spec.group.clone(), spec.revision.short())).collect_tree()
}

/// Like [`revisions`], for a file as it would be applied over `live`. A migration that overrides
/// the file's provider remains a difference, and so does a rollback.
pub fn file_revisions(file: &ClusterShape, live: &ClusterShape) -> BTreeMap<GroupId, String> {
    let without_rollbacks = (!live.origin().releases.undone.is_empty()).then(|| {
        let mut origin = live.origin().clone();
        origin.releases.undone.clear();
        live.with_origin(origin)
    });
    let live = without_rollbacks.as_ref().unwrap_or(live);
    let mut all = revisions(&crate::applied::keeping_release(file).with_live_edits_of(live));
    let migrations = live.migrations_under(file);
    let is_overridden =
        |group: &GroupId| migrations.get(group).is_some_and(|it| it.overridden.is_some());
    all.extend(revisions(file).into_iter().filter(|(group, _)| is_overridden(group)));
    // `down` ends a migration, and no node has its revision any more.
    let was_migrated = |group: &GroupId| {
        live.group(group).is_some_and(|it| it.spec.provider_generation().is_some())
    };
    all.retain(|group, _| !(live.origin().down && was_migrated(group)));
    all
}

/// Returns `(group, file revision, live revision)` for each group that is in both maps with
/// different revisions.
pub fn revised(
    file: &BTreeMap<GroupId, String>,
    live: &BTreeMap<GroupId, String>,
) -> Vec<(GroupId, String, String)> {
    let other = |(group, declared): (&GroupId, &String)| {
        let runs = live.get(group).filter(|runs| *runs != declared)?;
        Some((group.clone(), declared.clone(), runs.clone()))
    };
    file.iter().filter_map(other).collect()
}
