//! Compares the handling of missing nodes with a simple model of which node has been missing since
//! when.

use proptest::prelude::*;
use reconciler_core::{
    effect::{Inspection, Listing, WorkloadState},
    fold::Fact,
    hold::HoldCode,
    observed::{ClusterState, StageName},
    redact::Redacted,
};

use crate::support::{
    builders::{
        FENCE, at, group, in_stage, inspected, lease, of, owned, present, provider, shape, slot,
        stage, state,
    },
    world::GRACE,
};

#[derive(Clone, Copy, Debug)]
enum Input {
    /// A complete listing without the nodes in this bit mask.
    Complete(u16),
    /// A partial listing without the nodes in this bit mask.
    Partial(u16),
    /// A failed listing.
    Nothing,
    /// An inspection of one node, and whether the node is present.
    Inspect(u32, bool),
}

#[derive(Clone, Debug, Default)]
struct Node {
    missed_at: Option<u64>,
    lost: bool,
}

/// The model. All times are in milliseconds.
#[derive(Debug, Default)]
struct Model {
    nodes: Vec<Node>,
    hold: Option<HoldCode>,
    /// The time and number of losses that were accepted without proof.
    believed: Vec<(u64, usize)>,
}

impl Model {
    /// One fifth of the nodes, and at least one.
    fn lost_max(&self) -> usize {
        (self.nodes.len() / 5).max(1)
    }

    /// Two fifths of the nodes, and at least `lost_max`.
    fn mass_max(&self) -> usize {
        (self.nodes.len() * 2 / 5).max(self.lost_max())
    }

    /// The number of losses accepted in the last ten minutes.
    fn recent(&self, now: u64) -> usize {
        let recent = self.believed.iter().filter(|(at, _)| now - at < 600_000);
        recent.map(|(_, count)| count).sum()
    }

    fn complete(&mut self, hidden: u16, now: u64) {
        let (lost_max, mass_max) = (self.lost_max(), self.mass_max());
        let is_hidden = |index: usize| hidden >> index & 1 == 1;
        self.shown(hidden);
        let lacks = |(index, node): &(usize, &mut Node)| is_hidden(*index) && !node.lost;
        let n_lacks = self.nodes.iter_mut().enumerate().filter(lacks).count();
        let over = |node: &Node| node.missed_at.is_some_and(|at| now - at >= GRACE.get());
        let n_over = self.nodes.iter().filter(|node| !node.lost && over(node)).count();
        let mut plausible = n_lacks <= lost_max;
        if !plausible {
            self.hold = self.hold.or(Some(HoldCode::Implausible));
        } else if self.hold == Some(HoldCode::Implausible) {
            self.hold = None;
        }
        if plausible && self.recent(now) + n_over > mass_max {
            self.hold = self.hold.or(Some(HoldCode::MassUnhealthy));
            plausible = false;
        } else if plausible {
            self.believed.push((now, n_over));
        }
        for (_, node) in self.nodes.iter_mut().enumerate().filter(lacks) {
            node.lost = plausible && over(node);
            node.missed_at = node.missed_at.or(Some(now)).filter(|_| !node.lost);
        }
        self.heal(now);
    }

    /// Clears the missing mark of every listed node.
    fn shown(&mut self, hidden: u16) {
        for (index, node) in self.nodes.iter_mut().enumerate() {
            node.missed_at = node.missed_at.filter(|_| hidden >> index & 1 == 1);
        }
    }

    fn inspect(&mut self, index: usize, there: bool, now: u64) {
        if let Some(node) = self.nodes.get_mut(index).filter(|node| !node.lost) {
            *node = Node { missed_at: None, lost: !there };
            let proven = !there && self.nodes.iter().all(|node| node.missed_at.is_none());
            self.hold = self.hold.filter(|hold| !proven || *hold != HoldCode::Implausible);
            self.heal(now);
        }
    }

    /// Lifts the brake once the remaining missing nodes are within the limit.
    fn heal(&mut self, now: u64) {
        let missed = self.nodes.iter().filter(|node| node.missed_at.is_some()).count();
        let within_limit = missed + self.recent(now) <= self.mass_max();
        if within_limit && self.hold == Some(HoldCode::MassUnhealthy) {
            self.hold = None;
        }
    }

    fn apply(&mut self, input: Input, now: u64) {
        match input {
            Input::Complete(hidden) => self.complete(hidden, now),
            Input::Partial(hidden) => {
                self.shown(hidden);
                self.heal(now);
            }
            Input::Nothing => {}
            Input::Inspect(index, there) => self.inspect(index as usize, there, now),
        }
    }
}

fn name(index: usize) -> String {
    format!("web-{index}")
}

