//! A simulated provider and an in-memory driver.
//!
//! Every pass is checked by `properties::invariants`. See `trace` for random inputs.

use std::collections::{BTreeMap, BTreeSet};

use reconciler_core::{
    desired::ClusterShape,
    effect::{
        Action, ActionKind, CommandKind, EffectFailure, EffectOutcome, EffectReport, FailureClass,
        HookSight, Inspection, Listing, NodeManagerCommand, OwnedLease, Site, WorkloadState,
    },
    fold::{Fact, Verdict},
    id::{AttemptId, AttemptOrdinal, LogicalNodeId, StepId, Uuid},
    observed::{AttemptSide, ClusterState, Endpoint, ProviderMetadata, Slots},
    reconcile::{Parked, ReconcilePlan},
    time::{Millis, Timestamp},
};

use super::{
    builders::{FENCE, ambiguous, definite, lease, pending, provider, state},
    checks::{Checks, checked},
    resource::SimResource,
};
use crate::properties::invariants;

/// How long a new resource may be invisible.
const VISIBILITY: Millis = Millis::from_secs(5);
/// The time between two listings that prove an absence.
pub(crate) const GRACE: Millis = Millis::from_secs(60);

/// An effect in flight.
#[derive(Clone, Debug)]
pub(crate) struct Flight {
    pub(crate) slot: LogicalNodeId,
    pub(crate) attempt: AttemptId,
    pub(crate) step: StepId,
    pub(crate) action: Action,
    pub(crate) deadline: Timestamp,
}

/// The result to give an effect.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Fate {
    Succeed,
    Refuse(FailureClass),
    /// The effect is interrupted, and its report does not say whether it happened.
    BreakOff {
        happened: bool,
    },
}

pub(crate) struct World {
    pub(crate) shape: ClusterShape,
    pub(crate) state: ClusterState,
    pub(crate) now: Timestamp,
    /// The latest time that the clock has shown.
    pub(crate) seen: Timestamp,
    pub(crate) resources: BTreeMap<Uuid, SimResource>,
    pub(crate) flights: Vec<Flight>,
    /// Reports that arrive after their step timed out.
    pub(crate) late: Vec<EffectReport>,
    /// Every action that was sent.
    pub(crate) log: Vec<(LogicalNodeId, AttemptOrdinal, ActionKind)>,
    /// Whether a listing has reported something false. The reconciler is not to blame for the
    /// results.
    pub(crate) lied: bool,
    /// Whether leases are always created without an endpoint, as plans predict.
    pub(crate) endpoints_late: bool,
    /// Whether any shape has allowed surge.
    pub(crate) surges: bool,
    /// The number of rollbacks.
    pub(crate) reverts: u32,
    pub(crate) checks: Checks,
    /// The identities of all attempts so far.
    used: BTreeSet<Uuid>,
    waiting: Slots,
    parked: Parked,
    next_step: u64,
}

impl World {
    pub(crate) fn new(shape: ClusterShape, now: Timestamp) -> Self {
        let mut world = Self {
            state: state([]),
            shape: shape.clone(),
            now,
            seen: now,
            resources: BTreeMap::new(),
            flights: Vec::new(),
            late: Vec::new(),
            log: Vec::new(),
            lied: false,
            endpoints_late: false,
            surges: false,
            reverts: 0,
            checks: Checks::default(),
            used: BTreeSet::new(),
            waiting: Slots::default(),
            parked: Parked::default(),
            next_step: 0,
        };
        world.reshape(shape);
        world
    }

    /// Changes the desired shape.
    pub(crate) fn reshape(&mut self, shape: ClusterShape) {
        self.surges |= shape.groups().any(|group| group.policy.update.surge(group.count) > 0);
        let shape = if self.checks.is_on { checked(shape) } else { shape };
        let before = core::mem::replace(&mut self.shape, shape);
        for group in before.groups().chain(self.shape.groups()) {
            self.state.mark_group(&group.group, group.count);
        }
    }

    /// Runs one pass: decide, check, apply, dispatch, inspect.
    pub(crate) fn pass(&mut self) -> ReconcilePlan {
        self.admitting(usize::MAX)
    }

