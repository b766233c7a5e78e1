//! The view of outputs and of rented machines.

use driver_protocol::status::{JobView, MachineState};
use executor_secret::written;
use reconciler_core::{
    job,
    observed::{NodeRecord, ProviderMetadata},
    time::Timestamp,
};

use super::published::Snapshot;

impl Snapshot {
    /// The nodes that have outputs, or a machine about which there is something to say.
    #[doc(hidden)]
    pub fn jobs(&self) -> Vec<JobView> {
        let is_news = |view: &JobView| {
            view.outputs.is_some()
                || !view.values.is_empty()
                || view.stops_at.is_some()
                || view.until.is_some()
                || view.machine.is_some_and(|it| it != MachineState::InUse)
        };
        job::concerned(&self.cluster).map(|record| self.job(record)).filter(is_news).collect()
    }

    fn job(&self, record: &NodeRecord) -> JobView {
        let (facts, slot) = (record.job(), record.slot.clone());
        let lease = record.stage.lease().filter(|it| record.has_machine() || it.price().is_some());
        let kept = facts.and_then(|job| job.kept_until);
        // With `together`, a node that is done may have to run again.
        let is_needed = record.spec.is_together()
            && self
                .cluster
                .group(&slot.group)
                .is_some_and(|it| (it.completed() as usize) < it.len());
        let is_done = record.is_completed() && !record.has_unfetched_outputs() && !is_needed;
        let (machine, until) = if record.is_released() {
            (Some(MachineState::Released), None)
        } else if record.is_machine_stopped() {
            (Some(MachineState::Stopped), None)
        } else if is_done || kept.is_some() {
            (
                lease.map(|_| MachineState::Idle),
                kept.or_else(|| job::release_time(record, &self.cluster, &self.shape)),
            )
        } else {
            let ends = lease.and_then(|it| it.handle.get(ProviderMetadata::ENDS_AT)?.parse().ok());
            (lease.map(|_| MachineState::InUse), ends.map(Timestamp::from_millis))
        };
        JobView {
            outputs: record.outputs().map(|it| {
                std::path::Path::new(&it.to).join(slot.to_string()).display().to_string()
            }),
            fetched: facts.and_then(|job| job.fetched),
            problem: facts.and_then(|job| Some(job.setback.as_ref()?.why.to_string())),
            price_per_hour: lease
                .filter(|_| !record.is_released())
                .and_then(|it| Some(it.price()?.into())),
            values: self
                .shape
                .trial(&slot)
                .map(|trial| written::shown_values(&trial.values))
                .unwrap_or_default(),
            gpu: record
                .stage
                .lease()
                .and_then(|lease| Some(lease.handle.get(ProviderMetadata::GPU)?.to_owned())),
            fallback: facts.and_then(|job| job.fallback),
            resumed_from: facts.and_then(|job| Some(job.resumed_from.as_ref()?.to_string())),
            newest_save: facts
                .filter(|_| record.resumes() && !record.is_completed())
                .and_then(|job| Some(job.newest_save.as_ref()?.to_string())),
            upload: facts.and_then(|job| job.upload),
            stops_at: job::idle_until(record, &self.shape),
            has_commands: record.has_commands(),
            slot,
            machine,
            until,
        }
    }
}
