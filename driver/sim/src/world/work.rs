//! The entry of all work beside the steps into the simulated world, and its setups.

use std::{future::pending, io, time::Duration};

use driver_data::{Job, volume_moves::VolumeCopy};
use driver_work::Task;
use executor_plugin::{
    BoxFuture, MachineLimit, NodeRef, Preparation, Prepare, Replaced, StageSink, Warning, Written,
    WrittenFiles, permit::Permit,
};
use reconciler_core::{
    desired::NodeSpec,
    effect::{EffectFailure, FailureClass},
    id::Uuid,
    job::Chore,
    standing_order::Order,
    volume_move::Seal,
};

use super::resources::refusal;
use crate::{
    Defect,
    invariants::registry,
    scenario::{event::Event, rng::Rng},
    simulation::{SharedSim, Simulation},
};

/// The revision whose `boot.setup` fails.
pub(crate) const BAD_SETUP: u32 = 2;

/// A change of the outside world that is no step of a node.
#[derive(Clone, Copy)]
pub(crate) enum Effect<'a> {
    Chore(&'a NodeRef, Chore),
    Limit(&'a NodeRef, MachineLimit),
    /// A backup, a snapshot, a restore or a deletion of slot data.
    Data(&'a Job),
    /// The deletion of the archive with this path.
    Prune(&'a str),
    Copy(&'a VolumeCopy),
    Seal(&'a Seal),
    Setup,
    /// A change of the gateway on this host.
    Table(&'a str),
    Order,
    StandingOrders(&'a [Order]),
}

/// The world as the work of one driver reaches it.
#[derive(Clone)]
pub(crate) struct Worker {
    pub(crate) shared: SharedSim,
    pub(crate) process: usize,
}

impl Worker {
    /// Checks an effect as it leaves the driver. That of a dead driver never does.
    pub(crate) async fn enter(&self, permit: &Permit, effect: Effect<'_>) {
        if self.shared.is_dead(self.process) {
            return pending().await;
        }
        let event = Event::Worked { fence: permit.fence(), effect };
        self.shared.with(|sim| registry::check(sim, &event));
    }

    /// Waits for up to `longest` milliseconds, and for ever if the driver dies meanwhile.
    pub(crate) async fn delay(&self, subject: &str, longest: u64) {
        let mut rng = self.shared.with(|sim| Rng::new(sim.seed, (subject, sim.now())));
        tokio::time::sleep(Duration::from_millis(rng.between(1, longest))).await;
        if self.shared.is_dead(self.process) {
            pending::<()>().await;
        }
    }

    /// An access that takes no time and cannot fail.
    pub(crate) fn at_once<T, E>(
        &self,
        access: impl FnOnce(&mut Simulation) -> T + Send + 'static,
    ) -> Task<T, E> {
        let shared = self.shared.clone();
        Box::pin(async move { Ok(shared.with(access)) })
    }

    /// Writes a document. Like a commit, that needs room and the current fence.
    pub(crate) fn journal<E: From<io::Error>>(
        &self,
        permit: &Permit,
        write: impl FnOnce(&mut Simulation) + Send + 'static,
    ) -> Task<(), E> {
        let worker = self.clone();
        let fence = permit.fence();
        Box::pin(async move {
            worker.delay("document", 15).await;
            worker.shared.with(|sim| {
                if sim.now() < sim.full_until {
                    return Err(io::Error::from(io::ErrorKind::StorageFull).into());
                }
                if fence != sim.disk.fence() {
                    return Err(io::Error::other("the driver is fenced").into());
                }
                write(sim);
                Ok(())
            })
        })
    }
}

pub(crate) fn setup_of(revision: u32) -> Vec<String> {
    vec!["install".to_owned(), revision.to_string()]
}

pub(crate) fn has_bad_setup(spec: &NodeSpec) -> bool {
    spec.source().is_some_and(|source| source.setup == setup_of(BAD_SETUP))
}

/// True if a node with `spec` writes a database into the directory of its release.
pub(crate) fn has_database(sim: &Simulation, spec: &NodeSpec) -> bool {
    let Some(revision) = sim.setup().and_then(|setup| setup.database) else { return false };
    spec.source().is_some_and(|source| source.snapshot == Some(format!("{revision:016}")))
}

impl executor_plugin::Warnings for Worker {
    fn current(&self, _run: Uuid) -> BoxFuture<'_, Option<Vec<Warning>>> {
        Box::pin(async { Some(Vec::new()) })
    }

    fn written(&self, nodes: Vec<Replaced>) -> BoxFuture<'_, Vec<Warning>> {
        Box::pin(async move {
            self.delay("files", 2_000).await;

            let mut databases = WrittenFiles::default();
            databases.insert("site.db".to_owned(), 8_192);
            let mut reports = Vec::new();
            let is_hidden = self.shared.with(|sim| sim.defect == Some(Defect::DatabaseIgnored));
            for node in nodes {
                if !is_hidden && self.shared.with(|sim| has_database(sim, &node.request.spec)) {
                    reports.push(node.report(Written::Databases(databases.clone())));
                }
            }
            reports
        })
    }
}

impl Prepare for Worker {
    fn prepare<'a>(
        &'a self,
        permit: &'a Permit,
        request: &'a Preparation,
        _report: &'a StageSink,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(async move {
            if request.spec.source().is_none() {
                return Ok(());
            }
            self.enter(permit, Effect::Setup).await;
            self.delay("setup", 8_000).await;
            self.shared.with(|sim| {
                sim.log(&format!("driver {} has run the setup of {}", self.process, request.group));
                if has_bad_setup(&request.spec) && sim.defect != Some(Defect::SetupIgnored) {
                    return Err(refusal(FailureClass::Workload));
                }
                Ok(())
            })
        })
    }
}
