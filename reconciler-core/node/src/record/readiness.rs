//! Derives a node's readiness and liveness from its probes, and schedules them.

use crate::{
    desired::{JoinMode, Probe, ProbeKind},
    limits,
    record::{
        ProviderMetadata,
        health::{ProbeAnswer, ProbeStatus, ProbeVerdict},
        node::NodeRecord,
        stage::NodeStage,
    },
    time::{Millis, Timestamp},
};
use alloc::sync::Arc;

impl NodeRecord {
    /// False if `probe` follows a health check that this node does not have.
    #[doc(hidden)]
    pub fn needs(&self, probe: &Probe) -> bool {
        let checked = || self.stage.lease()?.handle.get(ProviderMetadata::HEALTH_CHECKED);
        !probe.is_engine_health() || checked().is_some()
    }

    /// The node's workload, if its cluster restarts and probes it.
    pub(crate) fn self_healing_workload(&self) -> Option<&ProviderMetadata> {
        let workload = self.stage.workload()?;
        workload.get(ProviderMetadata::SELF_HEALING).and(Some(workload))
    }

    /// Whether a probe of `kind` is declared and applies to this node.
    #[inline]
    pub fn has_probe(&self, kind: ProbeKind) -> bool {
        self.policy.probes.of(kind).is_some_and(|probe| self.needs(probe))
    }

    /// The state of the probe of `kind` for the current workload.
    #[inline]
    pub fn probe_status(&self, kind: ProbeKind) -> Option<&ProbeStatus> {
        let health = self.health.as_deref()?;
        (self.stage.session() == Some(health.session)).then(|| health.of(kind))
    }

    /// The verdict of the probe of `kind`.
    #[inline]
    pub fn verdict(&self, kind: ProbeKind) -> ProbeVerdict {
        self.probe_status(kind).map_or(ProbeVerdict::Unproven, |status| status.verdict)
    }

    /// Whether the probe of `kind` passes or is not declared.
    pub fn passes(&self, kind: ProbeKind) -> bool {
        self.policy
            .probes
            .of(kind)
            .is_none_or(|probe| self.verdict(kind) == ProbeVerdict::Passing || !self.needs(probe))
    }

    /// The first declared probe that is not known to pass.
    #[inline]
    pub fn unproven_probe(&self) -> Option<ProbeKind> {
        ProbeKind::ALL.into_iter().find(|kind| !self.passes(*kind))
    }

    /// Whether the node has joined but its readiness probe does not pass. A completed job is never
    /// unready.
    #[inline]
    pub fn is_unready(&self) -> bool {
        self.stage.is_ready() && !self.stage.is_completed() && !self.passes(ProbeKind::Readiness)
    }

    /// Whether the node is ready but its liveness probe does not pass. An update does not count
    /// such a node.
    #[doc(hidden)]
    #[inline]
    pub fn is_liveness_pending(&self) -> bool {
        !self.passes(ProbeKind::Liveness) && self.is_ready() && !self.stage.is_completed()
    }

    /// Whether the node has a liveness probe that has never passed.
    #[doc(hidden)]
    pub fn never_passed_liveness(&self) -> bool {
        self.policy.probes.liveness.is_some()
            && match self.verdict(ProbeKind::Liveness) {
                ProbeVerdict::Unproven => true,
                ProbeVerdict::Passing => false,
                ProbeVerdict::Failing => self.health.as_ref().is_some_and(|all| all.never_passed),
            }
    }

    /// When the node became ready, in the stages after it has joined.
    pub fn ready_since(&self) -> Option<Timestamp> {
        match &self.stage {
            NodeStage::HandedOff { member, .. } | NodeStage::Dormant { member, .. } => {
                let passes = self.probe_status(ProbeKind::Readiness).map(|status| status.since);
                Some(passes.map_or(member.ready_at, |since| member.ready_at.max(since)))
            }
            NodeStage::New
            | NodeStage::LeaseRequested
            | NodeStage::LeaseCreated { .. }
            | NodeStage::EndpointKnown { .. }
            | NodeStage::BootstrapRunning { .. }
            | NodeStage::SwactorJoined { .. }
            | NodeStage::Failed { .. }
            | NodeStage::Destroyed { .. } => None,
        }
    }

    /// The failing startup or liveness probe that ends the attempt, if any.
    #[inline]
    pub fn gives_up(&self) -> Option<ProbeKind> {
        self.health.as_ref()?;
        let ends = |kind: &ProbeKind| {
            self.policy.probes.of(*kind).is_some() && self.verdict(*kind) == ProbeVerdict::Failing
        };
        [ProbeKind::Startup, ProbeKind::Liveness].into_iter().find(ends)
    }

