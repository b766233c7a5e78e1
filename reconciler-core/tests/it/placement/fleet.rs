//! A run with the providers `own`, which has hosts, and `cloud`, and a loop that converges it.

use std::collections::{BTreeMap, BTreeSet};

use reconciler_core::{
    desired::{
        ClusterShape, Location, NodeSpec, PlacementRules, Policy, Pool, PortSpec, RunNodeGroupSpec,
        RunSettings, Site,
    },
    effect::{
        CommandKind, EffectOutcome, EffectReport, ExitStatus, FailureClass, Inspection,
        WorkloadState,
    },
    fold::{Fact, Verdict},
    id::{Generation, LogicalNodeId, PlanSerial, ProviderName, StepId},
    observed::{AttemptSide, ClusterState, Endpoint, NodeRecord, ProviderMetadata, Slots},
    ownership::{Capacity, Demand, holds},
    placement::{Forecast, remember_data},
    plan::{LifecyclePlan, PlanInput, project_placed},
    reconcile::{Parked, reconcile, reconcile_some},
    redact::Redacted,
    time::{Millis, Timestamp},
};

use crate::support::builders::{
    FENCE, RUN, T0, command_of, definite, group, lease, node_spec, of, pending, present, slot,
    state,
};

pub(super) fn name(text: &str) -> ProviderName {
    text.parse().expect("a provider name")
}

/// A host as (name, zone, most nodes).
pub(super) type Host<'a> = (&'a str, &'a str, u64);

/// A group on `own`.
#[derive(Clone, Debug)]
pub(super) struct Group {
    name: &'static str,
    pub(super) count: u32,
    pub(super) spec: NodeSpec,
    pub(super) policy: Policy,
    pub(super) rules: PlacementRules,
}

impl Group {
    pub(super) fn new(group: &'static str, count: u32) -> Self {
        let mut rules = PlacementRules::default();
        rules.providers = vec![name("own")];
        let spec = node_spec("v1").placed(name("own"), None);
        Self { name: group, count, spec, policy: Policy::default(), rules }
    }

    pub(super) fn with(mut self, edit: impl FnOnce(&mut Self)) -> Self {
        edit(&mut self);
        self
    }

    pub(super) fn overflowing(self) -> Self {
        self.with(|it| it.rules.providers.push(name("cloud")))
    }

    pub(super) fn with_data(self) -> Self {
        self.with(|it| it.rules.data_on = [name("own")].into())
    }

    /// Gives its nodes a fixed port, written as in `boot.ports`.
    pub(super) fn on_port(self, text: &str) -> Self {
        let ports = [("http".to_owned(), text.parse().expect("a port"))];
        self.with(|it| {
            it.spec.boot.ports = vec!["http".to_owned()];
            it.spec = it.spec.clone().with_ports(&ports);
        })
    }

    pub(super) fn in_zone(self, zone: &str) -> Self {
        self.with(|it| it.rules.require = [("zone".into(), vec![zone.into()])].into())
    }
}

