//! A run on the hosts `a`, `b` and `c`. A step that is sent to an unreachable host fails the test.

#![cfg(test)]

use std::collections::{BTreeMap, BTreeSet};

use reconciler_core::{
    desired::{ClusterShape, PlacementRules, Policy, Pool, RunSettings, Site},
    effect::{
        Action, CommandKind, EffectOutcome, EffectReport, HookSight, Inspection, Listing,
        OwnedLease, WorkloadState,
    },
    fold::{Fact, RolloutChange, Verdict},
    hold::HoldCode,
    id::{LogicalNodeId, Uuid},
    observed::{AttemptSide, ClusterState, Endpoint, NodeRecord, ProviderMetadata, Slots},
    reconcile::{outlook, reconcile_some, standing},
    redact::Redacted,
    time::{Millis, Timestamp},
};

use crate::{
    properties::invariants,
    support::builders::{FENCE, T0, group, lease, owned, pending, provider, shape_with, state},
};

/// `count` nodes of the group `web`, with slot data if `has_data`.
pub(super) fn on_hosts(count: u32, policy: &Policy, has_data: bool) -> ClusterShape {
    let (mut settings, mut pool, mut rules) =
        (RunSettings::default(), Pool::default(), PlacementRules::default());
    pool.sites = ["a", "b", "c"].map(|name| (name.to_owned(), Site::default())).into();
    rules.providers = vec![provider()];
    rules.data_on.extend(has_data.then(provider));
    settings.placement.pools.insert(provider(), pool);
    settings.placement.groups.insert(group("web"), rules);
    shape_with(1, &[("web", count, "v1")], policy).with_run_settings(settings)
}

pub(super) struct Fleet {
    pub(super) shape: ClusterShape,
    pub(super) state: ClusterState,
    pub(super) now: Timestamp,
    /// The host of each lease, and the lease.
    leases: BTreeMap<Uuid, (String, OwnedLease)>,
    cut: BTreeSet<String>,
    /// The host that loses its link after it has created the next lease.
    pub(super) breaks: Option<&'static str>,
    /// The hold that the group is expected to have.
    hold: Option<HoldCode>,
    steps: u64,
}

impl Fleet {
    pub(super) fn new(shape: ClusterShape) -> Self {
        let (leases, cut) = (BTreeMap::new(), BTreeSet::new());
        let mut fleet = Self {
            shape,
            state: state([]),
            now: T0,
            leases,
            cut,
            breaks: None,
            hold: None,
            steps: 0,
        };
        fleet.cut(&[]);
        assert!(fleet.is_converged());
        fleet
    }

    /// Makes exactly `hosts` unreachable, and runs for a minute.
    pub(super) fn cut(&mut self, hosts: &[&str]) {
        self.cut = hosts.iter().map(|host| (*host).to_owned()).collect();
        self.report();
        self.run(60);
    }

    fn report(&mut self) {
        let cut = self.cut.iter().map(|host| (host.clone(), Redacted::new("timed out")));
        self.state.fold_sites(&provider(), cut.collect(), self.now);
    }

    /// Starts another driver, which has not heard from the hosts yet.
    pub(super) fn restart(&mut self) {
        self.state = invariants::journaled(&self.state, self.now);
        let _any = self.state.fold(Fact::Resumed, self.now);
    }

    pub(super) fn reshape(&mut self, shape: ClusterShape) {
        self.shape = shape;
        self.run(60);
    }

    /// Holds the update in progress.
    pub(super) fn fail_update(&mut self) {
        let code = *self.hold.insert(HoldCode::UpdateStalled);
        let change = RolloutChange::Fail { code, text: Redacted::new("no progress") };
        let fact = Fact::Rollout { group: group("web"), change };
        assert_eq!(self.state.fold(fact, self.now), Verdict::Applied);
    }

    pub(super) fn scale(&mut self, count: u32) {
        self.reshape(self.shape.with_counts(&[(group("web"), count)].into()).unwrap());
    }

