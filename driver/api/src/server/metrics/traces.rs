//! The metrics of the export of traces.

use prometheus_client::{
    encoding::prometheus_text, metrics::counter::ConstCounter, registry::Registry,
};

use crate::server::serve::Api;

/// The metrics of the export. A driver without a collector has none.
pub(crate) fn render(api: &Api) -> String {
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
