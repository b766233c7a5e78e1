//! An explanation names every fact that the deciding rule read, for every combination of a record's
//! fields.
//!
//! The expected facts are derived from the record, independently of the explanation.

use std::collections::BTreeSet;

use reconciler_core::{
    desired::{ClusterShape, DesiredRunState, GateCondition, GroupKind},
    effect::{ActionKind, CommandKind, FailureClass, Listing, OwnedLease},
    fold::Fact,
    hold::{Hold, HoldCode},
    id::Uuid,
    observed::{ClusterState, DeleteReason, NodeRecord, NodeStage, Retry, StageName},
    reconcile::{Explanation, Rule, explain, reconcile},
    redact::Redacted,
    time::{Millis, Timestamp},
};

use crate::{
    rules::table::rows,
    support::{
        builders::{
            FENCE, Gated, at, definite, dispatch, failure, gated, group, in_stage, of, owned,
            powered, provider, reported, shape, shape_with, slot, stage, state,
        },
        world::GRACE,
    },
};

/// Formats a time as an explanation does by default.
fn ms(at: Timestamp) -> String {
    format!("{} ms", at.as_millis())
}

/// The facts that the rule read from the record. Each must appear in the full explanation.
fn expected_facts(rule: &Rule, record: &NodeRecord) -> Vec<String> {
    let mut facts = vec![record.stage.name().as_str().to_owned(), ms(record.since)];
    facts.extend(record.deletion.map(|deletion| deletion.reason.as_str().to_owned()));
    let pending =
        record.pending.iter().flat_map(|p| [p.command.as_str().to_owned(), ms(p.deadline)]);
    let open = record.ambiguity.iter();
    let open = open.flat_map(|a| [a.command.as_str().to_owned(), ms(a.since), ms(a.look_at)]);
    match rule {
        Rule::Expire | Rule::EffectPending(_) => facts.extend(pending),
        Rule::Ambiguous(_) => facts.extend(open),
        Rule::Held(HoldCode::Unrecognised, why) => facts.push(why.to_string()),
        Rule::Held(..) => facts.extend(held(record)),
        Rule::Retry { tries, message } => {
            let retry = record.retry.as_ref().expect("a retry");
            facts.extend([tries.to_string(), message.to_string(), ms(retry.at)]);
        }
        Rule::Backoff { failures, attempts } => {
            let until = record.backoff.not_before.expect("a time");
            facts.extend([failures.to_string(), attempts.to_string(), ms(until)]);
        }
        Rule::BeginDelete(DeleteReason::Failed) => facts.push(failed(record)),
        Rule::BeginDelete(DeleteReason::Replaced) => facts.push(record.revision.short()),
        Rule::BeginDelete(DeleteReason::Undesired) => facts.push("count".to_owned()),
        Rule::Step(command) => facts.extend(step_facts(*command, record)),
        Rule::Settle
        | Rule::Settling
        | Rule::Rest
        | Rule::Stabilising
        | Rule::AwaitEndpoint
        | Rule::AwaitAgent
        | Rule::TimeOut => facts.extend(times(record)),
        Rule::Restart => facts.push(record.backoff.failures.to_string()),
        Rule::MarkDestroyed | Rule::Reap | Rule::Retune | Rule::Steady => {}
        Rule::Insert
        | Rule::GroupHeld(_)
        | Rule::ProviderPaused
        | Rule::Parallelism
        | Rule::Overshoot { .. }
        | Rule::Occupied(..)
        | Rule::Gate(_)
        | Rule::Dependents(_)
        | Rule::Off
        | Rule::Turn { .. }
        | Rule::BeginDelete(DeleteReason::Rerun | DeleteReason::Superseded)
        | Rule::Working
        | Rule::Completed
        | Rule::AwaitTurn { .. }
        | Rule::UpdatePaused
        | Rule::AwaitOthersGone { .. }
        | Rule::AwaitCandidate(_)
        | Rule::AwaitSecondGone(_)
        | Rule::Candidate
        | Rule::Observing
        | Rule::Verifying
        | Rule::Promote
        | Rule::CameBack(_)
        | Rule::AwaitProbe(..)
        | Rule::GiveUp(_) => panic!("these need more than one record: {rule:?}"),
    }
    facts
}

