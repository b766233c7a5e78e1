//! The recovery scan: reads everything that a driver starts from, in one transaction.
//!
//! An unreadable row is reported and does not affect other rows. Damage to the file itself is an
//! error.

use std::{collections::BTreeMap, sync::Arc};

use checkpoint_journal::model::{
    event::EventRow,
    operation_lease::LeaseRow,
    record::{ShapeRow, UsedPlan},
    recovered::{EVENTS_TAIL, Recovered},
    unreadable::{RowKind, Unreadable},
};
use reconciler_model::{
    hold::Hold,
    id::{
        Fence, GroupId, LogicalNodeId, OperationId, PassNumber, PlanHash, PlanSerial,
        RevisionDigest, StepId,
    },
    observed::{NodeRecord, Rollout},
};
use rusqlite::{Connection, OptionalExtension, Row, types::Type};
use serde::de::DeserializeOwned;

use super::{from_row::FromRow as _, operation_lease, owner, release, shape, unreadable::read_all};
use crate::{
    checksum,
    codec::{decode_error, number, parsed},
    env_values::EnvValues,
    scan_operations::open_operations,
};

/// The tables that decisions depend on. They are small, so every scan checks their structure.
const DECIDING: [&str; 6] = ["owner", "shape", "used_plan", "record", "group_hold", "rollout"];

/// Reads everything. The caller must hold a transaction, so that the snapshot is consistent.
pub(crate) fn scan(conn: &Connection) -> rusqlite::Result<Recovered> {
    for table in DECIDING {
        // Otherwise a page with a corrupt cell count could look like an empty table.
        check_structure(conn, table)?;
    }
    let mut unreadable = Vec::new();
    let owner = owner::find(conn)?;
    let values = &EnvValues::beside(conn)?;
    let shape = current_shape(conn, values)?;
    let top = |sql: &str| conn.query_row(sql, [], |row| row.get::<_, i64>(0));
    Ok(Recovered {
        fence: owner.as_ref().map_or(Fence::default(), |owner| owner.fence),
        previous_owner: owner,
        file_digest: shape.as_ref().and_then(|shape| shape.file_digest.clone()),
        shape,
        serial: PlanSerial::new(
            top("SELECT coalesce(max(serial) + 1, 0) FROM used_plan")?.cast_unsigned(),
        ),
        last_pass: PassNumber::new(
            top("SELECT coalesce(max(number), 0) FROM pass")?.cast_unsigned(),
        ),
        next_operation: OperationId::new(
            top("SELECT coalesce(max(id), 0) FROM operation")?.cast_unsigned(),
        )
        .next(),
        next_step: StepId::new(top("SELECT coalesce(max(id), 0) FROM step")?.cast_unsigned())
            .next(),
        records: records(conn, values, &mut unreadable)?,
        group_holds: group_holds(conn, &mut unreadable)?,
        rollouts: rollouts(conn, values, &mut unreadable)?,
        open_operations: open_operations(conn, values, &mut unreadable)?,
        events: events_tail(conn, &mut unreadable)?,
        leases: leases(conn, &mut unreadable)?,
        unreadable,
    })
}

/// Fails if the pages of `table` or its indexes are corrupt.
pub(super) fn check_structure(conn: &Connection, table: &str) -> rusqlite::Result<()> {
    let sql = format!("PRAGMA integrity_check('{table}')");
    let result: String = conn.query_row(&sql, [], |row| row.get(0))?;
    if result == "ok" {
        Ok(())
    } else {
        Err(decode_error(Type::Null, format!("{table}: {result}")))
    }
}

/// The current shape. An unreadable one is an error, because nothing can be decided without it.
pub(crate) fn current_shape(
    conn: &Connection,
    values: &EnvValues,
) -> rusqlite::Result<Option<ShapeRow>> {
    let Some(mut row) = shape_without_history(conn, values)? else { return Ok(None) };
    row.shape = release::join(conn, &row.shape, values)?.into();
    Ok(Some(row))
}

pub(crate) fn shape_without_history(
    conn: &Connection,
    values: &EnvValues,
) -> rusqlite::Result<Option<ShapeRow>> {
    let columns = ShapeRow::COLUMNS;
    let sql = format!("SELECT {columns} FROM shape ORDER BY generation DESC LIMIT 1");
    conn.prepare_cached(&sql)?.query_row([], |row| shape::read(row, values)).optional()
}

/// Reads a JSON column, and verifies the checksum over the key and the value.
pub(super) fn checked_json<T: DeserializeOwned>(
    row: &Row<'_>,
    key: &str,
    value: &str,
) -> rusqlite::Result<T> {
    EnvValues::default().parse(checked(row, key, value)?)
}

/// The JSON in a column, if the checksum over the key and the value holds.
pub(super) fn checked<'r>(row: &'r Row<'_>, key: &str, value: &str) -> rusqlite::Result<&'r [u8]> {
    let json = row.get_ref(value)?.as_blob()?;
    checksum::check(row, &[row.get_ref(key)?.as_bytes()?, json])?;
    Ok(json)
}

