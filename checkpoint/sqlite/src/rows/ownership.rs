//! Rows of the `ownership` table.

use std::collections::BTreeSet;

use checkpoint_journal::model::{
    ownership::Owned,
    unreadable::{RowKind, Unreadable},
};
use reconciler_model::{
    id::{AttemptId, AttemptOrdinal, Fence, LogicalNodeId, OperationId, ProviderName},
    observed::NodeRecord,
    ownership::{
        ControllerId, Demand, Finalizer, FinalizerState, Finalizers, Identity, Ownership,
        OwnershipState,
    },
    time::Timestamp,
};
use rusqlite::{
    Connection, Row, params,
    types::{Type, Value},
};

use super::unreadable;
use crate::{
    checksum,
    codec::{decode_error, is_row_error, num, number, parsed, time, time_if_any, uuid},
};

/// Writes a row.
pub(crate) fn put(conn: &Connection, row: &Ownership) -> rusqlite::Result<usize> {
    let sql = "INSERT OR REPLACE INTO ownership VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, \
               ?11, ?12, ?13, ?14, ?15, ?16, ?17)";
    let Ownership { identity: Identity { slot, attempt, provider }, demand, tenure } = row;
    let admission = tenure.admission.as_ref().map(serde_json::to_vec).transpose();
    let admission = admission.map_err(|error| decode_error(Type::Blob, error))?;
    conn.prepare_cached(sql)?.execute(params![
        slot.to_string(),
        num(attempt.ordinal.get()),
        attempt.uuid.as_bytes(),
        provider.as_str(),
        num(demand.cpu_millis),
        num(demand.memory_mib),
        num(demand.gpus),
        num(tenure.operation.get()),
        tenure.controller.as_str(),
        num(tenure.fence.get()),
        num(tenure.begun.get()),
        tenure.handoffs,
        tenure.deleting_at.map(time),
        tenure.finalizers.of(Finalizer::DependentResources).as_str(),
        tenure.finalizers.of(Finalizer::RuntimeAbsence).as_str(),
        admission,
        sum_of(row, admission.as_deref()),
    ])
}

fn sum_of(row: &Ownership, admission: Option<&[u8]>) -> i64 {
    let Ownership { identity: Identity { slot, attempt, provider }, demand, tenure } = row;
    let numbers = [
        attempt.ordinal.get(),
        demand.cpu_millis,
        demand.memory_mib,
        demand.gpus,
        tenure.operation.get(),
        tenure.fence.get(),
        tenure.begun.get(),
        tenure.handoffs.into(),
        tenure.deleting_at.map_or(u64::MAX, Timestamp::as_millis),
    ]
    .map(u64::to_le_bytes);
    let state = |finalizer| tenure.finalizers.of(finalizer).as_str().as_bytes();
    checksum::sum(&[
        slot.to_string().as_bytes(),
        attempt.uuid.as_bytes(),
        provider.as_str().as_bytes(),
        numbers.as_flattened(),
        tenure.controller.as_str().as_bytes(),
        state(Finalizer::DependentResources),
        state(Finalizer::RuntimeAbsence),
        admission.unwrap_or_default(),
    ])
}

/// Reads a row by the column positions that [`put`] uses, which is faster than by name.
pub(crate) fn read(row: &Row<'_>) -> rusqlite::Result<Ownership> {
    let admission = row.get_ref(15)?.as_blob_or_null()?;
    let admitted = admission.map(serde_json::from_slice).transpose();
    let finalizers = Finalizers::of_parts(state(row, 13)?, state(row, 14)?);
    let held = Ownership {
        identity: Identity {
            slot: parsed(row, 0)?,
            attempt: AttemptId {
                ordinal: AttemptOrdinal::new(number(row, 1)?),
                uuid: uuid(row, 2)?,
            },
            provider: parsed(row, 3)?,
        },
        demand: Demand {
            nodes: 1,
            cpu_millis: number(row, 4)?,
            memory_mib: number(row, 5)?,
            gpus: number(row, 6)?,
        },
        tenure: OwnershipState {
            operation: OperationId::new(number(row, 7)?),
            controller: parsed(row, 8)?,
            fence: Fence::new(number(row, 9)?),
            begun: Fence::new(number(row, 10)?),
            handoffs: row.get(11)?,
            deleting_at: time_if_any(row, 12)?,
            finalizers: finalizers.ok_or_else(|| {
                decode_error(Type::Text, "invalid combination of finalizer states")
            })?,
            admission: admitted.map_err(|error| decode_error(Type::Blob, error))?,
        },
    };
    if row.get::<_, i64>(16)? != sum_of(&held, admission) {
        return Err(decode_error(Type::Integer, "checksum mismatch"));
    }
    Ok(held)
}

