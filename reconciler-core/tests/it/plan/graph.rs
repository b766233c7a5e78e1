//! The plan as a graph of steps: order, waves and the stored form.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use reconciler_core::{
    desired::{ClusterShape, HookPoint, NodeSpec, Policy, RunNodeGroupSpec},
    effect::CommandKind,
    id::{Fence, Generation, PlanHash, PlanSerial},
    observed::{ClusterState, StageName},
    plan::{
        Condition, GraphError, LifecyclePlan, PlanInput, PlanStep, Scope, StepKey, StoredPlan,
        StoredPlanError, project,
    },
    time::Millis,
};

use crate::support::{
    builders::{RUN, T0, command_of, group, node_spec, shape, shape_with, state},
    world::World,
};

fn plan_to(observed: &ClusterState, target: &ClusterShape, parallelism: u32) -> LifecyclePlan {
    let input = PlanInput {
        base: target,
        target,
        capabilities: &BTreeMap::new(),
        fence: Fence::new(3),
        serial: PlanSerial::new(0),
        parallelism,
    };
    project(observed, &input, Scope::All, T0).expect("a plan that settles")
}

/// A plan that replaces two nodes, creates two and destroys one.
fn rich() -> LifecyclePlan {
    let mut world = World::new(shape(&[("web", 3)]), T0);
    assert!(world.settle().is_some());
    let target = shape_with(2, &[("db", 2, "v1"), ("web", 2, "v2")], &Policy::default());
    plan_to(&world.state, &target, 3)
}

fn keys(plan: &LifecyclePlan) -> Vec<String> {
    plan.steps.iter().map(|step| step.key().to_string()).collect()
}

/// Reads the text under its own hash, as if an editor had also updated the hash.
fn read_rehashed(text: &str) -> Result<StoredPlan, StoredPlanError> {
    StoredPlan::read(text, PlanHash::of(text.as_bytes()))
}

#[test]
fn every_step_has_conditions_timeout_key_and_inverse() {
    let plan = rich();
    let mut requests = BTreeSet::new();
    for step in &plan.steps {
        assert!(step.timeout > Millis::ZERO);
        assert!(requests.insert(step.idempotency_key()), "one request, one key");
        assert_ne!((step.requires, step.brings.stage), (step.brings, step.requires.stage));
        assert!(plan.specs.contains_key(&step.revision), "the plan includes the step's spec");
        let undone = !matches!(
            command_of(step.action),
            CommandKind::LookupEndpoint | CommandKind::BootstrapConvergenceObserved
        );
        assert_eq!(step.inverse.is_some(), undone);
        for before in &step.after {
            let before = plan.steps.iter().find(|known| known.key() == *before).expect("a step");
            let left = (before.brings.lease, before.brings.workload);
            let same = before.attempt == step.attempt;
            assert!(!same || left == (step.requires.lease, step.requires.workload));
        }
    }
    let text = plan.canonical();
    let read: serde_json::Value = serde_json::from_str(&text).expect("JSON");
    let members = [
        "after",
        "attempt",
        "brings",
        "inverse",
        "key",
        "requires",
        "session",
        "spec",
        "timeout-ms",
    ];
    for step in read["steps"].as_array().expect("steps") {
        let names: Vec<_> = step.as_object().expect("a step").keys().collect();
        assert_eq!(names, members, "an absent value is written as null");
    }
}

/// Steps are sorted topologically. Ties are broken by key, and slots compare by number.
#[test]
fn step_order_matches_the_golden_file() {
    let plan = plan_to(&state([]), &shape(&[("a", 11), ("b", 1)]), 2);
    let creates: Vec<_> = keys(&plan).into_iter().filter(|k| k.ends_with("CreateLease")).collect();
    assert_eq!(creates.first().map(String::as_str), Some("a-0.1.CreateLease"));
    assert_eq!(creates.last().map(String::as_str), Some("b-0.1.CreateLease"));
    assert!(creates[8..10] == ["a-8.1.CreateLease", "a-9.1.CreateLease"], "10 follows 9");
    assert_eq!(
        keys(&rich()).join("\n"),
        include_str!("order.golden").trim_end(),
        "the golden order"
    );
}

#[test]
fn waves_respect_parallelism_and_dependencies() {
    let plan = rich();
    let waves = plan.waves().expect("a graph");
    let of: BTreeMap<StepKey, u32> =
        plan.steps.iter().map(PlanStep::key).zip(waves.iter().copied()).collect();
    for step in &plan.steps {
        assert!(step.after.iter().all(|before| of[before] < of[&step.key()]));
    }
    let most = waves.iter().max().copied().expect("waves");
    for wave in 0..=most {
        let n = waves.iter().filter(|at| **at == wave).count();
        assert!((1..=3).contains(&n), "wave {wave} has {n} steps");
    }
}

#[test]
fn stored_plan_round_trips() {
    let plan = rich();
    let read = StoredPlan::read(&plan.canonical(), plan.hash).expect("a plan");
    assert_eq!(read.canonical(), plan.canonical());
    assert_eq!((read.header, read.specs, read.steps), (plan.header, plan.specs, plan.steps));
}

#[test]
fn step_conditions_round_trip() {
    let flags = [(false, false), (false, true), (true, false), (true, true)];
    for (stage, (lease, workload)) in
        StageName::ALL.into_iter().flat_map(|stage| flags.map(|flags| (stage, flags)))
    {
        for hook in HookPoint::ALL.map(Some).into_iter().chain([None]) {
            let condition = Condition { stage, lease, workload, hook };
            assert_eq!(condition.to_string().parse(), Ok(condition), "{condition}");
        }
    }
    for text in ["", "new", "new, lease", "old, lease, workload", "new, lease, workload, more"] {
        assert!(text.parse::<Condition>().is_err(), "{text}");
    }
}

