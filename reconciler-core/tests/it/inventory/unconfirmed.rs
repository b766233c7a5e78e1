//! What a listing leaves open gets a look by its id, and nothing else does (C1, D6).

use reconciler_core::{
    effect::{Listing, OwnedLease, WorkloadState},
    observed::ProviderMetadata,
};

use crate::support::builders::{fleet, of, owned, provider, slot};

/// True if a node with these facts is left open by a listing that shows its workload so, or lacks it.
fn is_left_open(facts: &str, shown: Option<WorkloadState>) -> bool {
    let state = fleet(&format!("web-0 #1 v1 {facts}"));
    let attempt = of(&state, "web-0").attempt;
    let shown = shown.map(|workload| OwnedLease { workload, ..owned("web-0", attempt, "l-1") });
    let listing = Listing::Complete(shown.into_iter().collect());
    let other = "other".parse().expect("a provider name");
    assert_eq!(
        state.unconfirmed_by_listing(&other, &listing),
        [],
        "a listing speaks of its own provider"
    );
    state.unconfirmed_by_listing(&provider(), &listing).contains(&(slot("web-0"), attempt))
}

#[test]
fn a_lease_that_is_lacking_is_left_open_unless_it_moves_or_is_done() {
    assert!(is_left_open("dormant", None));
    for facts in ["new", "endpoint-known pending=StartBootstrap", "dormant completed=-1"] {
        assert!(!is_left_open(facts, None), "{facts}");
    }
}

#[test]
fn a_workload_is_left_open_unless_it_is_shown_running() {
    assert!(!is_left_open(
        "dormant",
        Some(WorkloadState::Running { workload: ProviderMetadata::default() })
    ));
    for shown in [WorkloadState::Unknown, WorkloadState::Absent] {
        assert!(is_left_open("dormant", Some(shown)));
    }
    assert!(!is_left_open("endpoint-known", Some(WorkloadState::Absent)), "none was started");
}
