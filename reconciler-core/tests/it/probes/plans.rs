//! Probes in plans, schedules, explanations and stored state.

use std::sync::Arc;

use reconciler_core::{
    desired::{Policy, ProbeKind},
    effect::CommandKind,
    fixture::{Catalogue, parse, print},
    fold::Verdict,
    observed::{ClusterState, DeleteReason, Deletion, NodeRecord, ProbeAnswer, StageName},
    plan::Scope,
    reconcile::{Explanation, Known, Rule, explain, reconcile},
    time::Millis,
};

use super::results::{answer, answered, failed, probed, ready, unknown, web};
use crate::{
    plan::steps::plan_of,
    support::builders::{RUN, T0, at, in_stage, of, pending, slot, stage, state},
};

#[test]
fn plan_assumes_that_probes_pass() {
    let shape = web(3, &probed(&ProbeKind::ALL));
    let plan = plan_of(&state([]), &shape, Scope::All, T0);
    assert!(plan.blocked.is_empty(), "{:?}", plan.blocked);
    assert_eq!(plan.steps.len(), 3 * 4);
}

/// Liveness and readiness probes start after the startup probe has passed.
#[test]
fn probe_starts_after_its_initial_delay() {
    let mut policy = probed(&ProbeKind::ALL);
    for probe in [&mut policy.probes.startup, &mut policy.probes.readiness] {
        Arc::make_mut(probe.as_mut().expect("a probe")).initial_delay = Millis::from_secs(7);
    }
    let shape = web(1, &policy);
    let mut state = state([in_stage(&shape, "web-0", stage(StageName::BootstrapRunning))]);
    let asked = |state: &ClusterState| {
        let record = of(state, "web-0");
        record.probes().map(|(kind, _, first)| (kind, first)).collect::<Vec<_>>()
    };
    assert_eq!(asked(&state), [(ProbeKind::Startup, at(7_000))]);
    for _ in 0..2 {
        let _counted =
            answer(&mut state, "web-0", ProbeKind::Startup, ProbeAnswer::Passed, at(9_000));
    }
    assert_eq!(
        asked(&state),
        [(ProbeKind::Liveness, at(9_000)), (ProbeKind::Readiness, at(16_000))]
    );
}

#[test]
fn probe_status_round_trips() {
    let shape = web(1, &probed(&ProbeKind::ALL));
    let mut state = state([ready(&shape, "web-0")]);
    for _ in 0..2 {
        let _counted = answer(&mut state, "web-0", ProbeKind::Startup, ProbeAnswer::Passed, at(3));
    }
    for given in [failed(), failed(), unknown()] {
        let _counted = answer(&mut state, "web-0", ProbeKind::Liveness, given, at(4));
    }
    let catalogue = Catalogue::of(&state, []);
    let text = print(&state, &catalogue, RUN);
    let trouble =
        "liveness.failures=2 liveness.said=\"connection refused\" liveness.trouble=\"no room\"";
    assert!(text.contains(trouble), "{text}");
    let read = parse(&text, &catalogue).unwrap_or_else(|error| panic!("{error}\n{text}"));
    assert_eq!(of(&read, "web-0").health, of(&state, "web-0").health);
    let kept = serde_json::to_string(&*of(&state, "web-0")).expect("it serializes");
    let back: NodeRecord = serde_json::from_str(&kept).expect("it deserializes");
    assert_eq!(back.health, of(&state, "web-0").health);
}

#[test]
fn unready_node_has_no_ready_time_or_stable_deadline() {
    let policy = probed(&[ProbeKind::Readiness]);
    let mut policy = Policy { stable: Millis::from_secs(10), ..policy };
    policy.update.observation = Millis::from_secs(10);
    let shape = web(1, &policy);
    let mut state = state([in_stage(&shape, "web-0", stage(StageName::HandedOff))]);
    let explained = |state: &ClusterState, now| {
        let plan = reconcile(state, &shape, now);
        let reason = plan.reasons.first().map(|(_, reason)| reason);
        explain(&slot("web-0"), reason, state, &shape, now)
    };
    let at_once = at(1_000);
    let names =
        |explained: &Explanation| explained.facts.iter().map(|(name, _)| *name).collect::<Vec<_>>();
    for given in [None, Some(failed()), Some(failed()), Some(failed())] {
        let _counted =
            given.map(|given| answer(&mut state, "web-0", ProbeKind::Readiness, given, at_once));
        let explained = explained(&state, at_once);
        let names = names(&explained);
        assert!(!names.contains(&"ready since") && !names.contains(&"stable at"), "{explained}");
        assert_eq!((explained.due, state.next_due()), (None, None), "{explained}");
    }
    for _ in 0..2 {
        let _counted =
            answer(&mut state, "web-0", ProbeKind::Readiness, ProbeAnswer::Passed, at(2_000));
    }
    let explained = explained(&state, at(2_000));
    let known = |name| explained.facts.iter().find(|(of, _)| *of == name).map(|(_, known)| known);
    assert_eq!(known("ready since"), Some(&Known::At(at(2_000))), "{explained}");
    assert_eq!(known("stable at"), Some(&Known::At(at(12_000))), "{explained}");
    assert_eq!((explained.due, state.next_due()), (Some(at(12_000)), Some(at(12_000))));
}

