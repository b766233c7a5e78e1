//! Rows of the `step` table.

use checkpoint_journal::model::step::StepRow;
use reconciler_model::{
    effect::{ActionKind, CommandKind},
    id::{AttemptId, AttemptOrdinal, Fence, OperationId, StepId},
    redact::Redacted,
    time::Timestamp,
};
use rusqlite::{Connection, Row, types::Type};

use super::from_row::FromRow;
use crate::codec::{decode_error, direction, number, parsed, time_if_any, uuid};

impl FromRow for StepRow {
    const COLUMNS: &str = "id, operation, slot, ordinal, attempt, provider, kind, \
                                      idem, fence, direction, inverse, checkpoint, failure, \
                                      result, started_at, finished_at";

    fn read(row: &Row<'_>) -> rusqlite::Result<Self> {
        let ordinal = AttemptOrdinal::new(number(row, "ordinal")?);
        Ok(Self {
            step: StepId::new(number(row, "id")?),
            operation: OperationId::new(number(row, "operation")?),
            slot: parsed(row, "slot")?,
            attempt: AttemptId { ordinal, uuid: uuid(row, "attempt")? },
            provider: parsed(row, "provider")?,
            command: kind(row)?,
            key: parsed(row, "idem")?,
            fence: Fence::new(number(row, "fence")?),
            direction: direction(row)?,
            inverse: written_inverse(row)?,
            checkpoint: row.get_ref("checkpoint")?.as_str()?.parse(),
            failure: failure(row)?,
            result: Redacted::from(row.get::<_, String>("result")?),
            started_at: Timestamp::from_millis(number(row, "started_at")?),
            finished_at: time_if_any(row, "finished_at")?,
        })
    }
}

/// Finishes the steps that an earlier release finished and then marked as open again, which it did
/// when a host was lost during a step. Nothing waits for them, and they would never be pruned.
pub(crate) fn finish_reopened(conn: &Connection) -> rusqlite::Result<()> {
    let sql =
        "UPDATE step SET finished_at = started_at WHERE finished_at IS NULL AND command = x''";
    conn.execute(sql, []).map(drop)
}

/// Reads a step's command or hook.
pub(crate) fn kind(row: &Row<'_>) -> rusqlite::Result<ActionKind> {
    let text = row.get_ref("kind")?.as_str()?;
    let unknown = || decode_error(Type::Text, format!("`{text}` is neither a command nor a hook"));
    ActionKind::from_name(text).ok_or_else(unknown)
}

fn failure(row: &Row<'_>) -> rusqlite::Result<Option<Box<str>>> {
    let text = row.get_ref("failure")?.as_str_or_null();
    Ok(text.ok().flatten().map(Box::from))
}

fn written_inverse(row: &Row<'_>) -> rusqlite::Result<Option<CommandKind>> {
    let Some(name) = row.get_ref("inverse")?.as_str_or_null()? else { return Ok(None) };
    let unknown = || decode_error(Type::Text, format!("`{name}` is not a command"));
    CommandKind::from_name(name).map(Some).ok_or_else(unknown)
}
