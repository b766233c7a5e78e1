//! Generates random fleets with any combination of records that the types allow.

use std::sync::Arc;

use reconciler_core::{
    desired::{
        ClusterShape, DesiredRunState, GateCondition, GroupKind, HookPoint, Hooks, JoinMode,
        NodeSpec, Policy, ProbeKind, Probes, RunNodeGroupSpec,
    },
    effect::{ActionKind, CommandKind, FailureClass, Listing, OwnedLease, Site, WorkloadState},
    fold::{Fact, Verdict},
    hold::{Hold, HoldCode},
    id::{
        AttemptId, AttemptOrdinal, Fence, Generation, GroupId, LogicalNodeId, ProviderName,
        SessionId, Uuid,
    },
    observed::{
        AgentFacts, Backoff, ClusterState, DeadlinePause, DeleteReason, Deletion, Endpoint,
        Failing, Health, HookMark, Hooked, NodeRecord, NodeStage, Prior, ProbeStatus, ProbeVerdict,
        ProviderMetadata, Remains, Retry, Rollout, SessionStage, StageName, SurgeAttempt,
    },
    redact::Redacted,
    time::{Millis, Timestamp},
};

use crate::{
    probes::results::probed,
    support::{
        builders::{
            FENCE, RUN, ambiguity, at, failure, group, lease, node_spec, pending, provider,
            session, slot, stage,
        },
        trace::{hooks, updates},
    },
};

/// The time at which generated fleets are decided. Their records have times before, at and after
/// it.
pub(crate) const NOW: u64 = 5_000;

/// A deterministic random generator.
pub(crate) struct Generator {
    last: u64,
    provider: ProviderName,
}

impl Generator {
    pub(crate) fn new(seed: u64) -> Self {
        Self { last: seed, provider: provider() }
    }

    pub(crate) fn of_provider(seed: u64, name: &str) -> Self {
        Self { last: seed, provider: name.parse().expect("a provider name") }
    }

