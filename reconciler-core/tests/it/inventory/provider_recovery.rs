//! A provider that responds again after an outage.

use reconciler_core::{
    effect::{CommandKind, Inspection, Listing, WorkloadState},
    fold::Fact,
    observed::{ClusterState, NodeStage},
    reconcile::reconcile,
    redact::Redacted,
    time::Millis,
};

use crate::support::builders::{
    FENCE, ambiguity, at, in_stage, inspected, present, provider, shape, slot, state, with,
};

/// Inspections that wait for the visibility grace keep their time.
#[test]
fn unanswered_inspections_are_due_when_the_provider_recovers() {
    let shape = shape(&[("web", 3)]);
    let waiting = |n: u32, seen: bool| {
        let record = in_stage(&shape, &format!("web-{n}"), NodeStage::LeaseRequested);
        with(record, |record| {
            let mut open = ambiguity(CommandKind::CreateLease, at(90_000));
            open.looks = 5;
            open.first_miss = seen.then(|| at(1));
            record.ambiguity = Some(Box::new(open));
        })
    };
    let fresh = || state([waiting(0, false), waiting(1, false), waiting(2, true)]);
    let due = |state: &ClusterState| reconcile(state, &shape, at(10)).looks;
    let mut by_look = fresh();
    let why = Redacted::new("no route");
    let _blind = inspected(&mut by_look, "web-0", Inspection::Unknown { why: why.clone() }, at(9));
    assert!(due(&by_look).is_empty(), "a failed response is not a recovery");
    let _seen = inspected(&mut by_look, "web-0", present("l-1", WorkloadState::Absent), at(10));
    assert_eq!(due(&by_look), [slot("web-1")]);

    let mut by_listing = fresh();
    let mut listed = |listing| {
        let (provider, asked_at, grace) = (provider(), at(10), Millis::from_secs(60));
        let fact = Fact::Listed { provider, listing, asked_at, grace, fence: FENCE };
        let _logged = by_listing.fold(fact, at(10));
        due(&by_listing)
    };
    assert!(listed(Listing::Unknown(why)).is_empty());
    assert_eq!(listed(Listing::Complete(Vec::new())), [slot("web-0"), slot("web-1")]);
}
