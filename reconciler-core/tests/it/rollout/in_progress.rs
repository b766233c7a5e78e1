//! An update in progress: its deadline, its gates and the policy of its old nodes.
//!
//! See `in_progress_plan` for plans and outlooks of these states.

use StageName::{Destroyed, Dormant, EndpointKnown, New};
use reconciler_core::{
    desired::{ClusterShape, GateCondition, GroupKind, Policy, ProbeKind, RunNodeGroupSpec},
    effect::{CommandKind, Listing},
    fold::{Fact, Transition, Verdict},
    hold::{Hold, HoldCode},
    observed::{ClusterState, NodeRecord, Slots, StageName},
    reconcile::{Parked, RolloutChange, Rule, reconcile},
    redact::Redacted,
    time::{Millis, Timestamp},
};

use super::budget::{beside, policy, rule, web};
use crate::{
    probes::results::{answered, probed},
    support::{
        builders::{
            FENCE, T0, at, group, in_stage, node_spec, of, owned, powered, provider, record, slot,
            stage, state,
        },
        world::GRACE,
    },
};

const PATIENCE: Millis = Millis::from_secs(300);

pub(crate) fn node(shape: &ClusterShape, text: &str, name: StageName) -> NodeRecord {
    in_stage(shape, text, stage(name))
}

pub(crate) fn hold(code: HoldCode) -> Hold {
    Hold { code, text: Redacted::new("a reason"), since: T0 }
}

/// Folds `change` into the update of `web`.
pub(crate) fn changed(mut state: ClusterState, change: RolloutChange) -> ClusterState {
    assert_eq!(state.fold(Fact::Rollout { group: group("web"), change }, T0), Verdict::Applied);
    state
}

fn begin(to: &ClusterShape, reverts: bool) -> RolloutChange {
    let target = to.group(&group("web")).expect("a group").revision;
    RolloutChange::Begin { target, prior: None, reverts, patience: PATIENCE }
}

const fn progress(done: u32) -> RolloutChange {
    RolloutChange::Progress { done, patience: PATIENCE }
}

/// A state of these records with an update of `web` that began at `T0`.
pub(crate) fn updating(
    records: impl IntoIterator<Item = NodeRecord>,
    to: &ClusterShape,
) -> ClusterState {
    let (state, target) = (state(records), to.group(&group("web")).expect("a group").revision);
    let prior = state.group(&group("web")).and_then(|it| it.serving_beside(target)).map(Box::new);
    changed(state, RolloutChange::Begin { target, prior, reverts: false, patience: PATIENCE })
}

pub(crate) fn paused(mut state: ClusterState) -> ClusterState {
    assert_eq!(state.fold(Fact::Paused(group("web"), true), T0), Verdict::Applied);
    state
}

fn waiting(condition: GateCondition, count: u32, image: &str, then: &Policy) -> ClusterShape {
    let job = condition == GateCondition::Completed;
    let kind = if job { GroupKind::Job } else { GroupKind::Service };
    let db = RunNodeGroupSpec::new(
        group("db"),
        1,
        node_spec(image),
        Policy { kind, ..Policy::default() },
    );
    let both = web(1, count, image, then).with_group(db).expect("a shape");
    let then = Policy { after: [(group("db"), condition)].into(), ..then.clone() };
    both.with_group(RunNodeGroupSpec::new(group("web"), count, node_spec(image), then))
        .expect("a shape")
}

/// `count` nodes of `web` that wait for one `db` node to be ready, all of `image`.
pub(crate) fn behind(count: u32, image: &str, then: &Policy) -> ClusterShape {
    waiting(GateCondition::Ready, count, image, then)
}

fn decided(state: &ClusterState, shape: &ClusterShape, now: Timestamp) -> Vec<RolloutChange> {
    reconcile(state, shape, now).rollouts.into_iter().map(|(_, change)| change).collect()
}

