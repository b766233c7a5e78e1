//! The names and values of the facts in an explanation. Each fact gets a different time, so that a
//! mix-up is noticed.

use reconciler_core::{
    desired::{ClusterShape, DesiredRunState, GateCondition, GroupKind},
    effect::{CommandKind, FailureClass, Listing, OwnedLease},
    fold::Fact,
    id::{StepId, Uuid},
    observed::{
        Ambiguity, ClusterState, DeadlinePause, DeleteReason, Deletion, Failing, Retry, Rollout,
        StageName,
    },
    reconcile::{Explanation, explain, held_back, reconcile},
    redact::Redacted,
    time::Millis,
};

use crate::{
    rollout::budget::{beside, policy, web},
    support::{
        builders::{
            FENCE, Gated, T0, ambiguity, at, definite, dispatch, gated, group, in_stage, of, owned,
            powered, provider, reported, shape, slot, stage, state, with,
        },
        world::GRACE,
    },
};

fn explanation(state: &ClusterState, shape: &ClusterShape, name: &str) -> Explanation {
    let plan = reconcile(state, shape, at(1));
    let reason = plan.reasons.iter().find(|(s, _)| *s == slot(name)).map(|(_, reason)| reason);
    explain(&slot(name), reason, state, shape, at(1))
}

/// Formats the facts with these names.
fn facts(explained: &Explanation, names: &[&str]) -> Vec<String> {
    let of = |name: &&str| explained.facts.iter().find(|(known, _)| known == name);
    names.iter().filter_map(of).map(|(name, known)| format!("{name}: {known}")).collect()
}

fn ms(after: u64) -> String {
    format!("{} ms", at(after).as_millis())
}

#[test]
fn unknown_outcome_and_retry_list_their_facts() {
    let one = shape(&[("web", 1)]);
    let node = || in_stage(&one, "web-0", stage(StageName::EndpointKnown));
    let open = Ambiguity {
        step: StepId::new(7),
        since: at(2),
        looks: 3,
        ..ambiguity(CommandKind::StartBootstrap, at(400))
    };
    let explained =
        explanation(&state([with(node(), |r| r.ambiguity = Some(Box::new(open)))]), &one, "web-0");
    let names = ["effect", "step", "unknown since", "looks in vain", "next look"];
    let want = [
        "effect: StartBootstrap".to_owned(),
        "step: 7".to_owned(),
        // A record's times are never later than the time at which it was restored.
        format!("unknown since: {}", ms(0)),
        "looks in vain: 3".to_owned(),
        format!("next look: {}", ms(400)),
    ];
    assert_eq!(facts(&explained, &names), want);
    let retry = Retry { tries: 2, at: at(700), message: Redacted::new("no answer") };
    let explained =
        explanation(&state([with(node(), |r| r.retry = Some(Box::new(retry)))]), &one, "web-0");
    let want = [
        "tries: 2".to_owned(),
        "last error: no answer".to_owned(),
        format!("next try: {}", ms(700)),
    ];
    assert_eq!(facts(&explained, &["tries", "last error", "next try"]), want);
}

#[test]
fn update_lists_its_target_deadline_failure_and_candidate() {
    let target = web(2, 3, "v2", &policy(1, 0));
    let old = web(1, 3, "v1", &policy(1, 0));
    let node = |text: &str| in_stage(&old, text, stage(StageName::Dormant));
    let first = beside(node("web-0"), &target, 2, stage(StageName::BootstrapRunning));
    let revision = target.group(&group("web")).expect("the group").revision;
    let rollout = Rollout {
        target: revision,
        prior: None,
        reverts: false,
        since: T0,
        done: 0,
        patience: Millis::from_secs(60),
        deadline: Some(at(900)),
        paused: false,
        hooked: None,
        respite: DeadlinePause::default(),
        failing: Some(Failing { slot: slot("web-2"), why: Redacted::new("no such option") }),
    };
    let state = state([first, node("web-1"), node("web-2")]);
    let state = state.with_rollouts([(group("web"), rollout)], T0);
    let names = ["update to", "fails at", "failed at", "beside"];
    let mut want = vec![
        format!("update to: {}", revision.short()),
        format!("fails at: {}", ms(900)),
        "failed at: web-2: no such option".to_owned(),
    ];
    assert_eq!(facts(&explanation(&state, &target, "web-1"), &names), want);
    want.push("beside: bootstrap-running".to_owned());
    assert_eq!(facts(&explanation(&state, &target, "web-0"), &names), want);
}