#[test]
fn stored_plan_with_a_changed_byte_is_rejected() {
    let plan = rich();
    let text = plan.canonical();
    for at in (0..text.len()).step_by(7) {
        let mut bytes = text.clone().into_bytes();
        bytes[at] ^= 1;
        let Ok(changed) = String::from_utf8(bytes) else { continue };
        let refused = StoredPlan::read(&changed, plan.hash).expect_err("it was changed");
        let found = PlanHash::of(changed.as_bytes());
        assert_eq!(refused, StoredPlanError::Edited { expected: plan.hash, found });
        assert!(refused.to_string().contains("modified after it was made"));
    }
}

#[test]
fn duplicates_missing_dependencies_and_cycles_are_named() {
    let text = plan_to(&state([]), &shape(&[("web", 1)]), 2).canonical();
    let key = |text: &str| text.parse::<StepKey>().expect("a key");
    let (create, lookup) = (key("web-0.1.CreateLease"), key("web-0.1.LookupEndpoint"));
    let twice =
        text.replace("\"key\":\"web-0.1.LookupEndpoint\"", "\"key\":\"web-0.1.CreateLease\"");
    let duplicate = StoredPlanError::Graph(GraphError::Duplicate(create.clone()));
    assert_eq!(read_rehashed(&twice), Err(duplicate));
    let gone =
        text.replace("\"after\":[\"web-0.1.CreateLease\"]", "\"after\":[\"web-7.1.CreateLease\"]");
    let needs = key("web-7.1.CreateLease");
    let missing = StoredPlanError::Graph(GraphError::Missing { step: lookup.clone(), needs });
    assert_eq!(read_rehashed(&gone), Err(missing));
    let round = text.replacen("\"after\":[]", "\"after\":[\"web-0.1.StartBootstrap\"]", 1);
    let Err(StoredPlanError::Graph(GraphError::Cycle(cycle_text))) = read_rehashed(&round) else {
        panic!("a cycle is rejected");
    };
    assert_eq!(cycle_text, [create, key("web-0.1.StartBootstrap"), lookup]);
    let message = GraphError::Cycle(cycle_text).to_string();
    let path = "web-0.1.CreateLease -> web-0.1.StartBootstrap -> web-0.1.LookupEndpoint";
    let want = format!("steps form a dependency cycle: {path} -> web-0.1.CreateLease");
    assert_eq!(message, want);
    // A step outside the cycle is not named.
    let text = plan_to(&state([]), &shape(&[("api", 1), ("web", 1)]), 2).canonical();
    let (before, after) = text.rsplit_once("\"after\":[]").expect("a step without dependencies");
    let round = format!("{before}\"after\":[\"web-0.1.StartBootstrap\"]{after}");
    let Err(StoredPlanError::Graph(GraphError::Cycle(cycle_text))) = read_rehashed(&round) else {
        panic!("a cycle is rejected");
    };
    assert!(cycle_text.iter().all(|key| key.slot.group == group("web")), "{cycle_text:?}");
}

#[test]
fn reordered_or_malformed_plan_is_rejected() {
    let plan = plan_to(&state([]), &shape(&[("web", 2)]), 2);
    let text = plan.canonical();
    let swapped = text.replace("web-0", "web-9");
    assert_eq!(read_rehashed(&swapped), Err(StoredPlanError::Order));
    let newer = text.replace("\"schema\":\"2\"", "\"schema\":\"9\"");
    assert_eq!(read_rehashed(&newer), Err(StoredPlanError::Schema("9".to_owned())));
    let spaced = text.replacen(':', ": ", 1);
    assert!(matches!(read_rehashed(&spaced), Err(StoredPlanError::Text(_))));
    for junk in ["", "{}", "[]", "{\"header\":null}", "null"] {
        assert!(read_rehashed(junk).is_err(), "{junk}");
    }
}

#[test]
fn plan_contains_no_secrets() {
    let mut spec: NodeSpec = node_spec("v1");
    spec.boot.command = ["serve", "--token", "hunter2", "--port", "80"].map(str::to_owned).into();
    spec.boot.env.insert("DB_PASSWORD".to_owned(), "hunter2".to_owned());
    spec.boot.env.insert("URL".to_owned(), "http://me:hunter2@db/".to_owned());
    let web = RunNodeGroupSpec::new(group("web"), 1, spec, Policy::default());
    let name = "demo".parse().expect("a run name");
    let target = ClusterShape::new(name, RUN, Generation::new(1), [web]).expect("a shape");
    let text = plan_to(&state([]), &target, 2).canonical();
    assert!(!text.contains("hunter2"), "{text}");
    assert!(text.contains("\"--port\",\"80\"") && text.contains("DB_PASSWORD"));
}

proptest! {
    #![proptest_config(proptest::test_runner::Config {
        cases: 32, failure_persistence: None, ..Default::default()
    })]

    #[test]
    fn any_plan_round_trips(
        counts in (0_u32..5, 0_u32..5),
        parallelism in 1_u32..6,
    ) {
        let plan = plan_to(&state([]), &shape(&[("db", counts.0), ("web", counts.1)]), parallelism);
        let read = StoredPlan::read(&plan.canonical(), plan.hash).expect("a plan");
        prop_assert_eq!(read.steps, plan.steps);
    }
}
