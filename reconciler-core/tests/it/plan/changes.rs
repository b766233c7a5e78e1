//! The per-slot changes, blocked slots and availability impact in a plan.

use reconciler_core::{
    desired::{ClusterShape, DesiredRunState, GateCondition, GroupKind, Policy, RunNodeGroupSpec},
    effect::CommandKind,
    fold::{Fact, Verdict},
    hold::{Hold, HoldCode},
    id::SessionId,
    observed::{
        ClusterState, DeleteReason, Deletion, NodeRecord, NodeStage, StageName, SurgeAttempt,
    },
    plan::{ChangeKind, LifecyclePlan, Scope},
    reconcile::RolloutChange,
    redact::Redacted,
    time::{Millis, Timestamp},
};

use super::steps::plan_of;
use crate::{
    probes::results::probed,
    rollout::budget::{beside, policy, web, with as update},
    support::builders::{
        Gated, T0, ambiguity, command_of, gated, group, in_stage, lease, member, node_spec,
        powered, slot, stage, state, with,
    },
};

const SERVICE: GroupKind = GroupKind::Service;

fn plan(observed: &ClusterState, target: &ClusterShape) -> LifecyclePlan {
    plan_of(observed, target, Scope::All, T0)
}

/// The change that a plan shows for the slot of `record`.
fn planned_change(record: NodeRecord, target: &ClusterShape) -> Option<(ChangeKind, &'static str)> {
    let plan = plan(&state([record]), target);
    plan.changes.first().map(|change| (change.kind, change.why))
}

fn steps(plan: &LifecyclePlan) -> Vec<(String, CommandKind)> {
    plan.steps.iter().map(|step| (step.slot.to_string(), command_of(step.action))).collect()
}

fn blocked(plan: &LifecyclePlan) -> Vec<String> {
    plan.blocked.iter().map(|(slot, _)| slot.to_string()).collect()
}

fn hold(code: HoldCode) -> Hold {
    Hold { code, text: Redacted::new("a reason"), since: T0 }
}

fn stopped(next_session: u64) -> NodeRecord {
    let record =
        in_stage(&web(1, 1, "v1", &policy(0, 1)), "web-0", stage(StageName::EndpointKnown));
    with(record, |record| record.next_session = SessionId::new(next_session))
}

#[test]
fn plan_describes_the_change_for_each_service_state() {
    use ChangeKind as C;
    let target = web(1, 1, "v1", &policy(0, 1));
    let node = |name| in_stage(&target, "web-0", stage(name));
    let going = Some(Deletion { reason: DeleteReason::Failed, since: T0 });
    let rows = [
        (node(StageName::Dormant), None),
        (node(StageName::New), Some((C::Repair, "not ready yet"))),
        (stopped(1), Some((C::Repair, "not ready yet"))),
        (stopped(2), Some((C::Start, "start requested"))),
        (
            with(stopped(2), |record| record.hold = Some(Box::new(hold(HoldCode::CrashLoop)))),
            Some((C::Repair, "not ready yet")),
        ),
        (node(StageName::Failed), Some((C::Repair, "failed or no longer exists"))),
        (
            with(node(StageName::Dormant), |record| record.deletion = going),
            Some((C::Repair, "terminating; recreated afterwards")),
        ),
    ];
    for (record, want) in rows {
        let what = format!("{record:?}");
        assert_eq!(planned_change(record, &target), want, "{what}");
    }
    let created = plan(&state([]), &target).changes;
    assert_eq!((created[0].kind, created[0].why), (C::Create, "does not exist yet"));
}

#[test]
fn plan_leaves_a_completed_job_alone_until_it_is_rerun() {
    use ChangeKind as C;
    let job = gated(1, "v1", &[("web", 1, GroupKind::Job, &[])]).expect("a shape");
    let (again, off) = (
        powered(&job, "web", DesiredRunState::restarted),
        powered(&job, "web", |power| power.switched(true)),
    );
    let ended = |completed: Option<Timestamp>| {
        let (lease, endpoint) = (lease("l-1"), reconciler_core::observed::Endpoint::default());
        let stage = NodeStage::Dormant { lease, endpoint, member: member(), completed };
        in_stage(&job, "web-0", stage)
    };
    let (done, runs) = (|| ended(Some(T0)), || ended(None));
    let rows = [
        (done(), &job, None),
        (runs(), &job, Some((C::Repair, "job is still running"))),
        (done(), &again, Some((C::Restart, "job rerun requested"))),
        (runs(), &again, Some((C::Restart, "restart requested"))),
        (done(), &off, None),
        (runs(), &off, Some((C::Stop, "stop requested"))),
    ];
    for (n, (record, target, want)) in rows.into_iter().enumerate() {
        assert_eq!(planned_change(record, target), want, "row {n}");
    }
}

#[test]
fn plan_shows_the_removal_of_an_unwanted_candidate() {
    let (old, new) = (web(1, 1, "v1", &policy(1, 0)), web(2, 1, "v2", &policy(1, 0)));
    let node = in_stage(&old, "web-0", stage(StageName::Dormant));
    let candidate = |shape: &ClusterShape, going: bool| {
        let mut record = beside(node.clone(), shape, 2, stage(StageName::HandedOff));
        let deletion = Some(Deletion { reason: DeleteReason::Replaced, since: T0 });
        let second: &mut SurgeAttempt = record.second.as_mut().expect("a candidate");
        second.record.deletion = deletion.filter(|_| going);
        record
    };
    let ends = Some((ChangeKind::Repair, "kept; its surge replacement is removed"));
    assert_eq!(planned_change(candidate(&new, false), &old), ends);
    assert_eq!(planned_change(candidate(&new, true), &old), None);
    assert_eq!(planned_change(candidate(&old, false), &old), None);
}

