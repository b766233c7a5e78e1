//! Reads the volumes, networks and services of a run.

use driver::{Offline, system_clock, view::ResourceView};

use super::context::Context;
use crate::cli::output::exit::Failure;

/// The run's resources: from its driver, or from the journal if none is running.
pub(crate) async fn list(context: &Context) -> Result<Vec<ResourceView>, Failure> {
    let resources = match context.query_driver(async |link| link.resources().await).await? {
        Some(resources) => resources?,
        None => {
            let (offline, shape) = (Offline::open(&context.paths)?, &context.loaded.shape);
            offline.published(&shape.run, shape.uuid, system_clock()()).resources()
        }
    };
    Ok(context.hints.resources(resources))
}
