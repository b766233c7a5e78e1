//! The plan hash is deterministic and covers every input.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use proptest::prelude::*;
use reconciler_core::{
    desired::{
        Autoscale, ClusterShape, GateCondition, GroupSettings, Guardrail, Policy, RunNodeGroupSpec,
    },
    effect::{CommandKind, Listing, OwnedLease},
    fold::Fact,
    hold::{Hold, HoldCode},
    id::{Fence, Generation, PlanHash, PlanSerial, ProviderName, SessionId, Uuid},
    observed::{ClusterState, LeaseId, NodeRecord, NodeStage, StageName},
    plan::{Coverage, LifecyclePlan, OtherEffects, PlanInput, Scope, observation_text, project},
    redact::Redacted,
    time::{Millis, Timestamp},
};

use crate::{
    properties::invariants::journaled,
    support::{
        builders::{
            FENCE, T0, ambiguity, at, group, in_stage, owned, provider, shape, shape_with, stage,
            state,
        },
        trace::{apply, begin, input},
        world::GRACE,
    },
};

/// All inputs of a plan.
#[derive(Clone)]
struct Inputs {
    base: ClusterShape,
    target: ClusterShape,
    capabilities: BTreeMap<ProviderName, String>,
    fence: Fence,
    serial: PlanSerial,
    parallelism: u32,
    record: NodeRecord,
    now: Timestamp,
}

fn inputs() -> Inputs {
    let base = shape_with(1, &[("web", 1, "v1")], &Policy::default());
    Inputs {
        record: in_stage(&base, "web-0", stage(StageName::Dormant)),
        target: shape_with(2, &[("db", 1, "v1"), ("web", 1, "v2")], &Policy::default()),
        base,
        capabilities: BTreeMap::from([(provider(), "process 1".to_owned())]),
        fence: Fence::new(3),
        serial: PlanSerial::new(5),
        parallelism: 16,
        now: T0,
    }
}

fn planned(inputs: &Inputs, observed: &ClusterState) -> LifecyclePlan {
    let input = PlanInput {
        base: &inputs.base,
        target: &inputs.target,
        capabilities: &inputs.capabilities,
        fence: inputs.fence,
        serial: inputs.serial,
        parallelism: inputs.parallelism,
    };
    project(observed, &input, Scope::All, inputs.now).expect("a plan that settles")
}

fn hash(inputs: &Inputs) -> PlanHash {
    planned(inputs, &state([inputs.record.clone()])).hash
}

/// The hash of `inputs()`, which is the same on every machine.
const GOLDEN: &str = include_str!("hash.golden");

#[test]
fn hash_matches_the_golden_file() {
    assert_eq!(hash(&inputs()).to_string(), GOLDEN.trim());
    assert_eq!(hash(&inputs()), hash(&inputs()));
}

