//! `NodeManager` and `expand_node_group`, the API for a single node.

use std::sync::Arc;

use reconciler_core::{
    desired::{
        ClusterShape, GateCondition, Hook, LogicalNodeSpec, NodeSpec, Policy, RunNodeGroupSpec,
        expand_node_group,
    },
    effect::{
        Action, Certainty, CommandKind, EffectFailure, EffectOutcome, EffectReport, ExitStatus,
        FailureClass, HookSight, Inspection, Listing, NodeManagerCommand, OwnedLease, Site,
        WorkloadState,
    },
    fold::{Fact, Transition, Verdict},
    hold::HoldCode,
    id::{AttemptId, Fence, Generation, Uuid},
    node_manager::{NodeManager, NodeManagerError},
    observed::{
        ClusterState, DeleteReason, Endpoint, LeaseFacts, LeaseId, ProviderMetadata, StageName,
    },
    reconcile::reconcile,
    redact::Redacted,
    time::{Millis, Timestamp},
};

const RUN: Uuid = Uuid::from_bytes([7; 16]);
const BORN: Generation = Generation::new(1);
const START: Timestamp = Timestamp::from_millis(1_000_000);
const STARTUP: [CommandKind; 4] = [
    CommandKind::CreateLease,
    CommandKind::LookupEndpoint,
    CommandKind::StartBootstrap,
    CommandKind::BootstrapConvergenceObserved,
];

fn web(count: u32) -> RunNodeGroupSpec {
    let (shape, boot, join) = Default::default();
    let provider = "fake".parse().expect("a name");
    let spec = NodeSpec { role: "web".into(), provider, shape, boot, join };
    RunNodeGroupSpec::new("web".parse().expect("a name"), count, spec, Policy::default())
}

fn shape(count: u32) -> ClusterShape {
    ClusterShape::new("demo".parse().expect("a name"), RUN, BORN, [web(count)]).expect("a shape")
}

fn node(index: u32) -> LogicalNodeSpec {
    expand_node_group(&web(index + 1), RUN, BORN).pop().expect("a node")
}

fn lease(attempt: AttemptId) -> LeaseFacts {
    let id = LeaseId::new(&attempt.uuid.to_string());
    LeaseFacts { id, fence: Fence::new(1), handle: ProviderMetadata::default() }
}

fn succeed(command: &NodeManagerCommand) -> EffectOutcome {
    match command {
        NodeManagerCommand::CreateLease(request) => {
            EffectOutcome::Leased { lease: lease(request.attempt), endpoint: None }
        }
        NodeManagerCommand::LookupEndpoint(_) => EffectOutcome::Endpoint(Some(Endpoint::default())),
        NodeManagerCommand::StartBootstrap { .. } => {
            EffectOutcome::Started { workload: ProviderMetadata::default() }
        }
        NodeManagerCommand::BootstrapConvergenceObserved { .. } => EffectOutcome::Closed,
        NodeManagerCommand::CancelBootstrap { .. } => EffectOutcome::Cancelled,
        NodeManagerCommand::DestroyLease(_) => EffectOutcome::Released,
    }
}

fn inspected(manager: &NodeManager, look: Inspection) -> Fact {
    let record = manager.record().expect("a record");
    let (slot, attempt) = (record.slot.clone(), record.attempt);
    Fact::Looked { slot, attempt, look, visibility: Millis::ZERO, idle: None }
}

fn exited(manager: &NodeManager) -> Fact {
    let record = manager.record().expect("a record");
    Fact::Exited {
        slot: record.slot.clone(),
        attempt: record.attempt,
        workload: ProviderMetadata::default(),
        status: ExitStatus::Code(1),
        tail: Redacted::default(),
    }
}