pub(super) fn file(hosts: &[Host<'_>], groups: &[Group]) -> ClusterShape {
    let mut own = Pool::default();
    for (host, zone, nodes) in hosts {
        let mut site = Site::default();
        site.labels.insert("zone".into(), (*zone).into());
        site.capacity = Some(Capacity { nodes: Some(*nodes), ..Capacity::default() });
        own.sites.insert((*host).into(), site);
    }
    let mut settings = RunSettings::default();
    settings.placement.pools = [(name("own"), own), (name("cloud"), Pool::default())].into();
    settings.placement.groups =
        groups.iter().map(|it| (group(it.name), it.rules.clone())).collect();
    let groups = groups.iter().map(|it| {
        RunNodeGroupSpec::new(group(it.name), it.count, it.spec.clone(), it.policy.clone())
    });
    let shape = ClusterShape::new("demo".parse().expect("a name"), RUN, Generation::new(1), groups);
    shape.expect("a shape").with_run_settings(settings)
}

pub(super) struct Fleet {
    pub(super) shape: ClusterShape,
    pub(super) state: ClusterState,
    /// The locations that answer a create with "no capacity".
    pub(super) refusing: BTreeSet<String>,
    /// The fewest ready nodes after any pass since the last change.
    pub(super) least_ready: u32,
    /// The number of leases created since the last change.
    pub(super) created: usize,
    now: Timestamp,
    step: u64,
}

impl Fleet {
    pub(super) fn empty() -> Self {
        let (shape, refusing) = (file(&[], &[]), BTreeSet::new());
        Self { shape, state: state([]), refusing, least_ready: 0, created: 0, now: T0, step: 0 }
    }

    pub(super) fn up(hosts: &[Host<'_>], groups: &[Group]) -> Self {
        let mut fleet = Self::empty();
        fleet.apply(&file(hosts, groups));
        fleet
    }

    /// The shape that applying `file` leads to.
    pub(super) fn target(&self, file: &ClusterShape) -> ClusterShape {
        let next = file.with_live_edits_of(&self.shape).at_generation(self.shape.generation.next());
        remember_data(next, &self.shape, &self.state)
    }

    pub(super) fn plan(&self, target: &ClusterShape) -> (LifecyclePlan, Forecast) {
        let (base, capabilities, serial) = (&self.shape, &BTreeMap::new(), PlanSerial::new(1));
        let input = PlanInput { base, target, capabilities, fence: FENCE, serial, parallelism: 16 };
        let (plan, _, forecast) = project_placed(&self.state, &input, self.now).expect("a plan");
        (plan, forecast)
    }

    pub(super) fn apply(&mut self, file: &ClusterShape) {
        self.change(self.target(file));
    }

    pub(super) fn change(&mut self, target: ClusterShape) {
        let before = std::mem::replace(&mut self.shape, target);
        for group in before.groups().chain(self.shape.groups()) {
            self.state.mark_group(&group.group, group.count);
        }
        self.settle();
    }

    /// Decides only the slots that a driver would, until nothing is left to do.
    pub(super) fn settle(&mut self) {
        (self.least_ready, self.created) = (u32::MAX, 0);
        let (mut work, mut parked) = (Slots::default(), Parked::default());
        self.shape.groups().for_each(|it| self.state.mark_group(&it.group, it.count));
        for _ in 0..2_000 {
            self.state.mark_due(self.now);
            work.merge(self.state.take_dirty());
            parked.release(&self.state, &self.shape, &mut work);
            let mut plan = reconcile_some(&self.state, &self.shape, self.now, &work);
            let whole = reconcile(&self.state, &self.shape, self.now);
            assert_eq!((&plan.transitions, &plan.per_node), (&whole.transitions, &whole.per_node));
            work = plan.waiting.drain(..).collect();
            parked.park(&mut plan.parked);
            for (group, change) in std::mem::take(&mut plan.rollouts) {
                self.fold(Fact::Rollout { group, change });
            }
            for (slot, transition) in plan.take_transitions() {
                self.fold(Fact::Decided { slot, transition });
            }
            let sides =
                [(plan.per_node, AttemptSide::Present), (plan.per_second, AttemptSide::Second)];
            for (actions, side) in sides {
                for (slot, it) in &actions {
                    self.perform(slot, side, command_of(it.kind()));
                }
            }
            plan.second_looks.iter().for_each(|slot| self.inspect_surge(slot));
            self.observe();
            if !self.state.has_dirty() && plan.second_looks.is_empty() {
                // An update that waits for a place would only run into its deadline.
                let timer = plan.requeue_at.or(self.state.next_due());
                match timer.filter(|at| at.since(self.now) < Millis::from_secs(100)) {
                    Some(at) => self.now = self.now.max(at),
                    None => return,
                }
            }
        }
        panic!("the run does not settle: {}", self.layout());
    }

    fn fold(&mut self, fact: Fact) {
        assert_eq!(self.state.fold(fact, self.now), Verdict::Applied);
    }

    fn perform(&mut self, slot: &LogicalNodeId, side: AttemptSide, command: CommandKind) {
        let record = self.state.record(slot).and_then(|it| it.side(side)).expect("a record");
        assert!(!record.spec.awaits_place(), "{slot} is sent without a place");
        let (attempt, location) = (record.attempt, record.spec.location().expect("a location"));
        self.step += 1;
        let pending = pending(command, self.step, Timestamp::MAX);
        self.fold(Fact::Dispatched { slot: slot.clone(), attempt, pending });
        let (lease, workload) = (lease("l"), ProviderMetadata::default());
        let result = match command {
            CommandKind::CreateLease if self.refusing.contains(&location.to_string()) => {
                Err(definite(FailureClass::Capacity))
            }
            CommandKind::CreateLease => {
                self.created += 1;
                Ok(EffectOutcome::Leased { lease, endpoint: None })
            }
            CommandKind::LookupEndpoint => Ok(EffectOutcome::Endpoint(Some(Endpoint::default()))),
            CommandKind::StartBootstrap => Ok(EffectOutcome::Started { workload }),
            CommandKind::BootstrapConvergenceObserved => Ok(EffectOutcome::Closed),
            CommandKind::CancelBootstrap => Ok(EffectOutcome::Cancelled),
            CommandKind::DestroyLease => Ok(EffectOutcome::Released),
        };
        let look =
            (result.is_err() || command == CommandKind::DestroyLease).then_some(Inspection::Absent);
        let (step, slot, command) = (StepId::new(self.step), slot.clone(), command.into());
        self.fold(Fact::Reported(EffectReport { step, slot, attempt, command, result, look }));
    }

    fn inspect_surge(&mut self, slot: &LogicalNodeId) {
        let second = self.state.record(slot).and_then(|it| it.side(AttemptSide::Second));
        let (slot, attempt) = (slot.clone(), second.expect("a surge attempt").attempt);
        let look = present("l", WorkloadState::Running { workload: ProviderMetadata::default() });
        let fact = Fact::Looked { slot, attempt, look, visibility: Millis::ZERO, idle: None };
        let _seen = self.state.fold(fact, self.now);
    }

    /// Asserts that no host has more leases than its capacity, or two with one fixed port.
    fn observe(&mut self) {
        self.assert_ports_apart();
        self.least_ready =
            self.least_ready.min(self.state.groups().map(|(_, it)| it.ready()).sum());
        let mut used: BTreeMap<Location, Demand> = BTreeMap::new();
        for one in self.records().flat_map(NodeRecord::attempts).filter(|it| holds(it)) {
            let sum = used.entry(one.spec.location().expect("a location")).or_default();
            *sum = sum.and(Demand::of(&one.spec.shape));
        }
        for (at, used) in used {
            let site = at
                .site
                .as_ref()
                .and_then(|it| self.shape.placement().pools[&at.provider].sites.get(it));
            let most = site.and_then(|it| it.capacity?.nodes).unwrap_or(u64::MAX);
            assert!(used.nodes <= most, "{at} has {} nodes", used.nodes);
        }
    }

    fn assert_ports_apart(&self) {
        let mut held: Vec<(&str, PortSpec)> = Vec::new();
        for one in self.records().flat_map(NodeRecord::attempts).filter(|it| holds(it)) {
            let Some(site) = one.spec.site() else { continue };
            for port in one.spec.fixed_ports() {
                let clashes = held.iter().any(|(at, it)| *at == site && it.clashes_with(&port));
                assert!(!clashes, "{site} has two nodes on {}", port.describe());
                held.push((site, port));
            }
        }
    }

    pub(super) fn records(&self) -> impl Iterator<Item = &NodeRecord> {
        self.state.groups().flat_map(|(_, it)| it.records()).map(AsRef::as_ref)
    }

    /// Ends the workload of a slot, if it has one.
    pub(super) fn crash(&mut self, text: &str) {
        self.exit(text, 1);
    }

    pub(super) fn exit(&mut self, text: &str, code: i32) {
        let record = of(&self.state, text);
        let Some(workload) = record.stage.workload().cloned() else { return };
        let (status, tail) = (ExitStatus::Code(code), Redacted::default());
        self.fold(Fact::Exited {
            slot: slot(text),
            attempt: record.attempt,
            workload,
            status,
            tail,
        });
        self.settle();
    }

    /// Replaces the state with what a new driver would read from the journal.
    pub(super) fn restart_driver(&mut self) {
        let text = serde_json::to_string(&(&self.shape, self.records().collect::<Vec<_>>()))
            .expect("JSON");
        let (shape, records): (_, Vec<_>) = serde_json::from_str(&text).expect("a journal");
        (self.shape, self.state) = (shape, ClusterState::restore(records, [], self.now));
    }

    /// The host or provider of each slot in order, or `-` if it waits.
    pub(super) fn layout(&self) -> String {
        let word = |record: &NodeRecord| match record.spec.site() {
            _ if record.spec.awaits_place() => "-".to_owned(),
            Some(site) => site.to_owned(),
            None => record.spec.provider.to_string(),
        };
        self.records().map(word).collect::<Vec<_>>().join(" ")
    }

    /// The explanation of a slot.
    pub(super) fn explain(&self, text: &str) -> String {
        let (slot, plan) = (slot(text), reconcile(&self.state, &self.shape, self.now));
        let reason = plan.reasons.iter().find(|(of, _)| *of == slot).map(|(_, reason)| reason);
        reconciler_core::reconcile::explain(&slot, reason, &self.state, &self.shape, self.now)
            .to_string()
    }
}
