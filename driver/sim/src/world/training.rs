//! The job that starts together and has outputs: its keys, and the transfers of its outputs.

use std::{sync::Arc, time::Duration};

use driver_runtime::{Transfer, TransferError, Transport};
use reconciler_core::{
    desired::GroupKind,
    job::{Chore, JobChange},
};

use super::machines::fails;
use super::work::{Effect, Worker};
use crate::{
    Defect,
    scenario::{model::Group, rng::Rng, script::MachineCall},
    simulation::Simulation,
};

pub(crate) const TRAIN: &str = "train";

pub(crate) fn group((provider, count): (String, u32)) -> Group {
    let (name, kind) = (TRAIN.to_owned(), GroupKind::Job);
    Group { name, count, provider, kind, surge: 0, after: None, probed: false }
}

pub(crate) fn keys(defect: Option<Defect>) -> String {
    let together = defect != Some(Defect::TogetherIgnored);
    format!("together = {together}\noutputs = {{ from = 'out', every = '20s' }}")
}

pub(crate) fn transport(worker: Worker) -> Transport {
    Arc::new(move |permit, transfer| {
        let worker = worker.clone();
        Box::pin(async move {
            worker.enter(&permit, Effect::Chore(&transfer.node, transfer.chore)).await;
            let shared = worker.shared;
            let mut rng =
                shared.with(|sim| Rng::new(sim.seed, (&transfer.node.request.slot, sim.now())));
            tokio::time::sleep(Duration::from_millis(rng.between(1, 3_000))).await;
            shared.with(|sim| finish(sim, &transfer, rng.one_in(5) && !sim.settles))
        })
    })
}

fn finish(
    sim: &mut Simulation,
    transfer: &Transfer,
    breaks: bool,
) -> Result<JobChange, TransferError> {
    let id = transfer.node.lease.id.as_str();
    let mut breaks = breaks;
    let is_cut_off = fails(sim, MachineCall::Transfer);
    if let Some(machine) = sim.machines.by_lease.get_mut(id) {
        breaks |= is_cut_off;
        machine.is_transfer_failing = breaks && transfer.chore != Chore::Fetch(None);
    }
    let lease = sim.resources.leases.get(id);
    let lease =
        lease.filter(|lease| !breaks && !lease.is_stopped && !sim.resources.is_down(lease.host()));
    let lease = lease.ok_or(TransferError::BrokeOff)?;
    let Chore::Fetch(before) = transfer.chore else { return Ok(JobChange::Prepared) };
    // The driver may have been told that a running workload has ended.
    let is_misled = before.is_some() && sim.history.causes.contains(&lease.attempt);
    if (!lease.runs() || is_misled) && sim.defect != Some(Defect::FetchFaked) {
        sim.truth.training.unfetched.remove(&lease.attempt);
    }
    Ok(JobChange::Fetched { files: 1, bytes: 1, before })
}