fn records(
    conn: &Connection,
    values: &EnvValues,
    unreadable: &mut Vec<Unreadable>,
) -> rusqlite::Result<Vec<NodeRecord>> {
    let mut interner = Interner::default();
    let sql = "SELECT slot, record, sum FROM record";
    let mut all = read_all(conn, sql, (RowKind::Record, "slot"), unreadable, |row| {
        let mut record = record_with(row, values)?;
        interner.intern(&mut record);
        Ok(record)
    })?;
    all.sort_unstable_by(|a, b| a.slot.cmp(&b.slot));
    Ok(all)
}

/// One slot's record, without the values of env files.
pub(crate) fn record(row: &Row<'_>) -> rusqlite::Result<NodeRecord> {
    record_with(row, &EnvValues::default())
}

fn record_with(row: &Row<'_>, values: &EnvValues) -> rusqlite::Result<NodeRecord> {
    let slot: LogicalNodeId = parsed(row, "slot")?;
    let record: NodeRecord = values.parse(checked(row, "slot", "record")?)?;
    if record.slot != slot {
        return Err(decode_error(Type::Blob, format!("the record is for {}", record.slot)));
    }
    Ok(record)
}

/// One group's hold.
pub(crate) fn group_hold(row: &Row<'_>) -> rusqlite::Result<(GroupId, Hold)> {
    Ok((parsed(row, "node_group")?, checked_json(row, "node_group", "hold")?))
}

/// One group's rollout.
pub(crate) fn rollout(row: &Row<'_>, values: &EnvValues) -> rusqlite::Result<(GroupId, Rollout)> {
    Ok((parsed(row, "node_group")?, values.parse(checked(row, "node_group", "rollout")?)?))
}

/// Makes records with equal specs and policies share one allocation, as they did before they were
/// stored.
#[derive(Default)]
struct Interner {
    specs: BTreeMap<RevisionDigest, NodeRecord>,
}

impl Interner {
    fn intern(&mut self, record: &mut NodeRecord) {
        if let Some(second) = &mut record.second {
            self.intern(&mut second.record);
        }
        let Some(first) = self.specs.get(&record.revision) else {
            self.specs.insert(record.revision, record.clone());
            return;
        };
        if first.spec == record.spec {
            record.spec = Arc::clone(&first.spec);
        }
        if first.policy == record.policy {
            record.policy = Arc::clone(&first.policy);
        }
    }
}

fn group_holds(
    conn: &Connection,
    unreadable: &mut Vec<Unreadable>,
) -> rusqlite::Result<Vec<(GroupId, Hold)>> {
    let sql = "SELECT node_group, hold, sum FROM group_hold ORDER BY node_group";
    read_all(conn, sql, (RowKind::GroupHold, "node_group"), unreadable, group_hold)
}

fn rollouts(
    conn: &Connection,
    values: &EnvValues,
    unreadable: &mut Vec<Unreadable>,
) -> rusqlite::Result<Vec<(GroupId, Rollout)>> {
    let sql = "SELECT node_group, rollout, sum FROM rollout ORDER BY node_group";
    read_all(conn, sql, (RowKind::Rollout, "node_group"), unreadable, |row| rollout(row, values))
}

/// The leases on open operations. A journal last written by an older version has none.
fn leases(conn: &Connection, unreadable: &mut Vec<Unreadable>) -> rusqlite::Result<Vec<LeaseRow>> {
    read_all(
        conn,
        operation_lease::OPEN,
        (RowKind::Lease, "operation"),
        unreadable,
        operation_lease::read,
    )
}

fn events_tail(
    conn: &Connection,
    unreadable: &mut Vec<Unreadable>,
) -> rusqlite::Result<Vec<EventRow>> {
    let sql =
        format!("SELECT {} FROM event ORDER BY seq DESC LIMIT {EVENTS_TAIL}", EventRow::COLUMNS);
    let mut tail = read_all(conn, &sql, (RowKind::Event, "seq"), unreadable, EventRow::read)?;
    tail.reverse();
    Ok(tail)
}

/// The hashes of all confirmed plans. An unreadable one is an error, because that plan could be
/// applied twice.
pub(crate) fn used_plans(conn: &Connection) -> rusqlite::Result<Vec<PlanHash>> {
    let mut statement = conn.prepare("SELECT hash, serial, sum FROM used_plan")?;
    statement.query_map([], |row| used_plan(row).map(|plan| plan.hash))?.collect()
}

/// One confirmed plan.
pub(crate) fn used_plan(row: &Row<'_>) -> rusqlite::Result<UsedPlan> {
    let serial = number(row, "serial")?;
    checksum::check(row, &[row.get_ref("hash")?.as_bytes()?, &serial.to_le_bytes()])?;
    Ok(UsedPlan { hash: parsed(row, "hash")?, serial: PlanSerial::new(serial) })
}

/// True if the plan with this hash has been confirmed.
pub(crate) fn is_used(conn: &Connection, hash: &str) -> rusqlite::Result<bool> {
    let mut statement =
        conn.prepare_cached("SELECT count(*) AS n FROM used_plan WHERE hash = ?1")?;
    statement.query_row([hash], |row| number(row, "n")).map(|n| n > 0)
}
