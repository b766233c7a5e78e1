//! Read-only access to a journal, whether or not a driver is running.

use std::path::Path;

use checkpoint_journal::{
    model::{
        event::{EventDetails, EventRow, PassRow},
        operation::{OpenOperation, OperationRow},
        operation_lease::LeaseRow,
        owner::OwnerRecord,
        ownership::Owned,
        record::ShapeRow,
        recovered::Recovered,
        step::StepRow,
        unreadable::Unreadable,
    },
    store::OpenError,
};
use reconciler_model::{
    cost::Ledger,
    id::{OperationId, PlanHash},
    redact::Redacted,
    resource::ResourceRecord,
};
use rusqlite::{Connection, Params, Row};

use super::{
    env_values::EnvValues,
    open::Sidecars,
    open_error::{schema_error, sql_error},
    open_read_only::open_reading,
    rows::{
        event_data, from_row::FromRow as _, ledger, operation_lease, owner, ownership, recovered,
        resource,
    },
    scan_operations, schema,
};
use crate::local::{paths::StatePaths, run_lock::RunLock};

/// A journal opened for reading.
#[derive(Debug)]
pub struct Reader {
    conn: Connection,
    paths: StatePaths,
    sidecars: Sidecars,
}

impl Reader {
    /// Opens the journal in `dir`.
    ///
    /// # Errors
    ///
    /// Fails if the journal is missing, damaged or unreadable, has a different schema version, is a
    /// link, or belongs to another user.
    pub fn open(dir: &Path) -> Result<Self, OpenError> {
        let paths = StatePaths::new(dir);
        let sidecars = Sidecars::note(&paths.journal());
        let opened = open_reading(&paths).and_then(|conn| {
            schema::check(&conn).map_err(|error| schema_error(&paths.journal(), error))?;
            Ok(conn)
        });
        let conn = opened.map_err(|error| sidecars.clean_up_as_reader(&paths, error))?;
        Ok(Self { conn, paths, sidecars })
    }

    fn to_error(&self, error: rusqlite::Error) -> OpenError {
        self.sidecars.clean_up_as_reader(&self.paths, sql_error(&self.paths.journal(), error))
    }

    /// A consistent snapshot of the state that a driver would start from.
    ///
    /// # Errors
    ///
    /// Fails if the file is damaged or cannot be read. Individual bad rows are listed in the
    /// result.
    pub fn recovered(&mut self) -> Result<Recovered, OpenError> {
        let mut read = || recovered::scan(&*self.conn.transaction()?);
        read().map_err(|error| self.to_error(error))
    }

    /// Like [`recovered`](Self::recovered), with the records of volumes, networks and services from
    /// the same snapshot.
    ///
    /// # Errors
    ///
    /// Fails if the file is damaged or cannot be read.
    pub fn recovered_with_resources(
        &mut self,
    ) -> Result<(Recovered, Vec<ResourceRecord>), OpenError> {
        let mut read = || {
            let tx = self.conn.transaction()?;
            Ok((recovered::scan(&tx)?, resource::all(&tx)?))
        };
        read().map_err(|error| self.to_error(error))
    }

    /// The spend of the run.
    ///
    /// # Errors
    ///
    /// Fails if the file is damaged or cannot be read.
    pub fn ledger(&self) -> Result<Ledger, OpenError> {
        ledger::find(&self.conn).map_err(|error| self.to_error(error))
    }

    /// The live shape, or `None` if none was ever journaled.
    ///
    /// # Errors
    ///
    /// Fails if the file is damaged or cannot be read.
    pub fn shape(&self) -> Result<Option<ShapeRow>, OpenError> {
        // The shape and its releases are in several rows.
        let read = || {
            let tx = self.conn.unchecked_transaction()?;
            // The first read fixes the snapshot, whose values are in their file by then.
            tx.query_row("SELECT count(*) FROM owner", [], |_row| Ok(()))?;
            recovered::current_shape(&tx, &EnvValues::beside(&tx)?)
        };
        read().map_err(|error| self.to_error(error))
    }

    /// Up to `limit` events in sequence order: those after `after`, or the newest if that is
    /// `None`.
    ///
    /// A repeated event keeps its sequence number and only its count increases.
    ///
    /// # Errors
    ///
    /// Fails if the file is damaged or cannot be read.
    pub fn events(&self, after: Option<u64>, limit: u32) -> Result<Vec<EventRow>, OpenError> {
        let columns = EventRow::COLUMNS;
        let Some(after) = after else {
            let sql = format!("SELECT {columns} FROM event ORDER BY seq DESC LIMIT ?1");
            let mut newest = self.rows(&sql, [limit], EventRow::read)?;
            newest.reverse();
            return Ok(newest);
        };
        let sql = format!("SELECT {columns} FROM event WHERE seq > ?1 ORDER BY seq LIMIT ?2");
        let after = i64::try_from(after).unwrap_or(i64::MAX);
        self.rows(&sql, (after, limit), EventRow::read)
    }

    pub(super) fn event_details(&self, after: u64) -> Result<EventDetails, OpenError> {
        event_data::find(&self.conn, after).map_err(|error| self.to_error(error))
    }

    /// The latest passes, newest first.
    ///
    /// # Errors
    ///
    /// Fails if the file is damaged or cannot be read.
    pub fn passes(&self, limit: u32) -> Result<Vec<PassRow>, OpenError> {
        let columns = PassRow::COLUMNS;
        let sql = format!("SELECT {columns} FROM pass ORDER BY number DESC LIMIT ?1");
        self.rows(&sql, [limit], PassRow::read)
    }

