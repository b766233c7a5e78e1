//! Keeps a failed update visible after the driver has rolled it back.
//!
//! The nodes then match the live shape, but not what the user declared. The shape records this for
//! each group until a file is applied or an edit changes that group.

use std::sync::Arc;

use checkpoint::model::record::{ShapeRow, ShapeSource};
use driver_protocol::{OutstandingKind, OutstandingView, legacy};
use reconciler_core::desired::ClusterShape;

/// One outstanding item for each group that was rolled back.
pub(crate) fn rows(shape: &ClusterShape) -> impl Iterator<Item = OutstandingView> {
    shape.failed_updates().filter_map(|(group, why)| {
        let revision = shape.group(group)?.revision.short();
        let why = format!(
            "runs {revision} and not the declared revision: {why}. Fix or revert the file, code or \
             image, then apply the file"
        );
        Some(OutstandingView::for_operator(group.to_string(), OutstandingKind::RolledBack, why))
    })
}

/// The shape of a journal row. Release 0.1 recorded a failed update only in the row's `who` text.
pub(crate) fn shape_of_row(row: &ShapeRow) -> Arc<ClusterShape> {
    let shape = row.shape.redigested();
    if row.source != ShapeSource::Driver || shape.failed_updates().next().is_some() {
        return Arc::new(shape);
    }
    let failed = row.shape.groups().filter_map(|spec| {
        Some((spec.group.clone(), legacy::failed_update(row.who.as_str(), &spec.group)?))
    });
    Arc::new(shape.with_failed_updates(failed))
}
