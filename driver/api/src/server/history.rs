//! The API routes that read the journal: operations and steps.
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
use driver_protocol::{OperationStepView, OperationView, Refusal, RefusalKind, refusal::refuse};
use executor_util::task::spawn_blocking;
use reconciler_core::id::OperationId;

use super::{
    limits::{PAGE, page_size},
    response::Refused,
    serve::Api,
};
use crate::wire::OperationsQuery;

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

/// Runs a journal query on a blocking thread.
async fn read<T: Send + 'static>(
    api: &Api,
    query: impl FnOnce(&dyn ReadStore) -> Result<T, OpenError> + Send + 'static,
) -> Result<T, Refusal> {
    let paths = api.paths.clone();
    let read = spawn_blocking(move || query(&*read_journal(paths.dir())?)).await;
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
