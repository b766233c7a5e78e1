//! Boundary cases of the fold: illegal transitions, and inspections and listings at the exact time
//! from which they count.

use reconciler_core::{
    desired::Policy,
    effect::{
        ActionKind, CommandKind, ExitStatus, FailureClass, Inspection, Listing, OwnedLease,
        WorkloadState,
    },
    fold::{EventKind, Fact, StepEnd, Transition, Verdict},
    id::{AttemptOrdinal, SessionId},
    observed::{
        ClusterState, DeleteReason, Deletion, NodeRecord, NodeStage, ProviderMetadata, Remains,
        SessionStage, StageName, SurgeAttempt,
    },
    redact::Redacted,
};

use crate::{
    properties::invariants::records,
    support::{
        builders::{
            FENCE, ambiguity, ambiguous, at, dispatch, in_stage, inspected, lease, of, owned,
            pending, present, provider, reported, session, set_ready_since, shape, shape_with,
            slot, stage, state, with,
        },
        world::GRACE,
    },
};

const SLOT: &str = "web-0";

fn node(name: StageName) -> NodeRecord {
    in_stage(&shape(&[("web", 1)]), SLOT, stage(name))
}

fn going(name: StageName) -> NodeRecord {
    let deletion = Some(Deletion { reason: DeleteReason::Undesired, since: at(0) });
    with(node(name), |r| r.deletion = deletion)
}

fn beside(name: StageName) -> Box<SurgeAttempt> {
    Box::new(SurgeAttempt::new(node(name)))
}

fn decided(state: &mut ClusterState, transition: Transition) -> Verdict {
    state.fold(Fact::Decided { slot: slot(SLOT), transition }, at(1))
}

#[test]
fn illegal_transition_is_rejected_and_changes_nothing() {
    let other = shape_with(2, &[("web", 1, "v2")], &Policy::default());
    let group = other.groups().next().expect("a group").clone();
    let spec = other.stamp(&group, slot(SLOT), other.generation, AttemptOrdinal::new(7));
    let spec = Box::new(spec);
    let on = |transition| Transition::Beside(Box::new(transition));
    let live = || with(node(StageName::Dormant), |r| r.second = Some(beside(StageName::HandedOff)));
    let gone = || with(node(StageName::Destroyed), |r| r.second = Some(beside(StageName::New)));
    let sent = || Some(pending(CommandKind::DestroyLease, 1, at(9)));
    let table = [
        (
            "a candidate of a candidate",
            node(StageName::Dormant),
            on(Transition::Candidate(spec.clone())),
        ),
        ("a second candidate", live(), Transition::Candidate(spec.clone())),
        ("a record beside one", node(StageName::Dormant), on(Transition::Insert(spec.clone()))),
        ("a promotion by a candidate", live(), on(Transition::Promote)),
        ("a promotion of nobody", node(StageName::Dormant), Transition::Promote),
        ("a live record reaped", node(StageName::Dormant), Transition::Reap),
        ("reaped with another beside it", gone(), Transition::Reap),
        ("destroyed unasked", node(StageName::New), Transition::MarkDestroyed),
        (
            "destroyed with an effect on its way",
            with(going(StageName::New), |r| r.pending = sent()),
            Transition::MarkDestroyed,
        ),
        ("destroyed with a lease", going(StageName::EndpointKnown), Transition::MarkDestroyed),
        ("a live attempt restarted", node(StageName::Dormant), Transition::Restart(spec)),
    ];
    for (what, record, transition) in table {
        let mut state = state([record]);
        let before = records(&state);
        let verdict = decided(&mut state, transition);
        assert!(matches!(verdict, Verdict::Illegal | Verdict::Stale), "{what}: {verdict:?}");
        assert_eq!(records(&state), before, "{what}");
    }
}

