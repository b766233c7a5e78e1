//! Builds a controller from the contents of the journal.

use checkpoint::model::recovered::Recovered;
use driver_operations::{observed::fold, recorder::Recorder, table::Operations};
use driver_planner::{
    desired::Desired, plan::planner::Planner, providers::ProviderInfo, state::Mode,
};
use reconciler_core::{
    cost::Ledger,
    data_task,
    fold::Fact,
    id::{Fence, RunName, Uuid},
    observed::ClusterState,
    resource::{ResourceFact, ResourceRecord},
    time::Timestamp,
};

use super::{budget::Spend, resources::ResourceWork, state::Controller};
use crate::{
    restore::{group_holds, mounts, note_unreadable},
    resume::resume_all,
    worklist::Worklist,
};

/// The settings of a controller that do not come from the journal.
pub struct Setup {
    pub run: RunName,
    pub uuid: Uuid,
    pub providers: ProviderInfo,
    /// The fence that plan hashes include.
    pub plan_fence: Fence,
    pub mode: Mode,
}

impl Controller {
    /// Restores the journaled state. With `take_over`, every pending effect becomes ambiguous,
    /// because the previous driver may or may not have carried it out.
    pub fn restore(
        setup: Setup,
        (recovered, resources, mut ledger): (Recovered, Vec<ResourceRecord>, Ledger),
        take_over: bool,
        now: Timestamp,
    ) -> Self {
        let Setup { run, uuid, providers, plan_fence, mode } = setup;
        let holds = group_holds(&recovered, now);
        let mut desired = Desired::restore(&recovered, run, uuid);
        let mut operations = Operations::restore(&recovered);
        let mut recorder = Recorder::restore(&recovered, &holds);
        let mut cluster = ClusterState::restore(recovered.records, holds, now)
            .with_mounts(mounts(providers.capabilities()))
            .with_retries(providers.fit().unlimited_retries(), now)
            .with_resources(resources)
            .with_run_record(ledger.run_record.take().unwrap_or_default())
            .with_rollouts(recovered.rollouts, now)
            .with_targets_of(recovered.shape.as_ref().map(|row| row.shape.as_ref()));
        providers.update_node_options(&mut cluster);
        note_unreadable(&mut cluster, desired.shape(), &recovered.unreadable, now);
        if take_over {
            drop(cluster.take_dirty());
            fold(&mut cluster, Fact::Resumed, now);
            recorder.mark_unwritten(cluster.take_dirty().iter());
            operations.resume_events =
                resume_all(&mut cluster, &recovered.open_operations, &providers);
        }
        let plan_fence = match cluster.run_record().plan_fence {
            Some(kept) if kept.driver == plan_fence => kept.plans,
            Some(_) | None => plan_fence,
        };
        let worklist = Worklist::default();
        let planner = Planner::new(plan_fence, recovered.serial);
        let resources = ResourceWork::default();
        let spend = Spend::restore(ledger, &mut cluster);
        if let Some(shape) = data_task::adopt_old_state(&mut cluster, desired.shape()) {
            desired.migrate(shape);
        }
        let mut controller = Self {
            cluster,
            desired,
            providers,
            worklist,
            resources,
            spend,
            planner,
            operations,
            recorder,
            mode,
        };
        if take_over {
            controller.forget_undeclared_removals();
            controller.fold_all_resources(&ResourceFact::Interrupted, now);
            controller.fold_all_resources(&ResourceFact::Retry, now);
        }
        controller.schedule_resources(false, now);
        if controller.state().converged().is_some() {
            controller.recorder.assume_converged(controller.desired.shape().generation);
        }
        controller.update_prices();
        controller.mark_all();
        controller
    }
}