#[test]
fn progress_behind_a_closed_gate_resets_and_suspends_the_deadline() {
    let [old, new] = ["v1", "v2"].map(|image| behind(2, image, &policy(0, 1)));
    let records = [node(&new, "web-0", Dormant), node(&old, "web-1", Dormant)];
    let state = changed(updating(records, &new), progress(0));
    assert_eq!(decided(&state, &new, T0), [progress(1), RolloutChange::Wait]);
    assert_eq!(decided(&paused(state), &new, T0), [progress(1)]);
}

#[test]
fn deadline_runs_while_a_new_node_has_not_passed_liveness() {
    let new = behind(1, "v2", &probed(&[ProbeKind::Liveness]));
    assert_eq!(decided(&updating([node(&new, "web-0", Dormant)], &new), &new, T0), []);
}

#[test]
fn deadline_runs_until_a_gated_candidate_passes_all_checks() {
    let asked = [ProbeKind::Liveness];
    for (kinds, now, current) in
        [(&asked[..], 5_000, false), (&[], 4_999, false), (&[], 5_000, true)]
    {
        let mut then = Policy { probes: probed(kinds).probes, ..policy(1, 0) };
        then.update.observation = Millis::new(5_000);
        let [old, new] = ["v1", "v2"].map(|image| behind(1, image, &then));
        let both = beside(node(&old, "web-0", Dormant), &new, 2, stage(Dormant));
        let clock = decided(&updating([both], &new), &new, at(now));
        assert_eq!(clock, current.then_some(RolloutChange::Wait).as_slice(), "{kinds:?} {now}");
    }
}

/// Surge room is for candidates only, and only a node without a lease needs its name.
#[test]
fn orphan_suspends_the_deadline_only_if_it_blocks_the_update() {
    let [old, new] = ["v1", "v2"].map(|image| web(1, 2, image, &policy(2, 0)));
    let rows = [
        (&old, [Dormant, Dormant], "web-5", false, false),
        (&new, [Dormant, New], "web-5", false, true),
        (&new, [New, New], "web-0", true, true),
        (&new, [Dormant, New], "web-0", true, false),
    ];
    for (shape, stages, name, spent, current) in rows {
        let records = [node(shape, "web-0", stages[0]), node(shape, "web-1", stages[1])];
        let mut stray = owned(name, record(shape, "web-9").attempt, "l-9");
        stray.site.spent = spent;
        let known = records.iter().filter(|one| one.may_own());
        let known = known.map(|one| owned(&one.slot.to_string(), one.attempt, "l-1"));
        let listing = Listing::Complete(known.chain([stray]).collect());
        let mut state = updating(records, &new);
        let fact = Fact::Listed {
            provider: provider(),
            listing,
            asked_at: at(1),
            grace: GRACE,
            fence: FENCE,
        };
        assert_eq!(state.fold(fact, at(1)), Verdict::Applied);
        let clock = decided(&state, &new, at(1));
        assert_eq!(clock, current.then_some(RolloutChange::Wait).as_slice(), "{stages:?} {name}");
    }
}

#[test]
fn timed_out_update_says_whether_readiness_or_liveness_was_missing() {
    let new = web(2, 1, "v2", &probed(&[ProbeKind::Liveness]));
    for (name, why) in [(Dormant, "pass its liveness probe in time"), (New, "became ready in time")]
    {
        let late = decided(&updating([node(&new, "web-0", name)], &new), &new, T0.after(PATIENCE));
        let [RolloutChange::Fail { text, .. }] = &late[..] else { panic!("{late:?}") };
        assert!(text.as_str().contains(why), "{text}");
    }
}

#[test]
fn update_of_a_stopped_group_does_not_wait_for_its_job() {
    let new = waiting(GateCondition::Completed, 1, "v2", &policy(0, 1));
    let off = powered(&new, "web", |power| power.switched(true));
    let state = updating([node(&off, "db-0", Dormant), node(&off, "web-0", New)], &off);
    assert_eq!(decided(&state, &off, T0), [RolloutChange::End]);
}

