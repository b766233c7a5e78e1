//! Model of the saga under crashes, with three nodes in two waves.
//!
//! The provider may succeed, fail or not respond, inspections may fail, and the driver may crash
//! between any two actions. Decisions and checkpoints come from the core. Only the provider, the
//! crashes and the ordering are modelled.

use reconciler_core::{
    checkpoint::{
        Direction, OperationCheckpoint, OperationMarks, RecoveryLane, StepCheckpoint, StepMark,
        derive_operation,
    },
    effect::CommandKind,
    id::LogicalNodeId,
    saga::{Answer, Decision, EffectEvidence, HoldMark, decide},
};
use stateright::{Checker, Model, Property};

const NODES: usize = 3;
/// The number of nodes in the first wave. The last node waits for both.
const FIRST: usize = 2;
/// The maximum tries of a step, and of its inverse.
const TRIES: u8 = 3;

/// The real state of a node's resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Resource {
    Absent,
    Good,
    Broken,
}

/// An effect in flight. A crash loses it, apart from its journaled step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Flight {
    back: bool,
    happened: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct State {
    // Stored in the journal.
    direction: bool,
    marks: [Option<StepMark>; NODES],
    /// Whether the newest step of each node is an inverse.
    inverse: [bool; NODES],
    tries: [u8; NODES],
    done: [bool; NODES],
    over: Option<bool>,
    // Held by the provider.
    resources: [Resource; NODES],
    doubled: bool,
    // Held only in the driver's memory.
    flights: [Option<Flight>; NODES],
    // Tracked for the checker.
    forward_after_back: bool,
    faults: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Action {
    Send(usize),
    Happen(usize, Resource),
    Report(usize, Answer, bool),
    Inspect(usize),
    InspectFails(usize),
    Close,
    Crash,
}

/// A seeded bug that the checker must find.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Bug {
    None,
    BlindRepeat,
    ForwardReplayed,
    SkipFinalInspection,
}

struct Saga {
    bug: Bug,
    faults: u8,
}

impl State {
    /// The direction of a node's newest step.
    fn step_direction(&self, n: usize) -> Direction {
        if self.inverse[n] { Direction::Rollback } else { Direction::Forward }
    }

    fn derived(&self) -> OperationCheckpoint {
        let step = |(n, mark): (usize, &Option<StepMark>)| {
            let group = "web".parse().expect("a name");
            let slot = LogicalNodeId::new(group, u32::try_from(n).expect("few nodes"));
            mark.map(|mark| (CommandKind::StartBootstrap.into(), StepCheckpoint::new(slot, mark)))
        };
        let steps = self.marks.iter().enumerate().filter_map(step);
        derive_operation(steps, OperationMarks { restored: None })
    }

    /// True if an ambiguous effect or a failed inverse holds the operation.
    fn held(&self) -> bool {
        // Recovery reads the steps, not only the checkpoint derived from them.
        let marks = || self.marks.iter().flatten();
        let holds = |mark: &StepMark| mark.row().lane == RecoveryLane::SafeHold;
        marks().any(holds) && marks().all(|mark| !resolvable(*mark))
    }

    fn settle(&mut self, n: usize, mark: StepMark) {
        self.marks[n] = Some(mark.settled(self.marks[n], self.step_direction(n)));
    }

    /// The result of inspecting a forward step.
    fn evidence(&self, n: usize) -> EffectEvidence {
        match self.resources[n] {
            Resource::Absent => EffectEvidence::NoEffect,
            Resource::Good => EffectEvidence::Satisfied,
            Resource::Broken => EffectEvidence::Unmet,
        }
    }

    fn decided(&mut self, n: usize, decision: Decision) {
        match decision {
            Decision::Verified => {
                self.done[n] = true;
                self.settle(n, StepMark::Verified);
            }
            Decision::Retry => self.settle(n, StepMark::CancelledNoEffect),
            Decision::Interrupt => {
                // A step that its controller withdrew does not count as a try.
                self.tries[n] = self.tries[n].saturating_sub(1);
                self.settle(n, StepMark::CancelledNoEffect);
            }
            Decision::CompensateEarlier | Decision::CompensateThis => {
                self.done[n] = decision == Decision::CompensateThis;
                self.settle(n, StepMark::CancelledNoEffect);
                self.direction = true;
            }
            Decision::Hold(HoldMark::AmbiguousEffect) => self.settle(n, StepMark::AmbiguousEffect),
            Decision::Hold(HoldMark::AcceptedWithoutEffect) => {
                self.settle(n, StepMark::AcceptedWithoutEffect);
            }
        }
    }
}

