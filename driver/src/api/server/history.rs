//! The API routes that read the journal: events, operations and steps.
//!
//! They use their own database connection, so they show only durable data and never block the
//! driver.

use axum::{
    Json,
    extract::{
        Path, Query, State,
        rejection::{PathRejection, QueryRejection},
    },
    response::{IntoResponse as _, Response},
};
use checkpoint::{
    model::{
        operation::{OpenOperation, OperationRow},
        step::StepRow,
    },
    read_journal,
    store::{OpenError, ReadStore},
};
use reconciler_core::id::{OperationId, Uuid};
use tokio::time::{Instant, timeout_at};

use super::{
    limits::{LONG_POLL_WAIT, PAGE},
    response::Refused,
    state::Api,
};
use crate::{
    api::wire::{EventsQuery, OperationsQuery, PastQuery},
    controller::restore::event_view,
    past::explain::explain_past,
    view::{
        EventsView, Moment, OperationStepView, OperationView, Refusal, RefusalKind, refusal::refuse,
    },
};

/// The page size if the request has no `limit`.
const LIMIT_DEFAULT: u32 = 100;
/// The polling interval while waiting for events. An event is published before its row is durable,
/// so a notification is not enough.
const SYNC_WAIT: std::time::Duration = std::time::Duration::from_millis(250);

/// `GET /v1/events`.
pub(crate) async fn events(
    State(api): State<Api>,
    query: Result<Query<EventsQuery>, QueryRejection>,
) -> Result<Response, Refused> {
    let Query(query) = query.map_err(|bad| refuse(RefusalKind::Invalid, bad.body_text()))?;
    let run = api.handle.published().borrow().shape().uuid;
    let after = query.after.as_deref().map(|cursor| parse_cursor(cursor, run)).transpose()?;
    let limit = page_size(query.limit)?;
    let deadline =
        Instant::now() + if query.wait { LONG_POLL_WAIT } else { std::time::Duration::ZERO };
    let mut published = api.handle.published();
    loop {
        published.borrow_and_update();
        let page = read(&api, move |reader| page(reader, after, limit, run)).await?;
        let gone = published.has_changed().is_err();
        if !page.events.is_empty() || page.gap.is_some() || gone || Instant::now() >= deadline {
            return Ok(Json(page).into_response());
        }
        let again = deadline.min(Instant::now() + SYNC_WAIT);
        drop(timeout_at(again, published.changed()).await);
    }
}

/// `GET /v1/operations`.
pub(crate) async fn operations(
    State(api): State<Api>,
    query: Result<Query<OperationsQuery>, QueryRejection>,
) -> Result<Response, Refused> {
    let Query(query) = query.map_err(|bad| refuse(RefusalKind::Invalid, bad.body_text()))?;
    let limit = page_size(query.limit)?;
    let rows = read(&api, move |reader| reader.operations(limit)).await?;
    let views: Vec<OperationView> = rows.iter().map(operation_view).collect();
    Ok(Json(views).into_response())
}

/// `GET /v1/operations/N`.
pub(crate) async fn operation(
    State(api): State<Api>,
    id: Result<Path<u64>, PathRejection>,
) -> Result<Response, Refused> {
    let Path(id) = id.map_err(|bad| refuse(RefusalKind::Invalid, bad.body_text()))?;
    let id = OperationId::new(id);
    let found = read(&api, move |reader| reader.operation(id));
    let Some(OpenOperation { row, steps }) = found.await? else {
        return Err(refuse(RefusalKind::Invalid, format!("operation {id} does not exist")).into());
    };
    let newest = steps.iter().rev().take(PAGE as usize);
    let steps = newest.map(step_view).collect();
    Ok(Json(OperationView { steps: Some(steps), ..operation_view(&row) }).into_response())
}

/// `GET /v1/explain/past`.
pub(crate) async fn past(
    State(api): State<Api>,
    query: Result<Query<PastQuery>, QueryRejection>,
) -> Result<Response, Refused> {
    let Query(query) = query.map_err(|bad| refuse(RefusalKind::Invalid, bad.body_text()))?;
    let moment = match (query.pass, query.time) {
        (Some(pass), None) => Moment::Pass(pass),
        (None, Some(time)) => Moment::Time(time),
        _ => return Err(refuse(RefusalKind::Invalid, "give either `pass` or `time`").into()),
    };
    let read = move || explain_past(&api.paths, &query.subject, moment);
    let views = tokio::task::spawn_blocking(read).await;
    let views = views.map_err(|error| refuse(RefusalKind::Unavailable, error.to_string()))?;
    Ok(Json(views?).into_response())
}

/// Validates the requested page size.
fn page_size(limit: Option<u32>) -> Result<u32, Refusal> {
    match limit.unwrap_or(LIMIT_DEFAULT) {
        limit @ 1..=PAGE => Ok(limit),
        limit => {
            Err(refuse(RefusalKind::Invalid, format!("`limit` must be 1 to {PAGE}, not {limit}")))
        }
    }
}

