//! The transaction in which a new driver reads the journal and becomes its owner.

use std::sync::atomic::AtomicBool;

use checkpoint_journal::{
    model::{owner::OwnerClaim, recovered::Recovered},
    store::OpenError,
};
use reconciler_model::{
    cost::Ledger,
    id::{Fence, PlanHash},
    resource::ResourceRecord,
};
use rusqlite::{Connection, TransactionBehavior};

use super::{
    empty_journal::NoJournal,
    env_values::EnvValues,
    open_error::{schema_error, sql_error},
    replica::{capture, capture::Replication},
    rows::{
        ledger, operation_lease, operation_lease::Holder, owner, ownership, recovered, resource,
    },
    schema,
    schema::SchemaError,
    write::event_dedup::EventDedup,
};
use crate::{
    local::{
        paths::StatePaths,
        run_lock::{directory_id, lasting_ids},
    },
    position,
};

pub(super) struct Taken {
    /// The journal's state, with the new owner's fence.
    pub(super) recovered: Recovered,
    pub(super) resources: Vec<ResourceRecord>,
    pub(super) ledger: Ledger,
    /// The confirmed plans.
    pub(super) used: Vec<PlanHash>,
    pub(super) event_dedup: EventDedup,
    pub(super) env_values: EnvValues,
    pub(super) holder: Holder,
}

/// Migrates the schema, reads the state and records the new owner.
///
/// It is one transaction, so a file that is unreadable or belongs to another run is left unchanged.
pub(super) fn take(
    conn: &mut Connection,
    paths: &StatePaths,
    claim: &OwnerClaim,
    replication: Option<&mut Replication>,
) -> Result<Taken, OpenError> {
    let path = paths.journal();
    let sql = |error| sql_error(&path, error);
    let tx = conn.transaction_with_behavior(TransactionBehavior::Immediate).map_err(sql)?;
    match schema::check(&tx) {
        Err(SchemaError::Empty) => NoJournal::Empty.is_new(paths)?,
        Ok(()) | Err(SchemaError::Older { .. }) => {
            let previous = owner::find(&tx).map_err(sql)?;
            if let Some(owner) = previous.filter(|owner| owner.run != claim.run) {
                let dir = paths.dir().to_owned();
                return Err(OpenError::OtherRun { dir, expected: claim.run, found: owner.run });
            }
        }
        Err(error) => return Err(schema_error(&path, error)),
    }
    schema::migrate(&tx).map_err(|error| schema_error(&path, error))?;
    if position::find(&tx).map_err(sql)?.is_some() != replication.is_some() {
        return Err(OpenError::Unsafe {
            path,
            why: "the run's journal was moved to another store",
        });
    }
    let (is_elected, lowest) =
        replication.as_ref().map_or((false, Fence::new(1)), |it| (true, it.lowest_fence));
    let claim_it = || {
        if is_elected {
            capture::begin(&tx)?;
        }
        crate::rows::step::finish_reopened(&tx)?;
        let env_values = EnvValues::beside(&tx)?;
        let mut recovered = recovered::scan(&tx)?;
        let (used, event_dedup) = (recovered::used_plans(&tx)?, EventDedup::read(&tx)?);
        recovered.fence = owner::take(&tx, claim, recovered.previous_owner.as_ref(), lowest)?;
        let (controller, fence) = (claim.controller(), recovered.fence);
        let holder =
            Holder { controller, machine: lasting_ids(&claim.machine, paths.dir()), fence };

        // The run lock proves that an earlier holder on this machine has exited, and an election
        // proves that of every holder.
        let directory = directory_id(paths.dir());
        let is_own = |id: &str| id == claim.machine || Some(id) == directory.as_deref();
        let has_exited = |machine: &str| is_elected || machine.split_whitespace().any(is_own);
        if let Some(held) = operation_lease::take_all(&tx, &holder, has_exited, claim.started)? {
            return Ok(Err(OpenError::Leased {
                dir: paths.dir().to_owned(),
                lease: Box::new(held),
            }));
        }
        recovered.unreadable.extend(ownership::clear(&tx, &recovered.records)?);
        ownership::fill(&tx, &recovered.records, &holder.controller, fence)?;
        let (resources, ledger) = (resource::all(&tx)?, ledger::find(&tx)?);
        // This gives a record that release 0.1.4 has stored its own row.
        if ledger.run_record.is_some() {
            ledger::store(&tx, &ledger)?;
        }
        if let Some(replication) = replication
            && !capture::ship(&tx, &mut *replication.log, &AtomicBool::new(true), &mut false)?
        {
            return Ok(Err(OpenError::Held { dir: paths.dir().to_owned(), owner: None }));
        }
        tx.commit()?;
        Ok(Ok(Taken { recovered, resources, ledger, used, event_dedup, env_values, holder }))
    };
    claim_it().map_err(sql)?
}
