//! The single row of the `owner` table, which holds the fence.

use reconciler_model::{id::Fence, time::Timestamp};
use rusqlite::{Connection, OptionalExtension, Row, params};

use crate::{
    model::owner::{OwnerClaim, OwnerRecord},
    sqlite::{
        checksum,
        checksum::sum,
        codec::{num, number, parsed, time},
    },
};

impl OwnerRecord {
    pub(crate) fn read(row: &Row<'_>) -> rusqlite::Result<Self> {
        Ok(Self {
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
    pub(crate) fn find(conn: &Connection) -> rusqlite::Result<Option<Self>> {
        let mut statement = conn.prepare("SELECT * FROM owner")?;
        let has_sum = statement.column_index("sum").is_ok();
        let read = |row: &Row<'_>| {
            let owner = Self::read(row)?;
            if has_sum {
                checksum::check(row, &owner.parts().each_ref().map(Vec::as_slice))?;
            }
            Ok(owner)
        };
        statement.query_row([], read).optional()
    }

    /// The values that the checksum covers.
    fn parts(&self) -> [Vec<u8>; 6] {
        [
            self.run.as_bytes().to_vec(),
            self.name.as_str().into(),
            self.pid.to_le_bytes().to_vec(),
            self.started.as_millis().to_le_bytes().to_vec(),
            self.host.as_bytes().to_vec(),
            self.fence.get().to_le_bytes().to_vec(),
        ]
    }

    /// Stores this as the owner.
    pub(crate) fn write(&self, conn: &Connection) -> rusqlite::Result<()> {
        conn.execute(
            "INSERT OR REPLACE INTO owner (only_row, run, name, pid, started_at, host, fence, sum) \
             VALUES (1, ?1, ?2, ?3, ?4, ?5, ?6, ?7)",
            params![
                self.run.to_string(),
                self.name.as_str(),
                self.pid,
                time(self.started),
                self.host,
                num(self.fence.get()),
                sum(&self.parts().each_ref().map(Vec::as_slice)),
            ],
        )
        .map(drop)
    }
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
    OwnerRecord { run, name, pid, started, host, fence }.write(conn)?;
    Ok(fence)
}

/// The current owner's fence.
pub(crate) fn fence(conn: &Connection) -> rusqlite::Result<Fence> {
    let mut statement = conn.prepare_cached("SELECT fence FROM owner")?;
    statement.query_row([], |row| number(row, "fence")).map(Fence::new)
}
