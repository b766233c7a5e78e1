//! Repairs the unreadable rows whose content a driver can get back by inspecting the providers.
//!
//! Nothing is guessed. A node's record is reset to the attempt that its ownership row names, so
//! that the next driver adopts the node that it finds. Other damage is reported and left as it is.

use std::path::{Path, PathBuf};

use checkpoint_journal::model::event::Subject;
use reconciler_model::{
    desired::{ClusterShape, GroupKind},
    id::{Generation, LogicalNodeId, PlanHash, Uuid},
    observed::{Backoff, NodeRecord},
    time::Timestamp,
};
use rusqlite::{Connection, OptionalExtension as _, Row, TransactionBehavior, params};
use serde::Serialize;

use super::{
    compact::{CompactError, backed_up, open_locked},
    digest,
    finding::{Finding, Integrity},
    verify,
};
use crate::{
    checksum,
    env_values::EnvValues,
    local::{paths::StatePaths, run_lock::RunLock},
    open_error::sql_error,
    rows::{event, ownership, recovered},
};

/// A request to repair a journal.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Repair<'a> {
    /// The state directory.
    pub dir: &'a Path,
    /// An existing backup of the current journal. If `None`, one is made.
    pub backup: Option<PathBuf>,
    /// The current time.
    pub now: Timestamp,
}

/// The effect of a repair, shown for confirmation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Preview {
    /// The hash that confirms this preview.
    pub hash: PlanHash,
    /// The damage that is repaired.
    pub repairs: Vec<Item>,
    /// The damage that inspection cannot recover.
    pub refused: Vec<Item>,
}

/// One damaged row.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Item {
    /// The damage.
    #[serde(flatten)]
    pub finding: Finding,
    /// What the repair does with the row, or why it does nothing.
    pub outcome: &'static str,
}

/// The result of a repair.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Repaired {
    /// The confirmed preview.
    pub preview: Preview,
    /// The backup that has the rows as they were.
    pub backup: PathBuf,
    /// The journal's integrity afterwards.
    pub integrity: Integrity,
}

