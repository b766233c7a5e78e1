//! An old node goes only after a check of the new one from after its observation, under this driver.

use std::sync::Arc;

use reconciler_core::{
    desired::{Amount, ClusterShape, Policy, ProbeKind},
    effect::{Inspection, WorkloadState},
    fold::{Fact, RolloutChange, Transition},
    id::AttemptOrdinal,
    observed::{
        Backoff, ClusterState, NodeRecord, ProbeAnswer, ProviderMetadata, StageName, SurgeAttempt,
    },
    reconcile::{Pass, Rule, Why, decide, standing},
    redact::Redacted,
    time::{Millis, Timestamp},
};

use super::budget::web;
use crate::{
    probes::results::{failed, probe, probed, unknown},
    support::builders::{T0, at, group, in_stage, of, present, slot, stage, state},
};

/// The observation time, in milliseconds.
const END: u64 = 20_000;

/// An update in which the new node of `web-0` became ready at `T0`.
struct Update {
    shape: ClusterShape,
    state: ClusterState,
}

#[derive(Clone, Copy, PartialEq)]
enum Mode {
    /// The new node is a candidate.
    Surge,
    /// It has replaced its old node, and `web-1` is next.
    InPlace,
    /// It is the group's only node.
    Last,
}

const MODES: [Mode; 3] = [Mode::Surge, Mode::InPlace, Mode::Last];

impl Update {
    fn new(mode: Mode, probes: &[ProbeKind]) -> Self {
        Self::observed_for(Millis::new(END), mode, probes)
    }

    fn observed_for(observation: Millis, mode: Mode, probes: &[ProbeKind]) -> Self {
        let mut policy: Policy = probed(probes);
        policy.update.observation = observation;
        policy.update.max_surge = Amount::Nodes((mode == Mode::Surge).into());
        let count = if mode == Mode::InPlace { 2 } else { 1 };
        let before = web(1, count, "v1", &policy);
        let shape = web(2, count, "v2", &policy);

        let wanted = shape.group(&group("web")).expect("the group");
        let spec = shape.stamp(wanted, slot("web-0"), before.generation, AttemptOrdinal::new(2));
        let mut new = NodeRecord::fresh(spec, Backoff::default(), T0);
        new.stage = stage(StageName::Dormant);
        let old = |name| in_stage(&before, name, stage(StageName::Dormant));
        let records = match mode {
            Mode::Surge => {
                let mut old = old("web-0");
                old.second = Some(Box::new(SurgeAttempt::new(new)));
                vec![old]
            }
            Mode::InPlace => vec![new, old("web-1")],
            Mode::Last => vec![new],
        };

        let change = RolloutChange::Begin {
            target: wanted.revision,
            prior: None,
            reverts: false,
            patience: Millis::from_secs(600),
        };
        let mut state = state(records.clone());
        let _begun = state.fold(Fact::Rollout { group: group("web"), change }, T0);
        let mut update = Self { shape, state };
        for node in records.iter().flat_map(NodeRecord::attempts) {
            for kind in probes.iter().chain(probes) {
                update.answer(node, *kind, ProbeAnswer::Passed, 0);
            }
        }
        update
    }

    fn new_node(&self) -> NodeRecord {
        of(&self.state, "web-0").attempts().last().expect("an attempt").clone()
    }

    fn answer(&mut self, node: &NodeRecord, kind: ProbeKind, answer: ProbeAnswer, ms: u64) {
        let fact = Fact::Probed {
            slot: node.slot.clone(),
            attempt: node.attempt,
            session: node.stage.session().expect("a session"),
            kind,
            probe: Arc::new(probe()),
            answer,
        };
        let _counted = self.state.fold(fact, at(ms));
    }

    fn probe(&mut self, kind: ProbeKind, answer: ProbeAnswer, ms: u64) {
        self.answer(&self.new_node(), kind, answer, ms);
    }

    fn inspect(&mut self, look: Inspection, ms: u64) {
        let (slot, attempt) = (slot("web-0"), self.new_node().attempt);
        let fact = Fact::Looked { slot, attempt, look, visibility: Millis::ZERO, idle: None };
        let _counted = self.state.fold(fact, at(ms));
    }

    fn pass(&self, ms: u64) -> Pass {
        decide(&self.state, &self.shape, at(ms))
    }

    fn asks_for_inspection(&self, ms: u64) -> bool {
        let plan = self.pass(ms).plan;
        !plan.looks.is_empty() || !plan.second_looks.is_empty()
    }

    /// True if the pass gives up an old node, or the rollback target.
    fn moves_on(&self, ms: u64) -> bool {
        let plan = self.pass(ms).plan;
        let replaces = |transition: &Transition| {
            matches!(transition, Transition::Promote | Transition::BeginDelete(_))
        };
        plan.transitions.iter().any(|(_, transition)| replaces(transition))
            || plan.rollouts.iter().any(|(_, change)| *change == RolloutChange::End)
    }