#[test]
fn slot_is_desired_only_within_the_count() {
    let one = shape(&[("web", 1)]);
    let state = state(["web-0", "web-1"].map(|text| {
        let two = shape(&[("web", 2)]);
        in_stage(&two, text, stage(StageName::Dormant))
    }));
    for (text, wanted) in [("web-0", "wanted: yes"), ("web-1", "wanted: no")] {
        assert_eq!(facts(&explanation(&state, &one, text), &["wanted"]), [wanted]);
    }
}

#[test]
fn blockers_include_a_command_only_if_one_helps() {
    let blockers = |explained: &Explanation| {
        explained.blockers.iter().map(ToString::to_string).collect::<Vec<_>>()
    };
    let one = shape(&[("web", 1)]);
    let mut paused = state([in_stage(&one, "web-0", stage(StageName::New))]);
    let _sent = dispatch(&mut paused, "web-0", CommandKind::CreateLease, 1, at(0));
    let limited = FailureClass::RateLimited { retry_after: Millis::from_secs(30) };
    let _logged = reported(&mut paused, "web-0", 1, Err(definite(limited)), at(0));
    assert_eq!(blockers(&explanation(&paused, &one, "web-0")), ["the rate limit of provider fake"]);

    let groups: [Gated<'_>; 2] = [
        ("db", 1, GroupKind::Service, &[]),
        ("web", 1, GroupKind::Service, &[("db", GateCondition::Ready)]),
    ];
    let gate = gated(1, "v1", &groups).expect("a shape");
    let waits = state([in_stage(&gate, "web-0", stage(StageName::New))]);
    assert_eq!(blockers(&explanation(&waits, &gate, "web-0")), ["db (0 of 1 ready)"]);
    let off = powered(&gate, "db", |power: &DesiredRunState| power.switched(true));
    let led = ["db (0 of 1 ready, 1 stopped); levelhead start db"];
    assert_eq!(blockers(&explanation(&waits, &off, "web-0")), led);
}

#[test]
fn full_group_names_what_uses_its_room() {
    let two = shape(&[("web", 2)]);
    for going in [false, true] {
        let mut first = in_stage(&two, "web-0", stage(StageName::EndpointKnown));
        let deletion = Deletion { reason: DeleteReason::Failed, since: T0 };
        first.deletion = Some(deletion).filter(|_| going);
        let mut state = state([first, in_stage(&two, "web-1", stage(StageName::New))]);
        let own = owned("web-0", of(&state, "web-0").attempt, "l-1");
        let stray = owned("web-7", of(&state, "web-1").attempt, "stray");
        let stray = OwnedLease { attempt: Uuid::from_bytes([9; 16]), ..stray };
        let (listing, asked_at) = (Listing::Complete(vec![own, stray]), at(1));
        let fact =
            Fact::Listed { provider: provider(), listing, asked_at, grace: GRACE, fence: FENCE };
        let _logged = state.fold(fact, asked_at);
        let explained = explanation(&state, &two, "web-1");
        assert_eq!(explained.rung, "overshoot");
        let named: Vec<_> = explained.blockers.iter().map(ToString::to_string).collect();
        let mut want =
            vec!["the removal of orphan stray at provider fake; levelhead orphans list".to_owned()];
        want.extend(going.then(|| "1 terminating node(s) of the group".to_owned()));
        assert_eq!(named, want);
    }
}

#[test]
fn gate_blocks_a_group_only_until_its_nodes_run() {
    let groups: [Gated<'_>; 2] = [
        ("db", 1, GroupKind::Service, &[]),
        ("web", 2, GroupKind::Service, &[("db", GateCondition::Ready)]),
    ];
    let shape = gated(1, "v1", &groups).expect("a shape");
    let spec = shape.group(&group("web")).expect("the group");
    let node = |text: &str, name| in_stage(&shape, text, stage(name));
    for (second, held) in [(StageName::New, true), (StageName::Dormant, false)] {
        let state = state([node("web-0", StageName::Dormant), node("web-1", second)]);
        assert_eq!(!held_back(&state, &shape, spec).is_empty(), held, "{second:?}");
    }
    let free = shape.group(&group("db")).expect("the group");
    assert!(held_back(&state([]), &shape, free).is_empty());
}
