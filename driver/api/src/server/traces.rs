//! The handlers and metrics for traces.

use axum::{
    Json,
    extract::{Query, State, rejection::QueryRejection},
    response::{IntoResponse as _, Response},
};
use driver_controller::past::trace::read_trace;
use driver_protocol::{RefusalKind, refusal::refuse, trace::TraceExportBody};
use prometheus_client::{
    encoding::prometheus_text, metrics::counter::ConstCounter, registry::Registry,
};
use serde::Deserialize;

use crate::server::{response::Refused, state::Api};

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TraceQuery {
    operation: Option<String>,
}

/// `GET /v1/trace`.
pub(crate) async fn trace(
    State(api): State<Api>,
    query: Result<Query<TraceQuery>, QueryRejection>,
) -> Result<Response, Refused> {
    let Query(query) = query.map_err(|bad| refuse(RefusalKind::Invalid, bad.body_text()))?;
    let read = move || {
        let trace = read_trace(&api.paths, query.operation.as_deref(), (api.clock)());
        trace.map(|trace| Json(trace).into_response())
    };
    let response = tokio::task::spawn_blocking(read).await;
    Ok(response.map_err(|error| refuse(RefusalKind::Unavailable, error.to_string()))??)
}

/// `GET /v1/trace/export`.
pub(crate) async fn export(State(api): State<Api>) -> Response {
    Json(TraceExportBody { traces: api.handle.trace_export() }).into_response()
}

/// The metrics of the export. A driver without a collector has none.
pub(crate) fn metrics(api: &Api) -> String {
    let mut text = String::new();
    let Some(view) = api.handle.trace_export() else { return text };
    let mut registry = Registry::default();
    for (name, help, count) in [
        ("levelhead_spans_exported", "Spans that the collector accepted", view.exported),
        ("levelhead_spans_dropped", "Spans that did not reach the collector", view.dropped),
    ] {
        registry.register(name, help, ConstCounter::new(count));
    }
    prometheus_text::encode(&mut text, &registry).expect("writing to a string cannot fail");
    text
}