    /// The probes to run now, each with the time of its first check.
    ///
    /// This is the startup probe until it has passed, and then the others.
    pub fn probes(&self) -> impl Iterator<Item = (ProbeKind, &Arc<Probe>, Timestamp)> {
        let started = self.started_at();
        let probes = &self.policy.probes;
        let up = match (&probes.startup, self.probe_status(ProbeKind::Startup)) {
            (None, _) => started,
            (Some(_), Some(status)) if status.verdict == ProbeVerdict::Passing => {
                started.map(|at| at.max(status.since))
            }
            (Some(_), _) => None,
        };
        let startup = probes
            .startup
            .as_ref()
            .filter(|_| up.is_none() && self.verdict(ProbeKind::Startup) == ProbeVerdict::Unproven);
        let startup = startup.and_then(|probe| Some((ProbeKind::Startup, probe, started?)));
        let others = [ProbeKind::Liveness, ProbeKind::Readiness];
        let others = others.into_iter().filter_map(move |kind| Some((kind, probes.of(kind)?, up?)));
        let all = startup.into_iter().chain(others.filter(|(_, probe, _)| self.needs(probe)));
        all.map(|(kind, probe, from)| (kind, probe, from.after(probe.initial_delay)))
    }

    /// True if the run has not converged before a result of a probe that is new to this driver, and is
    /// first due at `first`. The stored verdict comes from an earlier driver, or from an earlier probe.
    #[doc(hidden)]
    pub fn needs_confirmation(&self, kind: ProbeKind, first: Timestamp, now: Timestamp) -> bool {
        match kind {
            ProbeKind::Startup => false,
            ProbeKind::Readiness => self.passes(kind),
            // A wrong probe also ends the node's successors. Its initial delay may last for minutes, and
            // the first start of a node does not wait for that either.
            ProbeKind::Liveness => {
                first <= now && (self.stage.is_ready() || self.revived_within(now) > 0)
            }
        }
    }

    /// True if `answer` is the result that [`Self::needs_confirmation`] asks for.
    #[doc(hidden)]
    pub fn is_confirmed_by(&self, kind: ProbeKind, answer: &ProbeAnswer) -> bool {
        match answer {
            ProbeAnswer::Passed => true,
            ProbeAnswer::Failed(_) => false,
            // A new node gets ready although its liveness probe cannot run. But an agent will soon
            // either reconnect or count as lost, and then the probe can run.
            ProbeAnswer::Unknown(_) => kind == ProbeKind::Liveness && !self.has_agent(),
        }
    }

    /// When the workload to probe was started, or when it joined if the start time is no longer
    /// stored.
    fn started_at(&self) -> Option<Timestamp> {
        if self.deletion.is_some() || self.is_stopping() || self.outage.is_some() {
            return None;
        }
        match &self.stage {
            NodeStage::BootstrapRunning { session, .. }
            | NodeStage::SwactorJoined { session, .. } => Some(session.started_at),
            NodeStage::HandedOff { member, .. }
            | NodeStage::Dormant { member, completed: None, .. } => Some(member.joined_at),
            NodeStage::New
            | NodeStage::LeaseRequested
            | NodeStage::LeaseCreated { .. }
            | NodeStage::EndpointKnown { .. }
            | NodeStage::Dormant { completed: Some(_), .. }
            | NodeStage::Failed { .. }
            | NodeStage::Destroyed { .. } => None,
        }
    }

    /// When the running workload was started, at the latest. `None` if it is being stopped.
    #[doc(hidden)]
    pub fn running_since(&self) -> Option<Timestamp> {
        // After the join only its time is stored, and the settle time came before that.
        let has_settled = self.stage.is_ready() && self.spec.join != JoinMode::Probe;
        let settle = if has_settled { self.policy.settle } else { Millis::ZERO };
        Some(Timestamp::from_millis(self.started_at()?.as_millis().saturating_sub(settle.get())))
    }

    /// The number of liveness restarts of the slot within the budget's window.
    pub fn revived_within(&self, now: Timestamp) -> u32 {
        let window = self.policy.probes.budget.window;
        let recent = self.revived.iter().filter(|at| now.since(**at) < window).count();
        u32::try_from(recent).unwrap_or(u32::MAX)
    }

    /// Whether the slot already counts towards a mass failure. Repeated failures of one slot count
    /// once.
    pub(crate) fn counts_towards_mass_failure(&self, now: Timestamp) -> bool {
        self.revived.iter().any(|at| now.since(*at) < limits::MASS_WINDOW)
    }
}