fn held(record: &NodeRecord) -> impl Iterator<Item = String> {
    record.hold.iter().flat_map(|h| [h.code.as_str().to_owned(), h.text.to_string(), ms(h.since)])
}

fn failed(record: &NodeRecord) -> String {
    let NodeStage::Failed { failure, .. } = &record.stage else { panic!("it failed") };
    failure.message.to_string()
}

/// The facts of a step: the step, its lease, and for a create the room in the group.
fn step_facts(command: ActionKind, record: &NodeRecord) -> Vec<String> {
    let mut facts = vec![command.as_str().to_owned()];
    facts.extend(record.stage.lease().map(|lease| lease.id.to_string()));
    let room = ["count", "owned with a record", "owned without one"];
    let creates = command == CommandKind::CreateLease;
    facts.extend(room.iter().filter(|_| creates).map(ToString::to_string));
    facts
}

/// The deadlines that apply in the record's stage.
fn times(record: &NodeRecord) -> Vec<String> {
    let timeouts = &record.policy.timeouts;
    match &record.stage {
        NodeStage::BootstrapRunning { settle_at, .. } => {
            vec![ms(*settle_at), ms(record.since.after(timeouts.bootstrap))]
        }
        NodeStage::HandedOff { stable_at, .. } => vec![ms(*stable_at)],
        NodeStage::LeaseCreated { .. } => vec![ms(record.since.after(timeouts.endpoint))],
        NodeStage::New
        | NodeStage::LeaseRequested
        | NodeStage::EndpointKnown { .. }
        | NodeStage::SwactorJoined { .. }
        | NodeStage::Dormant { .. }
        | NodeStage::Failed { .. }
        | NodeStage::Destroyed { .. } => panic!("the stage has no deadline: {record:?}"),
    }
}

fn explanation(
    state: &ClusterState,
    shape: &ClusterShape,
    name: &str,
    now: Timestamp,
) -> Explanation {
    let plan = reconcile(state, shape, now);
    let reason = plan.reasons.iter().find(|(s, _)| *s == slot(name)).map(|(_, reason)| reason);
    explain(&slot(name), reason, state, shape, now)
}

fn names(explained: &Explanation, facts: &[String]) {
    let full = explained.to_string();
    for fact in facts {
        assert!(full.contains(fact), "`{fact}` is not named in:\n{full}");
    }
}

#[test]
fn every_slot_state_is_fully_explained() {
    let mut reached: BTreeSet<&str> = BTreeSet::new();
    for row in rows() {
        let (record, shape, now) = (row.record(), row.shape(), row.now());
        let state = state([record.clone()]);
        let plan = reconcile(&state, &shape, now);
        let reason = plan.reasons.first().map(|(_, reason)| reason);
        let explained = explain(&record.slot, reason, &state, &shape, now);
        let rule = reason.map_or(Rule::Steady, |reason| reason.rung.clone());
        reached.insert(explained.rung);
        assert_eq!(explained.rung, rule.name());
        assert_eq!(explained.line, rule.to_string(), "the summary line is the rule's text");
        names(&explained, &expected_facts(&rule, &record));
        if let Some(until) = reason.and_then(|reason| reason.until) {
            assert_eq!(explained.due, Some(until));
            names(&explained, &[format!("due: {}", ms(until))]);
        }
        let held = matches!(rule, Rule::Held(..));
        let command =
            explained.blockers.iter().any(|b| b.to_string().contains("levelhead release web-0"));
        assert_eq!(held, command, "a hold names its release command");
    }
    let many = [
        "ambiguous",
        "begin-delete",
        "effect-pending",
        "expire",
        "held",
        "mark-destroyed",
        "reap",
        "rest",
        "restart",
        "retry",
        "settle",
        "settling",
        "stabilising",
        "steady",
        "step",
    ];
    for rule in many {
        assert!(reached.contains(rule), "{rule} is never reached: {reached:?}");
    }
}