/// A named change to one input.
type Change = (&'static str, fn(&mut Inputs));

#[test]
fn each_input_changes_the_hash() {
    let patient = || Policy { stable: Millis::from_secs(99), ..Policy::default() };
    let changes: [Change; 16] = [
        ("base generation", |i| i.base = i.base.at_generation(Generation::new(9))),
        ("target generation", |i| i.target = i.target.at_generation(Generation::new(9))),
        ("count", |i| {
            i.target = shape_with(2, &[("db", 2, "v1"), ("web", 1, "v2")], &Policy::default());
        }),
        ("spec", |i| {
            i.target = shape_with(2, &[("db", 1, "v3"), ("web", 1, "v2")], &Policy::default());
        }),
        ("guardrail", |i| {
            let rail = Guardrail {
                group: None,
                deny: BTreeSet::new(),
                confirm: None,
                max_destroy: Some(1),
                reason: "few".to_owned(),
            };
            i.target = i.target.clone().guarded(vec![rail]);
        }),
        ("fence", |i| i.fence = i.fence.next()),
        ("serial", |i| i.serial = i.serial.next()),
        ("parallelism", |i| i.parallelism += 1),
        ("capability", |i| {
            i.capabilities.insert(provider(), "process 2".to_owned());
        }),
        ("another provider", |i| {
            i.capabilities.insert("other".parse().expect("a name"), String::new());
        }),
        ("stage", |i| i.record.stage = stage(StageName::EndpointKnown)),
        ("attempt", |i| i.record.attempt.ordinal = i.record.attempt.ordinal.next()),
        ("lease", |i| {
            if let NodeStage::Dormant { lease, .. } = &mut i.record.stage {
                lease.id = LeaseId::new("l-2");
            }
        }),
        ("certainty", |i| i.record.missing_since = Some(T0)),
        ("revision", |i| i.record.revision = i.target.expand()[1].revision),
        ("ambiguity", |i| {
            i.record.ambiguity = Some(Box::new(ambiguity(CommandKind::StartBootstrap, T0)));
        }),
    ];
    let mut seen = BTreeMap::from([(hash(&inputs()), "nothing")]);
    for (what, change) in changes {
        let mut other = inputs();
        change(&mut other);
        let twin = seen.insert(hash(&other), what);
        assert_eq!(twin, None, "{what} changes the hash");
    }
    let mut treated = inputs();
    treated.target = shape_with(2, &[("db", 1, "v1"), ("web", 1, "v2")], &patient());
    assert_ne!(hash(&treated), hash(&inputs()), "the policy is part of the hash");
}

/// The ready stages share one hash.
#[test]
fn stage_change_makes_a_plan_stale() {
    let mut hashes: BTreeMap<PlanHash, Vec<StageName>> = BTreeMap::new();
    for name in StageName::ALL {
        let mut inputs = inputs();
        inputs.record.stage = stage(name);
        if name == StageName::LeaseRequested {
            inputs.record.ambiguity = Some(Box::new(ambiguity(CommandKind::CreateLease, T0)));
        }
        hashes.entry(hash(&inputs)).or_default().push(name);
    }
    let mut same: Vec<_> = hashes.into_values().filter(|names| names.len() > 1).collect();
    assert_eq!(same.pop(), Some(vec![StageName::HandedOff, StageName::Dormant]));
    assert!(same.is_empty(), "{same:?}");
}

#[test]
fn times_and_sequences_do_not_affect_the_hash() {
    let changes: [Change; 4] = [
        ("the moment", |i| i.now = at(1_000_000)),
        ("since", |i| i.record.since = at(5)),
        ("backoff", |i| i.record.backoff.failures = 2),
        ("stable or not yet", |i| i.record.stage = stage(StageName::HandedOff)),
    ];
    for (what, change) in changes {
        let mut other = inputs();
        change(&mut other);
        assert_eq!(hash(&other), hash(&inputs()), "{what}");
    }
}

proptest! {
    #![proptest_config(proptest::test_runner::Config {
        cases: 48, failure_persistence: None, ..Default::default()
    })]

    #[test]
    fn plan_is_reproducible_from_the_journal_after_any_trace(
        trace in prop::collection::vec(input(), 0..50),
    ) {
        let mut world = begin();
        for input in &trace {
            apply(&mut world, input);
        }
        let mut inputs = inputs();
        inputs.base = world.shape.clone();
        inputs.target = world.shape.clone();
        inputs.now = world.seen;
        let plan = planned(&inputs, &world.state);
        prop_assert_eq!(&planned(&inputs, &world.state), &plan);
        let orphans = world.state.groups().any(|(_, group)| group.orphans().next().is_some());
        if !orphans {
            let restored = journaled(&world.state, world.seen);
            prop_assert_eq!(planned(&inputs, &restored).hash, plan.hash);
        }
    }
}

