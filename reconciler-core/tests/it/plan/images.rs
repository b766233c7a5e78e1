//! The images that a change needs, and when an image counts as in use.

use reconciler_core::{
    desired::Policy,
    fold::{Fact, Verdict},
    observed::{ClusterState, StageName},
    plan::image_needs,
    reconcile::RolloutChange,
    time::Millis,
};

use crate::{
    rollout::budget::{nodes, web},
    support::builders::{T0, group, state},
};

/// Whether the image replaces nodes and whether it is in use, or `None` if it is not needed.
fn need(observed: &ClusterState, from: (u32, &str), to: (u32, &str)) -> Option<(bool, bool)> {
    let [base, target] = [from, to].map(|(n, image)| web(1, n, image, &Policy::default()));
    image_needs(observed, &base, &target).first().map(|need| (need.replaces, need.is_in_use))
}

#[test]
fn image_is_needed_for_new_and_replacement_nodes() {
    for (from, to, want) in [
        ((2, "v1"), (2, "v1"), None),
        ((2, "v1"), (1, "v1"), None),
        ((2, "v1"), (0, "v2"), None),
        ((2, "v1"), (3, "v1"), Some((false, true))),
        ((2, "v1"), (1, "v2"), Some((true, false))),
        ((0, "v1"), (1, "v1"), Some((false, false))),
        ((0, "v1"), (1, "v2"), Some((false, false))),
    ] {
        assert_eq!(need(&ClusterState::default(), from, to), want, "{from:?} to {to:?}");
    }
}

#[test]
fn image_is_in_use_while_a_node_has_it_or_may_roll_back_to_it() {
    let old = state(nodes(&[StageName::Dormant], "v1", &Policy::default()));
    let target = nodes(&[StageName::New], "v2", &Policy::default())[0].revision;
    let prior = old.group(&group("web")).unwrap().serving_beside(target).map(Box::new);
    let change = RolloutChange::Begin { target, prior, reverts: false, patience: Millis::new(9) };
    let mut updating = ClusterState::default();
    assert_eq!(updating.fold(Fact::Rollout { group: group("web"), change }, T0), Verdict::Applied);
    for observed in [old, updating] {
        assert_eq!(need(&observed, (1, "v2"), (1, "v1")), Some((true, true)));
        assert_eq!(need(&observed, (1, "v2"), (1, "v3")), Some((true, false)));
    }
}
