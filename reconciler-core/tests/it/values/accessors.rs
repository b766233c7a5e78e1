//! Display texts and accessors that other crates use but no decision depends on.

use std::collections::BTreeMap;

use reconciler_core::{
    desired::{Amount, DesiredRunState, GroupKind, Hook, HookPoint, Hooks, Policy, Probes},
    durable::Durable,
    effect::{CommandKind, ExitStatus, Listing, Site, WorkloadState},
    fixture::{parse, print},
    fold::{EventKind, Fact, Verdict},
    hold::HoldCode,
    id::{AttemptOrdinal, Fence, Generation, OperationId, StepId, Uuid},
    observed::{About, NodeStage, Prior, ProviderMetadata, StageName},
    plan::{Impact, Scope},
    reconcile::{RolloutChange, reconcile},
    redact::{Redacted, shows},
    time::Millis,
};

use crate::{
    plan::steps::plan_of,
    rollout::budget::{policy, web},
    support::builders::{
        FENCE, Gated, RUN, T0, at, catalogue, gated, group, in_stage, lease, node_spec, of, owned,
        provider, shape, stage, state,
    },
};

#[test]
fn every_event_has_a_message_and_only_failures_are_errors() {
    use EventKind as Kind;

    let text = || Redacted::new("it broke");
    let (create, point) = (CommandKind::CreateLease.into(), HookPoint::PreStop);
    let failure = Kind::Failure { command: Some(create), message: text() };
    let beside = |note| Kind::Beside(AttemptOrdinal::new(2), Box::new(note));
    let lease = "l-9".to_owned();
    let (from, to) = (AttemptOrdinal::new(1), AttemptOrdinal::new(2));
    let rows: [(EventKind, &str, bool); 19] = [
        (Kind::Stage { from: None, to: StageName::New }, "created in stage new", false),
        (Kind::Stage { from: Some(StageName::New), to: StageName::Failed }, "new -> failed", false),
        (failure.clone(), "creating the node failed: it broke", true),
        (Kind::Failure { command: None, message: text() }, "failed: it broke", true),
        (
            Kind::Ambiguous(create),
            "the outcome of creating the node is unknown; inspecting the node",
            false,
        ),
        (Kind::Adopted(create), "an inspection confirmed that creating the node succeeded", false),
        (Kind::Hook { point, completed: true }, "the pre-stop hook completed", false),
        (Kind::Hook { point, completed: false }, "continuing without the pre-stop hook", false),
        (
            Kind::Held(HoldCode::Refused, text()),
            &format!("on hold ({}): it broke", HoldCode::Refused.as_str()),
            false,
        ),
        (
            Kind::Released(HoldCode::Refused),
            &format!("no longer on hold ({})", HoldCode::Refused.as_str()),
            false,
        ),
        (
            Kind::Orphan(provider(), lease),
            "fake lease l-9 is an orphan that no node record tracks; leaving it alone",
            false,
        ),
        (
            Kind::OrphanGone(provider(), "l-9".to_owned()),
            "fake lease l-9 is no longer an orphan",
            false,
        ),
        (Kind::Blind(provider(), text()), "provider fake could not be listed: it broke", false),
        (Kind::Paused(provider()), "provider fake is rate limiting; requests are paused", false),
        (Kind::Completed, "completed", false),
        (Kind::Reaped, "removed", false),
        (Kind::Promoted { from, to }, "attempt 2 replaced attempt 1", false),
        (beside(Kind::Reaped), "attempt 2: removed", false),
        (beside(failure), "attempt 2: creating the node failed: it broke", true),
    ];
    for (note, line, fails) in rows {
        assert_eq!((note.to_string().as_str(), note.is_failure()), (line, fails));
    }
}

#[test]
fn durability_proof_names_its_intent() {
    let (operation, step) = (OperationId::new(4), StepId::new(5));
    let proof = Durable::seal("intent", operation, step, Fence::new(6));
    assert_eq!((proof.operation(), proof.step(), proof.fence()), (operation, step, Fence::new(6)));
    assert_eq!((*proof.get(), proof.redeem()), ("intent", "intent"));
}

#[test]
fn ids_and_provider_metadata_expose_their_contents() {
    assert_eq!(format!("{RUN:?}"), RUN.to_string());
    let handle = ProviderMetadata::new(BTreeMap::from([("pid".to_owned(), "17".to_owned())]));
    assert_eq!((handle.get("pid"), handle.get("port")), (Some("17"), None));
}

