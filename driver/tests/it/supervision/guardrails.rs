//! The driver itself enforces guardrails, so they apply to every front end.

use std::collections::{BTreeMap, BTreeSet};

use driver::{
    Consent, Requester, StartMode,
    view::{Edit, RefusalKind},
};
use reconciler_core::desired::{Demand, GuardedAction, Guardrail};

use crate::support::test_env::{Run, TestEnv, counts, source};

fn guardrail(group: &str) -> Guardrail {
    Guardrail {
        group: Some(group.parse().unwrap()),
        deny: BTreeSet::new(),
        confirm: None,
        max_destroy: None,
        reason: "it holds the accounts".to_owned(),
    }
}

/// Starts a driver with two groups and these guardrails.
fn guarded(guardrails: &[Guardrail]) -> (TestEnv, Run) {
    let env = TestEnv::new(8);
    let run = env.drive(StartMode::Driving);
    let Edit::File { shape, digest } = env.declare(&[("db", 2), ("web", 3)]) else {
        panic!("a declaration is a file");
    };
    run.edit(&Edit::File { shape: Box::new(shape.guarded(guardrails.to_vec())), digest });
    run.converged();
    (env, run)
}

#[test]
fn denied_actions_are_refused() {
    let deny = Guardrail { deny: BTreeSet::from([GuardedAction::Destroy]), ..guardrail("db") };
    let few = Guardrail { max_destroy: Some(1), ..guardrail("web") };
    let (env, run) = guarded(&[deny, few]);
    for (edit, word) in [
        (counts(&[("db", 1)]), "denies `destroy`"),
        (counts(&[("web", 1)]), "sets max_destroy = 1,"),
        (Edit::Down, "denies `destroy`"),
        (Edit::Remove { groups: vec!["db".parse().unwrap()] }, "denies `destroy`"),
    ] {
        let refusal = run.plan(&edit).unwrap_err();
        assert_eq!(refusal.kind, RefusalKind::Forbidden);
        assert!(refusal.message.contains(word), "{refusal:?}");
        assert!(refusal.message.ends_with("it holds the accounts"), "its reason, verbatim");
        assert!(refusal.hint.is_some());
    }
    // Other edits are allowed, and a live edit keeps the guardrails.
    run.edit(&counts(&[("web", 2)]));
    run.converged();
    assert!(run.plan(&counts(&[("db", 0)])).is_err());
    run.stop();
    // Guardrails are journaled with the shape, so they survive a restart.
    let run = env.drive(StartMode::Driving);
    run.converged();
    assert!(run.plan(&Edit::Down).is_err());
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn required_name_must_be_typed_by_every_client() {
    let name = Guardrail { confirm: Some(Demand::Name), ..guardrail("db") };
    let (env, run) = guarded(&[name]);
    let edit = counts(&[("db", 1)]);
    let plan = run.plan(&edit).unwrap();
    let demand = plan.demand.clone().expect("the plan asks for a confirmation");
    assert_eq!((demand.confirm.as_str(), demand.name.as_str()), ("name", "db"));
    assert_eq!(demand.reasons, ["it holds the accounts"]);
    let client = run.client();
    for typed in [None, Some("yes"), Some("web"), Some("")] {
        let source = Requester { typed: typed.map(str::to_owned), ..source() };
        let refusal =
            run.block(run.handle.apply(edit.clone(), plan.hash, source.clone())).unwrap_err();
        assert_eq!(refusal.kind, RefusalKind::Forbidden, "{typed:?}");
        assert!(refusal.message.contains("it holds the accounts"), "{refusal:?}");
        assert!(refusal.hint.unwrap().contains("--typed db"));
        let consent = Consent::since(plan.hash, plan.base);
        assert!(run.block(client.accept(edit.clone(), consent, source.clone())).is_err());
        assert!(run.block(client.apply(edit.clone(), plan.hash, source)).is_err());
    }
    let typed = Requester { typed: Some("db".to_owned()), ..source() };
    run.block(client.apply(edit, plan.hash, typed)).unwrap();
    run.converged();
    assert_eq!(run.view().want, 4);
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn guardrails_do_not_block_repairs() {
    let deny = Guardrail {
        deny: GuardedAction::ALL.into_iter().filter(|action| action.takes()).collect(),
        ..guardrail("web")
    };
    let (env, run) = guarded(&[deny]);
    let before: BTreeMap<_, _> =
        run.view().nodes.into_iter().map(|node| (node.slot.to_string(), node.attempt)).collect();
    env.world.exit("web-1", 1);
    run.until("the lost node is replaced", |view| {
        let node = view.nodes.iter().find(|node| node.slot.to_string() == "web-1");
        node.is_some_and(|node| node.attempt > before["web-1"] && node.ready)
    });
    run.stop();
    env.world.assert_invariants();
}