/// A database, and a node that waits for it.
fn waiting() -> (ClusterShape, ClusterState) {
    let groups: [Gated<'_>; 2] =
        [("db", 1, SERVICE, &[]), ("web", 1, SERVICE, &[("db", GateCondition::Ready)])];
    let shape = gated(1, "v1", &groups).expect("a shape");
    let held = with(in_stage(&shape, "db-0", stage(StageName::Destroyed)), |record| {
        record.hold = Some(Box::new(hold(HoldCode::CrashLoop)));
    });
    let state = state([held, in_stage(&shape, "web-0", stage(StageName::LeaseCreated))]);
    (shape, state)
}

/// This also holds while its group's update is paused.
#[test]
fn slot_that_blocks_after_some_steps_is_listed_as_blocked() {
    let (shape, state) = waiting();
    let target = shape.group(&group("web")).expect("the group").revision;
    let patience = Millis::from_secs(60);
    let begin = RolloutChange::Begin { target, prior: None, reverts: false, patience };
    let mut paused = state.clone();
    for fact in
        [Fact::Rollout { group: group("web"), change: begin }, Fact::Paused(group("web"), true)]
    {
        assert_eq!(paused.fold(fact, T0), Verdict::Applied);
    }
    for state in [state, paused] {
        let plan = plan(&state, &shape);
        assert_eq!(steps(&plan), [("web-0".to_owned(), CommandKind::LookupEndpoint)]);
        assert_eq!(blocked(&plan), ["db-0", "web-0"]);
        assert!(!plan.is_empty());
    }
}

/// Its probes are not assumed to pass, nor its job to complete.
#[test]
fn plan_predicts_no_success_for_a_held_node() {
    let waits =
        |condition| Policy { after: [(group("db"), condition)].into(), ..Policy::default() };
    let job = Policy { kind: GroupKind::Job, ..Policy::default() };
    let serves = probed(&[reconciler_core::desired::ProbeKind::Readiness]);
    for (of_db, condition) in [(job, GateCondition::Completed), (serves, GateCondition::Ready)] {
        let groups = [("db", of_db), ("web", waits(condition))];
        let groups = groups
            .map(|(name, policy)| RunNodeGroupSpec::new(group(name), 1, node_spec("v1"), policy));
        let shape = ClusterShape::new(
            "demo".parse().expect("a run name"),
            crate::support::builders::RUN,
            reconciler_core::id::Generation::new(1),
            groups,
        );
        let shape = shape.expect("a shape");
        for held in [false, true] {
            let mut record = in_stage(&shape, "db-0", stage(StageName::HandedOff));
            record.hold = held.then(|| hold(HoldCode::Refused)).map(Box::new);
            let plan = plan(&state([record]), &shape);
            assert_eq!(plan.steps.is_empty(), held, "{condition:?}: {:?}", steps(&plan));
            assert_eq!(blocked(&plan).contains(&"web-0".to_owned()), held, "{condition:?}");
        }
    }
}

#[test]
fn removal_waits_for_dependents_but_replacement_does_not() {
    let groups: [Gated<'_>; 2] =
        [("api", 1, SERVICE, &[("db", GateCondition::Ready)]), ("db", 1, SERVICE, &[])];
    let shape = gated(1, "v1", &groups).expect("a shape");
    let state =
        state(["api-0", "db-0"].map(|text| in_stage(&shape, text, stage(StageName::Dormant))));
    let newer = gated(2, "v2", &groups).expect("a shape");
    for (target, waits) in [(shape.emptied(), true), (newer, false)] {
        let plan = plan(&state, &target);
        let stop = plan
            .steps
            .iter()
            .find(|step| step.slot == slot("db-0") && step.action == CommandKind::CancelBootstrap);
        let after = stop.expect("it is stopped").after.iter();
        let after: Vec<_> = after.map(ToString::to_string).collect();
        let want: &[&str] = if waits { &["api-0.1.CancelBootstrap"] } else { &[] };
        assert_eq!(after, want);
    }
}

#[test]
fn impact_shows_replacements_minimum_availability_and_downtime() {
    let recreate = update(|update| update.mode = reconciler_core::desired::UpdateMode::Recreate);
    let rolling = policy(0, 1);
    let node = |n: u32, image: &str, name| {
        in_stage(&web(1, 9, image, &rolling), &format!("web-{n}"), stage(name))
    };
    let all = |name| (0..3).map(|n| node(n, "v1", name)).collect::<Vec<_>>();
    let ready = || all(StageName::Dormant);
    let mut in_doubt = ready();
    in_doubt[2].ambiguity = Some(Box::new(ambiguity(CommandKind::CancelBootstrap, T0)));
    let mut last_is_new = ready();
    last_is_new[2] = node(2, "v2", StageName::Dormant);
    let rows = [
        ("one by one", ready(), 3, &rolling, (3, 2, false)),
        ("all at once", ready(), 3, &recreate, (3, 0, true)),
        ("what never served", all(StageName::EndpointKnown), 3, &recreate, (3, 0, false)),
        ("and fewer", ready(), 2, &rolling, (2, 1, false)),
        ("fewer of both", last_is_new, 2, &rolling, (2, 1, false)),
        ("with one in doubt", in_doubt, 3, &rolling, (2, 2, false)),
    ];
    for (what, records, count, policy, want) in rows {
        let plan = plan(&state(records), &web(2, count, "v2", policy));
        let [impact] = plan.impacts.as_slice() else { panic!("{what}: {:?}", plan.impacts) };
        let found = (impact.replaced, impact.minimum_available, impact.downtime);
        assert_eq!(found, want, "{what}");
    }
}
