//! The true state of the simulated providers, and the faults queued for their next calls.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use reconciler_core::{
    effect::{
        Certainty, CommandKind, EffectFailure, ExitStatus, FailureClass, LeaseRevision, OwnedLease,
        Site, WorkloadState,
    },
    id::{Fence, LogicalNodeId, Uuid},
    observed::{Endpoint, LeaseFacts, LeaseId, ProviderMetadata},
    redact::Redacted,
};

use super::config::RENTED;
use crate::{
    scenario::model::{EffectFault, ListingFault},
    signal::Signal,
};

/// A probe fault of a slot's workloads.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ProbeFault {
    /// When it ends, in simulated milliseconds.
    pub(crate) until: u64,
    /// True if probes give no answer, false if they fail.
    pub(crate) mute: bool,
}

/// How a resource was created. Invariants expect a driver to know only the resources that it could
/// know.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// By an effect whose driver could learn the outcome.
    Ours,
    /// By an effect that was late, or was reported as failed.
    Stray,
    /// By something else, with the run's labels.
    Foreign,
    /// By a power loss, which has undone its removal. It has exited.
    Returned,
}

/// A resource at a provider.
#[derive(Clone, Debug)]
pub(crate) struct Resource {
    pub(crate) provider: String,
    pub(crate) slot: LogicalNodeId,
    pub(crate) attempt: Uuid,
    pub(crate) fence: Fence,
    pub(crate) revision: Option<LeaseRevision>,
    pub(crate) session: Option<u64>,
    pub(crate) exit: Option<ExitStatus>,
    /// When it appears in listings and inspections, in simulated milliseconds.
    pub(crate) visible_at: u64,
    pub(crate) origin: Origin,
    /// True for a rented machine that is off, and keeps its disk.
    pub(crate) is_stopped: bool,
    /// How often its cluster has replaced its workload.
    pub(crate) evictions: u32,
    /// When its cluster last evicted its workload, in simulated milliseconds.
    pub(crate) evicted_at: Option<u64>,
    /// Set if a cluster restarts and probes its workload.
    pub(crate) healing: Option<Healing>,
    /// The facts that the provider reports with the lease: its host and its price.
    pub(crate) handle: ProviderMetadata,
}

/// The terms that a cluster was given at the start of a workload.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Healing {
    pub(crate) has_wrong_probe: bool,
    /// False if a defect hides the healing from the driver.
    pub(crate) is_reported: bool,
}

impl Resource {
    /// The metadata of its workload in `session`.
    pub(crate) fn workload_handle(&self, session: u64) -> ProviderMetadata {
        let is_reported = self.healing.is_some_and(|healing| healing.is_reported);
        handle(session).with_mark(ProviderMetadata::SELF_HEALING, is_reported)
    }

    /// For how long the successor of an evicted workload has been unready, if it still is.
    pub(crate) fn unready_for(&self, now: u64) -> Option<u64> {
        const REPLACEMENT_TAKES: u64 = 100_000;

        let evicted_at = self.healing.and(self.evicted_at)?;
        Some(now.saturating_sub(evicted_at)).filter(|age| *age < REPLACEMENT_TAKES)
    }

    pub(crate) fn workload(&self) -> WorkloadState {
        match (self.session, &self.exit) {
            _ if self.is_stopped => WorkloadState::Unknown,
            (None, _) => WorkloadState::Absent,
            (Some(_), Some(status)) => {
                WorkloadState::Exited { status: status.clone(), tail: Redacted::default() }
            }
            (Some(session), None) if self.evictions > 0 => {
                let pod = format!("pod-{}", self.evictions);
                let workload = self.workload_handle(session).with_mark(&pod, true);
                WorkloadState::Running { workload: workload.with_host_restarts(0) }
            }
            (Some(session), None) => {
                WorkloadState::Running { workload: self.workload_handle(session) }
            }
        }
    }

    pub(crate) const fn runs(&self) -> bool {
        self.session.is_some() && self.exit.is_none()
    }

    /// True if it costs the full hourly price, and a driver can know that.
    pub(crate) fn is_billed(&self) -> bool {
        self.provider == RENTED && self.origin == Origin::Ours && !self.is_stopped
    }

    pub(crate) fn facts(&self, id: &str) -> LeaseFacts {
        LeaseFacts { id: LeaseId::new(id), fence: self.fence, handle: self.handle.clone() }
    }

    pub(crate) fn host(&self) -> Option<&str> {
        self.handle.get(ProviderMetadata::SITE)
    }

