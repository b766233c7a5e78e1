//! Properties of one resource under random demands, faults and crashes.

use std::sync::Arc;

use proptest::prelude::*;
use reconciler_core::{
    desired::{Reclaim, ResourceSpec},
    effect::FailureClass,
    id::ResourceId,
    observed::ClusterState,
    resource::{
        ResourceAction, ResourceDemand, ResourceFact, ResourceInspection, ResourceState,
        ResourceStep, decide,
    },
    time::{Millis, Timestamp},
};

use super::builders::{began, name, network, service, succeeded, volume};
use crate::support::builders::{T0, ambiguous, definite};

#[derive(Clone, Copy, Debug)]
enum Input {
    /// Declares one of two specs, or none.
    Declare(Option<bool>),
    Use(bool),
    ConfirmDeletion,
    Vanish,
    Inspect,
    /// Takes the next step, with this fault if it is an effect.
    Step(Option<Fault>),
}

#[derive(Clone, Copy, Debug)]
enum Fault {
    Refused,
    /// The effect is applied or not, and then its response is lost or the driver crashes.
    Unknown {
        applied: bool,
        crash: bool,
    },
}

fn input() -> impl Strategy<Value = Input> {
    let unknown =
        any::<(bool, bool)>().prop_map(|(applied, crash)| Fault::Unknown { applied, crash });
    let fault = prop_oneof![Just(Fault::Refused), unknown];
    prop_oneof![
        2 => any::<Option<bool>>().prop_map(Input::Declare),
        1 => any::<bool>().prop_map(Input::Use),
        1 => prop_oneof![Just(Input::ConfirmDeletion), Just(Input::Vanish), Just(Input::Inspect)],
        6 => prop::option::of(fault).prop_map(Input::Step),
    ]
}

struct World {
    id: ResourceId,
    specs: [Arc<ResourceSpec>; 2],
    state: ClusterState,
    now: Timestamp,
    wanted: Option<Arc<ResourceSpec>>,
    in_use: bool,
    exists: bool,
    may_delete: bool,
}

impl World {
    fn new(specs: [Arc<ResourceSpec>; 2]) -> Self {
        let id = ResourceId { kind: specs[0].kind(), name: name() };
        let (state, wanted) = (ClusterState::default(), Some(specs[0].clone()));
        Self { id, specs, state, now: T0, wanted, in_use: false, exists: false, may_delete: false }
    }

    fn fold(&mut self, fact: ResourceFact) {
        self.state.fold_resource(&self.id, fact, self.now);
        assert!(!self.exists || self.state.resource(&self.id).is_some(), "it has no record");
    }

    fn holds_data(&self) -> bool {
        self.specs[0].as_volume().is_some()
    }

    fn take(&mut self, input: Input) {
        match input {
            Input::Declare(which) => {
                self.wanted = which.map(|it| self.specs[usize::from(it)].clone());
            }
            Input::Use(in_use) => self.in_use = in_use,
            Input::ConfirmDeletion if self.holds_data() => {
                self.may_delete = true;
                self.fold(ResourceFact::Deletion(Some(ResourceAction::Remove)));
            }
            Input::ConfirmDeletion => {}
            Input::Vanish => self.exists = false,
            Input::Inspect if self.exists => {
                self.fold(ResourceFact::Inspected(ResourceInspection::Present));
            }
            Input::Inspect => self.fold(ResourceFact::Inspected(ResourceInspection::Absent)),
            Input::Step(fault) => drop(self.step(fault)),
        }
    }

    fn step(&mut self, fault: Option<Fault>) -> ResourceStep {
        self.now = self.now.after(Millis::from_secs(5));
        let record = self.state.resource(&self.id).cloned();
        let demand = ResourceDemand::new(self.wanted.as_ref(), self.in_use);
        let step = decide(record.as_deref(), demand, self.now);
        if let ResourceStep::Act(action, spec) = &step {
            assert!(record.as_ref().is_none_or(|it| it.pending.is_none()), "two effects overlap");
            let ensures = *action == ResourceAction::Ensure;
            assert!(ensures || !self.in_use, "it is removed while in use");
            assert!(ensures || !self.holds_data() || self.may_delete, "data is deleted unasked");
            let is_lost = record.is_some_and(|it| it.state == ResourceState::Lost);
            assert!(!(ensures && is_lost && self.holds_data()), "lost data is hidden");
            self.fold(began(*action, spec));
            if matches!(fault, None | Some(Fault::Unknown { applied: true, .. })) {
                self.exists = ensures;
            }
            self.fold(match fault {
                None => succeeded(),
                Some(Fault::Refused) => {
                    ResourceFact::Finished(Err(definite(FailureClass::Invalid)))
                }
                Some(Fault::Unknown { crash: true, .. }) => ResourceFact::Interrupted,
                Some(Fault::Unknown { crash: false, .. }) => {
                    ResourceFact::Finished(Err(ambiguous(FailureClass::Unavailable)))
                }
            });
        } else if step == ResourceStep::Inspect {
            self.take(Input::Inspect);
        } else if step == ResourceStep::Forget {
            self.fold(ResourceFact::Forgotten);
        }
        step
    }
}

proptest! {
    /// `step` and `fold` check the safety of every step on the way.
    #[test]
    fn resource_converges_safely_once_faults_stop(
        kind in 0..3_usize,
        inputs in prop::collection::vec(input(), 0..40),
    ) {
        let mut world = World::new(match kind {
            0 => [network(false), network(true)],
            1 => [service("http"), service("web")],
            _ => [volume("a", Reclaim::Keep), volume("a", Reclaim::Delete)],
        });
        for input in inputs.into_iter().chain([Input::Use(false), Input::Inspect]) {
            world.take(input);
        }
        let mut steps = std::iter::repeat_with(|| world.step(None)).take(12);
        let last = steps.find(|it| matches!(it, ResourceStep::Steady | ResourceStep::NeedsOperator));
        let record = world.state.resource(&world.id);
        match (last, &world.wanted) {
            (Some(ResourceStep::Steady), Some(wanted)) => {
                prop_assert!(world.exists && record.unwrap().is_ready(wanted));
            }
            (Some(ResourceStep::Steady), None) => {
                prop_assert!(world.holds_data() || (!world.exists && record.is_none()));
            }
            (last, _) => prop_assert!(last.is_some() && world.holds_data() && !world.exists, "{last:?}"),
        }
    }
}