#[test]
fn revision_that_has_served_does_not_wait_for_other_updates() {
    let [old, new] = ["v1", "v2"].map(|image| behind(1, image, &policy(0, 1)));
    for (reverts, done, starts) in [(false, 0, false), (false, 1, true), (true, 0, true)] {
        let state = state([node(&old, "db-0", Dormant), node(&new, "web-0", EndpointKnown)]);
        let state = changed(changed(state, begin(&new, reverts)), progress(done));
        let why = rule(&reconcile(&state, &new, T0), "web-0");
        assert_eq!(why == Rule::Step(CommandKind::StartBootstrap.into()), starts, "{why:?}");
    }
}

#[test]
fn opening_gate_requeues_all_slots_only_during_an_update() {
    let [old, new] = ["v1", "v2"].map(|image| behind(2, image, &policy(0, 1)));
    for (shape, noted, called) in [(&old, false, 2), (&new, true, 2), (&new, false, 0)] {
        let [shut, open] = [New, Dormant].map(|db| {
            let records = [
                node(&new, "db-0", db),
                node(shape, "web-0", Dormant),
                node(shape, "web-1", Dormant),
            ];
            if noted { updating(records, &new) } else { state(records) }
        });
        let (mut parked, mut slots) = (Parked::default(), Slots::default());
        parked.release(&shut, &new, &mut Slots::from([slot("web-0")]));
        parked.release(&open, &new, &mut slots);
        assert_eq!(slots.len(), called, "{noted}");
    }
}

/// The policy that the only node gets next.
fn next_policy(state: &ClusterState, shape: &ClusterShape) -> Policy {
    let plan = reconcile(state, shape, T0);
    let [(_, Transition::Retune(spec) | Transition::Restart(spec))] = &plan.transitions[..] else {
        panic!("{plan:?}")
    };
    Policy::clone(&spec.policy)
}

#[test]
fn old_node_takes_the_new_policy_but_keeps_its_probes() {
    let own = probed(&[ProbeKind::Liveness]);
    let wanted = Policy { settle: Millis::new(7), ..probed(&[ProbeKind::Readiness]) };
    let (old, new) = (web(1, 1, "v1", &own), web(2, 1, "v2", &wanted));
    let mixed = Policy { probes: own.probes, ..wanted };
    for name in [Dormant, Destroyed] {
        let state = paused(updating([node(&old, "web-0", name)], &new));
        assert_eq!(next_policy(&state, &new), mixed, "{name:?}");
    }
}

#[test]
fn old_node_drops_a_removed_probe_and_gains_no_new_one() {
    let old = web(1, 1, "v1", &probed(&[ProbeKind::Liveness]));
    let failing = NodeRecord::clone(&of(&answered(&old, "ppfff"), "web-0"));
    let state =
        ClusterState::restore([failing], [(group("web"), hold(HoldCode::MassUnhealthy))], T0);
    let new = web(2, 1, "v2", &probed(&[ProbeKind::Readiness]));
    assert_eq!(next_policy(&state, &new), probed(&[]));
}

#[test]
fn old_node_restarts_if_the_update_cannot_replace_it() {
    let [old, new] = ["v1", "v2"].map(|image| behind(1, image, &policy(1, 0)));
    for (db, occupied) in [(&old, false), (&new, true)] {
        let mut state = updating([node(db, "db-0", Dormant), node(&old, "web-0", Dormant)], &new);
        let mut stray = owned("web-0", record(&old, "web-9").attempt, "l-9");
        stray.site.spent = true;
        let known = ["db-0", "web-0"].map(|name| owned(name, of(&state, name).attempt, "l-1"));
        let listing =
            Listing::Complete(known.into_iter().chain(occupied.then_some(stray)).collect());
        let (provider, asked_at) = (provider(), at(1));
        let fact = Fact::Listed { provider, listing, asked_at, grace: GRACE, fence: FENCE };
        let _verdict = state.fold(fact, at(1));
        let restarted = powered(&new, "web", |power| power.restarted_slot(0));
        let stops = Rule::Step(CommandKind::CancelBootstrap.into());
        assert_eq!(rule(&reconcile(&state, &restarted, at(1)), "web-0"), stops, "{occupied}");
    }
}
