//! Rows of the `shape` table.

use std::sync::Arc;

use checkpoint_journal::model::record::{ShapeRow, ShapeSource};
use reconciler_model::{desired::ClusterShape, redact::Redacted, time::Timestamp};
use rusqlite::{Row, types::Type};

use super::from_row::FromRow;
use crate::{
    checksum,
    codec::{decode_error, number},
    env_values::EnvValues,
};

impl FromRow for ShapeRow {
    const COLUMNS: &str = "generation, shape, source, who, plan, file_digest, at, sum";

    fn read(row: &Row<'_>) -> rusqlite::Result<Self> {
        read(row, &EnvValues::default())
    }
}

pub(crate) fn read(row: &Row<'_>, values: &EnvValues) -> rusqlite::Result<ShapeRow> {
    let json = row.get_ref("shape")?.as_bytes()?;
    let generation = number(row, "generation")?;
    checksum::check(row, &[&generation.to_le_bytes(), json])?;
    let shape: ClusterShape = values.parse(json)?;
    let source = row.get_ref("source")?.as_str()?;
    let source = ShapeSource::ALL
        .into_iter()
        .find(|known| known.as_str() == source)
        .ok_or_else(|| decode_error(Type::Text, "unknown source"))?;
    let plan = row.get_ref("plan")?.as_str_or_null()?.map(str::parse).transpose();
    Ok(ShapeRow {
        shape: Arc::new(shape),
        source,
        who: Redacted::from(row.get::<_, String>("who")?),
        plan: plan.map_err(|error| decode_error(Type::Text, error))?,
        file_digest: row.get("file_digest")?,
        at: Timestamp::from_millis(number(row, "at")?),
    })
}