#[test]
fn stage_change_is_logged_once_with_both_stages() {
    let stages = |state: &mut ClusterState| -> Vec<EventKind> {
        let notes = state.take_notes().into_iter().map(|note| note.what);
        notes.filter(|what| matches!(what, EventKind::Stage { .. })).collect()
    };
    let mut moved = state([node(StageName::BootstrapRunning)]);
    assert_eq!(decided(&mut moved, Transition::Settle), Verdict::Applied);
    let (from, to) = (Some(StageName::BootstrapRunning), StageName::SwactorJoined);
    assert_eq!(stages(&mut moved), [EventKind::Stage { from, to }]);
    // Cleanup reduces what remains of a failed attempt, but its stage stays `Failed`.
    let failed = with(node(StageName::Failed), |r| r.deletion = going(StageName::New).deletion);
    let mut stays = state([failed]);
    let gone = inspected(&mut stays, SLOT, Inspection::Absent, at(1));
    assert_eq!((gone, of(&stays, SLOT).stage.lease()), (Verdict::Applied, None));
    assert_eq!(stages(&mut stays), []);
}

#[test]
fn session_report_needs_the_current_session_and_a_higher_sequence() {
    for (id, seq) in [(2, 9), (1, 0), (2, 0)] {
        let mut state = state([node(StageName::BootstrapRunning)]);
        let before = records(&state);
        let (attempt, session) = (of(&state, SLOT).attempt, SessionId::new(id));
        let converged = SessionStage::Converged;
        let fact = Fact::Session { slot: slot(SLOT), attempt, session, seq, stage: converged };
        assert_eq!(state.fold(fact, at(1)), Verdict::Stale, "{id} {seq}");
        assert_eq!(records(&state), before);
    }
}

#[test]
fn absence_counts_exactly_from_the_end_of_the_visibility_grace() {
    for (now, gone) in [(4_999, false), (5_000, true)] {
        let mut state = state([node(StageName::LeaseCreated)]);
        let _sent = dispatch(&mut state, SLOT, CommandKind::LookupEndpoint, 1, at(0));
        let _open = reported(&mut state, SLOT, 1, Err(ambiguous(FailureClass::TimedOut)), at(1));
        let _seen = inspected(&mut state, SLOT, Inspection::Absent, at(now));
        assert_eq!(of(&state, SLOT).stage.lease().is_none(), gone, "{now}");
    }
}

#[test]
fn absence_during_deletion_is_not_a_failure() {
    let table = [
        (CommandKind::CancelBootstrap, StepEnd::Verified),
        (CommandKind::DestroyLease, StepEnd::Verified),
        (CommandKind::StartBootstrap, StepEnd::NoEffect),
    ];
    for (kind, end) in table {
        let open = Some(ambiguity(kind, at(0)));
        let mut state =
            state([with(going(StageName::HandedOff), |r| r.ambiguity = open.map(Box::new))]);
        let _seen = inspected(&mut state, SLOT, Inspection::Absent, at(100_000));
        let ends: Vec<_> = state.take_settled().iter().map(|settled| settled.end).collect();
        assert_eq!(ends, [end], "{kind:?}");
        let record = of(&state, SLOT);
        assert_eq!((record.stage.name(), record.backoff.failures), (StageName::New, 0), "{kind:?}");
    }
    // Nor is it a failure for an idle attempt that has already failed or is being deleted.
    for (record, name) in [
        (going(StageName::HandedOff), StageName::New),
        (node(StageName::Failed), StageName::Failed),
    ] {
        let mut state = state([record]);
        let _seen = inspected(&mut state, SLOT, Inspection::Absent, at(100_000));
        let record = of(&state, SLOT);
        assert_eq!((record.stage.name(), record.backoff.failures), (name, 0));
        assert_eq!(record.stage.lease(), None);
    }
    // A node that is only being stopped should keep its lease, so losing it is a failure.
    let open = Some(ambiguity(CommandKind::CancelBootstrap, at(0)));
    let mut stopped =
        state([with(node(StageName::HandedOff), |r| r.ambiguity = open.map(Box::new))]);
    let _seen = inspected(&mut stopped, SLOT, Inspection::Absent, at(100_000));
    assert_eq!(of(&stopped, SLOT).stage.name(), StageName::Failed);
}

fn listed(state: &mut ClusterState, listing: Listing, now: u64) -> Verdict {
    let (provider, asked_at) = (provider(), at(now));
    state.fold(Fact::Listed { provider, listing, asked_at, grace: GRACE, fence: FENCE }, asked_at)
}

