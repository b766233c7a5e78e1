//! Guardrails forbid plans or require a confirmation. A plan cannot weaken a guardrail that it
//! violates.

use std::collections::{BTreeMap, BTreeSet};

use reconciler_core::{
    desired::{ClusterShape, Demand, GuardedAction, Guardrail},
    id::PlanSerial,
    observed::{ClusterState, StageName},
    plan::{Demanded, LifecyclePlan, PlanInput, Scope, judge, project},
};

use crate::support::builders::{FENCE, T0, in_stage, shape, stage, state};

fn guardrail(group: Option<&str>) -> Guardrail {
    Guardrail {
        group: group.map(|name| name.parse().expect("a name")),
        deny: BTreeSet::new(),
        confirm: None,
        max_destroy: None,
        reason: "because I say so".to_owned(),
    }
}

/// One ready `db` node and three ready `web` nodes.
fn run() -> (ClusterShape, ClusterState) {
    let shape = shape(&[("db", 1), ("web", 3)]);
    let records = ["db-0", "web-0", "web-1", "web-2"];
    let state = state(records.map(|text| in_stage(&shape, text, stage(StageName::Dormant))));
    (shape, state)
}

fn plan(observed: &ClusterState, base: &ClusterShape, target: &ClusterShape) -> LifecyclePlan {
    let capabilities = BTreeMap::new();
    let serial = PlanSerial::new(1);
    let (fence, parallelism) = (FENCE, 16);
    let input = PlanInput { base, target, capabilities: &capabilities, fence, serial, parallelism };
    project(observed, &input, Scope::All, T0).expect("a plan that settles")
}

/// Checks a plan that scales to `counts` against the guardrails.
fn check_guardrails(
    guardrails: Vec<Guardrail>,
    counts: &[(&str, u32)],
) -> Result<Option<Demanded>, String> {
    let (base, observed) = run();
    let base = base.guarded(guardrails);
    let counts = counts.iter().map(|(name, n)| (name.parse().expect("a name"), *n)).collect();
    let target = base.with_counts(&counts).expect("a shape");
    let plan = plan(&observed, &base, &target);
    judge(&plan, &base, &target).map_err(|breach| breach.to_string())
}

#[test]
fn denied_action_is_refused_with_its_reason() {
    let deny =
        Guardrail { deny: BTreeSet::from([GuardedAction::Destroy]), ..guardrail(Some("db")) };
    let message = check_guardrails(vec![deny.clone()], &[("db", 0)]).unwrap_err();
    assert_eq!(
        message,
        "a guardrail of group `db` denies `destroy`, but this plan would destroy db-0: \
         because I say so"
    );
    // Other groups and other actions are allowed.
    assert_eq!(check_guardrails(vec![deny.clone()], &[("web", 0)]), Ok(None));
    assert_eq!(check_guardrails(vec![deny], &[("db", 4)]), Ok(None));
    let all = Guardrail { deny: BTreeSet::from([GuardedAction::Create]), ..guardrail(None) };
    assert!(check_guardrails(vec![all], &[("web", 4)]).unwrap_err().contains("of the run"));
}

#[test]
fn max_destroy_limits_a_plan() {
    let few = Guardrail { max_destroy: Some(1), ..guardrail(Some("web")) };
    assert_eq!(check_guardrails(vec![few.clone()], &[("web", 2)]), Ok(None));
    let message = check_guardrails(vec![few.clone()], &[("web", 1)]).unwrap_err();
    assert!(message.contains("sets max_destroy = 1, but this plan destroys 2"), "{message}");
    assert_eq!(
        check_guardrails(vec![few], &[("db", 0)]),
        Ok(None),
        "another group's nodes do not count"
    );
    let none = Guardrail { max_destroy: Some(0), ..guardrail(None) };
    assert!(check_guardrails(vec![none], &[("db", 0)]).is_err());
}

fn is_met(demanded: &Demanded, typed: Option<&str>) -> bool {
    demanded.demand.is_met(&demanded.name, typed)
}

#[test]
fn strictest_confirmation_is_required() {
    let yes =
        Guardrail { confirm: Some(Demand::Yes), reason: "look".to_owned(), ..guardrail(None) };
    let name = Guardrail { confirm: Some(Demand::Name), ..guardrail(Some("db")) };
    assert_eq!(
        check_guardrails(vec![yes.clone(), name.clone()], &[("web", 9)]),
        Ok(None),
        "the plan destroys nothing"
    );
    let one = check_guardrails(vec![yes.clone(), name.clone()], &[("web", 1)]).unwrap().unwrap();
    assert_eq!((one.demand, one.name.as_str()), (Demand::Yes, "demo"));
    assert!(is_met(&one, Some("yes")) && is_met(&one, Some("demo")));
    assert!(!is_met(&one, None) && !is_met(&one, Some("")) && !is_met(&one, Some("web")));
    let both =
        check_guardrails(vec![yes, name.clone()], &[("web", 1), ("db", 0)]).unwrap().unwrap();
    assert_eq!((both.demand, both.name.as_str()), (Demand::Name, "db"));
    assert_eq!(both.reasons.len(), 2, "every reason is shown");
    assert!(is_met(&both, Some("db")) && !is_met(&both, Some("yes")));
    // If two groups each require their name, the run's name confirms both.
    let web = Guardrail { confirm: Some(Demand::Name), ..guardrail(Some("web")) };
    let several = check_guardrails(vec![name, web], &[("web", 1), ("db", 0)]).unwrap().unwrap();
    assert_eq!(several.name, "demo");
}

#[test]
fn plan_cannot_remove_a_guardrail_that_it_violates() {
    let (base, observed) = run();
    let deny = Guardrail { deny: BTreeSet::from([GuardedAction::Destroy]), ..guardrail(None) };
    let guarded = base.clone().guarded(vec![deny.clone()]);
    let fewer = |shape: &ClusterShape| {
        shape.with_counts(&BTreeMap::from([("db".parse().expect("a name"), 0)])).expect("a shape")
    };
    let lowered = fewer(&guarded).guarded(Vec::new());
    assert!(judge(&plan(&observed, &guarded, &lowered), &guarded, &lowered).is_err());
    // A plan that adds the guardrail is checked against it too.
    let raised = fewer(&base).guarded(vec![deny]);
    assert!(judge(&plan(&observed, &base, &raised), &base, &raised).is_err());
    // Removing only the guardrail is an ordinary change.
    let freed = guarded.at_generation(guarded.generation.next()).guarded(Vec::new());
    assert_eq!(judge(&plan(&observed, &guarded, &freed), &guarded, &freed), Ok(None));
    assert!(!guarded.same_content(&freed), "the guardrails are part of the content");
}

#[test]
fn shape_edits_keep_guardrails() {
    let (base, _) = run();
    let base = base.guarded(vec![guardrail(None)]);
    let db = base.group(&"db".parse().expect("a name")).expect("a group");
    let edited = [
        base.with_counts(&BTreeMap::new()).expect("a shape"),
        base.with_group((**db).clone()).expect("a shape"),
        base.without(&BTreeSet::from([db.group.clone()])).expect("a shape"),
        base.with_power(BTreeMap::new()),
        base.with_specs([]),
        base.emptied(),
        base.redigested(),
    ];
    for shape in edited {
        assert_eq!(shape.guardrails(), base.guardrails());
    }
}
