//! Applies one commit inside the writer's transaction.
//!
//! A rejected commit may be partly applied, and the writer must roll it back. A database error
//! stops the store.

use checkpoint_journal::{
    model::{
        event::{EventWrite, PassRow},
        record::{GroupWrite, RecordWrite, RolloutWrite, ShapeRow, UsedPlan},
    },
    store::{
        Commit, ResourceWrite, StoreError, event_data, rules,
        rules::{commit::CommitRows, ownership::OwnershipRows},
    },
};
use reconciler_model::{
    id::{LogicalNodeId, OperationId, ProviderName},
    ownership::{Demand, Identity, Ownership},
    time::Timestamp,
};
use rusqlite::{CachedStatement, Connection, params};
use serde::Serialize;

use super::{
    event_dedup::{EventDedup, EventKey},
    latest_steps::LatestSteps,
};
use crate::{
    checksum::sum,
    codec::{num, time},
    env_values::EnvValues,
    rows::{document, event_data, ledger, operation_lease::Holder, ownership, recovered, release},
};

/// The initial buffer size, enough to serialise most records without reallocating.
const JSON_LEN: usize = 2_048;

/// Why a commit was not applied.
pub(crate) enum Fault {
    /// Only this commit is rejected.
    Refused(StoreError),
    /// The database failed.
    Sql(rusqlite::Error),
}

impl From<StoreError> for Fault {
    fn from(error: StoreError) -> Self {
        Self::Refused(error)
    }
}

impl From<rusqlite::Error> for Fault {
    fn from(error: rusqlite::Error) -> Self {
        Self::Sql(error)
    }
}

pub(crate) type Applied = Result<(), Fault>;

/// Applies commits in one transaction and counts the rows that they touch.
pub(crate) struct Apply<'a> {
    pub(crate) conn: &'a Connection,
    pub(crate) holder: &'a Holder,
    pub(crate) current: &'a mut LatestSteps,
    event_dedup: &'a mut EventDedup,
    pub(crate) env_values: &'a mut EnvValues,
    /// The new row of each event of the commit, or `None` for a repeat.
    event_rows: Vec<Option<u64>>,
    pub(crate) rows: u64,
    /// Caches the resources held at the provider that was last queried.
    pub(crate) taken: Option<(ProviderName, Demand)>,
    /// The operations that were closed or aborted.
    pub(crate) ended: Vec<OperationId>,
}

impl<'a> Apply<'a> {
    pub(crate) const fn new(
        conn: &'a Connection,
        holder: &'a Holder,
        current: &'a mut LatestSteps,
        event_dedup: &'a mut EventDedup,
        env_values: &'a mut EnvValues,
    ) -> Self {
        Self {
            conn,
            holder,
            current,
            event_dedup,
            env_values,
            event_rows: Vec::new(),
            rows: 0,
            taken: None,
            ended: Vec::new(),
        }
    }

    /// Applies one commit with the event data among `writes`, except for its record rows; see
    /// [`record`](Self::record).
    pub(crate) fn commit(&mut self, commit: &Commit, writes: &[ResourceWrite]) -> Applied {
        let Holder { controller, fence, .. } = self.holder;
        rules::commit::apply(self, commit, controller, *fence)?;
        let rows = std::mem::take(&mut self.event_rows);
        let events: Vec<_> = event_data(writes)
            .filter_map(|(index, data)| {
                Some(((*rows.get(*index)?)?, commit.events.get(*index)?.at, data))
            })
            .collect();
        let Some(last) = events.iter().map(|(seq, ..)| *seq).max() else { return Ok(()) };
        let json = encode("the data of events", &event_data::Record { events })?;
        self.put_json("ledger", &event_data::key(last), &json)
    }

