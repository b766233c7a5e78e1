//! Decodes every row, and reports each bad one with its consequence for a driver.

use checkpoint_journal::model::{
    event::{EventRow, PassRow},
    operation::OperationRow,
    record::ShapeRow,
    step::StepRow,
};
use reconciler_model::{checkpoint::StepMark, effect::Action, redact::Redacted};
use rusqlite::{Connection, Row, types::Type};

use super::finding::{Finding, Integrity};
use crate::{
    codec::{decode_error, is_row_error, why},
    env_values::EnvValues,
    rows::{
        document, event_data, from_row::FromRow as _, ledger, operation_lease, owner, ownership,
        recovered, release, resource, unreadable,
    },
};

/// How one table is read.
struct Table {
    name: &'static str,
    key: &'static str,
    read: fn(&Row<'_>) -> rusqlite::Result<()>,
    /// The severity and the consequence of a bad row.
    bad: (Integrity, &'static str),
}

const DOCUMENT: (Integrity, &str) = (
    Integrity::Degraded,
    "work that needs this document fails; `levelhead journal restore` takes it from a backup, and \
     `levelhead journal forget` removes it",
);
const HISTORY: (Integrity, &str) = (Integrity::Degraded, "only history is affected");

const TABLES: [Table; 13] = [
    Table {
        name: "used_plan",
        key: "hash",
        read: |row| recovered::used_plan(row).map(drop),
        bad: (Integrity::Unrecoverable, "a plan could be applied twice"),
    },
    Table {
        name: "operation",
        key: "id",
        read: |row| {
            let operation = OperationRow::read(row)?;
            operation.checkpoint.map(drop).map_err(|error| decode_error(Type::Text, error))
        },
        bad: (Integrity::Degraded, "effects in flight are recovered from the records"),
    },
    Table {
        name: "step",
        key: "id",
        read: step,
        bad: (Integrity::Degraded, "effects in flight are recovered from the records"),
    },
    Table {
        name: "record",
        key: "slot",
        read: |row| recovered::record(row).map(drop),
        bad: (Integrity::Degraded, "the slot is held until it has been inspected"),
    },
    Table {
        name: "operation_lease",
        key: "operation",
        read: |row| operation_lease::read_lease_columns(row).map(drop),
        bad: (Integrity::Degraded, "the next driver takes a new lease on the operation"),
    },
    Table {
        name: "ownership",
        key: "slot",
        read: |row| ownership::read(row).map(drop),
        bad: (Integrity::Degraded, "it is rebuilt from the slot's record"),
    },
    Table {
        name: "group_hold",
        key: "node_group",
        read: |row| recovered::group_hold(row).map(drop),
        bad: (Integrity::Degraded, "the group stays held"),
    },
    Table {
        name: "rollout",
        key: "node_group",
        read: |row| recovered::rollout(row, &EnvValues::default()).map(drop),
        bad: (Integrity::Degraded, "the update restarts"),
    },
    Table {
        name: "resource",
        key: "id",
        read: |row| resource::read(row).map(drop),
        bad: (Integrity::Degraded, "the next driver adopts the resource if it is declared"),
    },
    Table {
        name: "ledger",
        key: "id",
        read: ledger::check,
        bad: (
            Integrity::Degraded,
            "the spend and each ttl count from zero again, or the run forgets its open restores, backups and finished jobs",
        ),
    },
    Table { name: "event", key: "seq", read: |row| EventRow::read(row).map(drop), bad: HISTORY },
    Table { name: "pass", key: "number", read: |row| PassRow::read(row).map(drop), bad: HISTORY },
    Table {
        name: "shape",
        key: "generation",
        read: |row| ShapeRow::read(row).map(drop),
        bad: HISTORY,
    },
];

/// Adds a finding for each bad row. Damage to the file itself is an error.
pub(crate) fn check(conn: &Connection, findings: &mut Vec<Finding>) -> rusqlite::Result<()> {
    let mut bad = |integrity, place, key, what: &str| {
        findings.push(Finding { integrity, place, key, what: Redacted::new(what) });
    };
    // A driver cannot start without the owner and the current shape.
    match owner::find(conn) {
        Ok(Some(_owner)) => {}
        Ok(None) => bad(Integrity::Unrecoverable, "owner", String::new(), "the row is missing"),
        Err(error) if is_row_error(&error) => {
            bad(Integrity::Unrecoverable, "owner", String::new(), &why(&error));
        }
        Err(error) => return Err(error),
    }
    let newest: Option<i64> =
        conn.query_row("SELECT max(generation) FROM shape", [], |row| row.get(0))?;
    for table in &TABLES {
        // Release 0.1 has no such table. The check of the schema reports any other missing one.
        if matches!(table.name, "resource" | "ledger") && !conn.table_exists(None, table.name)? {
            continue;
        }
        let mut statement = conn.prepare(&format!("SELECT * FROM {}", table.name))?;
        let mut rows = statement.query([])?;
        while let Some(row) = rows.next()? {
            let Err(error) = (table.read)(row) else { continue };
            if !is_row_error(&error) {
                return Err(error);
            }
            let key = unreadable::key(row, table.key)?;
            let is_present_shape =
                table.name == "shape" && newest.map(|n| n.to_string()).as_ref() == Some(&key);
            let (integrity, then) = if is_present_shape {
                (Integrity::Unrecoverable, "a driver cannot start without the current shape")
            } else if key.starts_with(event_data::PREFIX) {
                HISTORY
            } else if key.starts_with(release::PREFIX) {
                (Integrity::Degraded, "a rollback cannot return to this release")
            } else if key.starts_with(document::PREFIX) {
                DOCUMENT
            } else {
                table.bad
            };
            bad(integrity, table.name, key, &format!("{} ({then})", why(&error)));
        }
    }
    Ok(())
}

/// Checks a step, and its stored command if it still has one.
fn step(row: &Row<'_>) -> rusqlite::Result<()> {
    let step = StepRow::read(row)?;
    let mark = step.checkpoint.map_err(|error| decode_error(Type::Text, error))?.mark;
    let command = row.get_ref("command")?.as_blob()?;
    // Earlier releases could mark a finished step as ambiguous again. The next driver finishes it.
    let may_be_reopened =
        matches!(mark, StepMark::AmbiguousEffect | StepMark::AmbiguousAfterResume);
    if command.is_empty() && (step.finished_at.is_some() || may_be_reopened) {
        return Ok(());
    }
    let sent: Result<Action, _> = serde_json::from_slice(command);
    let sent = sent.map_err(|error| decode_error(Type::Blob, error))?;
    if sent.kind() == step.command && sent.idempotency_key(step.attempt.uuid) == step.key {
        return Ok(());
    }
    Err(decode_error(Type::Blob, "the stored command does not match its idempotency key"))
}