#[test]
fn listing_does_not_mark_pending_or_ambiguous_attempts_missing() {
    let kind = ActionKind::from(CommandKind::CancelBootstrap);
    let sent = with(node(StageName::Dormant), |r| r.pending = Some(pending(kind, 1, at(900_000))));
    let open = with(node(StageName::Dormant), |r| {
        r.ambiguity = Some(Box::new(ambiguity(kind, at(900_000))));
    });
    for (record, missed) in [(sent, 0), (open, 0), (node(StageName::Dormant), 1)] {
        let mut state = state([record]);
        let _applied = listed(&mut state, Listing::Complete(Vec::new()), 600_000);
        assert_eq!(state.missing().len(), missed);
    }
}

#[test]
fn listing_counts_for_a_node_that_became_stable_meanwhile() {
    let stable = with(node(StageName::Dormant), |r| r.since = at(700_000));
    let just_ready = with(node(StageName::HandedOff), |r| r.since = at(700_000));

    for (record, doubted) in [(stable, 1), (just_ready, 0)] {
        let id = record.stage.lease().unwrap().id.as_str();
        let ended = OwnedLease { workload: exited(), ..owned(SLOT, record.attempt, id) };
        for shown in [Vec::new(), vec![ended]] {
            let mut state = ClusterState::restore([record.clone()], [], at(750_000));
            let (listing, asked_at) = (Listing::Complete(shown), at(600_000));
            let fact = Fact::Listed {
                provider: provider(),
                listing,
                asked_at,
                grace: GRACE,
                fence: FENCE,
            };
            let _applied = state.fold(fact, at(800_000));

            let has_failed = !of(&state, SLOT).stage.is_ready();
            assert_eq!(state.missing().len() + usize::from(has_failed), doubted, "{record:?}");
        }
    }
}

/// A change between a partial and a failed listing is logged.
#[test]
fn repeated_listing_error_is_not_logged_again() {
    let mut state = state([node(StageName::Dormant)]);
    let why = || Redacted::new("status 503");
    let (nothing, part) = (|| Listing::Unknown(why()), || Listing::Partial(Vec::new(), why()));
    let listings = [nothing(), nothing(), part(), part(), nothing()];
    let verdicts: Vec<_> =
        (600_000..).zip(listings).map(|(now, listing)| listed(&mut state, listing, now)).collect();
    let (news, none) = (Verdict::Applied, Verdict::Unchanged);
    assert_eq!(verdicts, [news, none, news, none, news]);
}

fn exited() -> WorkloadState {
    WorkloadState::Exited { status: ExitStatus::Code(1), tail: Redacted::default() }
}

fn running() -> WorkloadState {
    WorkloadState::Running { workload: ProviderMetadata::default() }
}

#[test]
fn ambiguous_session_close_is_tried_three_times() {
    let mut state = state([node(StageName::SwactorJoined)]);
    let kind = CommandKind::BootstrapConvergenceObserved;
    for step in 1..=3 {
        assert_eq!(of(&state, SLOT).stage.name(), StageName::SwactorJoined, "try {step}");
        let now = at(step * 100_000);
        let _sent = dispatch(&mut state, SLOT, kind, step, now);
        let lost = Err(ambiguous(FailureClass::TimedOut));
        let _open = reported(&mut state, SLOT, step, lost, now);
        let _seen = inspected(&mut state, SLOT, present("l-1", running()), now);
    }
    let remains = Remains::Session { lease: lease("l-1"), session: session(1) };
    let record = of(&state, SLOT);
    let NodeStage::Failed { remains: left, .. } = &record.stage else { panic!("{record:?}") };
    assert_eq!(*left, remains);
}

