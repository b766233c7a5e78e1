//! Verifies the invariants between rows: rising fences, valid references and unique serials.

use reconciler_model::{id::Uuid, observed::NodeRecord, redact::Redacted};
use rusqlite::Connection;

use super::finding::{Finding, Integrity};
use crate::{
    codec::is_row_error,
    rows::{owner, recovered},
};

/// An invariant. Each row that `broken_by` returns violates it, and is identified by its first
/// column.
struct Invariant {
    place: &'static str,
    integrity: Integrity,
    broken_by: &'static str,
    what: &'static str,
}

const INVARIANTS: [Invariant; 7] = [
    Invariant {
        place: "owner",
        integrity: Integrity::Unrecoverable,
        broken_by: "SELECT fence FROM owner WHERE fence < max( \
             (SELECT coalesce(max(fence), 0) FROM operation), (SELECT coalesce(max(fence), 0) FROM step))",
        what: "a row has a higher fence than the owner, so stale drivers would not be fenced",
    },
    Invariant {
        place: "operation",
        integrity: Integrity::Degraded,
        broken_by: "SELECT id FROM (SELECT id, fence, max(fence) OVER (ORDER BY id \
             ROWS UNBOUNDED PRECEDING) AS before FROM operation) WHERE fence < before",
        what: "its fence is lower than that of an earlier operation",
    },
    Invariant {
        place: "step",
        integrity: Integrity::Degraded,
        broken_by: "SELECT id FROM (SELECT id, fence, max(fence) OVER (ORDER BY id \
             ROWS UNBOUNDED PRECEDING) AS before FROM step) WHERE fence < before",
        what: "its fence is lower than that of an earlier step",
    },
    Invariant {
        place: "step",
        integrity: Integrity::Degraded,
        broken_by: "SELECT id FROM step WHERE operation NOT IN (SELECT id FROM operation)",
        what: "its operation does not exist",
    },
    Invariant {
        place: "operation",
        integrity: Integrity::Degraded,
        broken_by: "SELECT id FROM operation WHERE superseded_by > (SELECT max(id) FROM operation)",
        what: "the operation that superseded it does not exist",
    },
    Invariant {
        place: "operation",
        integrity: Integrity::Degraded,
        broken_by: "SELECT id FROM operation WHERE (status = 'active') <> (closed_at IS NULL)",
        what: "it is both open and closed",
    },
    Invariant {
        place: "used_plan",
        integrity: Integrity::Unrecoverable,
        broken_by: "SELECT serial FROM used_plan GROUP BY serial HAVING count(*) > 1",
        what: "more than one plan has this serial",
    },
];

/// Adds a finding for each violation.
pub(crate) fn check(conn: &Connection, findings: &mut Vec<Finding>) -> rusqlite::Result<()> {
    for invariant in &INVARIANTS {
        let mut statement = conn.prepare(invariant.broken_by)?;
        let mut rows = statement.query([])?;
        while let Some(row) = rows.next()? {
            let key: i64 = row.get(0)?;
            findings.push(Finding {
                integrity: invariant.integrity,
                place: invariant.place,
                key: key.to_string(),
                what: Redacted::new(invariant.what),
            });
        }
    }
    let Ok(Some(owner)) = owner::find(conn) else { return Ok(()) };
    records(conn, owner.run, findings)
}

/// Checks each record's attempt id and pending step.
fn records(conn: &Connection, run: Uuid, findings: &mut Vec<Finding>) -> rusqlite::Result<()> {
    let mut steps =
        conn.prepare("SELECT 1 FROM step WHERE id = ?1 AND operation = ?2 AND slot = ?3")?;
    let mut statement = conn.prepare("SELECT * FROM record")?;
    let mut rows = statement.query([])?;
    while let Some(row) = rows.next()? {
        let record = match recovered::record(row) {
            Ok(record) => record,
            // `verify_rows` reports this.
            Err(error) if is_row_error(&error) => continue,
            Err(error) => return Err(error),
        };
        let mut report = |what: &str| {
            findings.push(Finding {
                integrity: Integrity::Degraded,
                place: "record",
                key: record.slot.to_string(),
                what: Redacted::new(what),
            });
        };
        if let Some(pending) = &record.pending {
            let (step, operation) = (pending.step.get(), pending.operation.get());
            let slot = record.slot.to_string();
            if !steps.exists((step.cast_signed(), operation.cast_signed(), slot))? {
                report(&format!(
                    "it waits for step {step} of operation {operation}, which does not exist"
                ));
            }
        }
        if !is_of_run(&record, run) {
            report("its attempt id does not match this run, slot and ordinal");
        }
    }
    Ok(())
}

fn is_of_run(record: &NodeRecord, run: Uuid) -> bool {
    let derived = Uuid::of_attempt(run, &record.slot, record.born, record.attempt.ordinal);
    record.attempt.uuid == derived
}