/// The prober can therefore drop such answers.
#[test]
fn answer_is_known_exactly_when_folding_it_changes_nothing() {
    let shape = web(1, &probed(&[ProbeKind::Liveness]));
    let given = [ProbeAnswer::Passed, failed(), unknown()];
    let mut histories = vec![state([ready(&shape, "web-0")])];
    for _ in 0..5 {
        let mut next = Vec::new();
        for (before, given) in
            histories.iter().flat_map(|history| given.iter().map(move |g| (history, g)))
        {
            let record = of(before, "web-0");
            let status = record.probe_status(ProbeKind::Liveness);
            let known = status.is_some_and(|status| status.knows(given));
            let mut after = before.clone();
            let verdict = answer(&mut after, "web-0", ProbeKind::Liveness, given.clone(), T0);
            assert_eq!(verdict == Verdict::Unchanged, known, "{status:?} {given:?}");
            assert_eq!(of(&after, "web-0").health == record.health, known, "{status:?} {given:?}");
            next.push(after);
        }
        histories = next;
    }
}

#[test]
fn stopping_workload_is_not_probed() {
    let shape = web(1, &probed(&[ProbeKind::Liveness]));
    let cancel = || Some(pending(CommandKind::CancelBootstrap, 1, at(9)));
    let deletion = || Some(Deletion { reason: DeleteReason::Undesired, since: T0 });
    for (going, stopping) in [(false, false), (true, false), (false, true), (true, true)] {
        let mut record = ready(&shape, "web-0");
        (record.deletion, record.pending) =
            (deletion().filter(|_| going), cancel().filter(|_| stopping));
        assert_eq!(record.probes().count(), usize::from(!going && !stopping));
    }
}

#[test]
fn explanation_shows_probe_counts_message_and_time() {
    let shape = web(1, &probed(&[ProbeKind::Liveness]));
    let rows = [
        ("p", Some("unproven, 1 of 2 passes")),
        ("pp", Some("passing")),
        ("f", Some("unproven, 1 of 3 failures: connection refused")),
        ("ppf", Some("passing, 1 of 3 failures")),
        ("fff", Some("failing: connection refused")),
        ("fffp", Some("failing, 1 of 2 passes: connection refused")),
        ("?", Some("unproven; cannot run the probe: no room")),
        ("", None),
    ];
    for (answers, want) in rows {
        let state = answered(&shape, answers);
        let explained = explain(&slot("web-0"), None, &state, &shape, T0);
        let known =
            |name| explained.facts.iter().find(|(of, _)| *of == name).map(|(_, known)| known);
        let words = known("liveness probe").map(ToString::to_string);
        assert_eq!(words.as_deref(), want, "{answers}");
        let proven = want.is_some_and(|want| !want.starts_with("unproven"));
        assert_eq!(known("liveness since"), proven.then_some(&Known::At(T0)), "{answers}");
        assert_eq!(known("replaced for liveness"), None);
    }
    let mut record = ready(&shape, "web-0");
    record.revived = vec![T0];
    let explained = explain(&slot("web-0"), None, &state([record]), &shape, T0);
    let known = explained.facts.iter().find(|(of, _)| *of == "replaced for liveness");
    let budget = probed(&[]).probes.budget.restarts;
    assert_eq!(known.map(|(_, known)| known.to_string()), Some(format!("1 of {budget} times")));
    let over = Rule::GiveUp(ProbeKind::Liveness).to_string();
    assert_eq!(over, "terminating: its liveness probe failed");
}