#[test]
fn slot_without_a_record_is_explained() {
    let shape = shape(&[("web", 3)]);
    let explained = explanation(&state([]), &shape, "web-2", at(0));
    let facts = ["wanted: yes", "record: none", "count: 3"].map(str::to_owned);
    assert_eq!(explained.rung, "insert");
    names(&explained, &facts);
}

#[test]
fn backoff_and_endpoint_wait_show_their_numbers_and_deadline() {
    let shape = shape(&[("web", 1)]);
    let mut record = in_stage(
        &shape,
        "web-0",
        NodeStage::Destroyed { at: at(0), failure: Some(failure(FailureClass::Workload)) },
    );
    (record.backoff.failures, record.backoff.not_before) = (2, Some(at(5_000)));
    let explained = explanation(&state([record.clone()]), &shape, "web-0", at(1));
    let mut facts = expected_facts(&Rule::Backoff { failures: 2, attempts: 5 }, &record);
    facts.push("it broke".to_owned());
    names(&explained, &facts);
    assert_eq!((explained.rung, explained.due), ("backoff", Some(at(5_000))));

    let mut record = in_stage(&shape, "web-0", stage(StageName::LeaseCreated));
    if let NodeStage::LeaseCreated { probe_at, .. } = &mut record.stage {
        *probe_at = Some(at(2_000));
    }
    let explained = explanation(&state([record.clone()]), &shape, "web-0", at(1));
    assert_eq!((explained.rung, explained.due), ("await-endpoint", Some(at(2_000))));
    let mut facts = expected_facts(&Rule::AwaitEndpoint, &record);
    facts.push(format!("next look: {}", ms(at(2_000))));
    names(&explained, &facts);

    let late = at(300_000);
    record.retry =
        Some(Box::new(Retry { tries: 1, at: at(9), message: Redacted::new("no answer") }));
    let explained = explanation(&state([record.clone()]), &shape, "web-0", late);
    assert_eq!(explained.rung, "time-out");
    names(&explained, &expected_facts(&Rule::TimeOut, &record));
}

#[test]
fn group_provider_and_parallelism_blockers_are_named() {
    let shape = shape(&[("web", 2)]);
    let new = |text: &str| in_stage(&shape, text, stage(StageName::New));
    let hold = Hold {
        code: HoldCode::MassUnhealthy,
        text: Redacted::new("six of ten look broken"),
        since: at(7),
    };
    let braked = ClusterState::restore([new("web-0")], [(group("web"), hold)], at(9));
    let explained = explanation(&braked, &shape, "web-0", at(10));
    let facts = ["health.mass", "six of ten look broken", &ms(at(7)), "levelhead release web"];
    names(&explained, &facts.map(str::to_owned));
    assert_eq!(explained.rung, "group-held");

    let mut paused = state([new("web-0")]);
    let _sent = dispatch(&mut paused, "web-0", CommandKind::CreateLease, 1, at(0));
    let limited = FailureClass::RateLimited { retry_after: Millis::from_secs(30) };
    let _logged = reported(&mut paused, "web-0", 1, Err(definite(limited)), at(0));
    let explained = explanation(&paused, &shape, "web-0", at(1));
    assert_eq!((explained.rung, explained.due), ("provider-paused", Some(at(30_000))));
    names(&explained, &["provider: fake".to_owned(), format!("paused until: {}", ms(at(30_000)))]);

    let wide = state([new("web-0"), new("web-1")]);
    let mut plan = reconcile(&wide, &shape, at(0));
    plan.admit(1);
    let reason = plan.reasons.iter().find(|(s, _)| *s == slot("web-1")).map(|(_, reason)| reason);
    let explained = explain(&slot("web-1"), reason, &wide, &shape, at(0));
    assert_eq!((explained.rung, explained.blockers.len()), ("parallelism", 1));
    names(&explained, &["provider: fake".to_owned()]);
}