/// True for a mark that an inspection may still resolve.
fn resolvable(mark: StepMark) -> bool {
    matches!(
        mark,
        StepMark::EffectPending
            | StepMark::AmbiguousEffect
            | StepMark::AmbiguousAfterResume
            | StepMark::CompensationPending
            | StepMark::CompensationAmbiguous
    )
}

impl Saga {
    /// True if the step of `n` may be sent now.
    fn may_send(&self, state: &State, n: usize) -> bool {
        let ambiguous = state.marks.iter().flatten().any(|mark| resolvable(*mark));
        let own = state.marks[n];
        let blind = self.bug == Bug::BlindRepeat && own.is_some_and(resolvable);
        if state.flights.iter().any(Option::is_some) && n >= FIRST || state.flights[n].is_some() {
            return false;
        }
        if state.direction {
            // Roll back in reverse order, and only resources that may exist.
            let later = (n + 1..NODES).any(|later| state.done[later]);
            let free = state.flights.iter().all(Option::is_none) && !ambiguous;
            return state.done[n] && !later && free && state.tries[n] < TRIES;
        }
        let waits = n >= FIRST && !state.done[..FIRST].iter().all(|done| *done);
        let fresh = own.is_none_or(|mark| mark == StepMark::CancelledNoEffect) || blind;
        let elsewhere = state.marks.iter().enumerate().any(|(at, mark)| {
            at != n && mark.is_some_and(resolvable) && state.flights[at].is_none()
        });
        fresh && !waits && !state.done[n] && (!elsewhere || blind) && state.tries[n] < TRIES
    }

    fn send(&self, state: &mut State, n: usize) {
        let forward = !state.direction || self.bug == Bug::ForwardReplayed;
        state.forward_after_back |= state.direction && forward;
        state.tries[n] += 1;
        state.inverse[n] = !forward;
        state.marks[n] = Some(state.step_direction(n).pending());
        state.flights[n] = Some(Flight { back: !forward, happened: false });
    }

    /// Finishes an inverse step. It succeeds only if an inspection confirms it.
    fn undone(state: &mut State, n: usize, seen: bool) {
        if !seen {
            return state.settle(n, StepMark::AmbiguousEffect);
        }
        if state.resources[n] == Resource::Absent {
            state.done[n] = false;
            state.tries[n] = 0;
            return state.settle(n, StepMark::Verified);
        }
        if state.tries[n] >= TRIES {
            state.marks[n] = Some(StepMark::CompensationExhausted);
        } else {
            state.marks[n] = Some(StepMark::CompensationFailed);
        }
    }
}