/// The repair of one row.
enum Fix {
    /// Replaces a slot's record, or deletes it.
    Record(Option<Box<NodeRecord>>),
    /// Deletes the unreadable ownership rows.
    Ownership,
    /// Runs this statement with the row's key.
    Delete(&'static str),
}

/// A fix if there is one, and its description or the reason against it.
type Verdict = (Option<Fix>, &'static str);

/// A journal that is locked for a repair.
struct Locked {
    conn: Connection,
    sha256: String,
    preview: Preview,
    /// One for each of the preview's repairs.
    fixes: Vec<Fix>,
    /// Declared last, so that it is released last.
    _lock: RunLock,
}

impl<'a> Repair<'a> {
    /// A repair of the journal in the state directory `dir`.
    pub const fn new(dir: &'a Path, now: Timestamp) -> Self {
        Self { dir, backup: None, now }
    }

    /// Reports what would be repaired, and what cannot be.
    ///
    /// # Errors
    ///
    /// Fails if a driver is running, or the journal is unrecoverable.
    pub fn preview(&self) -> Result<Preview, CompactError> {
        Ok(self.prepare()?.preview)
    }

    /// Backs up the journal, then makes the repair whose preview has the hash `confirmed`.
    ///
    /// # Errors
    ///
    /// The same as [`preview`](Self::preview). Also fails if the backup fails or the preview has
    /// changed.
    pub fn confirm(&self, confirmed: PlanHash) -> Result<Repaired, CompactError> {
        let mut locked = self.prepare()?;
        if locked.preview.hash != confirmed {
            return Err(CompactError::Stale { confirmed, now: locked.preview.hash });
        }
        let backup = backed_up(self.dir, self.backup.clone(), &locked.sha256, self.now)?;
        let path = StatePaths::new(self.dir).journal();
        let Locked { conn, preview, fixes, .. } = &mut locked;
        let mut write = || {
            let tx = conn.transaction_with_behavior(TransactionBehavior::Immediate)?;
            for (fix, item) in fixes.iter().zip(&preview.repairs) {
                apply(&tx, fix, &item.finding.key)?;
            }
            let (rows, file) = (fixes.len(), backup.display());
            let text = format!("damaged rows repaired: {rows}; they are in the backup {file}");
            event::append(&tx, &Subject::Run, "repaired", &text, self.now)?;
            tx.commit()
        };
        write().map_err(|error| sql_error(&path, error))?;
        let integrity = verify::check(conn, &path, |_checked| Ok(()))?.integrity;
        Ok(Repaired { preview: preview.clone(), backup, integrity })
    }

    fn prepare(&self) -> Result<Locked, CompactError> {
        let (mut conn, lock) = open_locked(self.dir)?;
        let path = StatePaths::new(self.dir).journal();
        let sql = |error| sql_error(&path, error);
        let findings = verify::check(&mut conn, &path, |_checked| Ok(()))?.findings;
        let (sha256, _counts) = digest::digest(&conn).map_err(sql)?;
        let shape = recovered::current_shape(&conn, &EnvValues::default()).map_err(sql)?;
        let shape = shape.as_ref().map(|row| &*row.shape);
        let (mut repairs, mut refused, mut fixes) = (Vec::new(), Vec::new(), Vec::new());
        for finding in findings {
            let (fix, outcome) = self.judge(&conn, shape, &finding).map_err(sql)?;
            let list = if fix.is_some() { &mut repairs } else { &mut refused };
            list.push(Item { finding, outcome });
            fixes.extend(fix);
        }
        let hash = PlanHash::of(format!("repair {sha256} {repairs:?}").as_bytes());
        Ok(Locked { conn, sha256, preview: Preview { hash, repairs, refused }, fixes, _lock: lock })
    }

    fn judge(
        &self,
        conn: &Connection,
        shape: Option<&ClusterShape>,
        Finding { place, key, .. }: &Finding,
    ) -> rusqlite::Result<Verdict> {
        let is_declared =
            |shape: &ClusterShape| shape.resources().keys().any(|id| id.to_string() == *key);
        Ok(match *place {
            "record" => self.judge_record(conn, shape, key)?,
            "ownership" if record_is(conn, key, |row| recovered::record(row).is_ok())? => (
                Some(Fix::Ownership),
                "the row is deleted, and the next driver rebuilds it from the record",
            ),
            "ownership" => match self.judge_record(conn, shape, key)? {
                (Some(_), _) => (Some(Fix::Ownership), "the row is deleted with the slot's record"),
                refusal @ (None, _) => refusal,
            },
            "operation_lease" => (
                Some(Fix::Delete(
                    "DELETE FROM operation_lease WHERE operation = CAST(?1 AS INTEGER)",
                )),
                "the row is deleted, and the next driver takes a new lease",
            ),
            "resource" if shape.is_some_and(is_declared) => (
                Some(Fix::Delete("DELETE FROM resource WHERE id = ?1")),
                "the row is deleted, and the next driver adopts the resource",
            ),
            "operation" | "step" => {
                (None, "no provider knows the progress of an operation; see `levelhead recovery`")
            }
            _ => (None, "no provider knows what the row held"),
        })
    }

    fn judge_record(
        &self,
        conn: &Connection,
        shape: Option<&ClusterShape>,
        key: &str,
    ) -> rusqlite::Result<Verdict> {
        if record_is(conn, key, is_intact)? {
            return Ok((None, "the record is as it was written; use the version that wrote it"));
        }
        let open = "SELECT 1 FROM step WHERE slot = ?1 AND finished_at IS NULL AND command <> x''";
        if conn.prepare(open)?.exists([key])? {
            return Ok((
                None,
                "a step of the slot is unfinished, and only the record knew its state",
            ));
        }
        let slot = key.parse::<LogicalNodeId>().ok();
        let group = shape.zip(slot.as_ref()).and_then(|(shape, slot)| shape.group(&slot.group));
        if group.is_some_and(|group| group.policy.kind == GroupKind::Job) {
            return Ok((None, "only the record knew whether the job has run"));
        }
        let reset = shape.zip(slot).map(|(shape, slot)| self.reset(conn, shape, slot));
        Ok(match reset.transpose()?.flatten() {
            Some(record) => (
                Some(Fix::Record(Some(Box::new(record)))),
                "the record is reset, and the next driver adopts the node that it finds",
            ),
            None => (
                Some(Fix::Record(None)),
                "the row is deleted; if its node exists, `levelhead orphans` lists it for adoption",
            ),
        })
    }

    /// A new record of the attempt that the slot's only ownership row names. `None` if the attempt
    /// or its location is not certain.
    fn reset(
        &self,
        conn: &Connection,
        shape: &ClusterShape,
        slot: LogicalNodeId,
    ) -> rusqlite::Result<Option<NodeRecord>> {
        let all = ownership::all(conn)?;
        let mut rows = all.rows.iter().filter(|row| row.identity.slot == slot);
        let (Some(row), None, Some(group)) = (rows.next(), rows.next(), shape.group(&slot.group))
        else {
            return Ok(None);
        };
        let is_placed = shape.placement().places(&slot.group, &group.spec);
        if is_placed || row.identity.provider != group.spec.provider {
            return Ok(None);
        }
        let attempt = row.identity.attempt;
        let born = (0..=shape.generation.get()).map(Generation::new).find(|born| {
            Uuid::of_attempt(shape.uuid, &slot, *born, attempt.ordinal) == attempt.uuid
        });
        Ok(born.map(|born| {
            let spec = shape.stamp(group, slot, born, attempt.ordinal);
            let mut record = NodeRecord::fresh(spec, Backoff::default(), self.now);
            record.begun = Some(row.tenure.begun);
            record
        }))
    }
}

/// True if the slot has a record that passes `test`.
fn record_is(conn: &Connection, slot: &str, test: fn(&Row<'_>) -> bool) -> rusqlite::Result<bool> {
    let found = conn.query_row("SELECT * FROM record WHERE slot = ?1", [slot], |row| Ok(test(row)));
    Ok(found.optional()? == Some(true))
}

/// True if a record's checksum holds, so that it is not damage that makes it unusable.
fn is_intact(row: &Row<'_>) -> bool {
    let bytes = |column| row.get_ref(column).ok().and_then(|it| it.as_bytes().ok());
    let parts = bytes("slot").zip(bytes("record"));
    parts.is_some_and(|(slot, json)| checksum::check(row, &[slot, json]).is_ok())
}

fn apply(conn: &Connection, fix: &Fix, key: &str) -> rusqlite::Result<()> {
    match fix {
        Fix::Delete(sql) => conn.execute(sql, [key]).map(drop),
        // The next driver writes the rows of a readable record again, from the record.
        Fix::Ownership => ownership::remove_unreadable(conn, |slot| slot == key),
        Fix::Record(record) => {
            conn.execute("DELETE FROM ownership WHERE slot = ?1", [key])?;
            conn.execute("DELETE FROM record WHERE slot = ?1", [key])?;
            let Some(record) = record else { return Ok(()) };
            let json = serde_json::to_vec(record)
                .map_err(|error| rusqlite::Error::ToSqlConversionFailure(error.into()))?;
            let sum = checksum::sum(&[key.as_bytes(), &json]);
            conn.execute("INSERT INTO record VALUES (?1, ?2, ?3)", params![key, json, sum])
                .map(drop)
        }
    }
}
