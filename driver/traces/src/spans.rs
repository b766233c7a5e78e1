//! Converts a trace to spans: one for the operation, and a child for each step.
//!
//! Attributes hold only names, numbers and fixed words. Text from providers and nodes is left out.

use std::{
    borrow::Cow,
    time::{Duration, SystemTime},
};

use checkpoint::model::operation::{OperationStatus, Outcome};
use driver_protocol::{TraceStepView, TraceView};
use opentelemetry::{
    InstrumentationScope, KeyValue,
    trace::{SpanContext, SpanId, SpanKind, Status, TraceFlags, TraceId, TraceState},
};
use opentelemetry_sdk::trace::{SpanData, SpanEvents, SpanLinks};
use reconciler_core::time::Timestamp;
use sha2::{Digest as _, Sha256};

pub(super) fn count(trace: &TraceView) -> usize {
    trace.steps.len() + 1
}

/// The spans of a closed operation, its own first.
pub(super) fn spans(trace: &TraceView) -> impl Iterator<Item = SpanData> {
    let root = operation(trace);
    std::iter::once(root.clone()).chain(trace.steps.iter().map(move |it| step(trace, &root, it)))
}

fn operation(trace: &TraceView) -> SpanData {
    let mut attributes = vec![
        KeyValue::new("levelhead.operation", trace.operation.get().cast_signed()),
        KeyValue::new("levelhead.group", trace.group.to_string()),
        KeyValue::new("levelhead.plan", trace.plan.to_string()),
        KeyValue::new("levelhead.goal", trace.goal.clone()),
        KeyValue::new("levelhead.status", trace.status.clone()),
    ];
    let newer = trace.superseded_by.map(|id| id.get().cast_signed());
    attributes.extend(newer.map(|id| KeyValue::new("levelhead.superseded_by", id)));
    let has_failed = [Outcome::Failed, Outcome::Compensated]
        .into_iter()
        .any(|outcome| OperationStatus::Closed(outcome).as_str() == trace.status);
    SpanData {
        span_context: context(trace, "operation"),
        parent_span_id: SpanId::INVALID,
        parent_span_is_remote: false,
        span_kind: SpanKind::Internal,
        name: Cow::Owned(format!("reconcile {}", trace.group)),
        start_time: time(trace.opened_at),
        end_time: time(trace.closed_at.unwrap_or(trace.opened_at)),
        attributes,
        dropped_attributes_count: 0,
        events: SpanEvents::default(),
        links: SpanLinks::default(),
        status: if has_failed { Status::error(trace.status.clone()) } else { Status::Unset },
        instrumentation_scope: InstrumentationScope::builder("levelhead").build(),
    }
}

fn step(trace: &TraceView, root: &SpanData, step: &TraceStepView) -> SpanData {
    let mut attributes = vec![
        KeyValue::new("levelhead.step", step.step.get().cast_signed()),
        KeyValue::new("levelhead.group", trace.group.to_string()),
        KeyValue::new("levelhead.slot", step.slot.to_string()),
        KeyValue::new("levelhead.attempt", step.attempt.cast_signed()),
        KeyValue::new("levelhead.provider", step.provider.to_string()),
        KeyValue::new("levelhead.rollback", step.rollback),
        KeyValue::new("levelhead.finished", step.finished_at.is_some()),
    ];
    attributes.extend(step.failure.clone().map(|failure| KeyValue::new("error.type", failure)));
    SpanData {
        span_context: context(trace, &step.step.to_string()),
        parent_span_id: root.span_context.span_id(),
        name: Cow::Borrowed(step.action.as_str()),
        start_time: time(step.started_at),
        end_time: step.finished_at.map_or(root.end_time, time),
        attributes,
        status: step.failure.clone().map_or(Status::Unset, Status::error),
        ..root.clone()
    }
}

/// Derives the IDs of the span `name`, so that every driver uses the same ones.
fn context(trace: &TraceView, name: &str) -> SpanContext {
    let digest = Sha256::digest(format!("{}/{name}", trace.trace_id));
    let span = SpanId::from_bytes(std::array::from_fn(|at| digest[at]));
    let id = TraceId::from_hex(&trace.trace_id).unwrap_or(TraceId::INVALID);
    SpanContext::new(id, span, TraceFlags::SAMPLED, false, TraceState::default())
}

fn time(at: Timestamp) -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_millis(at.as_millis())
}