#[test]
fn group_hold_and_orphans_affect_the_hash() {
    let record = || inputs().record;
    let text = Redacted::new("nine of ten are said to be gone");
    let hold = Hold { code: HoldCode::Implausible, text, since: T0 };
    let braked = ClusterState::restore([record()], [(group("web"), hold)], T0);
    let mut strayed = state([record()]);
    let stray = OwnedLease {
        attempt: Uuid::from_bytes([9; 16]),
        ..owned("web-0", record().attempt, "l-9")
    };
    let kept = owned("web-0", record().attempt, "l-1");
    let (listing, asked_at) = (Listing::Complete(vec![kept, stray]), at(600_000));
    let fact = Fact::Listed { provider: provider(), listing, asked_at, grace: GRACE, fence: FENCE };
    let _listed = strayed.fold(fact, asked_at);
    let lines = |state: &ClusterState| observation_text(state).lines().skip(1).collect::<String>();
    assert_eq!(lines(&state([record()])), "");
    let expected = r#"{"group":"web","hold":"observation.implausible","orphans":[]}"#;
    assert_eq!(lines(&braked), expected);
    assert_eq!(lines(&strayed), r#"{"group":"web","hold":null,"orphans":["l-9"]}"#);
}

/// The hash that a driver gives the plan from `base` to `target`.
fn covered_hash(base: &ClusterShape, target: &ClusterShape, observed: &ClusterState) -> PlanHash {
    let all = inputs();
    let input = PlanInput {
        base,
        target,
        capabilities: &all.capabilities,
        fence: all.fence,
        serial: all.serial,
        parallelism: all.parallelism,
    };
    let mut plan = project(observed, &input, Scope::All, T0).expect("a plan that settles");
    Coverage::of(&plan, observed, &input, OtherEffects::default())
        .bind(&mut plan, observed, target);
    plan.hash
}

/// `api` starts after `db`. `mailer` has nothing to do with either.
fn three_groups() -> ClusterShape {
    let plain = shape(&[("api", 2), ("db", 1), ("mailer", 1)]);
    let mut api = RunNodeGroupSpec::clone(plain.group(&group("api")).expect("declared"));
    Arc::make_mut(&mut api.policy).after = [(group("db"), GateCondition::Ready)].into();
    plain.with_group(api).expect("a valid shape")
}

/// The nodes of [`three_groups`], all ready until `change` is applied to `changed`.
fn nodes(live: &ClusterShape, changed: &str, change: fn(&mut NodeRecord)) -> ClusterState {
    state(["api-0", "api-1", "db-0", "mailer-0"].map(|name| {
        let mut record = in_stage(live, name, stage(StageName::Dormant));
        if name == changed {
            change(&mut record);
        }
        record
    }))
}

fn with_api(live: &ClusterShape, count: u32) -> ClusterShape {
    live.with_counts(&[(group("api"), count)].into()).expect("a valid shape")
}

#[test]
fn only_nodes_that_a_plan_stops_or_relies_on_change_its_hash() {
    let live = three_groups();
    let fails: fn(&mut NodeRecord) = |record| record.stage = stage(StageName::Failed);
    let restarts: fn(&mut NodeRecord) = |record| record.next_session = SessionId::new(7);
    for count in [1, 3] {
        let hash = |changed, change| {
            covered_hash(&live, &with_api(&live, count), &nodes(&live, changed, change))
        };
        for change in [fails, restarts] {
            let reviewed = hash("", change);
            assert_eq!(hash("mailer-0", change), reviewed);
            for slot in ["api-0", "api-1", "db-0"] {
                assert_ne!(hash(slot, change), reviewed, "{slot} with a count of {count}");
            }
        }
    }
}

#[test]
fn a_plan_of_repairs_covers_the_groups_that_it_repairs() {
    let live = three_groups();
    let fails: fn(&mut NodeRecord) = |record| record.stage = stage(StageName::Failed);
    let hash = |changed| covered_hash(&live, &live, &nodes(&live, changed, fails));
    assert_ne!(hash("mailer-0"), hash(""));
}

#[test]
fn autoscale_in_another_group_keeps_the_hash() {
    let mut settings = GroupSettings::default();
    let down_after = Millis::from_secs(20);
    settings.autoscale = Some(Autoscale { min: 0, max: 5, target: 1, command: None, down_after });
    let live = three_groups().with_settings(&group("mailer"), settings);
    let observed = nodes(&live, "", |_| {});

    let edits: [fn(&ClusterShape) -> ClusterShape; 3] = [
        |live| with_api(live, 3),
        |live| live.restarted_rolling(&[group("api")]),
        ClusterShape::clone,
    ];
    for edit in edits {
        let reviewed = covered_hash(&live, &edit(&live), &observed);
        for count in [0, 3] {
            let scaled = live.next_aside().with_count(&group("mailer"), count);
            assert_eq!(covered_hash(&scaled, &edit(&scaled), &observed), reviewed, "{count}");
        }
    }
}