    /// Runs one pass that may send `free` commands.
    pub(crate) fn admitting(&mut self, free: usize) -> ReconcilePlan {
        self.give_up_expired();
        self.state.mark_due(self.now);
        self.follow_checks();
        let mut slots = self.state.take_dirty();
        slots.merge(std::mem::take(&mut self.waiting));
        self.parked.release(&self.state, &self.shape, &mut slots);
        let mut plan =
            invariants::decide(&self.state, &self.shape, self.now, &slots, &self.checks.model);
        self.assert_checked(&plan);
        plan.admit(free);
        let whole = plan.clone();
        self.waiting = plan.waiting.drain(..).collect();
        self.parked.park(&mut plan.parked);
        for (slot, transition) in plan.take_transitions() {
            invariants::new_identity(&mut self.used, &transition);
            let verdict = self.state.fold(Fact::Decided { slot, transition }, self.now);
            assert_eq!(verdict, Verdict::Applied, "every decided transition is legal");
        }
        for (group, change) in plan.rollouts {
            self.update(group, change);
        }
        for (slot, command) in plan.per_node {
            self.dispatch(slot, AttemptSide::Present, command);
        }
        for (slot, command) in plan.per_second {
            self.dispatch(slot, AttemptSide::Second, command);
        }
        for slot in plan.looks {
            self.inspect(&slot, AttemptSide::Present);
        }
        for slot in plan.second_looks {
            self.inspect(&slot, AttemptSide::Second);
        }
        invariants::consistent(&self.state, self.now);
        whole
    }

    fn dispatch(&mut self, slot: LogicalNodeId, side: AttemptSide, action: Action) {
        let record = self.state.record(&slot).and_then(|record| record.side(side));
        let record = record.expect("a command has a record").clone();
        let kind = action.kind();
        self.check_hooked(&record, kind);
        self.next_step += 1;
        let deadline = self.now.after(action.timeout(&record.policy));
        let mut pending = pending(kind, self.next_step, deadline);
        pending.key = action.idempotency_key(record.attempt.uuid);
        let (attempt, step) = (record.attempt, pending.step);
        let fact = Fact::Dispatched { slot: slot.clone(), attempt, pending };
        assert_eq!(self.state.fold(fact, self.now), Verdict::Applied);
        self.log.push((slot.clone(), attempt.ordinal, kind));
        self.flights.push(Flight { slot, attempt, step, action, deadline });
    }

    /// Drops effects that are past their deadline. Every second one takes effect anyway.
    fn give_up_expired(&mut self) {
        let (over, flying): (Vec<_>, Vec<_>) =
            self.flights.drain(..).partition(|f| f.deadline <= self.now);
        self.flights = flying;
        for flight in over {
            let result = match flight.step.get() % 2 {
                0 => self.perform(&flight),
                _ => Err(definite(FailureClass::Unavailable)),
            };
            self.late.push(report_of(&flight, result));
        }
    }

    /// Completes the in-flight effect at index `at`.
    pub(crate) fn deliver(&mut self, at: usize, fate: Fate) {
        if self.flights.is_empty() {
            return;
        }
        let flight = self.flights.remove(at % self.flights.len());
        let result = match fate {
            Fate::Succeed => self.perform(&flight),
            Fate::Refuse(class) => Err(definite(class)),
            Fate::BreakOff { happened } => {
                if happened {
                    let _unreported = self.perform(&flight);
                }
                Err(ambiguous(FailureClass::Unavailable))
            }
        };
        let mut report = report_of(&flight, result);
        report.look = Some(self.inspection(flight.attempt.uuid));
        let _stale_at_times = self.state.fold(Fact::Reported(report), self.now);
    }

    /// Applies a command to the simulated provider.
    fn perform(&mut self, flight: &Flight) -> Result<EffectOutcome, EffectFailure> {
        let attempt = flight.attempt.uuid;
        let command = match &flight.action {
            Action::Hook(run) => return self.run_hook(flight, run),
            Action::Command(command) => command,
        };
        if let NodeManagerCommand::CreateLease(_) = command {
            return Ok(self.create(flight));
        }
        let gone = Err(definite(FailureClass::NotFound));
        if let NodeManagerCommand::DestroyLease(_) = command {
            return self.resources.remove(&attempt).map_or(gone, |_| Ok(EffectOutcome::Released));
        }
        let Some(resource) = self.resources.get_mut(&attempt) else { return gone };
        Ok(match command.kind() {
            CommandKind::LookupEndpoint => EffectOutcome::Endpoint(Some(Endpoint::default())),
            CommandKind::StartBootstrap => {
                resource.workload =
                    WorkloadState::Running { workload: ProviderMetadata::default() };
                EffectOutcome::Started { workload: ProviderMetadata::default() }
            }
            CommandKind::CancelBootstrap => {
                resource.workload = WorkloadState::Absent;
                EffectOutcome::Cancelled
            }
            CommandKind::CreateLease
            | CommandKind::DestroyLease
            | CommandKind::BootstrapConvergenceObserved => EffectOutcome::Closed,
        })
    }