/// A start that had no effect is not charged to a node that is being deleted.
#[test]
fn inspection_resolves_an_ambiguous_stop_or_start() {
    let table = [
        (CommandKind::CancelBootstrap, running(), StepEnd::NoEffect),
        (CommandKind::CancelBootstrap, exited(), StepEnd::Verified),
        (CommandKind::StartBootstrap, exited(), StepEnd::Verified),
    ];
    for (kind, workload, end) in table {
        let open = Some(ambiguity(kind, at(0)));
        let starts = kind == CommandKind::StartBootstrap;
        let name = if starts { StageName::EndpointKnown } else { StageName::HandedOff };
        let mut state = state([with(going(name), |r| r.ambiguity = open.map(Box::new))]);
        let _seen = inspected(&mut state, SLOT, present("l-1", workload), at(100_000));
        let ends: Vec<_> = state.take_settled().iter().map(|settled| settled.end).collect();
        assert_eq!(ends, [end], "{kind:?}");
        let record = of(&state, SLOT);
        assert_eq!((record.backoff.failures, &record.ambiguity), (0, &None), "{kind:?}");
        assert_ne!(record.stage.name(), StageName::Failed, "{kind:?}");
    }
}

fn since(ms: u64, record: NodeRecord) -> NodeRecord {
    with(record, |r| set_ready_since(r, at(ms)))
}

#[test]
fn lease_is_adopted_if_inspected_or_listed_after_the_record_was_created() {
    let open = || Some(ambiguity(CommandKind::CreateLease, at(0)));
    let sought = with(node(StageName::LeaseRequested), |r| r.ambiguity = open().map(Box::new));
    let table = [
        (since(5, node(StageName::New)), StageName::LeaseCreated),
        (since(5, sought.clone()), StageName::LeaseCreated),
        (since(15, sought), StageName::LeaseCreated),
        (since(5, node(StageName::Failed)), StageName::Failed),
    ];
    for (record, name) in table {
        let mut state = ClusterState::restore([record], [], at(16));
        let owned = owned(SLOT, of(&state, SLOT).attempt, "l-1");
        let _verdict = listed_at(&mut state, owned, 10, 20);
        assert_eq!(of(&state, SLOT).stage.name(), name);
        assert!(of(&state, SLOT).stage.lease().is_some());
    }
}

fn listed_at(state: &mut ClusterState, owned: OwnedLease, asked: u64, now: u64) -> Verdict {
    let (provider, listing) = (provider(), Listing::Complete(vec![owned]));
    let fact = Fact::Listed { provider, listing, asked_at: at(asked), grace: GRACE, fence: FENCE };
    state.fold(fact, at(now))
}

#[test]
fn stale_listing_does_not_turn_a_destroyed_lease_into_an_orphan() {
    for (since_ms, orphans) in [(5, 1), (10, 0), (15, 0)] {
        let gone = since(since_ms, node(StageName::Destroyed));
        let mut state = ClusterState::restore([gone], [], at(16));
        let owned = owned(SLOT, of(&state, SLOT).attempt, "l-1");
        let _verdict = listed_at(&mut state, owned, 10, 20);
        let found = state.groups().map(|(_, group)| group.orphans().count()).sum::<usize>();
        assert_eq!(found, orphans, "{since_ms}");
    }
}

#[test]
fn suspicion_is_cleared_only_by_a_later_running_workload() {
    let suspect = |ms: u64, record| with(since(ms, record), |r| r.suspect_since = Some(at(0)));
    let dormant = || node(StageName::Dormant);
    let stop = || ambiguity(CommandKind::CancelBootstrap, at(900_000));
    let open = || with(dormant(), |r| r.ambiguity = Some(Box::new(stop())));
    let table = [
        (suspect(5, dormant()), running(), false),
        (suspect(5, dormant()), WorkloadState::Unknown, true),
        (suspect(10, dormant()), running(), true),
        (suspect(10, dormant()), exited(), true),
        (suspect(5, open()), running(), true),
    ];
    for (n, (record, workload, suspected)) in table.into_iter().enumerate() {
        let is_open = record.ambiguity.is_some();
        let mut state = ClusterState::restore([record], [], at(16));
        let owned = OwnedLease { workload, ..owned(SLOT, of(&state, SLOT).attempt, "l-1") };
        let _verdict = listed_at(&mut state, owned, 10, 20);
        let record = of(&state, SLOT);
        assert_eq!(record.suspect_since.is_some(), suspected, "{n}");
        assert_eq!(record.ambiguity.is_some(), is_open, "{n}: a listing does not resolve a stop");
        assert_eq!(record.stage.name(), StageName::Dormant, "{n}");
    }
}
