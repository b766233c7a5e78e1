//! The seeded defects in which the journal stores something other than it was given.

use std::sync::Arc;

use checkpoint::{
    model::record::RecordWrite,
    store::{Commit, ResourceWrite},
};
use reconciler_core::{
    effect::FailureClass,
    observed::{NodeStage, Shared},
    resource::{ResourceAction, ResourceRecord},
    time::Millis,
};

use crate::{Defect, simulation::Simulation};

/// Corrupts a commit, and the writes of resources that belong to it.
pub(crate) fn corrupt(sim: &mut Simulation, commit: &mut Commit) {
    match sim.defect {
        Some(Defect::RecordsUnwritten) if commit.intents.is_empty() => commit.records.clear(),
        Some(Defect::GiverUnwritten) if commit.records.iter().any(is_heir) => {
            commit.records.retain(is_heir);
        }
        Some(Defect::RevisionUnwritten) => {
            for write in &mut commit.records {
                if let RecordWrite::Put(record) = write
                    && let Some(stored) = sim.disk.record(&record.slot)
                {
                    Shared::make_mut(record).revision = stored.revision;
                }
            }
        }
        Some(Defect::RateLimitBlamed) => {
            for write in &mut commit.records {
                if let RecordWrite::Put(record) = write
                    && let NodeStage::Failed { failure, .. } = &mut Shared::make_mut(record).stage
                {
                    failure.class = FailureClass::RateLimited { retry_after: Millis::ZERO };
                }
            }
        }
        Some(Defect::ResultsUnwritten) => {
            for write in &mut sim.attachments.writes {
                if let ResourceWrite::Ledger(ledger) = write
                    && let Some(record) = &mut Arc::make_mut(ledger).run_record
                {
                    Arc::make_mut(record).results.clear();
                }
            }
        }
        Some(Defect::CallersUnwritten) => {
            if let Some(row) = &mut commit.shape {
                let mut origin = row.shape.origin().clone();
                origin.outside_callers.clear();
                row.shape = Arc::new(row.shape.with_origin(origin));
            }
        }
        Some(Defect::ResourceIntentUnwritten) => {
            overwrite_begun(sim, |record| record.pending = None);
        }
        Some(Defect::DeletionInvented) => {
            overwrite_begun(sim, |record| record.deletion = Some(ResourceAction::Remove));
        }
        _ => {}
    }
}

fn is_heir(write: &RecordWrite) -> bool {
    matches!(write, RecordWrite::Put(record) if record.job().is_some_and(|job| job.is_inherited))
}

/// Changes the stored record of each resource that gets an intent.
fn overwrite_begun(sim: &mut Simulation, change: fn(&mut ResourceRecord)) {
    for write in sim.attachments.writes.clone() {
        if let ResourceWrite::Begin(mut record) = write {
            change(Arc::make_mut(&mut record));
            sim.attachments.writes.push(ResourceWrite::Put(record));
        }
    }
}
