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
use driver_controller::past::{cursor::Cursor, explain::explain_past};
use driver_protocol::{
    Moment, OperationStepView, OperationView, Refusal, RefusalKind, refusal::refuse,
};
use reconciler_core::id::OperationId;
use tokio::time::{Instant, timeout_at};

use super::{
    limits::{LONG_POLL_WAIT, PAGE},
    response::Refused,
    state::Api,
};
use crate::wire::{EventsQuery, OperationsQuery, PastQuery};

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
    let mut after =
        query.after.as_deref().map_or(Ok(Cursor::Newest), |it| Cursor::parse(it, run))?;
    let limit = page_size(query.limit)?;
    let deadline =
        Instant::now() + if query.wait { LONG_POLL_WAIT } else { std::time::Duration::ZERO };
    let mut published = api.handle.published();
    loop {
        published.borrow_and_update();
        let page = read(&api, move |reader| after.page(reader, limit, run)).await?;
        let gone = published.has_changed().is_err();
        if !page.events.is_empty() || page.gap.is_some() || gone || Instant::now() >= deadline {
            return Ok(Json(page).into_response());
        }
        after = Cursor::parse(&page.cursor, run)?;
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