/// Serves the manager until it has nothing left to wait for, and returns the commands it sent.
fn serve(
    manager: &mut NodeManager,
    mut commands: Vec<NodeManagerCommand>,
    now: &mut Timestamp,
) -> Vec<CommandKind> {
    let mut sent = Vec::new();
    for _ in 0..100 {
        commands = if let Some(command) = commands.pop() {
            sent.push(command.kind());
            manager.finish(Ok(succeed(&command)), *now)
        } else if manager.needs_inspection() {
            manager.handle(inspected(manager, Inspection::Absent), *now)
        } else if let Some(due) = manager.next_due() {
            *now = due;
            manager.poll(due)
        } else {
            return sent;
        };
    }
    panic!("the node does not settle: {sent:?}");
}

fn started(spec: LogicalNodeSpec) -> (NodeManager, Timestamp) {
    let (mut manager, mut now) = (NodeManager::new(RUN, spec, START).expect("a manager"), START);
    let commands = manager.poll(now);
    assert_eq!(serve(&mut manager, commands, &mut now), STARTUP);
    (manager, now)
}

#[test]
fn group_expands_to_the_nodes_of_its_shape() {
    let nodes = expand_node_group(&web(3), RUN, BORN);
    let slots: Vec<_> = nodes.iter().map(|node| node.slot.to_string()).collect();
    assert_eq!(slots, ["web-0", "web-1", "web-2"]);
    assert_eq!(nodes, shape(3).expand());
    assert_eq!(expand_node_group(&web(0), RUN, BORN), []);
}

#[test]
fn node_is_created_becomes_ready_and_is_destroyed() {
    let (mut manager, mut now) = started(node(2));
    let record = manager.record().unwrap();
    assert!(record.is_ready());
    assert_eq!(record.stage.name(), StageName::Dormant);

    let commands = manager.destroy(now);
    let sent = serve(&mut manager, commands, &mut now);
    assert_eq!(sent, [CommandKind::CancelBootstrap, CommandKind::DestroyLease]);
    assert_eq!(manager.record(), None);
    assert_eq!(manager.poll(now), []);
}

#[test]
fn exited_node_is_cleaned_up_and_replaced() {
    let (mut manager, mut now) = started(node(0));
    let exit = exited(&manager);
    let commands = manager.handle(exit.clone(), now);
    let sent = serve(&mut manager, commands, &mut now);
    assert!(sent.contains(&CommandKind::DestroyLease) && sent.ends_with(&STARTUP), "{sent:?}");
    assert_eq!(manager.handle(exit, now), [], "the exit of the first attempt is stale");
    let record = manager.record().unwrap();
    assert!(record.is_ready());
    assert_eq!(record.attempt.ordinal.get(), 2);
}

#[test]
fn command_that_times_out_is_inspected_and_not_repeated() {
    let spec = node(0);
    let mut manager = NodeManager::new(RUN, spec.clone(), START).unwrap();
    assert_eq!(manager.poll(START).len(), 1);
    assert_eq!(manager.next_due(), Some(START.after(spec.policy.timeouts.create)));
    let mut now = START;
    while !manager.needs_inspection() {
        now = manager.next_due().unwrap();
        assert_eq!(manager.poll(now), []);
    }
    let found = Inspection::Present {
        lease: lease(spec.attempt),
        endpoint: None,
        workload: WorkloadState::Absent,
        hook: HookSight::Untold,
    };
    let commands = manager.handle(inspected(&manager, found), now);
    assert_eq!(serve(&mut manager, commands, &mut now), STARTUP[1..]);
}

#[test]
fn refused_node_is_held_until_released() {
    let (mut manager, mut now) = (NodeManager::new(RUN, node(0), START).unwrap(), START);
    assert_eq!(manager.poll(now).len(), 1);
    let (certainty, class) = (Certainty::Definite, FailureClass::Auth);
    let failure = EffectFailure { certainty, class, message: "bad credentials".into() };
    let commands = manager.finish(Err(failure), now);
    assert_eq!(serve(&mut manager, commands, &mut now), []);
    assert_eq!(manager.hold().map(|hold| hold.code), Some(HoldCode::Refused));

    let commands = manager.handle(Fact::ReleasedSlot(node(0).slot), now);
    assert_eq!(serve(&mut manager, commands, &mut now), STARTUP);
}

