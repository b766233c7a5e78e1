//! An update in progress survives a change of the revision digest version.

use reconciler_core::{
    desired::ClusterShape,
    fold::{Fact, Verdict},
    hold::{Hold, HoldCode},
    id::RevisionDigest,
    observed::{ClusterState, Freeze, NodeRecord, Rollout, StageName},
    reconcile::reconcile,
    redact::Redacted,
};

use crate::{
    rollout::budget::{beside, nodes, policy, web},
    support::builders::{T0, group, of, slot, stage, state},
};

fn wanted(image: &str) -> ClusterShape {
    web(2, 1, image, &policy(1, 0))
}

/// The digest that another digest version computes for the same spec.
fn former(digest: RevisionDigest) -> RevisionDigest {
    RevisionDigest::of(digest.to_string().as_bytes())
}

fn age(record: &mut NodeRecord) {
    (record.revision, record.revision_version) = (former(record.revision), 0);
}

fn aged(mut rollout: Rollout) -> Rollout {
    rollout.target = former(rollout.target);
    if let Some(prior) = &mut rollout.prior {
        prior.revision = former(prior.revision);
    }
    rollout
}

fn aged_shape(shape: &ClusterShape) -> ClusterShape {
    let digest = former(shape.group(&group("web")).expect("a group").revision);
    let mut json = serde_json::to_value(shape).expect("a shape serializes");
    json["groups"]["web"]["revision"] = digest.to_string().into();
    serde_json::from_value(json).expect("a shape deserializes")
}

/// A `v1` node with a `v2` candidate, and their paused update.
fn paused() -> (NodeRecord, Rollout) {
    let old = nodes(&[StageName::Dormant], "v1", &policy(1, 0)).remove(0);
    let record = beside(old, &wanted("v2"), 2, stage(StageName::BootstrapRunning));
    let mut state = state([record.clone()]);
    let (web, change) = reconcile(&state, &wanted("v2"), T0).rollouts.remove(0);
    for fact in [Fact::Rollout { group: web.clone(), change }, Fact::Paused(web.clone(), true)] {
        assert_eq!(state.fold(fact, T0), Verdict::Applied);
    }
    (record, state.rollout(&web).expect("an update").clone())
}

#[test]
fn paused_surge_update_survives_an_upgrade() {
    let (mut record, rollout) = paused();
    let mut same = state([record.clone()])
        .with_rollouts([(group("web"), rollout.clone())], T0)
        .with_targets_of(Some(&wanted("v2")));
    assert_eq!((same.take_migrated().len(), same.take_dirty_rollouts().len()), (0, 0));
    age(&mut record);
    age(&mut record.second.as_mut().expect("a candidate").record);
    let mut state = state([record]).with_rollouts([(group("web"), aged(rollout.clone()))], T0);
    assert!(rollout.prior.is_some());
    assert_eq!(state.rollout(&group("web")), Some(&rollout));
    assert_eq!(of(&state, "web-0"), of(&same, "web-0"));
    let plan = reconcile(&state, &wanted("v2"), T0);
    assert!(plan.is_empty() && plan.rollouts.is_empty(), "{plan:?}");
    assert_eq!(state.take_migrated(), [slot("web-0")].into());
    assert_eq!(state.take_dirty_rollouts(), [group("web")].into());
}

/// Each attempt has its own digest version.
#[test]
fn candidate_is_migrated_independently() {
    let (mut record, _) = paused();
    let same = state([record.clone()]);
    age(&mut record.second.as_mut().expect("a candidate").record);
    let mut state = state([record]);
    assert_eq!(of(&state, "web-0"), of(&same, "web-0"));
    assert_eq!(state.take_migrated().len(), 1);
}

#[test]
fn update_target_without_an_attempt_is_migrated_from_the_stored_shape() {
    let (mut record, rollout) = paused();
    record.second = None;
    age(&mut record);
    let rollout = Rollout { prior: None, reverts: true, paused: false, ..rollout };
    let code = HoldCode::UpdateStalled;
    let hold = Hold { code, text: Redacted::new("no progress"), since: T0 };
    let stored = ClusterState::restore([record], [(group("web"), hold)], T0)
        .with_rollouts([(group("web"), aged(rollout.clone()))], T0);
    for shape in [None, Some(aged_shape(&wanted("v3")))] {
        let mut state = stored.clone().with_targets_of(shape.as_ref());
        assert_eq!(state.rollout(&group("web")), Some(&aged(rollout.clone())));
        assert!(state.take_dirty_rollouts().is_empty());
    }
    let mut state = stored.with_targets_of(Some(&aged_shape(&wanted("v2"))));
    assert_eq!(state.rollout(&group("web")), Some(&rollout));
    assert_eq!(state.freeze(&group("web"), rollout.target), Some(Freeze::Stalled(code)));
    assert_eq!(state.take_dirty_rollouts(), [group("web")].into());
}