impl Model for Saga {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State {
            direction: false,
            marks: [None; NODES],
            inverse: [false; NODES],
            tries: [0; NODES],
            done: [false; NODES],
            over: None,
            resources: [Resource::Absent; NODES],
            doubled: false,
            flights: [None; NODES],
            forward_after_back: false,
            faults: self.faults,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if state.over.is_some() {
            return;
        }
        let fault = state.faults > 0;
        for n in 0..NODES {
            if self.may_send(state, n) {
                actions.push(Action::Send(n));
            }
            match state.flights[n] {
                Some(Flight { happened: false, back }) => {
                    actions.push(Action::Happen(n, Resource::Good));
                    if fault && !back {
                        actions.push(Action::Happen(n, Resource::Broken));
                    }
                    if fault {
                        for answer in Answer::ALL {
                            actions.push(Action::Report(n, answer, true));
                        }
                    }
                }
                Some(Flight { happened: true, .. }) => {
                    actions.push(Action::Report(n, Answer::Accepted, true));
                    if fault {
                        actions.push(Action::Report(n, Answer::Failed { retry_safe: true }, true));
                        actions.push(Action::Report(n, Answer::Accepted, false));
                    }
                }
                None if state.marks[n].is_some_and(resolvable) => {
                    actions.push(Action::Inspect(n));
                    if fault {
                        actions.push(Action::InspectFails(n));
                    }
                }
                None => {}
            }
        }
        let idle = state.flights.iter().all(Option::is_none)
            && !state.marks.iter().flatten().any(|mark| resolvable(*mark));
        let forward = !state.direction && state.done.iter().all(|done| *done);
        let back = state.direction && state.done.iter().all(|done| !done);
        if idle && (forward || back) && !state.held() {
            actions.push(Action::Close);
        }
        if fault {
            actions.push(Action::Crash);
        }
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        match action {
            Action::Send(n) => self.send(&mut state, n),
            Action::Happen(n, resource) => {
                let flight = state.flights[n].as_mut()?;
                flight.happened = true;
                let back = flight.back;
                state.faults -= u8::from(resource == Resource::Broken);
                if back {
                    state.resources[n] = Resource::Absent;
                } else {
                    state.doubled |= state.resources[n] != Resource::Absent;
                    state.resources[n] = resource;
                }
            }
            Action::Report(n, answer, seen) => {
                let Flight { back, happened } = state.flights[n].take()?;
                let smooth = happened && answer == Answer::Accepted && seen;
                state.faults -= u8::from(!smooth);
                if back {
                    Self::undone(&mut state, n, seen);
                } else {
                    let evidence = if seen { state.evidence(n) } else { EffectEvidence::Ambiguous };
                    state.decided(n, decide(answer, evidence, state.tries[n].into()));
                }
            }
            Action::Inspect(n) if state.inverse[n] => Self::undone(&mut state, n, true),
            // A step that was ambiguous when the rollback began is undone if it took effect.
            Action::Inspect(n) if state.direction => {
                state.done[n] = state.resources[n] != Resource::Absent;
                state.settle(n, StepMark::Verified);
                state.tries[n] = 0;
            }
            Action::Inspect(n) => {
                let safe = Answer::Failed { retry_safe: true };
                let decision = decide(safe, state.evidence(n), state.tries[n].into());
                state.decided(n, decision);
            }
            Action::InspectFails(_) => state.faults -= 1,
            Action::Close => state.over = Some(!state.direction),
            Action::Crash => {
                state.faults -= 1;
                for n in 0..NODES {
                    if state.flights[n].take().is_some() {
                        state.settle(n, StepMark::AmbiguousAfterResume);
                    }
                }
                if self.bug == Bug::SkipFinalInspection && state.direction {
                    state.done = [false; NODES];
                }
            }
        }
        // Forward tries do not count against the inverse.
        if state.direction && !last.direction {
            state.tries = [0; NODES];
        }
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("no effect is doubled", |_, state: &State| !state.doubled),
            Property::always("a rollback never goes forward", |_, state: &State| {
                !state.forward_after_back
            }),
            Property::always("an effect has its intent on disk", |_, state: &State| {
                (0..NODES)
                    .all(|n| state.resources[n] == Resource::Absent || state.marks[n].is_some())
            }),
            Property::always("at most three tries", |_, state: &State| {
                state.tries.iter().all(|tries| *tries <= TRIES)
            }),
            Property::always("the second wave waits for the first", |_, state: &State| {
                state.direction
                    || state.marks[FIRST].is_none()
                    || state.resources[..FIRST].iter().all(|r| *r == Resource::Good)
            }),
            Property::always("the outcome is accurate", |_, state: &State| match state.over {
                None => true,
                Some(true) => state.resources.iter().all(|r| *r == Resource::Good),
                Some(false) => state.resources.iter().all(|r| *r == Resource::Absent),
            }),
            Property::always("the checkpoint matches the direction", |_, state: &State| {
                let class = state.derived().row().class;
                !class.is_rollback() || state.direction
            }),
            Property::eventually("it ends, or is held", |_, state: &State| {
                state.over.is_some() || state.held()
            }),
            Property::sometimes("it succeeds", |_, state: &State| state.over == Some(true)),
            Property::sometimes("it is rolled back", |_, state: &State| state.over == Some(false)),
            Property::sometimes("it is held", |_, state: &State| state.held()),
            Property::sometimes("a new driver verifies an effect", |_, state: &State| {
                state.marks.contains(&Some(StepMark::VerifiedAfterResume))
            }),
        ]
    }
}

fn checked(bug: Bug, faults: u8) -> impl Checker<Saga> {
    Saga { bug, faults }.checker().threads(2).spawn_bfs().join()
}

/// A fault is a crash, a lost or wrong response, a broken resource or a failed inspection.
#[test]
fn invariants_hold_under_any_six_faults() {
    let checked = checked(Bug::None, 6);
    checked.assert_properties();
    assert!(checked.unique_state_count() > 10_000, "{}", checked.unique_state_count());
}

#[test]
fn each_seeded_bug_is_found() {
    for (bug, property) in [
        (Bug::BlindRepeat, "no effect is doubled"),
        (Bug::ForwardReplayed, "a rollback never goes forward"),
        (Bug::SkipFinalInspection, "the outcome is accurate"),
    ] {
        let found = checked(bug, 3).discoveries();
        assert!(found.contains_key(property), "{bug:?} was not found: {:?}", found.keys());
    }
}
