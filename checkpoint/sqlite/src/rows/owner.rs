//! The single row of the `owner` table, which holds the fence.

use checkpoint_journal::model::owner::{OwnerClaim, OwnerRecord};
use reconciler_model::{id::Fence, time::Timestamp};
use rusqlite::{Connection, OptionalExtension, Row, params};

use crate::{
    checksum,
    checksum::sum,
    codec::{num, number, parsed, time},
};

fn read(row: &Row<'_>) -> rusqlite::Result<OwnerRecord> {
    Ok(OwnerRecord {
        run: parsed(row, "run")?,
        name: parsed(row, "name")?,
        pid: row.get("pid")?,
        started: Timestamp::from_millis(number(row, "started_at")?),
        host: row.get("host")?,
        fence: Fence::new(number(row, "fence")?),
    })
}

/// The current owner, if the run ever had one.
///
/// This is also called before migration, so the checksum column may be missing.
pub(crate) fn find(conn: &Connection) -> rusqlite::Result<Option<OwnerRecord>> {
    let mut statement = conn.prepare("SELECT * FROM owner")?;
    let has_sum = statement.column_index("sum").is_ok();
    let checked = |row: &Row<'_>| {
        let owner = read(row)?;
        if has_sum {
            checksum::check(row, &parts(&owner).each_ref().map(Vec::as_slice))?;
        }
        Ok(owner)
    };
    statement.query_row([], checked).optional()
}

/// The values that the checksum covers.
fn parts(owner: &OwnerRecord) -> [Vec<u8>; 6] {
    [
        owner.run.as_bytes().to_vec(),
        owner.name.as_str().into(),
        owner.pid.to_le_bytes().to_vec(),
        owner.started.as_millis().to_le_bytes().to_vec(),
        owner.host.as_bytes().to_vec(),
        owner.fence.get().to_le_bytes().to_vec(),
    ]
}

pub(crate) fn write(conn: &Connection, owner: &OwnerRecord) -> rusqlite::Result<()> {
    conn.execute(
        "INSERT OR REPLACE INTO owner (only_row, run, name, pid, started_at, host, fence, sum) \
         VALUES (1, ?1, ?2, ?3, ?4, ?5, ?6, ?7)",
        params![
            owner.run.to_string(),
            owner.name.as_str(),
            owner.pid,
            time(owner.started),
            owner.host,
            num(owner.fence.get()),
            sum(&parts(owner).each_ref().map(Vec::as_slice)),
        ],
    )
    .map(drop)
}

/// Writes `claim` as the owner after `previous`, with the next fence but at least `lowest`.
pub(crate) fn take(
    conn: &Connection,
    claim: &OwnerClaim,
    previous: Option<&OwnerRecord>,
    lowest: Fence,
) -> rusqlite::Result<Fence> {
    let fence = previous.map_or(Fence::new(1), |owner| owner.fence.next()).max(lowest);
    let OwnerClaim { run, name, pid, started, host, machine: _ } = claim.clone();
    write(conn, &OwnerRecord { run, name, pid, started, host, fence })?;
    Ok(fence)
}

/// The current owner's fence.
pub(crate) fn fence(conn: &Connection) -> rusqlite::Result<Fence> {
    let mut statement = conn.prepare_cached("SELECT fence FROM owner")?;
    statement.query_row([], |row| number(row, "fence")).map(Fence::new)
}
