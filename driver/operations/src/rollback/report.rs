//! Keeps a failed update visible after the driver has rolled it back.
//!
//! The nodes then match the live shape, but not what the user declared. The shape records this for
//! each group until a file is applied or an edit changes that group.

use std::sync::Arc;

use checkpoint::model::record::{ShapeRow, ShapeSource};
use driver_protocol::{OutstandingKind, OutstandingView, legacy};
use reconciler_core::{
    desired::ClusterShape,
    id::GroupId,
    release::{Kind, restore},
};

/// One outstanding item for each group that was rolled back.
pub fn rows(shape: &ClusterShape) -> impl Iterator<Item = OutstandingView> {
    shape.failed_updates().map(|(group, why)| {
        let state = state_of(shape, group);
        let rest = left_updated(shape, group).unwrap_or_default();
        // Clients of release 0c5449bb recognise the last sentence.
        let advice = "Fix or revert the file, code or image, then apply the file";
        let why = format!("{state}: {why}{rest}. {advice}");
        OutstandingView::for_operator(group.to_string(), OutstandingKind::RolledBack, why)
    })
}

fn state_of(shape: &ClusterShape, name: &GroupId) -> String {
    let Some(group) = shape.group(name) else { return "was removed again".to_owned() };
    let releases = &shape.origin().releases;
    if releases.last_of(name).is_some_and(|(last, _)| last.end.is_some()) {
        return "has failed, so its release was undone".to_owned();
    }
    let release = releases.number_of(name, group.revision, u64::MAX);
    let runs = release.map_or_else(|| group.revision.short(), |number| format!("release {number}"));
    format!("runs {runs} and not the declared revision")
}

/// A sentence about the groups whose part of the last deploy succeeded, if `failed` was in it too.
fn left_updated(shape: &ClusterShape, failed: &GroupId) -> Option<String> {
    let last = shape.origin().releases.list.iter().rfind(|it| it.kind == Kind::Deploy)?;
    last.groups.get(failed)?;
    let has_it = |group: &&GroupId| {
        last.groups
            .get(*group)
            .zip(shape.group(group))
            .is_some_and(|(step, now)| step.to == now.revision)
    };
    let undone = restore(shape, &[], None).ok()?.groups.into_iter().map(|kept| &kept.group);
    let names: Vec<_> = undone.filter(has_it).map(GroupId::as_str).collect();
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
    let shape = row.shape.redigested();
    if row.source != ShapeSource::Driver || shape.failed_updates().next().is_some() {
        return Arc::new(shape);
    }
    let failed = row.shape.groups().filter_map(|spec| {
        Some((spec.group.clone(), legacy::failed_update(row.who.as_str(), &spec.group)?))
    });
    Arc::new(shape.with_failed_updates(failed))
}
