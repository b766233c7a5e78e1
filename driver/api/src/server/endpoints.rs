//! `GET /v1/endpoints`: the addresses of the ready nodes, for load balancers and for Prometheus.

use std::collections::BTreeMap;

use axum::{
    Json,
    extract::{Query, State, rejection::QueryRejection},
    response::{IntoResponse, Response},
};
use driver_controller::snapshot::published::Snapshot;
use driver_protocol::{RefusalKind, refusal::refuse};
use reconciler_core::{
    id::{GroupId, LogicalNodeId},
    observed::{Endpoint, NodeRecord},
    reconcile::serving,
    tree::CollectTree as _,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{response::Refused, serve::Api};
use crate::query::answer::blocking;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct EndpointsQuery {
    group: Option<GroupId>,
    /// Keeps only the port with this name, and the nodes that have it.
    port: Option<String>,
    #[serde(default)]
    format: Format,
}

#[derive(Clone, Copy, Default, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Format {
    #[default]
    Json,
    /// Prometheus' HTTP service discovery.
    Prometheus,
}

/// One ready node.
#[derive(Serialize)]
struct EndpointView<'a> {
    slot: &'a LogicalNodeId,
    group: &'a GroupId,
    host: &'a str,
    ports: BTreeMap<&'a str, u16>,
}

pub(super) async fn endpoints(
    State(api): State<Api>,
    query: Result<Query<EndpointsQuery>, QueryRejection>,
) -> Result<Response, Refused> {
    let Query(query) = query.map_err(|bad| refuse(RefusalKind::Invalid, bad.body_text()))?;
    let snapshot = api.handle.published().borrow().clone();
    if let Some(group) = query.group.as_ref().filter(|it| snapshot.shape().group(it).is_none()) {
        return Err(refuse(RefusalKind::Invalid, format!("there is no group `{group}`")).into());
    }
    Ok(blocking(move || Json(list(&snapshot, &query)).into_response()).await?)
}

fn list(snapshot: &Snapshot, query: &EndpointsQuery) -> Value {
    let groups = snapshot.cluster().groups().map(|(name, _)| name);
    let groups = groups.filter(|name| query.group.as_ref().is_none_or(|only| only == *name));
    let nodes = groups.flat_map(|group| serving(snapshot.cluster(), group));
    let nodes = nodes.map(|(node, endpoint)| (node, view(node, endpoint, query.port.as_deref())));
    let nodes = nodes.filter(|(_, view)| !view.ports.is_empty());
    match query.format {
        Format::Json => json!({ "endpoints": nodes.map(|(_, view)| view).collect::<Vec<_>>() }),
        Format::Prometheus => {
            nodes.flat_map(|(node, view)| targets(snapshot, node, &view)).collect()
        }
    }
}

fn view<'a>(node: &'a NodeRecord, endpoint: &'a Endpoint, only: Option<&str>) -> EndpointView<'a> {
    let ports = endpoint.ports.iter().map(|(name, port)| (name.as_str(), *port));
    let ports = ports.filter(|(name, _)| only.is_none_or(|only| only == *name)).collect_tree();
    EndpointView { slot: &node.slot, group: &node.slot.group, host: &endpoint.host, ports }
}

/// One target for each TCP port of a node.
fn targets(snapshot: &Snapshot, node: &NodeRecord, view: &EndpointView<'_>) -> Vec<Value> {
    let host = if view.host.contains(':') { format!("[{}]", view.host) } else { view.host.into() };
    let target = |(name, port): (&&str, &u16)| {
        let labels = json!({
            "__meta_levelhead_run": snapshot.shape().run,
            "__meta_levelhead_group": view.group,
            "__meta_levelhead_slot": view.slot,
            "__meta_levelhead_port": name,
        });
        json!({ "targets": [format!("{host}:{port}")], "labels": labels })
    };
    view.ports.iter().filter(|(name, _)| !node.spec.port(name).udp).map(target).collect()
}