#[test]
fn shape_reports_desired_and_stopped_counts() {
    let groups: [Gated<'_>; 2] =
        [("db", 2, GroupKind::Service, &[]), ("web", 3, GroupKind::Service, &[])];
    let shape = gated(7, "v1", &groups).expect("a shape");
    let power = DesiredRunState::default().switched_slot(1, true, 3);
    let shape = shape.with_power([(group("web"), power)].into());
    assert_eq!(shape.counts(), [(group("db"), 2), (group("web"), 3)].into());
    assert_eq!(shape.offs(), [(group("db"), 0), (group("web"), 1)].into());
    let empty = shape.emptied();
    assert_eq!((empty.generation, empty.counts().values().sum()), (Generation::new(9), 0_u32));
}

#[test]
fn group_restart_supersedes_slot_restarts() {
    assert!(
        DesiredRunState::switched_off().is_all_off() && !DesiredRunState::switched_off().is_plain()
    );
    let slots = DesiredRunState::default().restarted_slot(1).restarted_slot(1);
    let all = slots.restarted();
    assert_eq!((all.round(0), all.round(1), all.round(9)), (3, 3, 3));
    assert_eq!(all.slot_rounds().count(), 0, "no slot is ahead of its group");
}

#[test]
fn zero_amount_is_recognized_in_any_unit() {
    assert!(Amount::Nodes(0).is_zero() && Amount::Percent(0).is_zero());
    assert!(!Amount::Nodes(1).is_zero() && !Amount::Percent(1).is_zero());
}

#[test]
fn hooks_are_nonempty_with_any_hook_and_listed_in_session_order() {
    let hook = || Some(Hook { argv: vec!["true".to_owned()], timeout: Millis::from_secs(1) });
    let none = Hooks::default();
    assert!(none.is_empty() && none.declared().count() == 0);
    let each = [
        (HookPoint::PreStart, Hooks { pre_start: hook(), ..Hooks::default() }),
        (HookPoint::PostStart, Hooks { post_start: hook(), ..Hooks::default() }),
        (HookPoint::PreStop, Hooks { pre_stop: hook(), ..Hooks::default() }),
        (HookPoint::PostStop, Hooks { post_stop: hook(), ..Hooks::default() }),
    ];
    for (point, hooks) in each {
        assert!(!hooks.is_empty());
        assert_eq!(hooks.declared().map(|(point, _)| point).collect::<Vec<_>>(), [point]);
    }
}

/// Invisible characters are removed too.
#[test]
fn every_conversion_to_redacted_text_redacts() {
    assert_eq!(Redacted::from("plain words").as_str(), "plain words");
    assert_eq!(Redacted::from("password=x7").as_str(), Redacted::new("password=x7").as_str());
    assert!(shows('a') && shows('-'));
    assert!(!shows(' ') && !shows('\n') && !shows('\u{1b}') && !shows('\u{202e}'));
}

#[test]
fn impact_summarizes_availability_and_mode() {
    for (update, word) in [(policy(0, 1), "requested-rolling"), (recreate(), "requested-recreate")]
    {
        let base = web(1, 3, "v1", &update);
        let ready = |n: u32| in_stage(&base, &format!("web-{n}"), stage(StageName::Dormant));
        let observed = state((0..3).map(ready));
        let plan = plan_of(&observed, &web(2, 3, "v2", &update), Scope::All, T0);
        let [impact] = plan.impacts.as_slice() else { panic!("one group is updated") };
        assert_eq!((impact.reason(), Impact::mode_of(word)), (word, Some(impact.mode)));
        let line = impact.summary();
        let want = format!("at least {} of 3 available", impact.minimum_available);
        assert!(line.starts_with("replaces 3 ") && line.contains(&want), "{line}");
    }
    assert_eq!(Impact::mode_of("requested"), None);
}

fn recreate() -> reconciler_core::desired::Policy {
    crate::rollout::budget::with(|update| {
        update.mode = reconciler_core::desired::UpdateMode::Recreate;
    })
}

#[test]
fn orphan_round_trips() {
    let shape = shape(&[("web", 1)]);
    let statuses = [ExitStatus::Code(3), ExitStatus::Signal(9), ExitStatus::Unknown];
    for (n, status) in (1_u8..).zip(statuses) {
        let mut state = state([in_stage(&shape, "web-0", NodeStage::New)]);
        let mut stray = owned("web-0", of(&state, "web-0").attempt, "l-9");
        stray.attempt = Uuid::from_bytes([n; 16]);
        stray.workload = WorkloadState::Exited { status, tail: Redacted::new("bye") };
        let place = Redacted::new("process 17, directory /a b");
        stray.site = Site { place, spent: n > 1, unproven: false };
        let listing = Listing::Complete(vec![stray]);
        let (provider, grace, now) = (provider(), Millis::from_secs(60), at(600_000));
        let _listed =
            state.fold(Fact::Listed { provider, listing, asked_at: now, grace, fence: FENCE }, now);
        let text = print(&state, &catalogue(), RUN);
        let read = parse(&text, &catalogue()).unwrap_or_else(|error| panic!("{error}\n{text}"));
        let orphans = |state: &reconciler_core::observed::ClusterState| {
            let group = state.group(&group("web")).expect("the group");
            group.orphans().map(|(name, owned)| (name.clone(), owned.clone())).collect::<Vec<_>>()
        };
        assert_eq!(orphans(&read).len(), 1, "{text}");
        assert_eq!(orphans(&read), orphans(&state));
    }
}

#[test]
fn catalogue_lists_its_kinds() {
    let names: Vec<String> = catalogue().kinds().map(|(name, _)| name.to_owned()).collect();
    assert_eq!(names, ["v1", "v2"]);
}

#[test]
fn change_stays_dirty_until_taken() {
    let shape = shape(&[("web", 1)]);
    let mut state = state([]);
    assert!(!state.has_dirty());
    for (slot, transition) in reconcile(&state, &shape, T0).take_transitions() {
        let _begun = state.fold(Fact::Decided { slot, transition }, T0);
    }
    assert!(state.has_dirty() && state.take_dirty().len() == 1 && !state.has_dirty());
}

#[test]
fn stage_exposes_its_endpoint() {
    for name in [StageName::EndpointKnown, StageName::HandedOff, StageName::Dormant] {
        assert!(stage(name).endpoint().is_some(), "{name:?}");
    }
    let created = NodeStage::LeaseCreated { lease: lease("l-1"), endpoint: None, probe_at: None };
    assert!(created.endpoint().is_none() && stage(StageName::New).endpoint().is_none());
}

/// A revert is only logged, because it is stored as a new shape.
#[test]
fn each_update_change_is_journaled_and_logged() {
    let of = |image: &str| {
        let shape = web(1, 1, image, &Policy::default());
        shape.group(&group("web")).expect("a group").revision
    };
    let (from, to) = (of("v1").short(), of("v2").short());
    let prior = || {
        Box::new(Prior {
            revision: of("v1"),
            spec: node_spec("v1").into(),
            probes: Probes::default(),
            hooks: Hooks::default(),
        })
    };
    let begin = |prior, reverts| {
        let (target, patience) = (of("v2"), Millis::from_secs(60));
        RolloutChange::Begin { target, prior, reverts, patience }
    };
    let change = |change| Fact::Rollout { group: group("web"), change };
    let paused = |paused| Fact::Paused(group("web"), paused);
    let revert = RolloutChange::Revert { to: prior(), text: Redacted::new("goes back") };
    let rows = [
        (change(begin(None, false)), format!("updating to {to}")),
        (change(begin(Some(prior()), false)), format!("updating from {from} to {to}")),
        (change(begin(Some(prior()), true)), format!("rolling back to {to}")),
        (paused(true), "the update is paused".to_owned()),
        (paused(false), "the update is resumed".to_owned()),
        (change(revert), format!("goes back; rolling back to {from}")),
        (change(RolloutChange::End), format!("the update to {to} has finished")),
    ];
    let mut state = state([]);
    for (fact, want) in rows {
        let news = state.fold(fact, T0) == Verdict::Applied;
        let changed: Vec<_> = state.take_dirty_rollouts().into_iter().collect();
        assert_eq!(changed, if news { vec![group("web")] } else { Vec::new() }, "{want}");
        let notes = state.take_notes().into_iter();
        let logged: Vec<_> = notes.map(|note| (note.about, note.what.to_string())).collect();
        assert_eq!(logged, [(About::Group(group("web")), want)]);
    }
}

#[test]
fn state_is_empty_without_records() {
    let none = state([]);
    let one = state([in_stage(&shape(&[("web", 1)]), "web-0", NodeStage::New)]);
    assert_eq!((none.len(), none.is_empty(), one.len(), one.is_empty()), (0, true, 1, false));
}