    /// Writes the row of a record.
    pub(crate) fn record(&mut self, write: &RecordWrite) -> Applied {
        let slot = write.slot().to_string();
        let RecordWrite::Put(record) = write else {
            return self.run("DELETE FROM record WHERE slot = ?1", [slot]).map(drop);
        };
        let json = self.encode_specs("a record", record)?;
        let values = params![slot, json, sum(&[slot.as_bytes(), &json])];
        // The row usually exists, and an upsert would build the new row before finding that out.
        if self.run("UPDATE record SET record = ?2, sum = ?3 WHERE slot = ?1", values)? == 0 {
            self.run("INSERT INTO record VALUES (?1, ?2, ?3)", values)?;
        }
        Ok(())
    }

    /// Writes the row of a volume, network or service, or rows of the `ledger` table.
    pub(crate) fn resource(&mut self, write: &ResourceWrite) -> Applied {
        match write {
            ResourceWrite::Put(record) | ResourceWrite::Begin(record) => {
                self.put_json("resource", &record.id.to_string(), &encode("a resource", record)?)
            }
            ResourceWrite::Remove(id) => {
                self.run("DELETE FROM resource WHERE id = ?1", [id.to_string()]).map(drop)
            }
            ResourceWrite::Ledger(ledger) => Ok(ledger::store(self.conn, ledger)?),
            ResourceWrite::Documents(writes) => Ok(document::write(self.conn, writes)?),
            // Written with its commit.
            ResourceWrite::EventData(_) => Ok(()),
        }
    }

    /// Like [`encode`], for a value with the specs of nodes, which may have values of env files.
    pub(crate) fn encode_specs(
        &self,
        what: &str,
        value: &impl Serialize,
    ) -> Result<Vec<u8>, Fault> {
        self.env_values.conceal(encode(what, value)?).map_err(|source| unencodable(what, source))
    }

    fn put_json(&mut self, table: &str, id: &str, json: &[u8]) -> Applied {
        let values = params![id, json, sum(&[id.as_bytes(), json])];
        self.run(&format!("INSERT OR REPLACE INTO {table} VALUES (?1, ?2, ?3)"), values).map(drop)
    }

    pub(crate) fn prepare(&self, sql: &str) -> Result<CachedStatement<'_>, Fault> {
        Ok(self.conn.prepare_cached(sql)?)
    }

    pub(crate) fn run(&mut self, sql: &str, values: impl rusqlite::Params) -> Result<usize, Fault> {
        let n = self.prepare(sql)?.execute(values)?;
        self.rows = self.rows.saturating_add(n as u64);
        Ok(n)
    }
}

