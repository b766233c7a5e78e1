//! The stop order extends through a completed job, both in the plan and in execution.

use std::collections::BTreeMap;

use reconciler_core::{
    desired::{ClusterShape, GateCondition, GroupKind},
    id::PlanSerial,
    plan::{PlanInput, Scope, StoredPlan, project},
};

use crate::support::{
    builders::{FENCE, T0, gated, group, powered, slot},
    world::{Fate, World},
};

/// `db` is not stopped while `web` drains, however the three groups are removed.
#[test]
fn indirect_dependent_stops_first() {
    let groups = [
        ("apart", 1, GroupKind::Service, &[][..]),
        ("db", 1, GroupKind::Service, &[]),
        ("job", 1, GroupKind::Job, &[("db", GateCondition::Ready)]),
        ("web", 1, GroupKind::Service, &[("job", GateCondition::Completed)]),
    ];
    let base = gated(1, "v1", &groups).expect("a shape");
    let off = |shape: &ClusterShape, name| powered(shape, name, |power| power.switched(true));
    let dropped = base.without(&["db", "job", "web"].map(group).into()).expect("a shape");
    for target in [base.emptied(), dropped, off(&off(&base, "db"), "web")] {
        let mut world = World::new(base.clone(), T0);
        assert!(world.settle().is_some());
        let input = PlanInput {
            base: &base,
            target: &target,
            capabilities: &BTreeMap::new(),
            fence: FENCE,
            serial: PlanSerial::new(0),
            parallelism: 4,
        };
        let plan = project(&world.state, &input, Scope::All, world.now).expect("a plan");
        let first = plan.steps.iter().find(|step| step.slot == slot("db-0")).expect("a step");
        assert_eq!(*first.after, ["web-0.1.CancelBootstrap".parse().expect("a key")]);
        assert_eq!(
            StoredPlan::read(&plan.canonical(), plan.hash).err(),
            None,
            "the steps are in a valid order"
        );
        world.reshape(target);
        world.log.clear();
        for _ in 0..10 {
            let _plan = world.pass();
            if let Some(at) = world.flights.iter().position(|it| it.slot != slot("web-0")) {
                world.deliver(at, Fate::Succeed);
            }
        }
        let was_sent = |name| world.log.iter().any(|(at, ..)| *at == slot(name));
        assert!(was_sent("web-0") && !was_sent("db-0"), "{:?}", world.log);
        assert!(world.settle().is_some());
    }
}