#[test]
fn other_nodes_and_groups_are_ignored() {
    let (mut spec, other) = (node(0), node(1));
    Arc::make_mut(&mut spec.policy).after.insert("db".parse().unwrap(), GateCondition::Ready);
    let (mut manager, mut now) = (NodeManager::new(RUN, spec, START).unwrap(), START);
    let listing = Listing::Complete(vec![OwnedLease {
        slot: other.slot.clone(),
        attempt: other.attempt.uuid,
        fence: Fence::new(1),
        revision: None,
        lease: lease(other.attempt),
        endpoint: None,
        workload: WorkloadState::Unknown,
        site: Site::default(),
    }]);
    let (provider, fence) = (other.spec.provider.clone(), Fence::new(1));
    let listed = Fact::Listed { provider, listing, asked_at: now, grace: Millis::ZERO, fence };
    let commands = manager.handle(listed, now);
    assert_eq!(serve(&mut manager, commands, &mut now), STARTUP);

    let before = manager.record().cloned();
    let transition = Transition::BeginDelete(DeleteReason::Failed);
    assert_eq!(manager.handle(Fact::Decided { slot: node(0).slot, transition }, now), []);
    assert_eq!(manager.record().cloned(), before);
}

#[test]
fn spec_with_hooks_is_rejected() {
    let mut spec = node(0);
    let hook = Hook { argv: vec!["true".into()], timeout: Millis::from_secs(1) };
    Arc::make_mut(&mut spec.policy).hooks.pre_start = Some(hook);
    let error = NodeManager::new(RUN, spec, START).unwrap_err();
    assert_eq!(error, NodeManagerError::Hooks(node(0).slot));
}

/// Runs cluster-level passes until one changes no record, and returns its commands.
fn decide(state: &mut ClusterState, shape: &ClusterShape, now: Timestamp) -> Vec<Action> {
    state.mark_due(now);
    loop {
        let mut plan = reconcile(state, shape, now);
        let Some((slot, transition)) = plan.take_transitions().next() else {
            return plan.per_node.into_iter().map(|(_, action)| action).collect();
        };
        assert_eq!(state.fold(Fact::Decided { slot, transition }, now), Verdict::Applied);
    }
}

#[test]
fn manager_agrees_with_the_cluster_level_functions_at_every_step() {
    let (mut shape, mut state, mut now) = (shape(1), ClusterState::default(), START);
    let (mut manager, slot) = (NodeManager::new(RUN, node(0), now).unwrap(), node(0).slot);
    let mut commands = manager.poll(now);
    for _ in 0..100 {
        let actions: Vec<Action> = commands.iter().cloned().map(Action::from).collect();
        assert_eq!(decide(&mut state, &shape, now), actions);
        let Some(record) = manager.record().cloned() else { return assert!(state.is_empty()) };
        let attempt = record.attempt;
        if let Some(pending) = record.pending.clone() {
            let sent = Fact::Dispatched { slot: slot.clone(), attempt, pending };
            assert_eq!(state.fold(sent, now), Verdict::Applied);
        }
        assert_eq!(**state.record(&slot).unwrap(), record);

        let fact = if let Some(pending) = &record.pending {
            let (step, command) = (pending.step, pending.command);
            let (slot, result) = (slot.clone(), Ok(succeed(&commands[0])));
            Fact::Reported(EffectReport { step, slot, attempt, command, result, look: None })
        } else if manager.needs_inspection() {
            inspected(&manager, Inspection::Absent)
        } else if let Some(due) = manager.next_due() {
            now = due;
            commands = manager.poll(now);
            continue;
        } else if attempt.ordinal.get() == 1 {
            exited(&manager)
        } else {
            shape = shape.emptied();
            commands = manager.destroy(now);
            continue;
        };
        assert_eq!(state.fold(fact.clone(), now), Verdict::Applied);
        commands = manager.handle(fact, now);
    }
    panic!("the node was not destroyed");
}
