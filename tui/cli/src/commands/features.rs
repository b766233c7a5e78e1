//! Reads the state of a run's optional features, with or without a driver.

use std::time::Duration;

use driver_api::CallError;
use driver_controller::StartMode;
use driver_protocol::BundleView;
use driver_runtime::{DriverClient, Offline};
use reconciler_core::image::ImageLease;
use tui_session::{
    context::Context,
    output::{exit::Failure, features::Features},
};

/// Asks the run's driver or, if none is running, reads the journal.
pub(crate) async fn read(context: &Context) -> Result<Features, Failure> {
    if let Some(features) = context.query_driver(of_driver).await? {
        return Ok(features?);
    }
    let has_images = context.loaded.shape.groups().any(|it| it.spec.shape.image.is_some());
    let mut leases = Vec::new();
    if has_images {
        let options = context.options(StartMode::Waiting, Duration::ZERO);
        leases = Offline::open(&context.paths)?.image_leases(&options);
    }
    Ok(Features {
        limits: Offline::limits(&context.paths)?,
        image_leases: for_going_back(leases),
        maintenance: Offline::maintenance(&context.paths)?,
        is_unchecked: context.config.applied().is_some_and(|live| live.supply().is_on()),
        support_bundles: BundleView::all(&context.paths),
        ..Features::default()
    })
}

pub(crate) async fn of_driver(link: &DriverClient) -> Result<Features, CallError> {
    Ok(Features {
        limits: link.limits().await?,
        image_leases: for_going_back(link.image_leases().await?),
        maintenance: link.maintenance().await?,
        supply: link.supply().await?,
        is_unchecked: false,
        support_bundles: link.bundles().await?,
        traces: link.trace_export().await?,
    })
}

fn for_going_back(mut leases: Vec<ImageLease>) -> Vec<ImageLease> {
    leases.retain(|lease| lease.remark().is_some());
    leases
}