    pub(super) fn below(&mut self, sides: u64) -> u64 {
        self.last = self.last.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.last ^ (self.last >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % sides
    }

    pub(super) fn small(&mut self, sides: u32) -> u32 {
        u32::try_from(self.below(sides.into())).expect("a small number")
    }

    /// True with probability `1 / sides`.
    pub(super) fn one_in(&mut self, sides: u64) -> bool {
        self.below(sides) == 0
    }

    pub(super) fn of<T: Clone>(&mut self, all: &[T]) -> T {
        let at = usize::try_from(self.below(all.len() as u64)).expect("an index");
        all[at].clone()
    }

    fn time(&mut self) -> Timestamp {
        at(self.of(&[0, NOW - 1, NOW, NOW + 1, NOW + 20_000]))
    }

    fn node(&mut self) -> NodeSpec {
        let image = self.of(&["v1", "v1", "v2"]);
        NodeSpec { provider: self.provider.clone(), ..node_spec(image) }
    }

    fn policy(&mut self, kind: GroupKind, after: &[&str]) -> Policy {
        let kinds = [ProbeKind::Startup, ProbeKind::Liveness, ProbeKind::Readiness];
        let asked: Vec<_> = kinds.into_iter().filter(|_| self.one_in(4)).collect();
        let all = [GateCondition::Completed, GateCondition::Started, GateCondition::Ready];
        let after = after.iter().filter_map(|on| {
            // Only a job's completion can be waited for.
            let condition = self.of(&all[usize::from(*on != "job")..]);
            self.one_in(2).then(|| (group(on), condition))
        });
        let after = after.collect();
        Policy {
            kind,
            after,
            update: updates(self.small(5) as usize),
            hooks: if self.one_in(2) { hooks(self.below(4)) } else { hooks(0) },
            ..probed(&asked)
        }
    }

    fn power(&mut self, count: u32) -> DesiredRunState {
        let plain = DesiredRunState::default();
        let index = self.small(4);
        match self.below(8) {
            0 => plain.switched(true),
            1 => plain.restarted(),
            2 => plain.switched_slot(index, true, count),
            3 => plain.restarted_slot(index),
            4 => plain.restarted().switched_slot(index, true, count),
            _ => plain,
        }
    }

    /// Three groups. One may wait for another, and one is a job.
    pub(crate) fn shape(&mut self) -> ClusterShape {
        let groups = [
            ("db", GroupKind::Service, &[][..]),
            ("job", GroupKind::Job, &["db"][..]),
            ("web", GroupKind::Service, &["db", "job"][..]),
        ];
        let mut specs = Vec::new();
        for (name, kind, after) in groups {
            let (policy, count) = (self.policy(kind, after), self.small(6));
            let mut spec = self.node();
            spec.join =
                self.of(&[JoinMode::None, JoinMode::None, JoinMode::Probe, JoinMode::Agent]);
            let mut spec = RunNodeGroupSpec::new(group(name), count, spec, policy);
            spec.power = self.power(count);
            // A group that was dropped from the shape may still have nodes that others wait for.
            if !self.one_in(8) {
                specs.push(spec);
            }
        }
        let known: Vec<GroupId> = specs.iter().map(|spec| spec.group.clone()).collect();
        for spec in &mut specs {
            Arc::make_mut(&mut spec.policy).after.retain(|on, _| known.contains(on));
        }
        let name = "demo".parse().expect("a run name");
        ClusterShape::new(name, RUN, Generation::new(2), specs).expect("a shape")
    }

    pub(super) fn stage(&mut self) -> NodeStage {
        // Ready stages are more likely, because the update budget applies only to ready nodes.
        let name = match self.below(3) {
            0 => self.of(&[StageName::Dormant, StageName::HandedOff]),
            _ => self.of(&StageName::ALL),
        };
        let mut stage = stage(name);
        match &mut stage {
            NodeStage::LeaseCreated { endpoint, probe_at, .. } => {
                *endpoint = self.one_in(2).then(|| self.endpoint());
                *probe_at = self.one_in(2).then(|| self.time());
            }
            NodeStage::BootstrapRunning { settle_at, session, lease, .. } => {
                *settle_at = self.time();
                (lease.handle, session.workload) = (self.handle(), self.handle());
                session.stage =
                    self.of(&[SessionStage::Converged, SessionStage::WaitingForSwactorJoin]);
            }
            NodeStage::HandedOff { stable_at, member, endpoint, .. } => {
                *stable_at = self.time();
                (*endpoint, member.workload) = (self.endpoint(), self.handle());
                member.ready_at = self.time();
                member.joined_at = member.ready_at;
            }
            NodeStage::Dormant { completed, .. } => {
                *completed = self.one_in(4).then(|| at(0));
            }
            NodeStage::Failed { remains, .. } => {
                let (lease, session) = (lease("l-1"), session(1));
                *remains = self.of(&[
                    Remains::Nothing,
                    Remains::Lease { lease: lease.clone() },
                    Remains::Session { lease, session },
                ]);
            }
            NodeStage::Destroyed { failure: known, .. } => {
                *known = self.one_in(2).then(|| failure(FailureClass::Workload));
            }
            NodeStage::New
            | NodeStage::LeaseRequested
            | NodeStage::EndpointKnown { .. }
            | NodeStage::SwactorJoined { .. } => {}
        }
        stage
    }

    fn action(&mut self) -> ActionKind {
        let hook = ActionKind::Hook(self.of(&HookPoint::ALL));
        let command = self.of(&[
            CommandKind::CreateLease,
            CommandKind::StartBootstrap,
            CommandKind::CancelBootstrap,
            CommandKind::DestroyLease,
        ]);
        if self.one_in(4) { hook } else { command.into() }
    }

    fn probe_status(&mut self) -> ProbeStatus {
        let (verdict, since) = (self.of(&ProbeVerdict::ALL), self.time());
        let trouble = self.one_in(4).then(|| self.free_text());
        let (passes, failures) = (self.small(3), self.small(3));
        ProbeStatus { verdict, since, passes, failures, said: self.free_text(), trouble }
    }

    /// Text with quotes, spaces and punctuation, which must survive a round trip.
    fn free_text(&mut self) -> Redacted {
        let all = ["", "refused", "no way", "said \"no way\" = 1", "C:\\", "\\\" \\", "a=b #c"];
        Redacted::new(self.of(&all))
    }

    fn handle(&mut self) -> ProviderMetadata {
        let facts = [("pid".to_owned(), "17".to_owned()), ("name".to_owned(), "a b".to_owned())];
        if self.one_in(2) {
            ProviderMetadata::new(facts.into())
        } else {
            ProviderMetadata::default()
        }
    }

    fn endpoint(&mut self) -> Endpoint {
        let ports = [("main".to_owned(), 80)].into();
        let known = Endpoint { host: "h.example".into(), ports: Arc::new(ports) };
        if self.one_in(2) { known } else { Endpoint::default() }
    }

    fn mark(&mut self) -> HookMark {
        let session = SessionId::new(self.of(&[1, 2]));
        HookMark { session, point: self.of(&HookPoint::ALL) }
    }

    /// Sets the fields other than the stage. Most keep their defaults.
    pub(super) fn axes(&mut self, record: &mut NodeRecord) {
        record.since = self.of(&[Timestamp::from_millis(0), at(0), at(NOW)]);
        if self.one_in(4) {
            let deadline = self.time();
            record.pending = Some(pending(self.action(), 1, deadline));
        }
        if self.one_in(6) {
            let look_at = self.time();
            record.ambiguity = Some(Box::new(ambiguity(self.action(), look_at)));
        }
        let message = self.free_text();
        record.retry =
            self.one_in(8).then(|| Retry { tries: 1, at: self.time(), message }).map(Box::new);
        let reasons = [
            DeleteReason::Undesired,
            DeleteReason::Replaced,
            DeleteReason::Failed,
            DeleteReason::Rerun,
            DeleteReason::Superseded,
        ];
        let deletion = Deletion { reason: self.of(&reasons), since: at(0) };
        record.deletion = self.one_in(5).then_some(deletion);
        record.hold = self.hold(8).map(Box::new);
        let not_before = self.one_in(4).then(|| self.time());
        record.backoff = Backoff { failures: self.small(3), delays: 1, not_before };
        record.round = self.small(2);
        record.next_session = SessionId::new(self.of(&[1, 2]));
        record.hooks.passed = self.one_in(3).then(|| self.mark());
        record.hooks.doubt = self.one_in(6).then(|| self.mark());
        record.hooks.stopped = self.one_in(4).then(|| SessionId::new(1));
        if self.one_in(2) {
            let (startup, liveness, readiness) =
                (self.probe_status(), self.probe_status(), self.probe_status());
            let session = SessionId::new(self.of(&[1, 1, 1, 2]));
            let (believed, never_passed) = (self.one_in(4), false);
            let health = Health { session, startup, liveness, readiness, believed, never_passed };
            record.health = Some(Box::new(health));
        }
        let seal = reconciler_core::id::AgentSeal::from_bytes([1; 32]);
        let agent = AgentFacts { session: SessionId::new(1), seal, lost_since: None };
        record.revived = (0..self.below(3)).map(at).collect();
        record.agent = self.one_in(2).then(|| Box::new(agent));
        record.said = self.one_in(4).then(|| Box::new(self.free_text()));
    }

    pub(super) fn hold(&mut self, sides: u64) -> Option<Hold> {
        let hold = Hold { code: self.of(&HoldCode::ALL), text: self.free_text(), since: at(0) };
        self.one_in(sides).then_some(hold)
    }

    fn attempt(
        &mut self,
        spec: &RunNodeGroupSpec,
        shape: &ClusterShape,
        index: u32,
        nth: u64,
    ) -> NodeRecord {
        let mut spec = spec.clone();
        let join = spec.spec.join;
        let mut node = self.node();
        node.join = join;
        spec = RunNodeGroupSpec {
            power: spec.power,
            ..RunNodeGroupSpec::new(spec.group, spec.count, node, Policy::clone(&spec.policy))
        };
        if self.one_in(12) {
            Arc::make_mut(&mut spec.policy).settle = Millis::new(1);
        }
        let slot = slot(&format!("{}-{index}", spec.group));
        let stamped =
            shape.stamp(&Arc::new(spec), slot, shape.generation, AttemptOrdinal::new(nth));
        let mut record = NodeRecord::fresh(stamped, Backoff::default(), at(0));
        record.stage = self.stage();
        record.begun = self.of(&[None, Some(FENCE), Some(Fence::new(FENCE.get() + 1))]);
        if self.one_in(2) {
            self.axes(&mut record);
        }
        record
    }

    pub(crate) fn state(&mut self, shape: &ClusterShape) -> ClusterState {
        let (mut records, mut holds, mut rollouts) = (Vec::new(), Vec::new(), Vec::new());
        for name in ["db", "job", "web"] {
            let gone = || RunNodeGroupSpec::new(group(name), 0, node_spec("v1"), Policy::default());
            let spec =
                shape.group(&group(name)).map_or_else(gone, |spec| RunNodeGroupSpec::clone(spec));
            for index in 0..spec.count + 2 {
                if self.one_in(5) {
                    continue;
                }
                let mut record = self.attempt(&spec, shape, index, 3);
                if self.one_in(5) {
                    let mut second = SurgeAttempt::new(self.attempt(&spec, shape, index, 4));
                    second.seen = self.one_in(2).then(|| self.time());
                    second.look_at = self.one_in(2).then(|| self.time());
                    record.second = Some(Box::new(second));
                }
                records.push(record);
            }
            holds.extend(self.hold(6).map(|hold| (group(name), hold)));
            if self.one_in(3) {
                rollouts.push((group(name), self.rollout()));
            }
        }
        let state = ClusterState::restore(records, holds, at(NOW)).with_rollouts(rollouts, at(NOW));
        if self.one_in(3) { self.with_orphans(state) } else { state }
    }

    /// Adds orphans at another provider, both foreign ones and ones of earlier attempts.
    pub(super) fn with_orphans(&mut self, mut state: ClusterState) -> ClusterState {
        let born = |slot: &LogicalNodeId| state.record(slot).map(|record| record.born);
        let earlier = |slot: &LogicalNodeId, n| {
            let attempt = AttemptId::derive(RUN, slot, born(slot)?, AttemptOrdinal::new(n));
            Some(attempt.uuid)
        };
        let orphan = |n: u8, slot: LogicalNodeId, before: Option<u64>| OwnedLease {
            attempt: before
                .and_then(|before| earlier(&slot, before))
                .unwrap_or(Uuid::from_bytes([n + 100; 16])),
            slot,
            fence: FENCE,
            revision: None,
            lease: lease(&format!("stray-{n}")),
            endpoint: None,
            workload: WorkloadState::Unknown,
            site: Site { unproven: n == 3, ..Site::default() },
        };
        let leases = (0..4).map(|n| {
            let slot = LogicalNodeId::new(group(self.of(&["db", "job", "web"])), self.small(3));
            orphan(n, slot, self.of(&[None, Some(1), Some(2), Some(3)]))
        });
        let leases = leases.collect();
        let (listing, asked_at) = (Listing::Complete(leases), at(NOW));
        let provider: ProviderName = "elsewhere".parse().expect("a name");
        let grace = Millis::from_secs(60);
        let listed = Fact::Listed { provider, listing, asked_at, grace, fence: FENCE };
        assert_eq!(state.fold(listed, at(NOW)), Verdict::Applied);
        state
    }

    pub(super) fn rollout(&mut self) -> Rollout {
        let (before, slot) = (self.node(), slot("web-1"));
        let prior = Prior {
            revision: before.revision(),
            spec: Arc::new(before),
            probes: Probes::default(),
            hooks: Hooks::default(),
        };
        let hooked = Hooked { slot: slot.clone(), point: self.of(&HookPoint::ALL) };
        Rollout {
            target: self.node().revision(),
            prior: self.one_in(2).then_some(prior),
            reverts: self.one_in(2),
            since: at(0),
            done: self.small(3),
            patience: Millis::from_secs(600),
            deadline: self.one_in(2).then(|| self.time()),
            paused: self.one_in(2),
            hooked: self.one_in(2).then_some(hooked),
            respite: DeadlinePause::default(),
            failing: self.one_in(2).then(|| Failing { slot, why: self.free_text() }),
        }
    }
}