    /// Returns the resource's entry in a listing.
    pub(crate) fn owned(&self, id: &str) -> OwnedLease {
        OwnedLease {
            slot: self.slot.clone(),
            attempt: self.attempt,
            fence: self.fence,
            revision: self.revision,
            lease: self.facts(id),
            endpoint: None,
            workload: self.workload(),
            site: Site { spent: self.origin == Origin::Returned, ..Site::default() },
        }
    }
}

/// The resources and pending faults of all providers.
#[derive(Default)]
pub(crate) struct Resources {
    /// By lease ID.
    pub(crate) leases: BTreeMap<String, Resource>,
    /// The ID and the lease that each slot has removed last.
    pub(crate) removed: BTreeMap<String, (String, Resource)>,
    /// The lease of each attempt that has got or given away a machine.
    pub(crate) handed_over: BTreeMap<Uuid, String>,
    /// The attempt under which the provider still lists a lease, until its new one has claimed it.
    pub(crate) labels: BTreeMap<String, (LogicalNodeId, Uuid)>,
    /// The highest fence that each enforcing provider has seen.
    pub(crate) highest: BTreeMap<String, Fence>,
    /// The faults for the next effects of each kind.
    pub(crate) effect_faults: Vec<(CommandKind, EffectFault)>,
    /// The faults for the next listings of each provider.
    pub(crate) listing_faults: VecDeque<(String, ListingFault)>,
    /// The number of upcoming inspections that give no answer.
    pub(crate) failing_inspections: u32,
    /// By slot.
    pub(crate) probe_faults: BTreeMap<String, ProbeFault>,
    /// The hosts that are unreachable.
    pub(crate) down: BTreeSet<String>,
    /// The images that fail their supply check.
    pub(crate) revoked: BTreeSet<String>,
    /// Notifies exit watchers of every change.
    pub(crate) changes: Signal,
}

impl Resources {
    /// The ID of the lease that `attempt` has, or would create.
    pub(crate) fn id_of(&self, attempt: Uuid) -> String {
        self.handed_over.get(&attempt).cloned().unwrap_or_else(|| lease_id(attempt))
    }

    pub(crate) fn of_attempt(&self, attempt: Uuid) -> Option<&Resource> {
        self.leases.get(&self.id_of(attempt))
    }

    /// Takes the next fault for an effect of `kind`.
    pub(crate) fn effect_fault(&mut self, kind: CommandKind) -> Option<EffectFault> {
        let at = self.effect_faults.iter().position(|(of, _)| *of == kind)?;
        Some(self.effect_faults.remove(at).1)
    }

    /// Takes the next fault for a listing of `provider`.
    pub(crate) fn listing_fault(&mut self, provider: &str) -> Option<ListingFault> {
        let at = self.listing_faults.iter().position(|(of, _)| of == provider)?;
        self.listing_faults.remove(at).map(|(_, listing_fault)| listing_fault)
    }

    /// Returns the lease IDs of a slot's resources.
    pub(crate) fn of_slot(&self, slot: &str) -> Vec<String> {
        let mine = |(_, resource): &(&String, &Resource)| resource.slot.to_string() == slot;
        self.leases.iter().filter(mine).map(|(id, _)| id.clone()).collect()
    }

    pub(crate) fn is_down(&self, host: Option<&str>) -> bool {
        host.is_some_and(|host| self.down.contains(host))
    }

    /// Returns true if a lease shows in listings and inspections.
    pub(crate) fn shows(&self, resource: &Resource, now: u64) -> bool {
        resource.visible_at <= now && !self.is_down(resource.host())
    }

    pub(crate) fn notify_changed(&self) {
        self.changes.raise();
    }
}

pub(crate) fn lease_id(attempt: Uuid) -> String {
    format!("lease-{attempt}")
}

/// Encodes a session as a workload handle.
pub(crate) fn handle(session: u64) -> ProviderMetadata {
    ProviderMetadata::new(BTreeMap::from([("session".to_owned(), session.to_string())]))
}

/// Decodes the session from a workload handle.
pub(crate) fn session_of(handle: &ProviderMetadata) -> u64 {
    handle.get("session").and_then(|text| text.parse().ok()).unwrap_or(0)
}

/// The endpoint of every simulated node.
pub(crate) fn endpoint(port: u16) -> Endpoint {
    Endpoint { host: "sim".into(), ports: std::sync::Arc::new([("http".to_owned(), port)].into()) }
}

/// A failure that claims to be definite.
pub(crate) fn refusal(class: FailureClass) -> EffectFailure {
    let message = Redacted::new("injected by the scenario");
    EffectFailure { certainty: Certainty::Definite, class, message }
}

/// A failure with an ambiguous outcome.
pub(crate) fn doubt() -> EffectFailure {
    EffectFailure { certainty: Certainty::Ambiguous, ..refusal(FailureClass::Unavailable) }
}
