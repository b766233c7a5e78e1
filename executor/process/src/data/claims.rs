//! Gives each lease a data set that no other lease uses.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    sync::{Arc, Mutex},
};

use executor_kit::ledger::{DataSet, Holder, Ledgers, names_in};
use executor_plugin::EffectContext;
use executor_util::mutex::locked;
use reconciler_model::{
    effect::{Inspection, WorkloadState},
    id::{AttemptId, AttemptOrdinal, LogicalNodeId, RevisionDigest, Uuid},
};

use super::{directory, legacy};
use crate::{
    context::ProcessContext,
    error::Problem,
    lease::{
        files::{LeaseDir, Owner, lease_name, parse_lease_name},
        inspect,
    },
};

/// The ordinals of one slot's leases. Locked while a lease of the slot is made.
type Ordinals = Arc<Mutex<BTreeSet<AttemptOrdinal>>>;

/// The leases of each slot, so that a new lease need not read the whole directory, and the ledgers.
#[derive(Debug)]
pub(crate) struct Claims {
    ledgers: Ledgers,
    leases: Mutex<Option<BTreeMap<LogicalNodeId, Ordinals>>>,
}

impl Claims {
    pub(crate) fn new(state_dir: &Path) -> Self {
        Self { ledgers: Ledgers::with_data(state_dir), leases: Mutex::default() }
    }

    /// Makes the data of `attempt` the slot's data.
    pub(crate) fn promote(&self, slot: &LogicalNodeId, attempt: Uuid) {
        self.ledgers.promote(slot, attempt);
    }

    /// Waits for the promotions that are not written yet.
    pub(crate) async fn flush(&self) {
        self.ledgers.flush().await;
    }

    /// True if the data directory of `owner` holds anything.
    pub(crate) fn has_files(&self, owner: &Owner) -> bool {
        let list = |set: DataSet| self.ledgers.dir().join(set.name(&owner.slot)).read_dir().ok();
        owner.data.and_then(list).is_some_and(|mut entries| entries.next().is_some())
    }

    fn of_slot(&self, state_dir: &Path, slot: &LogicalNodeId) -> Result<Ordinals, Problem> {
        let mut leases = locked(&self.leases);
        if leases.is_none() {
            let names = names_in(state_dir).map_err(Problem::io("list", state_dir))?;
            let all = leases.insert(BTreeMap::new());
            for (slot, ordinal) in names.iter().filter_map(|name| parse_lease_name(name)) {
                locked(all.entry(slot).or_default()).insert(ordinal);
            }
        }
        Ok(Arc::clone(leases.get_or_insert_default().entry(slot.clone()).or_default()))
    }
}

/// Chooses the data set of a new lease, and calls `create` with it.
pub(crate) fn claim<T>(
    provider: &ProcessContext,
    ctx: &EffectContext,
    revision: RevisionDigest,
    create: impl FnOnce(DataSet) -> Result<T, Problem>,
) -> Result<T, Problem> {
    let ordinals = provider.data.of_slot(&provider.env.state_dir, &ctx.slot)?;
    let mut ordinals = locked(&ordinals);
    let holders = holders(provider, &ctx.slot, ctx.attempt.ordinal, &mut ordinals)?;
    let ledgers = &provider.data.ledgers;
    let set = ledgers.update(&ctx.slot, |ledger| ledger.assign(ctx, revision, &holders));
    let set = set.map_err(Problem::io("choose a data directory in", ledgers.dir()))?;
    ordinals.insert(ctx.attempt.ordinal);
    create(set)
}

/// Keeps the data of a lease whose processes have all ended, unless it is empty.
///
/// Returns true if the lease directory itself became the slot's data directory, and so is gone.
pub(crate) fn release(
    provider: &ProcessContext,
    dir: &LeaseDir,
    owner: &Owner,
) -> Result<bool, Problem> {
    let ledgers = &provider.data.ledgers;
    ledgers.flush_blocking();
    let path = |set: DataSet| ledgers.dir().join(set.name(&owner.slot));
    if let Some(set) = owner.data {
        let path = path(set);
        directory::remove_if_empty(&path);
        if path.exists() {
            tracing::info!(slot = %owner.slot, directory = %path.display(), "data is kept");
        }
        return Ok(false);
    }
    if !legacy::has_data(dir.path()).map_err(Problem::io("list", dir.path()))? {
        return Ok(false);
    }
    let ordinals = provider.data.of_slot(&provider.env.state_dir, &owner.slot)?;
    let mut ordinals = locked(&ordinals);
    let holders = holders(provider, &owner.slot, owner.ordinal, &mut ordinals)?;
    let has_data = path(DataSet::FIRST).symlink_metadata().is_ok();
    ledgers
        .update(&owner.slot, |ledger| ledger.adopt(&holders, has_data))
        .and_then(|set| legacy::convert(dir.path(), &path(set)))
        .map_err(Problem::io("keep the data in", dir.path()))?;
    Ok(true)
}

/// The other leases of a slot that may write to their data. Drops those that are gone from
/// `ordinals`.
fn holders(
    provider: &ProcessContext,
    slot: &LogicalNodeId,
    own: AttemptOrdinal,
    ordinals: &mut BTreeSet<AttemptOrdinal>,
) -> Result<Vec<Holder>, Problem> {
    let mut holders = Vec::new();
    for ordinal in ordinals.clone().into_iter().filter(|ordinal| *ordinal != own) {
        let dir = LeaseDir::new(provider.env.state_dir.join(lease_name(slot, ordinal)));
        match dir.owner()? {
            // A later attempt that has ended is left over from a journal that was restored or lost.
            Some(other) if ordinal > own && has_exited(provider, &other) => {}
            Some(Owner { attempt, revision, data, .. }) => {
                holders.push(Holder { attempt, revision, set: data.unwrap_or(DataSet::FIRST) });
            }
            None => drop(ordinals.remove(&ordinal)),
        }
    }
    Ok(holders)
}

fn has_exited(provider: &ProcessContext, owner: &Owner) -> bool {
    let attempt = AttemptId { ordinal: owner.ordinal, uuid: owner.attempt };
    let inspection = inspect::inspect(provider, owner.run, &owner.slot, attempt, true);
    matches!(inspection, Inspection::Present { workload: WorkloadState::Exited { .. }, .. })
}
