//! Which liveness failures count towards a group's brake.

use reconciler_core::{
    desired::ProbeKind,
    fixture::{Catalogue, parse},
    fold::{Fact, Transition, Verdict},
    hold::HoldCode,
    limits,
    observed::{ClusterState, NodeRecord},
    time::Timestamp,
};

use crate::{
    probes::results::probed,
    support::builders::{RUN, T0, group, node_spec, of, slot, state},
};

/// Two nodes restored from a journal, so the brake allows one failure. The first was restarted for
/// liveness `revived` milliseconds ago, and the second fails its probe.
fn taken_over(revived: &[u64], never_passed: bool, update: &str) -> ClusterState {
    let mut catalogue = Catalogue::default();
    catalogue.insert("v1", node_spec("v1"), probed(&[ProbeKind::Liveness]));
    let text = format!(
        "at {}\nrun {RUN}\n{update}\nweb-0 #1 v1 dormant\n\
         web-1 #1 v1 dormant probed=1 probed.never-passed={never_passed} liveness=failing",
        T0.as_millis()
    );
    let read = parse(&text, &catalogue).expect("a fleet");
    let mut records = ["web-0", "web-1"].map(|text| NodeRecord::clone(&of(&read, text)));
    records[0].revived =
        revived.iter().map(|ago| Timestamp::from_millis(T0.as_millis() - ago)).collect();
    let updates = read.rollouts().map(|(name, update)| (name.clone(), update.clone()));
    state(records).with_rollouts(updates, T0)
}

/// Whether giving up the second node holds the group.
fn brakes(mut state: ClusterState) -> bool {
    let transition = Transition::GiveUp(ProbeKind::Liveness);
    assert_eq!(state.fold(Fact::Decided { slot: slot("web-1"), transition }, T0), Verdict::Applied);
    let hold = state.group(&group("web")).expect("the group").hold();
    hold.is_some_and(|hold| hold.code == HoldCode::MassUnhealthy)
}

/// Its failure is blamed on the revision, in an update and in a rollback.
#[test]
fn new_node_that_never_passed_does_not_count() {
    for (image, reverts, brought) in [("v1", false, true), ("v2", true, true), ("v2", false, false)]
    {
        let update = format!("update web target={} reverts={reverts}", node_spec(image).revision());
        assert_eq!(brakes(taken_over(&[1], true, &update)), !brought, "{update}");
        assert!(brakes(taken_over(&[1], false, &update)), "{update}");
    }
}

#[test]
fn failure_as_old_as_the_window_neither_counts_nor_hides_a_later_one() {
    let window = limits::MASS_WINDOW.get();
    assert!(!brakes(taken_over(&[window], false, "")));
    assert!(brakes(taken_over(&[window, window - 1], false, "")));
}
