//! The next step of one resource, for each kind of history and demand.

use std::sync::Arc;

use reconciler_core::{
    desired::{Reclaim, ResourceSpec},
    effect::FailureClass,
    resource::{
        ResourceAction::{BackUpAndRemove, Ensure, Remove},
        ResourceDemand,
        ResourceFact::{self, Deletion, Finished, Inspected, Interrupted, Retry},
        ResourceInspection::{Absent, Present, Unknown},
        ResourceStep::{self, Act, Forget, Inspect, NeedsOperator, Steady, Wait, WaitForNodes},
        decide,
    },
    time::{Millis, Timestamp},
};

use super::builders::{after, began, network, service, succeeded, volume};
use crate::support::builders::{T0, ambiguous, at, definite};

/// The facts since the creation began, the wanted spec, whether it is in use, and the next step.
type Case<'a> = (&'a [ResourceFact], Option<&'a Arc<ResourceSpec>>, bool, ResourceStep);

#[track_caller]
fn check(spec: &Arc<ResourceSpec>, cases: &[Case<'_>]) {
    for (facts, wanted, in_use, expected) in cases {
        let step = decide(Some(&after(spec, facts)), ResourceDemand::new(*wanted, *in_use), T0);
        assert_eq!(step, *expected, "after {facts:?}, wanted {wanted:?}, in use {in_use}");
    }
}

fn refused() -> ResourceFact {
    Finished(Err(definite(FailureClass::Invalid)))
}

#[test]
fn unknown_outcome_is_inspected_before_anything_else() {
    let spec = network(false);
    let (wanted, ensure) = (Some(&spec), Act(Ensure, spec.clone()));
    let lost = Finished(Err(ambiguous(FailureClass::Unavailable)));
    let removing = began(Remove, &spec);
    check(
        &spec,
        &[
            (&[], None, false, Wait(None)),
            (&[Inspected(Absent)], wanted, false, Wait(None)),
            (&[Interrupted], wanted, false, Inspect),
            (&[Interrupted], None, false, Inspect),
            (&[lost], wanted, false, Wait(Some(at(500)))),
            (&[Interrupted, Inspected(Unknown("down".into()))], None, false, Wait(Some(at(500)))),
            (&[Interrupted, Inspected(Present)], wanted, false, ensure.clone()),
            (&[Interrupted, Inspected(Present)], None, false, Act(Remove, spec.clone())),
            (&[Interrupted, Inspected(Absent)], wanted, false, ensure),
            (&[Interrupted, Inspected(Absent)], None, false, Forget),
            (&[succeeded(), removing, Interrupted, Inspected(Absent)], None, false, Forget),
        ],
    );
}

#[test]
fn network_is_repaired_and_is_removed_or_replaced_after_its_last_node() {
    let (spec, other) = (network(false), network(true));
    let (ensure, remove) = (Act(Ensure, spec.clone()), Act(Remove, spec.clone()));
    let (ready, lost) = ([succeeded()], [succeeded(), Inspected(Absent)]);
    let removed = [succeeded(), began(Remove, &spec), succeeded()];
    check(
        &spec,
        &[
            (&ready, Some(&spec), false, Steady),
            (&[succeeded(), Inspected(Unknown("down".into()))], Some(&spec), true, Steady),
            (&ready, None, true, WaitForNodes),
            (&ready, None, false, remove.clone()),
            (&ready, Some(&other), true, WaitForNodes),
            (&ready, Some(&other), false, remove),
            (&removed, Some(&other), false, Act(Ensure, other.clone())),
            (&removed, None, false, Forget),
            (&lost, Some(&spec), true, ensure.clone()),
            (&lost, None, true, ensure),
            (&lost, None, false, Forget),
        ],
    );
}

#[test]
fn volume_is_removed_only_after_a_confirmed_deletion_and_is_never_made_anew() {
    let spec = volume("a", Reclaim::Keep);
    let (moved, updated) = (volume("b", Reclaim::Keep), volume("a", Reclaim::Delete));
    let (ready, lost) = ([succeeded()], [succeeded(), Inspected(Absent)]);
    let deleting = || Deletion(Some(BackUpAndRemove));
    let deleted = [succeeded(), deleting(), began(BackUpAndRemove, &spec), succeeded()];
    check(
        &spec,
        &[
            (&ready, None, false, Steady),
            (&ready, Some(&updated), true, Act(Ensure, updated.clone())),
            (&ready, Some(&moved), false, NeedsOperator),
            (&lost, Some(&spec), false, NeedsOperator),
            (&lost, None, true, Steady),
            (&[succeeded(), deleting()], None, true, WaitForNodes),
            (&[succeeded(), deleting()], None, false, Act(BackUpAndRemove, spec.clone())),
            (&[succeeded(), deleting(), Deletion(None)], None, false, Steady),
            (&[succeeded(), Inspected(Absent), deleting()], None, false, Act(Remove, spec.clone())),
            (&deleted, None, false, Forget),
            (&deleted, Some(&spec), false, Act(Ensure, spec.clone())),
        ],
    );
}

#[test]
fn failure_backs_off_unless_the_spec_changes_or_an_operator_retries() {
    let (spec, fixed) = (service("http"), service("web"));
    check(
        &spec,
        &[
            (&[refused()], Some(&spec), false, Wait(Some(at(500)))),
            (
                &[refused(), began(Ensure, &spec), refused()],
                Some(&spec),
                false,
                Wait(Some(at(1_000))),
            ),
            (&[refused()], Some(&fixed), true, Act(Ensure, fixed.clone())),
            (&[refused(), Retry], Some(&spec), false, Act(Ensure, spec.clone())),
            (&[refused()], None, true, Forget),
        ],
    );
    let clock_went_back = Timestamp::ZERO.after(Millis::from_secs(1));
    let demand = ResourceDemand::new(Some(&spec), false);
    let step = decide(Some(&after(&spec, &[refused()])), demand, clock_went_back);
    assert_eq!(step, Act(Ensure, spec.clone()));
}
