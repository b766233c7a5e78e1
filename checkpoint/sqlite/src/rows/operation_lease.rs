//! Rows of the `operation_lease` table.
//!
//! A lease is created when its operation opens, renewed by each write to it, and deleted when it
//! closes. `reconciler-core` decides who may take one over.

use std::collections::BTreeSet;

use checkpoint_journal::model::operation_lease::LeaseRow;
use reconciler_model::{
    id::{Fence, OperationId},
    ownership::{ControllerId, HandoffTarget, HolderLife, LeaseLength, OperationLease, reclaim},
    time::{Millis, Timestamp},
};
use rusqlite::{Connection, Row, params, types::Type};

use crate::codec::{decode_error, is_row_error, num, number, parsed, time};

/// The identity under which a journal writes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Holder {
    pub(crate) controller: ControllerId,
    pub(crate) machine: String,
    pub(crate) fence: Fence,
}

/// Reads a row of [`OPEN`].
pub(crate) fn read(row: &Row<'_>) -> rusqlite::Result<LeaseRow> {
    let (lease, machine, target) = read_lease_columns(row)?;
    Ok(LeaseRow {
        operation: OperationId::new(number(row, "operation")?),
        group: parsed(row, "node_group")?,
        plan: parsed(row, "plan")?,
        lease,
        machine,
        target,
        way_back: row.get("way_back")?,
    })
}

/// Reads the lease table's own columns: the lease, its owner's machine and the handoff target.
pub(crate) fn read_lease_columns(
    row: &Row<'_>,
) -> rusqlite::Result<(OperationLease, String, Option<HandoffTarget>)> {
    let secs = number(row, "length")?.checked_div(1_000).unwrap_or(0);
    let length = LeaseLength::from_secs(secs);
    let length = length.ok_or_else(|| decode_error(Type::Integer, "invalid lease length"))?;
    let target: Option<String> = row.get("target")?;
    let target = target.map(|text| text.parse()).transpose();
    let lease = OperationLease {
        owner: parsed(row, "owner")?,
        fence: Fence::new(number(row, "fence")?),
        until: Timestamp::from_millis(number(row, "until")?),
        length,
        handoffs: row.get("handoffs")?,
    };
    Ok((lease, row.get("machine")?, target.map_err(|error| decode_error(Type::Text, error))?))
}

/// Selects the leases on open operations, ordered by operation.
pub(crate) const OPEN: &str = "SELECT operation_lease.*, node_group, plan, \
    compensation IS NOT NULL OR direction = 'rollback' AS way_back FROM operation_lease \
    JOIN operation ON operation.id = operation WHERE status = 'active' ORDER BY operation";

/// The readable leases on open operations.
pub(crate) fn open(conn: &Connection) -> rusqlite::Result<Vec<LeaseRow>> {
    let mut statement = conn.prepare(OPEN)?;
    let rows = statement.query_map([], read)?;
    rows.filter(|row| !row.as_ref().is_err_and(is_row_error)).collect()
}

/// Writes the lease on `operation`.
pub(crate) fn put(
    conn: &Connection,
    operation: OperationId,
    lease: &OperationLease,
    machine: &str,
    target: Option<HandoffTarget>,
) -> rusqlite::Result<usize> {
    let sql = "INSERT OR REPLACE INTO operation_lease (operation, owner, machine, fence, until, \
               length, handoffs, target) VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8)";
    conn.prepare_cached(sql)?.execute(params![
        num(operation.get()),
        lease.owner.as_str(),
        machine,
        num(lease.fence.get()),
        time(lease.until),
        num(lease.length.get().get()),
        lease.handoffs,
        target.map(HandoffTarget::as_str),
    ])
}

/// Renews the lease on `operation` at `now`, unless it was renewed recently.
pub(crate) fn renew(
    conn: &Connection,
    operation: OperationId,
    now: Timestamp,
) -> rusqlite::Result<usize> {
    // The same rule as `OperationLease::renewed`, as one statement that usually changes no row.
    let sql = "UPDATE operation_lease SET until = ?2 + length WHERE operation = ?1 \
               AND (until <= ?2 + length - length / 10 OR until > ?2 + length)";
    conn.prepare_cached(sql)?.execute(params![num(operation.get()), time(now)])
}

/// Takes over the lease of every open operation for `holder`.
///
/// `has_exited` gets the machine of an earlier holder. Returns the first lease that another controller
/// may still hold, if any.
pub(crate) fn take_all(
    conn: &Connection,
    holder: &Holder,
    has_exited: impl Fn(&str) -> bool,
    now: Timestamp,
) -> rusqlite::Result<Option<LeaseRow>> {
    for row in open(conn)? {
        let life = if has_exited(&row.machine) { HolderLife::Gone } else { HolderLife::Unknown };
        let claimed = row.claimed();
        let to = (holder.controller.clone(), holder.fence);
        match reclaim((&claimed, &row.lease), &claimed, to, life, now) {
            Ok(lease) => put(conn, row.operation, &lease, &holder.machine, row.target)?,
            Err(_held) => return Ok(Some(row)),
        };
    }
    // An operation opened by an older version has no lease, and an unreadable lease has no owner.
    // Neither should block the run, since the run lock and the fence still protect it.
    let known: BTreeSet<_> = open(conn)?.into_iter().map(|row| row.operation).collect();
    for id in active(conn)?.difference(&known).copied() {
        let (owner, length) = (holder.controller.clone(), LeaseLength::default());
        let lease = OperationLease::begun(owner, holder.fence, length, now);
        put(conn, id, &lease, &holder.machine, None)?;
    }
    Ok(None)
}

/// All open operations.
fn active(conn: &Connection) -> rusqlite::Result<BTreeSet<OperationId>> {
    let mut statement = conn.prepare("SELECT id FROM operation WHERE status = 'active'")?;
    statement.query_map([], |row| number(row, "id").map(OperationId::new))?.collect()
}

/// Expires the leases of `fence` on a clean shutdown, so that the next owner need not wait.
pub(crate) fn release_all(
    conn: &Connection,
    fence: Fence,
    now: Timestamp,
) -> rusqlite::Result<usize> {
    let over = Timestamp::from_millis(now.as_millis().saturating_sub(Millis::new(1).get()));
    let sql = "UPDATE operation_lease SET until = ?2 WHERE fence = ?1 AND until > ?2";
    conn.prepare_cached(sql)?.execute(params![num(fence.get()), time(over)])
}
