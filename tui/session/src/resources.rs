//! Reads the volumes, networks and services of a run.

use std::time::Duration;

use driver_controller::StartMode;
use driver_protocol::ResourceView;
use driver_runtime::Offline;

use super::context::Context;
use crate::output::exit::Failure;

/// The run's resources: from its driver or, if none is running, from the journal and a quick
/// inspection.
pub async fn list(context: &Context) -> Result<Vec<ResourceView>, Failure> {
    if let Some(resources) = context.query_driver(async |link| link.resources().await).await? {
        return Ok(context.hints.resources(resources?));
    }
    let options = context.options(StartMode::Waiting, Duration::ZERO);
    let snapshot = Box::pin(Offline::open(&context.paths)?.inspect_resources(&options)).await;
    Ok(context.hints.resources(snapshot.resources()))
}
