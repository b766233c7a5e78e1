//! Words the parts of a status that both the command line and the console show.

use driver_protocol::{HostView, ResourceView, resource::TrafficView};
use reconciler_core::resource::ResourceStatus;

/// The status of a resource, unless `ready` would suggest that it can be used.
pub fn condition(view: &ResourceView) -> &'static str {
    if view.unreachable {
        "unreachable"
    } else if lacks_nodes(view) {
        "no nodes"
    } else {
        view.status.as_str()
    }
}

/// True if the resource should be usable, and is not.
pub fn is_broken(view: &ResourceView) -> bool {
    view.unreachable
        || lacks_nodes(view)
        || matches!(view.status, ResourceStatus::Failing | ResourceStatus::Lost)
}

fn lacks_nodes(view: &ResourceView) -> bool {
    view.status == ResourceStatus::Ready
        && view.nodes.is_some_and(|nodes| nodes.ready == 0 && nodes.want > 0)
}

pub const fn host_status(host: &HostView) -> &'static str {
    if host.unreachable.is_some() { "Unreachable" } else { "Ready" }
}

/// The errors as a percentage. A single error never rounds to zero.
pub fn error_share(errors: u64, requests: u64) -> String {
    match errors.saturating_mul(100).checked_div(requests) {
        None => "-".to_owned(),
        Some(0) if errors > 0 => "<1%".to_owned(),
        Some(percent) => format!("{percent}%"),
    }
}

/// One of the percentiles of `traffic`, which are upper bounds.
pub fn latency(traffic: &TrafficView, bound_ms: Option<u64>) -> String {
    match bound_ms {
        None if traffic.requests == 0 => "-".to_owned(),
        None => ">10s".to_owned(),
        Some(ms) if ms % 1_000 == 0 => format!("<{}s", ms / 1_000),
        Some(ms) => format!("<{ms}ms"),
    }
}

/// Names the release that has answered, as in `release 4`.
pub fn answered_by(traffic: &TrafficView) -> String {
    match (traffic.release, &traffic.revision) {
        (Some(release), _) => format!("release {release}"),
        (None, Some(revision)) => format!("revision {revision}"),
        (None, None) => "no node".to_owned(),
    }
}

pub fn traffic_figures(traffic: &TrafficView) -> String {
    let TrafficView { requests, errors, .. } = *traffic;
    format!(
        "{requests} request{} in the last minute, {} failed, p50 {}, p95 {}",
        if requests == 1 { "" } else { "s" },
        error_share(errors, requests),
        latency(traffic, traffic.p50_ms),
        latency(traffic, traffic.p95_ms)
    )
}