    pub(super) fn run(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.now = self.now.after(Millis::from_secs(1));
            self.list();
            self.pass();
            let web = self.state.group(&group("web")).unwrap();
            let hold = web.hold().map(|hold| hold.code);
            assert_eq!((web.held(), hold, web.strays()), (0, self.hold, 0));
            invariants::counts_agree(web);
        }
    }

    fn list(&mut self) {
        let seen = self.leases.values().filter(|(host, _)| !self.cut.contains(host));
        let seen = seen.map(|(_, lease)| lease.clone()).collect();
        let listing = if self.cut.is_empty() {
            Listing::Complete(seen)
        } else {
            Listing::Partial(seen, Redacted::new("a host is unreachable"))
        };
        let (provider, asked_at, grace) = (provider(), self.now, Millis::from_secs(5));
        let fact = Fact::Listed { provider, listing, asked_at, grace, fence: FENCE };
        let _any = self.state.fold(fact, self.now);
    }

    fn decide(&self) -> reconciler_core::reconcile::ReconcilePlan {
        let mut all: Slots = self.records().iter().map(|it| it.slot.clone()).collect();
        all.extend(self.shape.expand().into_iter().map(|spec| spec.slot));
        reconcile_some(&self.state, &self.shape, self.now, &all)
    }

    fn pass(&mut self) {
        let mut plan = self.decide();
        let rollouts = std::mem::take(&mut plan.rollouts).into_iter();
        let facts = rollouts.map(|(group, change)| Fact::Rollout { group, change });
        let moves = plan.take_transitions();
        for fact in facts.chain(moves.map(|(slot, transition)| Fact::Decided { slot, transition }))
        {
            assert_eq!(self.state.fold(fact.clone(), self.now), Verdict::Applied, "{fact:?}");
        }
        let cut = self.cut.clone();
        for (side, steps, inspections) in [
            (AttemptSide::Present, plan.per_node, plan.looks),
            (AttemptSide::Second, plan.per_second, plan.second_looks),
        ] {
            let steps = steps.into_iter().map(|(slot, action)| (slot, Some(action)));
            for (slot, action) in steps.chain(inspections.into_iter().map(|slot| (slot, None))) {
                let record = self.state.record(&slot).unwrap().side(side).unwrap().clone();
                assert!(!cut.contains(record.spec.site().unwrap()), "{slot}: {action:?}");
                let fact = if let Some(action) = action {
                    self.perform(&record, &action)
                } else {
                    let (attempt, visibility) = (record.attempt, Millis::ZERO);
                    let look = self.inspect(&record);
                    Fact::Looked { slot, attempt, look, visibility, idle: None }
                };
                let _any = self.state.fold(fact, self.now);
            }
        }
    }

    fn perform(&mut self, record: &NodeRecord, action: &Action) -> Fact {
        self.steps += 1;
        let pending = pending(action.kind(), self.steps, Timestamp::MAX);
        let (slot, attempt, step) = (record.slot.clone(), record.attempt, pending.step);
        let dispatched = Fact::Dispatched { slot: slot.clone(), attempt, pending };
        assert_eq!(self.state.fold(dispatched, self.now), Verdict::Applied);
        let Action::Command(command) = action else { panic!("{action:?}") };
        let (host, id) = (record.spec.site().unwrap(), attempt.uuid.to_string());
        let workload = ProviderMetadata::default();
        let mut set = |state| {
            let lease = OwnedLease { workload: state, ..owned(&slot.to_string(), attempt, &id) };
            self.leases.insert(attempt.uuid, (host.to_owned(), lease));
        };
        let outcome = match command.kind() {
            CommandKind::CreateLease => {
                set(WorkloadState::Absent);
                EffectOutcome::Leased { lease: lease(&id), endpoint: Some(Endpoint::default()) }
            }
            CommandKind::StartBootstrap => {
                set(WorkloadState::Running { workload: workload.clone() });
                EffectOutcome::Started { workload }
            }
            CommandKind::CancelBootstrap => {
                set(WorkloadState::Absent);
                EffectOutcome::Cancelled
            }
            CommandKind::DestroyLease => {
                self.leases.remove(&attempt.uuid);
                EffectOutcome::Released
            }
            CommandKind::LookupEndpoint => EffectOutcome::Endpoint(Some(Endpoint::default())),
            CommandKind::BootstrapConvergenceObserved => EffectOutcome::Closed,
        };
        let (mut result, mut look) = (Ok(outcome), Some(self.inspect(record)));
        if self.breaks.take_if(|breaks| *breaks == host).is_some() {
            self.cut.insert(host.to_owned());
            self.report();
            let class = reconciler_core::effect::FailureClass::Unavailable;
            (result, look) = (Err(crate::support::builders::ambiguous(class)), None);
        }
        Fact::Reported(EffectReport { step, slot, attempt, command: action.kind(), result, look })
    }

    fn inspect(&self, record: &NodeRecord) -> Inspection {
        let Some((_, found)) = self.leases.get(&record.attempt.uuid) else {
            return Inspection::Absent;
        };
        let (lease, workload) = (found.lease.clone(), found.workload.clone());
        Inspection::Present { lease, endpoint: None, workload, hook: HookSight::Nothing }
    }

    pub(super) fn records(&self) -> Vec<reconciler_core::observed::Shared<NodeRecord>> {
        invariants::records(&self.state)
    }

    /// The leases that really exist, such as `a:web-0`, in order.
    pub(super) fn placed(&self) -> Vec<String> {
        let name = |(host, lease): &(String, OwnedLease)| format!("{host}:{}", lease.slot);
        let mut names: Vec<_> = self.leases.values().map(name).collect();
        names.sort();
        names
    }

    pub(super) fn attempt(&self, slot: &str) -> u64 {
        self.state.record(&slot.parse::<LogicalNodeId>().unwrap()).unwrap().attempt.ordinal.get()
    }

    pub(super) fn is_converged(&self) -> bool {
        standing(&self.state, &self.shape).converged
    }

    /// The reasons why the run has not converged, and whether it needs an operator.
    pub(super) fn outlook(&self) -> (Vec<String>, bool) {
        let outlook = outlook(&self.state, &self.shape, &self.decide(), self.now);
        (outlook.outstanding.iter().map(|it| it.why.to_string()).collect(), outlook.is_stuck())
    }
}
