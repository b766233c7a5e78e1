//! Reads the volumes, networks and services of a run.

use std::time::Duration;

use driver::{Offline, StartMode, view::ResourceView};

use super::context::Context;
use crate::cli::output::exit::Failure;

/// The run's resources: from its driver or, if none is running, from the journal and a quick
/// inspection.
pub(crate) async fn list(context: &Context) -> Result<Vec<ResourceView>, Failure> {
    let resources = match context.query_driver(async |link| link.resources().await).await? {
        Some(resources) => resources?,
        None => {
            let options = context.options(StartMode::Waiting, Duration::ZERO);
            Offline::open(&context.paths)?.inspect_resources(&options).await.resources()
        }
    };
    Ok(context.hints.resources(resources))
}