/// Folds the same input into the real state. Lost nodes stay lost.
fn fold_input(state: &mut ClusterState, model: &Model, input: Input, now: u64) {
    let shown = |hidden: u16| {
        let there = |(index, node): &(usize, &Node)| hidden >> index & 1 == 0 && !node.lost;
        let nodes = model.nodes.iter().enumerate().filter(there);
        let lease = |(index, _): (usize, &Node)| {
            owned(&name(index), of(state, &name(index)).attempt, &format!("l-{index}"))
        };
        nodes.map(lease).collect()
    };
    let listing = match input {
        Input::Complete(hidden) => Listing::Complete(shown(hidden)),
        Input::Partial(hidden) => Listing::Partial(shown(hidden), Redacted::new("cut short")),
        Input::Nothing => Listing::Unknown(Redacted::new("no answer")),
        Input::Inspect(index, there) => {
            let index = index as usize;
            if model.nodes.get(index).is_some_and(|node| !node.lost) {
                let running = WorkloadState::Running { workload: lease("l").handle };
                let there = there.then(|| present(&format!("l-{index}"), running));
                let _verdict =
                    inspected(state, &name(index), there.unwrap_or(Inspection::Absent), at(now));
            }
            return;
        }
    };
    let (provider, asked_at, grace) = (provider(), at(now), GRACE);
    let _verdict =
        state.fold(Fact::Listed { provider, listing, asked_at, grace, fence: FENCE }, asked_at);
}

fn input() -> impl Strategy<Value = Input> {
    let hidden = || {
        prop_oneof![
            2 => Just(0_u16),
            4 => (0_u16..12).prop_map(|n| 1 << n),
            3 => (0_u16..12, 0_u16..12).prop_map(|(a, b)| 1 << a | 1 << b),
            2 => any::<u16>(),
        ]
    };
    prop_oneof![
        8 => hidden().prop_map(Input::Complete),
        2 => hidden().prop_map(Input::Partial),
        1 => Just(Input::Nothing),
        3 => (0_u32..12, any::<bool>()).prop_map(|(at, there)| Input::Inspect(at, there)),
    ]
}

/// The delay before an input, in milliseconds.
fn gap() -> impl Strategy<Value = u64> {
    prop::sample::select(vec![1_000, 30_000, 59_999, 60_000, 60_001, 300_000, 600_000])
}

/// Asserts that the state and the model of `n` nodes agree after each delayed input.
fn agrees(n: usize, inputs: &[(Input, u64)]) {
    let shape = shape(&[("web", u32::try_from(n).expect("few"))]);
    let record = |index: usize| {
        let mut stage = stage(StageName::Dormant);
        if let reconciler_core::observed::NodeStage::Dormant { lease: known, .. } = &mut stage {
            *known = lease(&format!("l-{index}"));
        }
        in_stage(&shape, &name(index), stage)
    };
    let mut state = state((0..n).map(record));
    let mut model = Model { nodes: vec![Node::default(); n], ..Model::default() };
    let mut now = 600_000;
    for &(input, gap) in inputs {
        now += gap;
        fold_input(&mut state, &model, input, now);
        model.apply(input, now);
        let failed = |index| of(&state, &name(index)).stage.name() == StageName::Failed;
        let lost: Vec<_> = (0..n).map(failed).collect();
        assert_eq!(lost, model.nodes.iter().map(|node| node.lost).collect::<Vec<_>>());
        let missed: Vec<_> = state.missing().into_iter().map(|(slot, _)| slot).collect();
        let nodes = model.nodes.iter().enumerate().filter(|(_, node)| node.missed_at.is_some());
        assert_eq!(missed, nodes.map(|(index, _)| slot(&name(index))).collect::<Vec<_>>());
        let hold = state.group(&group("web")).and_then(|g| g.hold()).map(|hold| hold.code);
        assert_eq!(hold, model.hold, "{model:?}");
    }
}

/// The brake outlasts its window until a new observation of the group arrives.
#[test]
fn time_alone_does_not_lift_a_brake() {
    let lacking = [(4, 1_000), (4, 60_000), (9, 1_000), (12, 60_000)];
    let mut inputs = lacking.map(|(hidden, gap)| (Input::Complete(hidden), gap)).to_vec();
    inputs.extend([(Input::Inspect(4, false), 600_000), (Input::Complete(12), 1_000)]);
    agrees(4, &inputs);
}

proptest! {
    #![proptest_config(proptest::test_runner::Config { failure_persistence: None, ..Default::default() })]

    #[test]
    fn missing_lost_and_held_match_the_model(
        n in 1_usize..13,
        inputs in prop::collection::vec((input(), gap()), 1..40),
    ) {
        agrees(n, &inputs);
    }
}
