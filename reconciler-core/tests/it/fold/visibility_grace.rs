//! The visibility grace: a resource that was just created may not be visible yet.

use reconciler_core::{
    effect::{CommandKind, FailureClass, Inspection, WorkloadState},
    fold::{Fact, Transition, Verdict},
    observed::{DeleteReason, StageName},
    redact::Redacted,
};

use crate::support::builders::{
    ambiguous, at, dispatch, fleet, in_stage, inspected, of, present, report, reported, shape,
    slot, stage, state,
};

const SLOT: &str = "web-0";

#[test]
fn new_lease_is_not_lost_at_the_first_inspection() {
    for kind in [CommandKind::LookupEndpoint, CommandKind::DestroyLease] {
        let young = in_stage(&shape(&[("web", 1)]), SLOT, stage(StageName::LeaseCreated));
        let mut state = state([young]);
        if kind == CommandKind::DestroyLease {
            let transition = Transition::BeginDelete(DeleteReason::Undesired);
            let _going = state.fold(Fact::Decided { slot: slot(SLOT), transition }, at(0));
        }
        let _sent = dispatch(&mut state, SLOT, kind, 1, at(0));
        let _open = reported(&mut state, SLOT, 1, Err(ambiguous(FailureClass::TimedOut)), at(1));
        let _early = inspected(&mut state, SLOT, Inspection::Absent, at(2));
        assert!(of(&state, SLOT).stage.lease().is_some(), "{kind:?}");
        let again = of(&state, SLOT).ambiguity.as_ref().map(|open| open.look_at);
        assert_eq!(again, Some(at(5_002)), "{kind:?}");
        let _late = inspected(&mut state, SLOT, Inspection::Absent, at(5_002));
        assert!(of(&state, SLOT).stage.lease().is_none(), "{kind:?}");
    }
}

#[test]
fn inspection_right_after_an_ambiguous_effect_proves_only_presence() {
    let unseen = Inspection::Unknown { why: Redacted::new("no answer") };
    let there = present("l-1", WorkloadState::Absent);
    for (look, found) in [(Inspection::Absent, false), (unseen, false), (there, true)] {
        let mut state = state([in_stage(&shape(&[("web", 1)]), SLOT, stage(StageName::New))]);
        let _sent = dispatch(&mut state, SLOT, CommandKind::CreateLease, 1, at(0));
        let mut report = report(&state, SLOT, 1, Err(ambiguous(FailureClass::TimedOut)));
        report.look = Some(look.clone());
        assert_eq!(state.fold(Fact::Reported(report), at(1)), Verdict::Applied);
        let record = of(&state, SLOT);
        assert_eq!(record.stage.name() == StageName::LeaseCreated, found, "{look:?}");
        let open = record.ambiguity.as_ref().map(|open| open.first_miss);
        assert_eq!(open, (!found).then_some(None), "{look:?}");
    }
}

#[test]
fn provider_response_brings_forward_only_unanswered_inspections() {
    let open = "#1 v1 lease-requested ambiguous=CreateLease ambiguous.look=+900 ambiguous.looks";
    let mut state = fleet(&format!("web-0 {open}=1\nweb-1 {open}=1\nweb-2 {open}=0"));
    let _found = inspected(&mut state, SLOT, present("l-1", WorkloadState::Absent), at(1));
    let next = |text| of(&state, text).ambiguity.as_ref().map(|open| open.look_at);
    assert_eq!((next("web-1"), next("web-2")), (Some(at(1)), Some(at(900))));
}