    /// Creates a lease. A second request for the same attempt returns the same lease.
    fn create(&mut self, flight: &Flight) -> EffectOutcome {
        let attempt = flight.attempt.uuid;
        let others =
            self.resources.iter().filter(|(uuid, t)| t.slot == flight.slot && **uuid != attempt);
        let spare = usize::from(self.surges);
        assert!(self.lied || others.count() <= spare, "a slot has two leases only with surge");
        let resource = self.resources.entry(attempt).or_insert_with(|| SimResource {
            slot: flight.slot.clone(),
            lease: lease(&format!("l-{attempt}")),
            workload: WorkloadState::Absent,
            hook: HookSight::Nothing,
            hooks: BTreeMap::new(),
        });
        // Every second lease comes with its endpoint, unless `endpoints_late` is set.
        let early = !self.endpoints_late && flight.step.get().is_multiple_of(2);
        let endpoint = early.then(Endpoint::default);
        EffectOutcome::Leased { lease: resource.lease.clone(), endpoint }
    }

    /// The result of inspecting an attempt.
    pub(crate) fn inspection(&self, attempt: Uuid) -> Inspection {
        self.resources.get(&attempt).map_or(Inspection::Absent, |resource| Inspection::Present {
            lease: resource.lease.clone(),
            endpoint: None,
            workload: resource.workload.clone(),
            hook: resource.hook.clone(),
        })
    }

    /// Inspects one attempt of a slot.
    pub(crate) fn inspect(&mut self, slot: &LogicalNodeId, side: AttemptSide) {
        let record = self.state.record(slot).and_then(|record| record.side(side));
        let Some(attempt) = record.map(|record| record.attempt) else { return };
        self.look_at(slot, attempt);
    }

    /// Inspects every attempt that was missing from a listing.
    pub(crate) fn inspect_missing(&mut self) {
        for (slot, attempt) in self.state.missing() {
            self.look_at(&slot, attempt);
        }
    }

    fn look_at(&mut self, slot: &LogicalNodeId, attempt: AttemptId) {
        let look = self.inspection(attempt.uuid);
        let fact =
            Fact::Looked { slot: slot.clone(), attempt, look, visibility: VISIBILITY, idle: None };
        let _verdict = self.state.fold(fact, self.now);
    }

    /// All leases at the provider.
    pub(crate) fn inventory(&self) -> Vec<OwnedLease> {
        let owned = |(attempt, resource): (&Uuid, &SimResource)| OwnedLease {
            slot: resource.slot.clone(),
            attempt: *attempt,
            fence: FENCE,
            revision: None,
            lease: resource.lease.clone(),
            endpoint: None,
            workload: resource.workload.clone(),
            site: Site::default(),
        };
        self.resources.iter().map(owned).collect()
    }

    /// Folds a listing that was requested just now.
    pub(crate) fn list(&mut self, listing: Listing) {
        let (provider, asked_at) = (provider(), self.now);
        let fact = Fact::Listed { provider, listing, asked_at, grace: GRACE, fence: FENCE };
        let _verdict = self.state.fold(fact, self.now);
    }

    /// Crashes the driver and restores another from the journal.
    pub(crate) fn restart(&mut self) {
        for flight in core::mem::take(&mut self.flights) {
            match (flight.step.get() % 3, &flight.action) {
                (0, _) => drop(self.perform(&flight)),
                (1, Action::Hook(_)) => self.lose_hook(&flight),
                (_, _) => {}
            }
        }
        self.state = invariants::journaled(&self.state, self.seen);
        self.parked = Parked::default();
        self.checks = self.checks.restarted();
        let _none_at_times = self.state.fold(Fact::Resumed, self.now);
        let shape = self.shape.clone();
        self.reshape(shape);
    }

    /// Delivers a late report. Its step is over, so it must change nothing.
    pub(crate) fn deliver_late(&mut self) {
        for report in core::mem::take(&mut self.late) {
            let record = self.state.record(&report.slot);
            let attempt = record.and_then(|record| record.of_attempt(report.attempt));
            let over =
                attempt.is_none_or(|r| r.pending.as_ref().is_none_or(|p| p.step != report.step));
            let verdict = self.state.fold(Fact::Reported(report), self.now);
            assert!(!over || verdict == Verdict::Stale, "a late report changes nothing");
        }
    }

    pub(crate) fn advance(&mut self, length: Millis) {
        self.now = self.now.after(length);
        self.seen = self.seen.max(self.now);
    }
}

fn report_of(flight: &Flight, result: Result<EffectOutcome, EffectFailure>) -> EffectReport {
    EffectReport {
        step: flight.step,
        slot: flight.slot.clone(),
        attempt: flight.attempt,
        command: flight.action.kind(),
        result,
        look: None,
    }
}
