//! Converges a group of three nodes against a pretend provider, and prints each step.
//!
//! Run it with `cargo run -p reconciler-core --example converge`.
#![expect(clippy::print_stdout, reason = "the output is the point of the example")]

use reconciler_core::{
    desired::{ClusterShape, NodeSpec, Policy, RunNodeGroupSpec},
    effect::{Action, EffectOutcome, EffectReport, NodeManagerCommand},
    fold::{Fact, Verdict},
    id::{Fence, Generation, OperationId, StepId, Uuid},
    observed::{ClusterState, Endpoint, LeaseFacts, LeaseId, Pending, ProviderMetadata},
    reconcile::{reconcile, standing},
    time::Timestamp,
};

const FENCE: Fence = Fence::new(1);

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let (shape, boot, join) = Default::default();
    let spec = NodeSpec { role: "web".into(), provider: "pretend".parse()?, shape, boot, join };
    let web = RunNodeGroupSpec::new("web".parse()?, 3, spec, Policy::default());
    let run = Uuid::from_bytes([1; 16]);
    let desired = ClusterShape::new("demo".parse()?, run, Generation::new(1), [web])?;
    let (mut observed, mut step) = (ClusterState::default(), StepId::new(0));

    // One pass every 100 ms of pretend time. Each takes at most one step per node.
    for now in (0..20).map(|pass| Timestamp::from_millis(pass * 100)) {
        let mut plan = reconcile(&observed, &desired, now);
        let decided = plan.take_transitions();
        let mut facts: Vec<_> =
            decided.map(|(slot, transition)| Fact::Decided { slot, transition }).collect();
        for (slot, action) in plan.per_node {
            let record = observed.record(&slot).ok_or("a command needs a record")?;
            let (attempt, command, operation) =
                (record.attempt, action.kind(), OperationId::new(1));
            let key = action.idempotency_key(attempt.uuid);
            let deadline = now.after(action.timeout(&record.policy));
            step = step.next();
            // A real driver writes this to its journal before it calls the provider.
            let pending = Pending { operation, step, command, key, fence: FENCE, deadline };
            facts.push(Fact::Dispatched { slot: slot.clone(), attempt, pending });
            println!("{:>4} ms  {slot}: send {}", now.as_millis(), command.as_str());
            let (result, look) = (Ok(provider(&action)), None);
            facts.push(Fact::Reported(EffectReport { step, slot, attempt, command, result, look }));
        }
        for fact in facts {
            assert_eq!(observed.fold(fact, now), Verdict::Applied);
        }
        if standing(&observed, &desired).converged {
            println!("{:>4} ms  converged: {} nodes are ready", now.as_millis(), observed.len());
            return Ok(());
        }
    }
    Err("the group did not converge".into())
}

/// A provider at which every command succeeds at once.
fn provider(action: &Action) -> EffectOutcome {
    let Action::Command(command) = action else { unreachable!("the group has no hooks") };
    let handle = ProviderMetadata::default();
    match command {
        NodeManagerCommand::CreateLease(node) => {
            let id = LeaseId::new(&node.attempt.uuid.to_string());
            EffectOutcome::Leased { lease: LeaseFacts { id, fence: FENCE, handle }, endpoint: None }
        }
        NodeManagerCommand::LookupEndpoint(_) => EffectOutcome::Endpoint(Some(Endpoint::default())),
        NodeManagerCommand::StartBootstrap { .. } => EffectOutcome::Started { workload: handle },
        NodeManagerCommand::BootstrapConvergenceObserved { .. } => EffectOutcome::Closed,
        NodeManagerCommand::CancelBootstrap { .. } => EffectOutcome::Cancelled,
        NodeManagerCommand::DestroyLease(_) => EffectOutcome::Released,
    }
}

#[test]
fn example_converges() -> Result<(), Box<dyn std::error::Error>> {
    main()
}