    /// Like [`Self::moves_on`], after an inspection that shows the new node running.
    fn moves_on_if_running(&mut self, ms: u64) -> bool {
        self.inspect(running(), ms);
        self.moves_on(ms)
    }
}

fn running() -> Inspection {
    present("l-1", WorkloadState::Running { workload: ProviderMetadata::default() })
}

#[test]
fn each_probe_is_run_as_soon_as_the_observation_ends() {
    for mode in MODES {
        let kinds = [ProbeKind::Liveness, ProbeKind::Readiness];
        let mut update = Update::new(mode, &kinds);
        update.probe(ProbeKind::Liveness, ProbeAnswer::Passed, END - 1);
        assert_eq!(update.pass(END - 1).probes, []);

        for kind in kinds {
            assert!(!update.moves_on_if_running(END));
            assert_eq!(update.pass(END).probes, [(slot("web-0"), update.new_node().attempt, kind)]);
            update.probe(kind, ProbeAnswer::Passed, END);
        }
        assert!(update.moves_on_if_running(END));
    }
}

#[test]
fn a_probe_that_did_not_pass_proves_nothing_and_keeps_its_interval() {
    for (mode, answer) in MODES.into_iter().flat_map(|mode| [(mode, failed()), (mode, unknown())]) {
        let mut update = Update::new(mode, &[ProbeKind::Readiness]);
        update.probe(ProbeKind::Readiness, answer.clone(), END);
        assert!(update.new_node().is_ready(), "one failure does not change the verdict");
        assert!(!update.moves_on_if_running(END));
        assert!(!standing(&update.state, &update.shape).converged);
        assert_eq!(update.pass(END).probes, []);

        let open = update.pass(END).outlook(&update.state, &update.shape, at(END)).outstanding;
        let names_probe =
            |why: &Why| matches!(why, Why::Rung(Rule::AwaitProbe(ProbeKind::Readiness, ..)));
        assert!(open.iter().any(|item| names_probe(&item.why)), "{open:?}");

        update.probe(ProbeKind::Readiness, ProbeAnswer::Passed, END + 1);
        assert!(update.moves_on_if_running(END + 1));

        // The step may have waited for something else.
        update.probe(ProbeKind::Readiness, answer, END + 2);
        assert!(!update.moves_on_if_running(END + 2));
    }
}

#[test]
fn without_a_probe_an_inspection_must_show_the_workload_running() {
    for mode in MODES {
        let mut update = Update::new(mode, &[]);
        assert!(!update.moves_on_if_running(END - 1));
        assert!(!update.moves_on(END) && update.asks_for_inspection(END));

        update.inspect(Inspection::Unknown { why: Redacted::new("timed out") }, END);
        assert!(!update.moves_on(END) && !update.asks_for_inspection(END));

        let again = END + 10_000;
        assert!(update.asks_for_inspection(again));
        assert!(update.moves_on_if_running(again));
    }
}

#[test]
fn a_new_driver_observes_again_and_trusts_no_earlier_check() {
    for mode in MODES {
        let mut update = Update::new(mode, &[ProbeKind::Readiness]);
        update.probe(ProbeKind::Readiness, ProbeAnswer::Passed, END);
        assert!(update.moves_on_if_running(END));

        let takeover = 3 * END;
        let _resumed = update.state.fold(Fact::Resumed, at(takeover));
        update.probe(ProbeKind::Readiness, ProbeAnswer::Passed, takeover);
        assert!(!update.moves_on_if_running(takeover));
        assert_eq!(update.pass(takeover).plan.requeue_at, Some(at(takeover + END)));

        assert!(!update.moves_on_if_running(takeover + END));
        update.probe(ProbeKind::Readiness, ProbeAnswer::Passed, takeover + END);
        assert!(update.moves_on_if_running(takeover + END));
    }
}

#[test]
fn a_clock_that_goes_back_makes_no_earlier_check_fresh() {
    let earlier = Timestamp::from_millis(T0.as_millis() - END);
    let next = earlier.after(Millis::new(1));

    for mode in MODES {
        let mut update = Update::observed_for(Millis::ZERO, mode, &[ProbeKind::Readiness]);
        let records = update.state.nodes().map(|(_, record)| record.clone());
        let updates = update.state.rollouts().map(|(name, open)| (name.clone(), open.clone()));
        let mut restored =
            ClusterState::restore(records, [], earlier).with_rollouts(updates, earlier);
        let _resumed = restored.fold(Fact::Resumed, earlier);

        update.state.mark_due(earlier);

        let probe = (slot("web-0"), update.new_node().attempt, ProbeKind::Readiness);
        for state in [&update.state, &restored] {
            assert_eq!(decide(state, &update.shape, next).probes, std::slice::from_ref(&probe));
        }
    }
}