#[test]
fn overshoot_names_the_orphan_that_uses_the_room() {
    let shape = shape(&[("web", 1)]);
    let mut state = state([in_stage(&shape, "web-0", stage(StageName::New))]);
    let other = OwnedLease {
        attempt: Uuid::from_bytes([9; 16]),
        ..owned("web-3", of(&state, "web-0").attempt, "stray")
    };
    let (provider, grace, asked_at) = (provider(), GRACE, at(1));
    let listing = Listing::Complete(vec![other]);
    let _logged =
        state.fold(Fact::Listed { provider, listing, asked_at, grace, fence: FENCE }, at(1));
    let explained = explanation(&state, &shape, "web-0", at(2));
    assert_eq!(explained.rung, "overshoot");
    let facts = [
        "count: 1",
        "owned with a record: 0",
        "owned without one: 1",
        "orphan stray at provider fake",
    ];
    names(&explained, &facts.map(str::to_owned));
}

#[test]
fn policy_and_revision_changes_show_both_sides() {
    let born = shape(&[("web", 1)]);
    let record = in_stage(&born, "web-0", stage(StageName::Dormant));
    let policy = reconciler_core::desired::Policy::default();
    let other = shape_with(2, &[("web", 1, "v2")], &policy);
    let explained = explanation(&state([record.clone()]), &other, "web-0", at(0));
    let wanted = other.group(&group("web")).expect("the group").revision.short();
    names(&explained, &[record.revision.short(), format!("wanted revision: {wanted}")]);
    let patient = reconciler_core::desired::Policy { stable: Millis::from_secs(99), ..policy };
    let explained = explanation(
        &state([record]),
        &shape_with(2, &[("web", 1, "v1")], &patient),
        "web-0",
        at(0),
    );
    assert_eq!(explained.rung, "retune");
}

#[test]
fn gate_stop_order_and_run_state_blockers_are_named() {
    let groups: [Gated<'_>; 2] = [
        ("db", 1, GroupKind::Service, &[]),
        ("web", 2, GroupKind::Service, &[("db", GateCondition::Ready)]),
    ];
    let shape = gated(1, "v1", &groups).expect("a shape");
    let held = state([in_stage(&shape, "web-0", stage(StageName::New))]);
    let explained = explanation(&held, &shape, "web-0", at(1));
    assert_eq!((explained.rung, explained.due), ("gate", None));
    names(&explained, &["waits for: db (0 of 1 ready)".to_owned()]);

    let up = ["db-0", "web-0", "web-1"].map(|s| in_stage(&shape, s, stage(StageName::Dormant)));
    let explained = explanation(&state(up.clone()), &shape.emptied(), "db-0", at(1));
    assert_eq!(explained.rung, "dependents");
    names(&explained, &["the nodes of web to stop".to_owned()]);

    let restarted = powered(&shape, "web", DesiredRunState::restarted);
    let explained = explanation(&state(up.clone()), &restarted, "web-1", at(1));
    assert_eq!(explained.rung, "turn");
    names(
        &explained,
        &["round: 0", "wanted round: 1", "all nodes to be ready (2 of 2)"].map(str::to_owned),
    );

    let off = powered(&shape, "web", |power| power.switched(true));
    let stopped = state([in_stage(&shape, "web-0", stage(StageName::EndpointKnown))]);
    let explained = explanation(&stopped, &off, "web-0", at(1));
    assert_eq!(explained.rung, "off");
    names(&explained, &["power: off", "levelhead start web-0"].map(str::to_owned));
}
