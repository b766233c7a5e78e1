//! The job that starts together and has outputs: its keys, its GPUs, and the transfers of its outputs.

use std::{sync::Arc, time::Duration};

use driver_jobs::{
    idle_gpus::GpuReader,
    transfer::{Transfer, TransferError, Transport},
};
use executor_plugin::BoxFuture;
use reconciler_core::{
    desired::GroupKind,
    id::Uuid,
    job::{Chore, JobChange},
    observed::{DeviceMemory, GpuMemory, GpuSurvey, GpuSurveys},
};

use super::{
    machines::fails,
    work::{Effect, Worker},
};
use crate::{
    Defect,
    scenario::{
        model::Group,
        rng::Rng,
        script::{MachineCall, Setup},
    },
    simulation::Simulation,
};

pub(crate) const TRAIN: &str = "train";

pub(crate) fn group((provider, count): (String, u32)) -> Group {
    let (name, kind) = (TRAIN.to_owned(), GroupKind::Job);
    Group { name, count, provider, kind, surge: 0, after: None, probed: false }
}

/// A job of three nodes has `shared` outputs.
pub(crate) fn is_shared(setup: &Setup) -> bool {
    matches!(setup.training, Some((_, 3)))
}

/// The key that gives the job `count` nodes. A new value of a `matrix` comes before the others.
pub(crate) fn size(setup: &Setup, count: u32) -> String {
    if !setup.matrix || count == 0 {
        return format!("count = {count}");
    }
    format!("matrix.SEED = {:?}", (0..count).rev().collect::<Vec<_>>())
}

pub(crate) fn keys(setup: &Setup, defect: Option<Defect>) -> String {
    let together = defect != Some(Defect::TogetherIgnored) && setup.at_once.is_none();
    let shared = together && is_shared(setup) && defect != Some(Defect::SharedIgnored);
    let idle =
        setup.idle_limit.map(|seconds| format!("\nidle_limit = '{seconds}s'")).unwrap_or_default();
    let at_once = if defect == Some(Defect::AtOnceIgnored) { None } else { setup.at_once };
    let turns = at_once.map(|limit| format!("\nat_once = {limit}")).unwrap_or_default();
    let kept = setup.release_after.map(|seconds| format!("\nrelease_after = '{seconds}s'"));
    let kept = kept.unwrap_or_default();
    let outputs = if setup.minimal_job {
        String::new()
    } else {
        format!("\noutputs = {{ from = 'out', every = '20s', shared = {shared} }}")
    };
    format!("together = {together}{outputs}{idle}{turns}{kept}")
}

/// The use of the job's GPUs.
#[derive(Clone, Copy, Default)]
pub(crate) enum Gpus {
    #[default]
    Busy,
    IdleSince(u64),
    Unreadable,
}

pub(crate) fn set_gpus(sim: &mut Simulation, is_idle: Option<bool>) {
    sim.truth.training.gpus = match is_idle {
        Some(true) => Gpus::IdleSince(sim.now()),
        Some(false) => Gpus::Busy,
        None => Gpus::Unreadable,
    };
}

/// An attempt has a cause to fail once its GPUs have really been idle for the limit.
pub(crate) fn gpu_reader(worker: Worker) -> GpuReader {
    Arc::new(move |_provider, node| {
        worker.at_once(move |sim| match sim.truth.training.gpus {
            Gpus::Busy => Some(90),
            Gpus::Unreadable => None,
            Gpus::IdleSince(since) => {
                let limit = sim.setup().and_then(|setup| setup.idle_limit);
                if limit.is_some_and(|seconds| sim.now() - since >= seconds * 1_000) {
                    sim.history.causes.insert(node.request.attempt.uuid);
                }
                Some(0)
            }
        })
    })
}

/// The provider has one GPU.
impl executor_plugin::Gpus for Worker {
    fn survey(&self, _run: Uuid) -> BoxFuture<'_, GpuSurveys> {
        Box::pin(async move {
            self.delay("survey", 300).await;
            [(None, GpuSurvey::Found(vec![0]))].into()
        })
    }

    fn memory(&self, _run: Uuid) -> BoxFuture<'_, GpuMemory> {
        let device = self.shared.with(|sim| DeviceMemory {
            used_mib: if sim.truth.training.gpu_taken_at.is_some() { 20_000 } else { 3 },
            total_mib: (sim.defect != Some(Defect::GpuSizeUnreported)).then_some(24_000),
            is_listed: false,
        });
        Box::pin(std::future::ready([(None, [(0, device)].into())].into()))
    }
}

pub(crate) fn transport(worker: Worker) -> Transport {
    Arc::new(move |permit, mut transfer| {
        if worker.shared.with(|sim| sim.defect == Some(Defect::RunsMixedUp)) {
            transfer.run.id.clear();
        }
        let worker = worker.clone();
        Box::pin(async move {
            worker.shared.with(|sim| sim.truth.training.note_run(&transfer));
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
    let Chore::Fetch(before) = transfer.chore else {
        return Ok(JobChange::Prepared(reconciler_core::job::Resumed::default()));
    };
    // The driver may have been told that a running workload has ended.
    let is_misled = before.is_some() && sim.history.causes.contains(&lease.attempt);
    if (!lease.runs() || is_misled)
        && !matches!(sim.defect, Some(Defect::FetchFaked | Defect::LastFetchFaked))
    {
        sim.truth.training.unfetched.remove(&lease.attempt);
    }

    // Every other attempt makes progress.
    let is_new = transfer.node.request.attempt.ordinal.get().is_multiple_of(2);
    let saved = reconciler_core::job::Saved { name: None, is_new };
    Ok(JobChange::Fetched { files: 1, bytes: 1, before, warning: None, saved })
}
