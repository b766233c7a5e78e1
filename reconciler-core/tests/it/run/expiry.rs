//! Groups are emptied when they reach their `ttl` or the run's `max_total`.

use reconciler_core::{
    cost::Ledger,
    desired::ClusterShape,
    fold::Fact,
    hold::{Hold, HoldCode},
    observed::ClusterState,
    reconcile::reconcile,
    redact::Redacted,
    run::{RunDecision, RunReconciler, RunRule},
    time::Millis,
};

use super::support::{explained, projected};
use crate::{
    cost::{HOUR, budgeted, dollars, ready, renting},
    support::builders::{FENCE, T0, at, group, shape, slot, state, with},
};

/// Two groups that cost a dollar an hour each, with a `ttl` in hours for `a`.
fn limited(ttl: Option<u64>, max_total: Option<&str>) -> (ClusterState, ClusterShape, Ledger) {
    let live = budgeted(&shape(&[("a", 1), ("b", 1)]), |budget| {
        budget.max_total = max_total.map(dollars);
        budget.ttl.extend(ttl.map(|hours| (group("a"), Millis::new(hours * HOUR))));
    });
    let state = renting(&[&live], [ready(&live, "a-0", "1"), ready(&live, "b-0", "1")]);
    let ledger = Ledger::default().updated(&state, &live, T0).expect("a ledger with prices");
    (state, live, ledger)
}

fn describe(decisions: &[RunDecision]) -> String {
    let mut words = Vec::new();
    for decision in decisions {
        let RunDecision::Expire(expiration) = decision else { panic!("{decision:?}") };
        for (name, expired) in &expiration.groups {
            assert_eq!(expiration.target.counts().get(name), Some(&0));
            words.push(format!("{name} by {}", expired.cause.as_str()));
        }
        words.extend(expiration.spent.map(|spent| format!("spent {spent}")));
    }
    words.join(", ")
}

#[test]
fn each_limit_expires_its_groups_when_it_is_reached() {
    let table = [
        (None, None, None, 100 * HOUR, ""),
        (Some(1), None, Some(HOUR), HOUR - 1, ""),
        (Some(1), None, Some(HOUR), HOUR, "a by ttl"),
        (None, Some("4"), Some(2 * HOUR), 2 * HOUR - 1, ""),
        (None, Some("4"), Some(2 * HOUR), 2 * HOUR, "a by max_total, b by max_total, spent $4.00"),
        (Some(1), Some("4"), Some(HOUR), 3 * HOUR, "a by ttl, b by max_total, spent $6.00"),
    ];
    for (ttl, max_total, due, now, expected) in table {
        let (state, live, ledger) = limited(ttl, max_total);
        let run = RunReconciler::new(&state, &live, &ledger, FENCE);
        assert_eq!(describe(&run.decide_by(RunRule::Expiry, at(now))), expected);
        assert_eq!(run.next_due(), due.map(at), "{ttl:?} {max_total:?}");
    }
}

#[test]
fn a_group_expires_once_and_its_refused_cleanup_is_retried() {
    let (running, live, ledger) = limited(Some(1), None);
    let decisions =
        RunReconciler::new(&running, &live, &ledger, FENCE).decide_by(RunRule::Expiry, at(HOUR));
    let [RunDecision::Expire(expiration)] = &decisions[..] else { panic!("{decisions:?}") };
    let expired = &expiration.target;
    assert_eq!(reconcile(&running, expired, at(HOUR)).to_destroy, [slot("a-0")]);
    let fact = "expiry: its group reached ttl, and has no nodes until `levelhead budget clear`";
    assert_eq!(explained(&running, expired, "a-0"), [fact]);
    assert_eq!(explained(&running, expired, "b-0"), [""; 0]);

    let hold = Hold { code: HoldCode::CleanupRefused, text: Redacted::default(), since: T0 };
    let mut refused = state([with(ready(&live, "a-0", "1"), |node| node.hold = Some(hold.into()))]);
    for (slot, transition) in reconcile(&refused, expired, T0).take_transitions() {
        let _applied = refused.fold(Fact::Decided { slot, transition }, T0);
    }
    let ledger = ledger.updated(&refused, expired, T0).expect("a ledger without the ttl");
    let run = RunReconciler::new(&refused, expired, &ledger, FENCE);
    assert_eq!(run.next_due(), Some(at(30_000)));
    assert_eq!(run.decide_by(RunRule::Expiry, at(29_999)), []);
    let retry = RunDecision::RetryCleanup(slot("a-0"));
    assert_eq!(run.decide_by(RunRule::Expiry, at(30_000)), std::slice::from_ref(&retry));
    let takes_step = |state: &ClusterState| {
        reconcile(state, expired, at(30_000)).per_node.iter().any(|(of, _)| *of == slot("a-0"))
    };
    assert!(!takes_step(&refused));
    refused.fold_run(&retry, at(30_000));
    assert!(takes_step(&refused));
    assert_eq!(RunReconciler::new(&refused, expired, &ledger, FENCE).next_due(), None);
}

#[test]
fn a_plan_shows_the_expiry_that_its_target_causes_and_keeps_its_hash() {
    let (state, live, ledger) = limited(Some(5), None);
    let (_, shorter, _) = limited(Some(1), None);
    let plan = |target, now| projected(&state, &live, target, &ledger, at(now));
    assert_eq!(describe(&plan(&live, 2 * HOUR).decisions), "");
    assert_eq!(describe(&plan(&shorter, 2 * HOUR).decisions), "a by ttl");
    assert_eq!(describe(&plan(&shorter, HOUR - 1).decisions), "");
    assert_eq!(plan(&shorter, HOUR - 1).plan.hash, plan(&shorter, 2 * HOUR).plan.hash);
}
