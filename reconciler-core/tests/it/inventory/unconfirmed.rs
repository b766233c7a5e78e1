//! Only attempts that a listing does not confirm are inspected individually.

use reconciler_core::{
    effect::{Listing, OwnedLease, WorkloadState},
    observed::ProviderMetadata,
};

use crate::support::builders::{fleet, of, owned, provider, slot};

/// Whether a listing that shows the workload as `shown`, or omits it, leaves a node with these
/// facts unconfirmed.
fn is_unconfirmed(facts: &str, shown: Option<WorkloadState>) -> bool {
    let state = fleet(&format!("web-0 #1 v1 {facts}"));
    let attempt = of(&state, "web-0").attempt;
    let shown = shown.map(|workload| OwnedLease { workload, ..owned("web-0", attempt, "l-1") });
    let listing = Listing::Complete(shown.into_iter().collect());
    let other = "other".parse().expect("a provider name");
    assert_eq!(
        state.unconfirmed_by_listing(&other, &listing),
        [],
        "a listing covers only its own provider"
    );
    state.unconfirmed_by_listing(&provider(), &listing).contains(&(slot("web-0"), attempt))
}

#[test]
fn unlisted_lease_is_unconfirmed_unless_busy_or_finished() {
    assert!(is_unconfirmed("dormant", None));
    for facts in ["new", "endpoint-known pending=StartBootstrap", "dormant completed=-1"] {
        assert!(!is_unconfirmed(facts, None), "{facts}");
    }
}

#[test]
fn workload_is_unconfirmed_unless_listed_as_running() {
    assert!(!is_unconfirmed(
        "dormant",
        Some(WorkloadState::Running { workload: ProviderMetadata::default() })
    ));
    for shown in [WorkloadState::Unknown, WorkloadState::Absent] {
        assert!(is_unconfirmed("dormant", Some(shown)));
    }
    assert!(
        !is_unconfirmed("endpoint-known", Some(WorkloadState::Absent)),
        "no workload was started"
    );
}
