//! Model of finalizers during a deletion, with late or missing inspections, false successes and
//! crashes.

use reconciler_core::{
    ownership::{Finalizer, FinalizerState, Finalizers, ResourceStatus},
    time::Timestamp,
};
use stateright::{Checker as _, Model, Property};

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
struct State {
    /// The real state: whether the lease and its workload exist.
    lease: bool,
    workload: bool,
    /// The record: deletion has begun, a workload may be running, the lease may exist.
    deleting: bool,
    may_run: bool,
    may_own: bool,
    /// The ownership row, or `None` once it is deleted.
    row: Option<[FinalizerState; 2]>,
    /// Effects in flight.
    cancel: bool,
    destroy: bool,
    /// True if the lease was destroyed while its workload was running.
    destroyed_in_use: bool,
    crashes: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Step {
    BeginDelete,
    Cancel,
    CancelHappens,
    WorkloadEndsByItself,
    SeesNoWorkload,
    Destroy,
    DestroyHappens,
    /// The provider reports success and does nothing.
    DestroyHasNoEffect,
    SeesAbsence,
    Crash,
}

struct Deleting;

impl State {
    fn finalizers(&self) -> Option<Finalizers> {
        let [dependents, absence] = self.row?;
        Finalizers::of_parts(dependents, absence)
    }

    fn status(&self) -> ResourceStatus {
        let since = Timestamp::ZERO;
        match (self.may_own, self.deleting, self.may_run) {
            (false, _, _) => ResourceStatus::Absent,
            (true, false, _) => ResourceStatus::Active,
            (true, true, true) => ResourceStatus::Ending { since },
            (true, true, false) => ResourceStatus::Idle { since },
        }
    }

    /// Updates the ownership row after the record is written.
    fn recorded(&mut self) {
        let Some(before) = self.finalizers() else { return };
        let after = before.after(self.status());
        let parts = Finalizer::ALL.map(|finalizer| after.of(finalizer));
        self.row = (!after.are_released()).then_some(parts);
    }
}

impl Model for Deleting {
    type State = State;
    type Action = Step;

    fn init_states(&self) -> Vec<State> {
        vec![State {
            lease: true,
            workload: true,
            deleting: false,
            may_run: true,
            may_own: true,
            row: Some([FinalizerState::Active; 2]),
            cancel: false,
            destroy: false,
            destroyed_in_use: false,
            crashes: 0,
        }]
    }

    fn actions(&self, _state: &State, actions: &mut Vec<Step>) {
        actions.extend([
            Step::BeginDelete,
            Step::Cancel,
            Step::CancelHappens,
            Step::WorkloadEndsByItself,
            Step::SeesNoWorkload,
            Step::Destroy,
            Step::DestroyHappens,
            Step::DestroyHasNoEffect,
            Step::SeesAbsence,
            Step::Crash,
        ]);
    }

    fn next_state(&self, last: &State, step: Step) -> Option<State> {
        let mut state = last.clone();
        match step {
            Step::BeginDelete => state.deleting = true,
            Step::Cancel => state.cancel = state.deleting && state.may_run,
            Step::CancelHappens if state.cancel => {
                (state.cancel, state.workload) = (false, false);
            }
            Step::WorkloadEndsByItself => state.workload = false,
            Step::SeesNoWorkload if !state.workload => state.may_run = false,
            // The journal makes the same check before it accepts the intent.
            Step::Destroy if state.finalizers().is_some_and(|f| f.allow_destroy()) => {
                state.destroy = true;
            }
            Step::DestroyHappens if state.destroy => {
                state.destroyed_in_use |= state.workload;
                (state.destroy, state.lease) = (false, false);
            }
            Step::DestroyHasNoEffect if state.destroy => state.destroy = false,
            Step::SeesAbsence if !state.lease => (state.may_own, state.may_run) = (false, false),
            // Effects in flight may still happen after a crash.
            Step::Crash if state.crashes < 2 => state.crashes += 1,
            Step::CancelHappens
            | Step::SeesNoWorkload
            | Step::Destroy
            | Step::DestroyHappens
            | Step::DestroyHasNoEffect
            | Step::SeesAbsence
            | Step::Crash => return None,
        }
        state.recorded();
        (state != *last).then_some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("the row outlives the lease", |_, s: &State| {
                s.row.is_some() || !s.lease
            }),
            Property::always("no workload runs on a destroyed lease", |_, s: &State| {
                !s.destroyed_in_use
            }),
            Property::always("a row's finalizers are in their order", |_, s: &State| {
                s.row.is_none() || s.finalizers().is_some()
            }),
            Property::always("a deletion is never reverted", |_, s: &State| {
                !s.deleting || s.row != Some([FinalizerState::Active; 2])
            }),
            Property::sometimes("a deletion finishes", |_, s: &State| s.row.is_none()),
            Property::sometimes("a false success keeps the row", |_, s: &State| {
                s.deleting && !s.destroy && s.lease && s.row.is_some() && !s.may_run
            }),
        ]
    }
}

#[test]
fn finalizers_run_in_order_in_any_interleaving() {
    let checker = Deleting.checker().spawn_bfs().join();
    checker.assert_properties();
    assert!(checker.unique_state_count() > 50, "{}", checker.unique_state_count());
}