/// Runs a journal query on a blocking thread.
async fn read<T: Send + 'static>(
    api: &Api,
    query: impl FnOnce(&dyn ReadStore) -> Result<T, OpenError> + Send + 'static,
) -> Result<T, Refusal> {
    let paths = api.paths.clone();
    let read = tokio::task::spawn_blocking(move || query(&*read_journal(paths.dir())?)).await;
    match read {
        Ok(Ok(found)) => Ok(found),
        Ok(Err(error)) => Err(refuse(RefusalKind::Journal, error.to_string())),
        Err(error) => Err(refuse(RefusalKind::Unavailable, error.to_string())),
    }
}

fn page(
    reader: &dyn ReadStore,
    after: Option<u64>,
    limit: u32,
    run: Uuid,
) -> Result<EventsView, OpenError> {
    // Read this first, so that an event written between the two queries is never counted as
    // missing.
    let present = reader.events(None, 1)?.last().map_or(0, |row| row.seq);
    let mut rows = reader.events(after, limit.saturating_add(1))?;
    let more = after.is_some() && rows.len() > size(limit);
    if after.is_some() {
        rows.truncate(size(limit));
    } else {
        let over = rows.len().saturating_sub(size(limit));
        rows.drain(..over);
    }
    let newest = rows.last().map_or(present, |row| row.seq);
    // Sequence numbers are contiguous, so a missing one was pruned.
    let missing = match after {
        Some(after) => newest.saturating_sub(after).saturating_sub(count(rows.len())),
        // A partial page starts at the first event, unless that was pruned.
        None if rows.len() < size(limit) => newest.saturating_sub(count(rows.len())),
        None => 0,
    };
    let gap = match after {
        Some(after) if after > newest => {
            Some("the cursor is ahead of the journal, which may have been restored".to_owned())
        }
        _ if missing > 0 => Some(format!("{missing} older events have been pruned")),
        _ => None,
    };
    let events = rows.iter().map(event_view).collect();
    Ok(EventsView { events, cursor: cursor(newest, run), more, gap })
}

/// Encodes the cursor of a page whose last event is `seq`.
fn cursor(seq: u64, run: Uuid) -> String {
    format!("{seq:x}-{}", run_tag(run))
}

/// Decodes a cursor into a sequence number.
fn parse_cursor(cursor: &str, run: Uuid) -> Result<u64, Refusal> {
    let parsed = cursor.split_once('-').filter(|(_, of)| *of == run_tag(run));
    let parsed = parsed.and_then(|(seq, _)| u64::from_str_radix(seq, 16).ok());
    parsed.ok_or_else(|| Refusal {
        hint: Some("pass the `cursor` of an earlier response unchanged".to_owned()),
        ..refuse(RefusalKind::Invalid, "the cursor does not belong to this run")
    })
}

/// The part of a cursor that identifies the run.
fn run_tag(run: Uuid) -> String {
    run.to_string().chars().take(8).collect()
}

fn operation_view(row: &OperationRow) -> OperationView {
    OperationView {
        operation: row.id,
        group: row.group.clone(),
        plan: row.plan,
        fence: row.fence,
        status: row.status.as_str().to_owned(),
        checkpoint: checkpoint_text(&row.checkpoint),
        superseded_by: row.superseded_by,
        opened_at: row.opened_at,
        updated_at: row.updated_at,
        closed_at: row.closed_at,
        steps: None,
    }
}

fn step_view(row: &StepRow) -> OperationStepView {
    OperationStepView {
        step: row.step,
        slot: row.slot.clone(),
        attempt: row.attempt.ordinal.get(),
        provider: row.provider.clone(),
        action: row.command.as_str().to_owned(),
        checkpoint: checkpoint_text(&row.checkpoint),
        failure: row.failure.as_deref().map(str::to_owned),
        retry: row.failed().map(|kind| kind.retry().as_str().to_owned()),
        recovery: row.failed().map(|kind| kind.remedy().as_str().to_owned()),
        result: row.result.to_string(),
        started_at: row.started_at,
        finished_at: row.finished_at,
    }
}

/// Formats a checkpoint. An unrecognized one is labelled as unknown instead of guessed.
fn checkpoint_text<T: ToString, E: ToString>(checkpoint: &Result<T, E>) -> String {
    match checkpoint {
        Ok(mark) => mark.to_string(),
        Err(error) => format!("unknown: {}", error.to_string()),
    }
}

fn size(n: u32) -> usize {
    usize::try_from(n).unwrap_or(usize::MAX)
}

fn count(n: usize) -> u64 {
    u64::try_from(n).unwrap_or(u64::MAX)
}