impl CommitRows for Apply<'_> {
    fn put_pass(&mut self, row: &PassRow) -> Applied {
        let sql = "INSERT OR REPLACE INTO pass VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8)";
        let values = params![
            num(row.pass.get()),
            time(row.at),
            row.trigger.as_str(),
            row.facts,
            row.transitions,
            row.effects,
            row.failures,
            num(row.micros)
        ];
        self.run(sql, values).map(drop)
    }

    fn current_shape(&mut self) -> Result<Option<ShapeRow>, Fault> {
        Ok(recovered::shape_without_history(self.conn, self.env_values)?)
    }

    fn put_shape(&mut self, row: &ShapeRow) -> Applied {
        let sql = "INSERT OR REPLACE INTO shape (generation, shape, source, who, plan, \
                   file_digest, at, sum) VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8)";
        let generation = row.shape.generation.get();
        self.env_values.keep(self.conn, &row.shape)?;
        let plain = release::store(self.conn, &row.shape, self.env_values)?;
        let json = self.encode_specs("the shape", &plain)?;
        let values = params![
            num(generation),
            json,
            row.source.as_str(),
            row.who.as_str(),
            row.plan.map(|plan| plan.to_string()),
            row.file_digest,
            time(row.at),
            sum(&[&generation.to_le_bytes(), &json])
        ];
        self.run(sql, values).map(drop)
    }

    fn insert_plan(&mut self, plan: &UsedPlan, at: Timestamp) -> Result<bool, Fault> {
        let sql = "INSERT INTO used_plan VALUES (?1, ?2, ?3, ?4) ON CONFLICT DO NOTHING";
        let hash = plan.hash.to_string();
        let sum = sum(&[hash.as_bytes(), &plan.serial.get().to_le_bytes()]);
        let values = params![hash, num(plan.serial.get()), time(at), sum];
        Ok(self.run(sql, values)? > 0)
    }

    fn put_group(&mut self, write: &GroupWrite) -> Applied {
        let group = write.group.as_str();
        match &write.hold {
            Some(hold) => {
                let sql = "INSERT OR REPLACE INTO group_hold VALUES (?1, ?2, ?3)";
                let json = encode("a hold", hold)?;
                self.run(sql, params![group, json, sum(&[group.as_bytes(), &json])])
            }
            None => self.run("DELETE FROM group_hold WHERE node_group = ?1", [group]),
        }
        .map(drop)
    }

    fn put_rollout(&mut self, write: &RolloutWrite) -> Applied {
        let group = write.group.as_str();
        match &write.rollout {
            Some(rollout) => {
                let sql = "INSERT OR REPLACE INTO rollout VALUES (?1, ?2, ?3)";
                let json = self.encode_specs("an update", rollout)?;
                self.run(sql, params![group, json, sum(&[group.as_bytes(), &json])])
            }
            None => self.run("DELETE FROM rollout WHERE node_group = ?1", [group]),
        }
        .map(drop)
    }

    fn put_event(&mut self, event: &EventWrite) -> Applied {
        let subject = event.subject.to_string();
        let (kind, text) = (event.kind.as_ref(), event.text.as_str());
        let (at, pass) = (time(event.at), num(event.pass.get()));
        let values = params![subject, kind, text, at, pass];
        let key = EventKey::new(subject.as_bytes(), kind.as_bytes(), text.as_bytes());
        let again = "UPDATE event SET count = count + 1, at = ?4, pass = ?5 \
                     WHERE seq = ?6 AND subject = ?1 AND kind = ?2 AND text = ?3";
        if let Some(seq) = self.event_dedup.repeated(key)
            && self.run(again, params![subject, kind, text, at, pass, seq])? > 0
        {
            self.event_rows.push(None);
            return Ok(());
        }
        let sql = "INSERT INTO event (first_at, at, pass, subject, kind, text, count) \
                   VALUES (?4, ?4, ?5, ?1, ?2, ?3, 1)";
        self.run(sql, values)?;
        let seq = self.conn.last_insert_rowid();
        self.event_dedup.note(key, seq);
        self.event_rows.push(Some(seq.cast_unsigned()));
        Ok(())
    }
}

impl OwnershipRows for Apply<'_> {
    type Fault = Fault;

    fn of_slot(&mut self, slot: &LogicalNodeId) -> Result<Vec<Ownership>, Fault> {
        Ok(ownership::of_slot(self.conn, slot)?)
    }

    fn taken(&mut self, provider: &ProviderName) -> Result<Demand, Fault> {
        if let Some((_, taken)) = self.taken.as_ref().filter(|(of, _)| of == provider) {
            return Ok(*taken);
        }
        let taken = ownership::taken(self.conn, provider)?;
        self.taken = Some((provider.clone(), taken));
        Ok(taken)
    }

    fn put(&mut self, row: &Ownership, is_new: bool) -> Applied {
        let n = ownership::put(self.conn, row)?;
        self.rows = self.rows.saturating_add(n as u64);
        if let Some((of, taken)) = self.taken.as_mut().filter(|_| is_new)
            && *of == row.identity.provider
        {
            *taken = taken.and(row.demand);
        }
        Ok(())
    }

    fn drop(&mut self, identity: &Identity) -> Applied {
        self.taken = None;
        let n = ownership::remove(self.conn, identity)?;
        self.rows = self.rows.saturating_add(n as u64);
        Ok(())
    }
}

fn encode(what: &str, value: &impl Serialize) -> Result<Vec<u8>, Fault> {
    let mut json = Vec::with_capacity(JSON_LEN);
    serde_json::to_writer(&mut json, value).map_err(|source| unencodable(what, source))?;
    Ok(json)
}

fn unencodable(what: &str, source: serde_json::Error) -> Fault {
    Fault::Refused(StoreError::Encode { what: what.to_owned(), source: source.into() })
}
