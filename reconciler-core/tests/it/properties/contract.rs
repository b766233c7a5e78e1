//! Guarantees to the control loop: triggers are coalesced, and the stages and commands are fixed.

use reconciler_core::{
    effect::{Action, CommandKind, NodeManagerCommand},
    observed::{NodeStage, StageName},
    reconcile::reconcile,
};

use crate::support::builders::{T0, group, in_stage, shape, slot, stage, state};

#[test]
fn triggers_during_a_pass_cause_exactly_one_more_pass() {
    for triggers in 1..=5 {
        let mut state =
            state([in_stage(&shape(&[("web", 2)]), "web-0", stage(StageName::Dormant))]);
        state.mark_group(&group("web"), 1);
        assert_eq!(state.take_dirty(), [slot("web-0")].into());
        for _ in 0..triggers {
            state.mark_group(&group("web"), 2);
        }
        assert!(state.has_dirty());
        assert_eq!(state.take_dirty(), [slot("web-0"), slot("web-1")].into());
        assert!(!state.has_dirty());
    }
}

/// Adding a stage breaks the build of this test.
#[test]
fn there_are_ten_stages() {
    let position_of = |name| match stage(name) {
        NodeStage::New => 0,
        NodeStage::LeaseRequested => 1,
        NodeStage::LeaseCreated { .. } => 2,
        NodeStage::EndpointKnown { .. } => 3,
        NodeStage::BootstrapRunning { .. } => 4,
        NodeStage::SwactorJoined { .. } => 5,
        NodeStage::HandedOff { .. } => 6,
        NodeStage::Dormant { .. } => 7,
        NodeStage::Failed { .. } => 8,
        NodeStage::Destroyed { .. } => 9,
    };
    assert!(StageName::ALL.into_iter().map(position_of).eq(0..10));
}

/// Adding a command breaks the build of this test.
#[test]
fn there_are_six_commands() {
    let position_of = |command: &NodeManagerCommand| match command {
        NodeManagerCommand::CreateLease { .. } => 0,
        NodeManagerCommand::LookupEndpoint { .. } => 1,
        NodeManagerCommand::StartBootstrap { .. } => 2,
        NodeManagerCommand::BootstrapConvergenceObserved { .. } => 3,
        NodeManagerCommand::CancelBootstrap { .. } => 4,
        NodeManagerCommand::DestroyLease { .. } => 5,
    };
    let shape = shape(&[("web", 1)]);
    for name in StageName::ALL {
        let plan = reconcile(&state([in_stage(&shape, "web-0", stage(name))]), &shape, T0);
        for (_, action) in plan.per_node {
            if let Action::Command(command) = action {
                assert_eq!(CommandKind::ALL[position_of(&command)], command.kind());
            }
        }
    }
}
