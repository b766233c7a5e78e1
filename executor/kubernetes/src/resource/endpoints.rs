//! Reads the Pods to which the cluster sends the traffic of a service.

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use reconciler_model::id::{ResourceId, ResourceName, Uuid};
use serde_json::Value;

use super::owned::Owned;
use crate::{
    api::{
        client::{SERVICES, SLICES},
        error::ApiError,
    },
    context::Cluster,
};

const POLL: Duration = Duration::from_millis(200);

/// Waits until the UIDs of the ready Pods behind `service` pass `is_enough`, or cannot be known. False if
/// they still do not at `until`.
pub(super) async fn wait(
    cluster: &Cluster,
    run: Uuid,
    service: &ResourceName,
    until: Instant,
    is_enough: impl Fn(&BTreeSet<String>) -> bool,
) -> Result<bool, ApiError> {
    while ready(cluster, run, service).await?.is_some_and(|ready| !is_enough(&ready)) {
        if Instant::now() >= until {
            return Ok(false);
        }
        tokio::time::sleep(POLL).await;
    }
    Ok(true)
}

/// The UIDs of the ready Pods behind `service`. `None` if it is not here, or the Role cannot tell.
pub(crate) async fn ready(
    cluster: &Cluster,
    run: Uuid,
    service: &ResourceName,
) -> Result<Option<BTreeSet<String>>, ApiError> {
    // A slice has the labels of its Service.
    let id = &ResourceId::service(service.clone());
    let owned = |kind| Owned { cluster, kind, run, id };
    let slices = match owned(SLICES).list_as::<Value>().await {
        Err(error) if error.has_code(403) => return Ok(None),
        listed => listed?,
    };

    // A new Service has no slice until a controller has seen it.
    if slices.is_empty() && owned(SERVICES).list_as::<Value>().await?.is_empty() {
        return Ok(None);
    }

    let endpoints = slices.iter().filter_map(|slice| slice["endpoints"].as_array()).flatten();
    let ready = endpoints.filter(|endpoint| endpoint["conditions"]["ready"] == true);
    let mut uids = BTreeSet::new();
    for endpoint in ready {
        uids.extend(endpoint["targetRef"]["uid"].as_str().map(str::to_owned));
    }
    Ok(Some(uids))
}
