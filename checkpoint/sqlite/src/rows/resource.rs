//! The records of volumes, networks and services.

use reconciler_model::{
    id::ResourceId,
    resource::{ResourceFact, ResourceRecord},
    time::Timestamp,
};
use rusqlite::{Connection, Row, types::Type};

use super::recovered::{check_structure, checked_json};
use crate::{
    checksum::sum,
    codec::{decode_error, is_row_error, parsed, why},
};

/// Every readable record, ordered by id. A journal of release 0.1 has none.
///
/// An unreadable row is skipped. If its resource is declared, the next driver adopts it again.
pub(crate) fn all(conn: &Connection) -> rusqlite::Result<Vec<ResourceRecord>> {
    if !conn.table_exists(None, "resource")? {
        return Ok(Vec::new());
    }
    check_structure(conn, "resource")?;
    let mut all = Vec::new();
    for record in conn.prepare("SELECT id, record, sum FROM resource")?.query_map([], read)? {
        match record {
            Ok(record) => all.push(record),
            Err(error) if is_row_error(&error) => {
                tracing::error!(why = why(&error), "cannot read the record of a resource");
            }
            Err(error) => return Err(error),
        }
    }
    all.sort_unstable_by(|a, b| a.id.cmp(&b.id));
    Ok(all)
}

/// Keeps a journal that was restored from a backup from deleting volumes. Since the backup, a deletion may have
/// been withdrawn, or it may have ended and the volume have new data.
pub(crate) fn withdraw_deletions(conn: &Connection, now: Timestamp) -> rusqlite::Result<()> {
    for mut record in all(conn)?.into_iter().filter(|record| record.deletion.is_some()) {
        record.apply(ResourceFact::Deletion(None), now);

        let id = record.id.to_string();
        let json = serde_json::to_vec(&record)
            .map_err(|error| rusqlite::Error::ToSqlConversionFailure(error.into()))?;
        let values = rusqlite::params![id, json, sum(&[id.as_bytes(), &json])];
        conn.execute("UPDATE resource SET record = ?2, sum = ?3 WHERE id = ?1", values)?;
    }
    Ok(())
}

/// One record.
pub(crate) fn read(row: &Row<'_>) -> rusqlite::Result<ResourceRecord> {
    let id: ResourceId = parsed(row, "id")?;
    let record: ResourceRecord = checked_json(row, "id", "record")?;
    if record.id != id {
        return Err(decode_error(Type::Blob, format!("the record is for {}", record.id)));
    }
    Ok(record)
}