fn state(row: &Row<'_>, column: usize) -> rusqlite::Result<FinalizerState> {
    let text = row.get_ref(column)?.as_str()?;
    let known = FinalizerState::ALL.into_iter().find(|state| state.as_str() == text);
    known.ok_or_else(|| decode_error(Type::Text, format!("`{text}` is not a finalizer state")))
}

/// Every row.
pub(crate) fn all(conn: &Connection) -> rusqlite::Result<Owned> {
    let mut owned = Owned::default();
    let mut statement = conn.prepare("SELECT * FROM ownership")?;
    let mut rows = statement.query([])?;
    while let Some(row) = rows.next()? {
        match read(row) {
            Ok(one) => owned.rows.push(one),
            Err(error) if is_row_error(&error) => {
                let kind = (RowKind::Ownership, "slot");
                owned.unreadable.push(unreadable::describe(row, kind, &error)?);
            }
            Err(error) => return Err(error),
        }
    }
    owned.rows.sort_by(|a, b| key(a).cmp(&key(b)));
    Ok(owned)
}

/// Deletes the unreadable rows, so that [`fill`] rebuilds them from the records, and returns them.
///
/// A row stays if its slot's record is unreadable too: there is nothing to rebuild it from, and the
/// slot is held.
pub(crate) fn clear(conn: &Connection, known: &[NodeRecord]) -> rusqlite::Result<Vec<Unreadable>> {
    let bad = all(conn)?.unreadable;
    if bad.is_empty() {
        return Ok(bad);
    }
    let unread = "SELECT slot FROM record";
    let mut lost: BTreeSet<String> = conn
        .prepare(unread)?
        .query_map([], |row| unreadable::key(row, "slot"))?
        .collect::<Result<_, _>>()?;
    for record in known {
        lost.remove(&record.slot.to_string());
    }
    remove_unreadable(conn, |slot| !lost.contains(slot))?;
    Ok(bad)
}

/// Deletes the unreadable rows of the slots that `is_chosen` accepts.
pub(crate) fn remove_unreadable(
    conn: &Connection,
    is_chosen: impl Fn(&str) -> bool,
) -> rusqlite::Result<()> {
    let mut statement = conn.prepare("SELECT * FROM ownership")?;
    let mut rows = statement.query([])?;
    while let Some(row) = rows.next()? {
        if read(row).is_ok() || !is_chosen(&unreadable::key(row, "slot")?) {
            continue;
        }
        let values: (Value, Value) = (row.get("slot")?, row.get("ordinal")?);
        conn.execute("DELETE FROM ownership WHERE slot IS ?1 AND ordinal IS ?2", values)?;
    }
    Ok(())
}

fn key(row: &Ownership) -> (&LogicalNodeId, u64) {
    (&row.identity.slot, row.identity.attempt.ordinal.get())
}

/// The rows of a slot.
pub(crate) fn of_slot(conn: &Connection, slot: &LogicalNodeId) -> rusqlite::Result<Vec<Ownership>> {
    let sql = "SELECT * FROM ownership WHERE slot = ?1";
    conn.prepare_cached(sql)?.query_map([slot.to_string()], read)?.collect()
}

/// The total resources held at `provider`. Scans the whole table.
pub(crate) fn taken(conn: &Connection, provider: &ProviderName) -> rusqlite::Result<Demand> {
    let sql = "SELECT count(*), coalesce(sum(cpu_millis), 0), coalesce(sum(memory_mib), 0), \
               coalesce(sum(gpus), 0) FROM ownership WHERE provider = ?1";
    conn.prepare_cached(sql)?.query_row([provider.as_str()], |row| {
        let amount = |column| row.get::<_, i64>(column).map(i64::cast_unsigned);
        Ok(Demand {
            nodes: amount(0)?,
            cpu_millis: amount(1)?,
            memory_mib: amount(2)?,
            gpus: amount(3)?,
        })
    })
}

/// Deletes a row.
pub(crate) fn remove(conn: &Connection, identity: &Identity) -> rusqlite::Result<usize> {
    let sql = "DELETE FROM ownership WHERE slot = ?1 AND ordinal = ?2";
    let values = params![identity.slot.to_string(), num(identity.attempt.ordinal.get())];
    conn.prepare_cached(sql)?.execute(values)
}

/// Adds the missing row for every attempt in `records` that may own something. Older versions wrote
/// none.
pub(crate) fn fill(
    conn: &Connection,
    records: &[NodeRecord],
    controller: &ControllerId,
    fence: Fence,
) -> rusqlite::Result<()> {
    let mut known = conn.prepare("SELECT 1 FROM ownership WHERE slot = ?1 AND ordinal = ?2")?;
    for record in records.iter().flat_map(NodeRecord::attempts).filter(|one| one.may_own()) {
        if known.exists(params![record.slot.to_string(), num(record.attempt.ordinal.get())])? {
            continue;
        }
        if let Some(row) = Ownership::found(record, controller, fence) {
            put(conn, &row)?;
        }
    }
    Ok(())
}
