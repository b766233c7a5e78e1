//! The names that are stored in journals or sent over the wire, and the classification of values.

use reconciler_core::{
    checkpoint::{CheckpointClass, Direction, OperationCheckpoint, RecoveryLane, StepCheckpoint},
    desired::{Hook, HookPoint, Policy, ProbeKind},
    effect::{
        Action, Certainty, CommandKind, FailureClass, FailureKind, HookRun, NodeManagerCommand,
    },
    fold::{EventKind, StepEnd},
    hold::HoldCode,
    id::{AttemptOrdinal, SessionId},
    observed::{AgentNews, Endpoint, ProbeVerdict, ProviderMetadata, StageName},
    reconcile::Rule,
    redact::Redacted,
    time::Millis,
};

use crate::support::builders::{RUN, in_stage, lease, provider, shape, stage};

#[test]
fn exactly_two_checkpoint_classes_are_rollbacks() {
    let back: Vec<_> =
        CheckpointClass::ALL.into_iter().filter(|class| class.is_rollback()).collect();
    assert_eq!(back, [CheckpointClass::Compensation, CheckpointClass::RestoredHealth]);
}

#[test]
fn lanes_and_directions_have_stable_names() {
    use RecoveryLane as L;
    let lanes = [L::Resume, L::Reobserve, L::Complete, L::SafeHold].map(L::as_str);
    assert_eq!(lanes, ["resume", "reobserve", "complete", "safe-hold"]);
    assert_eq!(Direction::ALL.map(Direction::as_str), ["forward", "rollback"]);
    for direction in Direction::ALL {
        assert_eq!(Direction::from_name(direction.as_str()), Some(direction));
    }
    assert_eq!(Direction::from_name("sideways"), None);
}

#[test]
fn failure_kind_round_trips() {
    for class in FailureClass::ALL {
        for certainty in [Certainty::Definite, Certainty::Ambiguous] {
            let kind = FailureKind { class, certainty };
            assert_eq!(kind.to_string().parse(), Ok(kind), "{kind}");
        }
    }
    for text in
        ["", "auth", "auth/", "/definite", "auth/perhaps", "luck/definite", "auth/definite/"]
    {
        assert!(text.parse::<FailureKind>().is_err(), "{text}");
    }
}

#[test]
fn checkpoint_text_has_a_maximum_length() {
    for (length, too_long) in [(255, false), (256, true)] {
        let text = "x".repeat(length);
        let step = text.parse::<StepCheckpoint>().expect_err("an invalid checkpoint").to_string();
        let own =
            text.parse::<OperationCheckpoint>().expect_err("an invalid checkpoint").to_string();
        for error in [step, own] {
            assert_eq!(error.contains("at most 255"), too_long, "{error}");
        }
    }
}

/// Another update ends them.
#[test]
fn exactly_three_holds_belong_to_an_update() {
    use HoldCode as H;
    let of_update: Vec<_> = H::ALL.into_iter().filter(|code| code.is_of_update()).collect();
    assert_eq!(of_update, [H::UpdateStalled, H::IrreversibleHook, H::RestoredHealthFailed]);
}

#[test]
fn action_exposes_its_lease_and_session() {
    let request = in_stage(&shape(&[("web", 1)]), "web-0", stage(StageName::New)).request(RUN);
    let (lease, session) = (lease("l-1"), SessionId::new(4));
    let (workload, endpoint) = (ProviderMetadata::default(), Endpoint::default());
    let (of_lease, of_session) = (Some(lease.clone()), Some(session));
    let hook = Hook { argv: vec!["true".to_owned()], timeout: Millis::from_secs(1) };
    let (timeout, grace) = (Millis::from_secs(9), Millis::from_secs(2));
    let point = HookPoint::PreStop;
    let run = HookRun {
        request: request.clone(),
        lease: lease.clone(),
        endpoint: endpoint.clone(),
        point,
        session,
        hook,
    };
    let rows: [(Action, _, _); 7] = [
        (NodeManagerCommand::CreateLease(request.clone()).into(), None, None),
        (NodeManagerCommand::LookupEndpoint(lease.clone()).into(), of_lease.clone(), None),
        (
            NodeManagerCommand::StartBootstrap {
                request: Box::new(request),
                lease: lease.clone(),
                endpoint,
                session,
                timeout,
            }
            .into(),
            of_lease.clone(),
            of_session,
        ),
        (
            NodeManagerCommand::BootstrapConvergenceObserved {
                lease: lease.clone(),
                session,
                workload: workload.clone(),
            }
            .into(),
            of_lease.clone(),
            of_session,
        ),
        (
            NodeManagerCommand::CancelBootstrap { lease: lease.clone(), session, workload, grace }
                .into(),
            of_lease.clone(),
            of_session,
        ),
        (NodeManagerCommand::DestroyLease(lease).into(), of_lease.clone(), None),
        (Action::Hook(Box::new(run)), of_lease, of_session),
    ];
    for (action, lease, session) in rows {
        assert_eq!((action.lease(), action.session()), (lease.as_ref(), session), "{action:?}");
        assert!(action.timeout(&Policy::default()) > Millis::ZERO);
    }
}

