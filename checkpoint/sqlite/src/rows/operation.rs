//! Rows of the `operation` table.

use checkpoint_journal::model::operation::{OperationRow, OperationStatus};
use reconciler_model::{
    id::{Fence, OperationId},
    saga::Compensation,
    time::Timestamp,
};
use rusqlite::{Row, types::Type};

use super::from_row::FromRow;
use crate::{
    checksum,
    codec::{decode_error, direction, number, parsed, parsed_if_any, time_if_any},
    env_values::EnvValues,
};

impl FromRow for OperationRow {
    const COLUMNS: &str = "id, node_group, plan, fence, status, checkpoint, \
                                      superseded_by, goals, direction, rollback_plan, \
                                      compensation, restored, sum, opened_at, updated_at, closed_at";

    fn read(row: &Row<'_>) -> rusqlite::Result<Self> {
        read(row, &EnvValues::default())
    }
}

pub(crate) fn read(row: &Row<'_>, values: &EnvValues) -> rusqlite::Result<OperationRow> {
    let superseded_by: Option<i64> = row.get("superseded_by")?;
    let status = row.get_ref("status")?.as_str()?;
    let status = OperationStatus::ALL
        .into_iter()
        .find(|known| known.as_str() == status)
        .ok_or_else(|| decode_error(Type::Text, "unknown status"))?;
    Ok(OperationRow {
        id: OperationId::new(number(row, "id")?),
        group: parsed(row, "node_group")?,
        plan: parsed(row, "plan")?,
        fence: Fence::new(number(row, "fence")?),
        status,
        checkpoint: row.get_ref("checkpoint")?.as_str()?.parse(),
        superseded_by: superseded_by.map(|id| OperationId::new(id.cast_unsigned())),
        goals: row.get("goals")?,
        direction: direction(row)?,
        rollback_plan: parsed_if_any(row, "rollback_plan")?,
        compensation: compensation(row, values)?,
        restored: row.get("restored")?,
        opened_at: Timestamp::from_millis(number(row, "opened_at")?),
        updated_at: Timestamp::from_millis(number(row, "updated_at")?),
        closed_at: time_if_any(row, "closed_at")?,
    })
}

/// Reads an operation's rollback target and verifies its checksum.
pub(crate) fn compensation(
    row: &Row<'_>,
    values: &EnvValues,
) -> rusqlite::Result<Option<Compensation>> {
    let Some(json) = row.get_ref("compensation")?.as_blob_or_null()? else { return Ok(None) };
    let id = row.get_ref("id")?.as_i64()?;
    checksum::check(row, &[&id.to_le_bytes(), json])?;
    values.parse(json).map(Some)
}
