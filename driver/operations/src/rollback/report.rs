//! Keeps a failed update visible after the driver has rolled it back.
//!
//! The nodes then match the live shape, but not what the user declared. The shape records this for
//! each group until a file is applied or the group gets another revision.

use std::sync::Arc;

use checkpoint::model::record::{ShapeRow, ShapeSource};
use driver_protocol::{OutstandingKind, OutstandingView, RollbackReleases, legacy};
use reconciler_core::{
    desired::{ClusterShape, GroupKind},
    id::GroupId,
    release::{Kind, runs_at_deploy},
};

/// One outstanding item for each group that was rolled back.
pub fn rows(shape: &ClusterShape) -> impl Iterator<Item = OutstandingView> {
    shape.failed_updates().map(|(group, why)| {
        let releases = releases_of(shape, group);
        let state = state_of(shape, group, releases);
        let rest = left_updated(shape, group).unwrap_or_default();
        let why = format!("{state}: {why}{rest}{}", legacy::ROLLBACK_ADVICE);

        let kind = OutstandingKind::RolledBack;
        OutstandingView { releases, ..OutstandingView::for_operator(group.to_string(), kind, why) }
    })
}

/// `None` if the update was no release, as in a journal of 0.1.1.
fn releases_of(shape: &ClusterShape, name: &GroupId) -> Option<RollbackReleases> {
    let releases = &shape.origin().releases;
    let mut changes = releases.list.iter().filter(|release| release.groups.contains_key(name));

    // A person's rollback has failed if the driver has undone it. Otherwise it has undone a deploy.
    let is_undone = changes.clone().next_back()?.kind == Kind::AutomaticRollback;
    let may_fail = |kind| kind == Kind::Deploy || (is_undone && kind == Kind::Rollback);
    let failed = changes.rfind(|release| may_fail(release.kind))?.number;

    // A migration keeps the revision that has failed, since going back would run the old one again.
    let live = shape.group(name).and_then(|group| releases.number_of(name, group.revision, failed));
    let whole = releases.last_of(name).and_then(|(rollback, _)| rollback.restores);
    let restored = whole.or(live).filter(|number| *number != failed);

    let mut services = shape.groups().filter(|group| group.policy.kind == GroupKind::Service);
    let partial = whole.is_none()
        && restored.is_some_and(|number| {
            services.any(|other| {
                releases.code_of(&other.group) != releases.code_at(&other.group, number)
            })
        });
    Some(RollbackReleases { failed, restored, partial })
}

fn state_of(shape: &ClusterShape, name: &GroupId, releases: Option<RollbackReleases>) -> String {
    let Some(group) = shape.group(name) else { return "was removed again".to_owned() };
    let all = &shape.origin().releases;
    if all.last_of(name).is_some_and(|(last, _)| all.is_undone_whole(last)) {
        return "has failed, so its release was undone".to_owned();
    }

    if let Some(RollbackReleases { failed, restored: Some(restored), .. }) = releases {
        return format!("still runs release {restored}, because release {failed} failed");
    }
    format!("still runs revision {}, because its update failed", group.revision.short())
}

/// A sentence about the groups whose part of the last deploy succeeded, if `failed` was in it too.
fn left_updated(shape: &ClusterShape, failed: &GroupId) -> Option<String> {
    let last = shape.origin().releases.list.iter().rfind(|it| it.kind == Kind::Deploy)?;
    last.groups.get(failed)?;

    let left = last.groups.iter().filter(|(name, step)| {
        last.is_plain_deploy()
            && step.parent.is_some()
            && !runs_at_deploy(shape, name)
            && shape.group(name).is_some_and(|group| group.revision == step.to)
    });
    let names: Vec<_> = left.map(|(name, _)| name.as_str()).collect();
    (!names.is_empty()).then(|| {
        format!(
            ". Release {} still runs in {}; `levelhead rollback` undoes that too",
            last.number,
            names.join(", ")
        )
    })
}

/// The shape of a journal row. Release 0.1 recorded a failed update only in the row's `who` text.
pub fn shape_of_row(row: &ShapeRow) -> Arc<ClusterShape> {
    let shape = row.shape.with_old_history_adopted().redigested();
    if row.source != ShapeSource::Driver || shape.failed_updates().next().is_some() {
        return Arc::new(shape);
    }
    let failed = row.shape.groups().filter_map(|spec| {
        Some((spec.group.clone(), legacy::failed_update(row.who.as_str(), &spec.group)?))
    });
    Arc::new(shape.with_failed_updates(failed))
}
