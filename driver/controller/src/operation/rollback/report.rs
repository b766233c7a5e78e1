//! Keeps a failed update visible after the driver has rolled it back.
//!
//! The nodes then match the live shape, but not what the user declared. The shape records this for
//! each group until a file is applied or an edit changes that group.

use std::sync::Arc;

use checkpoint::model::record::{ShapeRow, ShapeSource};
use driver_protocol::{OutstandingView, WaitsForView};
use reconciler_core::{desired::ClusterShape, redact::Redacted};

/// One outstanding item for each group that was rolled back.
pub(crate) fn rows(shape: &ClusterShape) -> impl Iterator<Item = OutstandingView> {
    shape.failed_updates().filter_map(|(group, why)| {
        let revision = shape.group(group)?.revision.short();
        Some(OutstandingView {
            subject: group.to_string(),
            count: 1,
            why: format!(
                "runs {revision} and not the declared revision: {why}{}",
                OutstandingView::ROLLED_BACK
            ),
            waits_for: WaitsForView::Person,
            way_out: None,
        })
    })
}

/// The shape of a journal row. Release 0.1 recorded a failed update only in the row's `who` text.
pub(crate) fn shape_of_row(row: &ShapeRow) -> Arc<ClusterShape> {
    let shape = row.shape.redigested();
    if row.source != ShapeSource::Driver || shape.failed_updates().next().is_some() {
        return Arc::new(shape);
    }
    let failed = row.shape.groups().filter_map(|spec| {
        let (_, rest) = row.who.as_str().split_once(&format!(" in {} the update ", spec.group))?;
        let why = rest.split_once("; in ").map_or(rest, |(own, _)| own);
        Some((spec.group.clone(), Redacted::new(&format!("the update {why}"))))
    });
    Arc::new(shape.with_failed_updates(failed))
}