#[test]
fn provider_metadata_round_trips() {
    let facts =
        [("pid", "7"), ("start", "99")].map(|(name, fact)| (name.to_owned(), fact.to_owned()));
    let handle = ProviderMetadata::new(facts.into_iter().collect());
    let kept = serde_json::to_string(&handle).expect("it serializes");
    assert_eq!(kept, r#"{"pid":"7","start":"99"}"#);
    assert_eq!(serde_json::from_str::<ProviderMetadata>(&kept).expect("it deserializes"), handle);
    assert_eq!((handle.get("start"), handle.get("end")), (Some("99"), None));
}

#[test]
fn step_end_maps_to_a_checkpoint_and_stays_open_while_ambiguous() {
    use StepEnd as E;
    let actual = E::ALL.map(|end| (end.mark().row().name, end.is_open()));
    let want = [
        ("verified", false),
        ("cancelled-no-effect", false),
        ("cancelled-before-effect", false),
        ("accepted-without-effect", false),
        ("context-stale", false),
        ("ambiguous-effect", true),
        ("ambiguous-after-resume", true),
    ];
    assert_eq!(actual, want);
}

/// An event of a surge attempt has the name of the event that it wraps.
#[test]
fn each_event_kind_has_a_name() {
    use EventKind as N;
    let text = || Redacted::new("a reason");
    let (create, point) = (CommandKind::CreateLease.into(), HookPoint::PreStop);
    let (kind, verdict) = (ProbeKind::Liveness, ProbeVerdict::Failing);
    let (from, to) = (AttemptOrdinal::new(1), AttemptOrdinal::new(2));
    let rows: [(&str, Vec<EventKind>); 9] = [
        (
            "stage",
            vec![
                N::Stage { from: None, to: StageName::New },
                N::Completed,
                N::Reaped,
                N::Promoted { from, to },
            ],
        ),
        ("update", vec![N::Update(text())]),
        ("failure", vec![N::Failure { command: None, message: text() }]),
        ("effect", vec![N::Ambiguous(create), N::Adopted(create)]),
        ("hook", vec![N::Hook { point, completed: true }]),
        ("agent", vec![N::Agent(AgentNews::Lost), N::Agent(AgentNews::Back)]),
        ("probe", vec![N::Probe { kind, verdict, said: text() }]),
        ("hold", vec![N::Held(HoldCode::Refused, text()), N::Released(HoldCode::Refused)]),
        ("provider", vec![N::Blind(provider(), text()), N::Paused(provider())]),
    ];
    for (word, notes) in rows {
        for note in notes {
            assert_eq!(note.word(), word, "{note}");
            assert_eq!(N::Beside(to, Box::new(note)).word(), word);
        }
    }
    assert_eq!(N::Orphan(provider(), "l-9".to_owned()).word(), "orphan");
}

#[test]
fn counsel_has_stable_names() {
    use FailureClass as F;
    let actual = |class, certainty| {
        let kind = FailureKind { class, certainty };
        (kind.retry().as_str(), kind.remedy().as_str())
    };
    let rows = [
        (F::Unavailable, Certainty::Definite, ("safe-after-observation", "none")),
        (F::Unavailable, Certainty::Ambiguous, ("safe-after-observation", "reobserve")),
        (F::Withdrawn, Certainty::Definite, ("resume-from-checkpoint", "resume")),
        (F::Invalid, Certainty::Definite, ("never", "compensate")),
    ];
    for (class, certainty, want) in rows {
        assert_eq!(actual(class, certainty), want, "{class:?}");
    }
}

#[test]
fn waits_are_distinguished_from_holds() {
    let sort = |rule: Rule| (rule.is_hold(), rule.is_open_ended());
    assert_eq!(sort(Rule::GroupHeld(HoldCode::UpdateStalled)), (true, true));
    assert_eq!(sort(Rule::UpdatePaused), (false, true));
    assert_eq!(sort(Rule::Settling), (false, false));
    assert!(Rule::Held(HoldCode::CrashLoop, Redacted::default()).is_hold());
}

#[test]
fn surplus_is_described_with_numbers() {
    assert_eq!(
        Rule::Overshoot { owning: 2, orphans: 1, count: 3 }.to_string(),
        "no room in its group: 2 managed and 1 orphaned, limit 3"
    );
    let back = Rule::CameBack(AttemptOrdinal::new(4));
    assert_eq!(back.to_string(), "removing the reappeared lease of attempt 4");
}