    /// The latest operations, open and closed, newest first.
    ///
    /// # Errors
    ///
    /// Fails if the file is damaged or cannot be read.
    pub fn operations(&self, limit: u32) -> Result<Vec<OperationRow>, OpenError> {
        let columns = OperationRow::COLUMNS;
        let sql = format!("SELECT {columns} FROM operation ORDER BY id DESC LIMIT ?1");
        self.rows(&sql, [limit], OperationRow::read)
    }

    /// One operation, open or closed, with its readable steps.
    ///
    /// Returns `None` if it is unknown, pruned or unreadable; see [`unreadable`](Self::unreadable).
    ///
    /// # Errors
    ///
    /// Fails if the file is damaged or cannot be read.
    pub fn operation(&self, id: OperationId) -> Result<Option<OpenOperation>, OpenError> {
        let mut bad = Vec::new();
        let mut read = || -> rusqlite::Result<Option<OpenOperation>> {
            let Some(row) = scan_operations::operation(&self.conn, id, &mut bad)? else {
                return Ok(None);
            };
            Ok(Some(OpenOperation {
                row,
                steps: scan_operations::steps_of(&self.conn, id, &mut bad)?,
            }))
        };
        read().map_err(|error| self.to_error(error))
    }

    /// The unreadable rows of one operation and its steps.
    ///
    /// # Errors
    ///
    /// Fails if the file is damaged or cannot be read.
    pub fn unreadable(&self, id: OperationId) -> Result<Vec<Unreadable>, OpenError> {
        let mut bad = Vec::new();
        let mut read = || -> rusqlite::Result<()> {
            scan_operations::operation(&self.conn, id, &mut bad)?;
            scan_operations::steps_of(&self.conn, id, &mut bad).map(drop)
        };
        read().map_err(|error| self.to_error(error))?;
        Ok(bad)
    }

    /// The column names and redacted raw values of one operation, even an unreadable one.
    ///
    /// # Errors
    ///
    /// Fails if the file is damaged or cannot be read.
    pub fn raw_operation(
        &self,
        id: OperationId,
    ) -> Result<Vec<(&'static str, Redacted)>, OpenError> {
        let read = || scan_operations::raw_operation(&self.conn, id);
        read().map_err(|error| self.to_error(error))
    }

    /// The latest steps of all operations, newest first.
    ///
    /// # Errors
    ///
    /// Fails if the file is damaged or cannot be read.
    pub fn steps(&self, limit: u32) -> Result<Vec<StepRow>, OpenError> {
        let columns = StepRow::COLUMNS;
        let sql = format!("SELECT {columns} FROM step ORDER BY id DESC LIMIT ?1");
        self.rows(&sql, [limit], StepRow::read)
    }

    /// The leases on open operations.
    ///
    /// # Errors
    /// Fails if the file is damaged or cannot be read.
    pub fn leases(&self) -> Result<Vec<LeaseRow>, OpenError> {
        operation_lease::open(&self.conn).map_err(|error| self.to_error(error))
    }

    /// The ownership rows.
    ///
    /// # Errors
    ///
    /// Fails if the file is damaged or cannot be read. Individual bad rows are listed in the
    /// result.
    pub fn ownership(&self) -> Result<Owned, OpenError> {
        ownership::all(&self.conn).map_err(|error| self.to_error(error))
    }

    /// True if a plan with this hash was confirmed.
    ///
    /// # Errors
    /// Fails if the file is damaged or cannot be read.
    pub fn is_used(&self, hash: &PlanHash) -> Result<bool, OpenError> {
        recovered::is_used(&self.conn, &hash.to_string()).map_err(|error| self.to_error(error))
    }

    /// The hashes of the confirmed plans that the journal still records.
    ///
    /// # Errors
    /// Fails if the file is damaged or cannot be read.
    pub fn used_plans(&self) -> Result<Vec<PlanHash>, OpenError> {
        recovered::used_plans(&self.conn).map_err(|error| self.to_error(error))
    }

    /// True if the history has at least one operation of `plan`, and all of them succeeded.
    ///
    /// # Errors
    ///
    /// Fails if the file is damaged or cannot be read.
    pub fn has_succeeded(&self, plan: &PlanHash) -> Result<bool, OpenError> {
        let sql = "SELECT count(*), total(status = 'succeeded') = count(*) FROM operation \
                   WHERE plan = ?1";
        let read = || {
            self.conn.query_row(sql, [plan.to_string()], |row| {
                Ok(row.get::<_, i64>(0)? > 0 && row.get::<_, bool>(1)?)
            })
        };
        read().map_err(|error| self.to_error(error))
    }

    /// The current or most recent owner of the run.
    ///
    /// # Errors
    ///
    /// Fails if the file is damaged or cannot be read.
    pub fn owner(&self) -> Result<Option<OwnerRecord>, OpenError> {
        owner::find(&self.conn).map_err(|error| self.to_error(error))
    }

    /// True if a driver is running.
    ///
    /// # Errors
    ///
    /// Fails if the lock file cannot be checked.
    pub fn is_locked(&self) -> Result<bool, OpenError> {
        is_locked(self.paths.dir())
    }

    fn rows<T>(
        &self,
        sql: &str,
        values: impl Params,
        read: fn(&Row<'_>) -> rusqlite::Result<T>,
    ) -> Result<Vec<T>, OpenError> {
        let all = || -> rusqlite::Result<Vec<T>> {
            self.conn.prepare_cached(sql)?.query_map(values, read)?.collect()
        };
        all().map_err(|error| self.to_error(error))
    }
}

/// True if a driver is running in the state directory `dir`, even if it has no journal yet.
///
/// # Errors
///
/// Fails if the lock file cannot be checked.
pub fn is_locked(dir: &Path) -> Result<bool, OpenError> {
    let path = StatePaths::new(dir).lock();
    RunLock::is_held(&path).map_err(|error| OpenError::Io { path, source: Box::new(error) })
}
