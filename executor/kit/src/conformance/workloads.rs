//! Workload checks: starting is idempotent, the state can be inspected, and stopping works.

use reconciler_model::{
    effect::{ExitStatus, Inspection, WorkloadState},
    id::SessionId,
    observed::{LeaseFacts, ProviderMetadata},
};

use super::{
    harness::{Harness, Node, Observed, must},
    report::{Verdict, failed},
};

impl Harness {
    /// `start_bootstrap` runs the workload and numbers its reports from 1.
    pub(super) async fn start_runs(&self, node: &Node, observed: &mut Observed) -> Verdict {
        let lease = observed.lease()?.clone();
        let workload = self.start(node, &lease, observed.endpoint()?).await?;
        observed.workload = Some(workload);
        let numbers: Vec<u64> = self.reports().iter().map(|report| report.seq).collect();
        let wanted = 1_u64..;
        if !numbers.iter().copied().eq(wanted.take(numbers.len())) {
            return failed(format!("reports must count 1, 2, 3 and so on; they were {numbers:?}"));
        }
        self.wait_until_running(node, &lease).await.map(drop)
    }

    /// A second `start_bootstrap` with the same key returns the same workload.
    pub(super) async fn start_again_adopts(&self, node: &Node, observed: &Observed) -> Verdict {
        let (lease, first) = (observed.lease()?, observed.workload()?);
        let again = self.start(node, lease, observed.endpoint()?).await?;
        if again != *first {
            return failed(format!(
                "the same key started two workloads, {first:?} and {again:?}; the second call \
                 must return the first"
            ));
        }
        let running = self.wait_until_running(node, lease).await?;
        if running == *first {
            Ok(())
        } else {
            failed(format!("inspect shows {running:?}; start_bootstrap returned {first:?}"))
        }
    }

    /// `complete_bootstrap` closes the session and leaves the workload running.
    pub(super) async fn complete_keeps_running(&self, node: &Node, observed: &Observed) -> Verdict {
        let (lease, workload) = (observed.lease()?, observed.workload()?);
        let kind = reconciler_model::effect::CommandKind::BootstrapConvergenceObserved;
        let ctx = self.context(node, kind, self.options.fence);
        let call = self.provider.complete_bootstrap(&ctx, lease, workload);
        must("complete_bootstrap", self.bounded("complete_bootstrap", call).await?)?;
        self.wait_until_running(node, lease).await.map(drop)
    }

    /// `cancel_bootstrap` stops the workload, and cancelling again succeeds.
    pub(super) async fn cancel_ends_the_workload(
        &self,
        node: &Node,
        observed: &Observed,
    ) -> Verdict {
        let (lease, workload) = (observed.lease()?, observed.workload()?);
        let fence = self.options.fence;
        must("cancel_bootstrap", self.cancel(node, lease, workload, fence).await?)?;
        self.inspect_until(node, Some(lease), "no running workload", |inspection| {
            !may_run(inspection)
        })
        .await?;
        must("a second cancel_bootstrap", self.cancel(node, lease, workload, fence).await?)
    }

    /// After a cancel, a new session restarts the workload on the same lease.
    pub(super) async fn start_after_cancel_runs(
        &self,
        node: &Node,
        observed: &Observed,
    ) -> Verdict {
        let (lease, first) = (observed.lease()?, observed.workload()?);
        let endpoint = observed.endpoint()?;
        let restarted = self.start_session(node, lease, endpoint, SessionId::new(2)).await?;
        let running = self.wait_until_running(node, lease).await?;
        if running != restarted {
            return failed(format!(
                "inspect shows {running:?}; start_bootstrap returned {restarted:?}"
            ));
        }
        if restarted == *first {
            return failed(format!(
                "both sessions have the handle {restarted:?}; their exits could not be told apart"
            ));
        }
        must("cancel_bootstrap", self.cancel(node, lease, &restarted, self.options.fence).await?)
    }

    /// The provider notices that a workload has failed, and does not report success.
    pub(super) async fn exit_is_noticed(&self, node: &Node) -> Verdict {
        let leased = must("create_lease", self.create(node, self.options.fence).await?)?;
        let lease = leased.lease.clone();
        let mut observed =
            Observed { lease: Some(leased.lease), endpoint: leased.endpoint, workload: None };
        if observed.endpoint.is_none() {
            self.endpoint_becomes_known(node, &mut observed).await?;
        }
        let workload = self.start(node, &lease, observed.endpoint()?).await?;
        let status = match self.provider.watch(&lease, &workload) {
            Some(watch) => self.bounded("watch", watch).await?.status,
            None => self.wait_for_exit(node, &lease).await?,
        };
        if status == ExitStatus::Code(0) {
            return failed("the workload failed, but the provider reported exit code 0");
        }
        self.wait_for_exit(node, &lease).await.map(drop)
    }

    async fn wait_for_exit(&self, node: &Node, lease: &LeaseFacts) -> Verdict<ExitStatus> {
        let ended = |inspection: &Inspection| exit_of(inspection).is_some();
        let inspection =
            self.inspect_until(node, Some(lease), "that the workload ended", ended).await?;
        exit_of(&inspection)
            .map_or_else(|| failed("inspect no longer shows the workload's exit"), Ok)
    }

    /// Inspects until the workload is running.
    pub(super) async fn wait_until_running(
        &self,
        node: &Node,
        lease: &LeaseFacts,
    ) -> Verdict<ProviderMetadata> {
        let runs = |inspection: &Inspection| running(inspection).is_some();
        let inspection = self.inspect_until(node, Some(lease), "a running workload", runs).await?;
        running(&inspection)
            .map_or_else(|| failed("inspect no longer shows the running workload"), Ok)
    }
}

fn running(inspection: &Inspection) -> Option<ProviderMetadata> {
    match inspection {
        Inspection::Present { workload: WorkloadState::Running { workload }, .. } => {
            Some(workload.clone())
        }
        Inspection::Present { .. } | Inspection::Absent | Inspection::Unknown { .. } => None,
    }
}

fn exit_of(inspection: &Inspection) -> Option<ExitStatus> {
    match inspection {
        Inspection::Present { workload: WorkloadState::Exited { status, .. }, .. } => {
            Some(status.clone())
        }
        Inspection::Present { .. } | Inspection::Absent | Inspection::Unknown { .. } => None,
    }
}

/// True unless the workload is known not to be running.
fn may_run(inspection: &Inspection) -> bool {
    match inspection {
        Inspection::Unknown { .. } => true,
        Inspection::Absent => false,
        Inspection::Present { workload, .. } => match workload {
            WorkloadState::Running { .. } | WorkloadState::Unknown => true,
            WorkloadState::Absent | WorkloadState::Exited { .. } => false,
        },
    }
}
