//! A fleet's whole life against a pretend cloud.
#![expect(clippy::print_stdout, clippy::wildcard_imports, reason = "an example")]
use std::{collections::BTreeMap, error::Error};

use reconciler_core::{desired::*, effect::*, id::*, manager::*, observed::*, time::Timestamp};

/// The machines, each under the id of its attempt, with the state of its workload.
type Cloud = BTreeMap<Uuid, WorkloadState>;

fn main() -> Result<(), Box<dyn Error>> {
    let (mut cloud, mut now) = (Cloud::new(), Timestamp::ZERO);
    let mut fleet = ClusterManager::new(shape(0, "web:1")?)?;

    for (count, image) in [(3, "web:1"), (3, "web:2"), (1, "web:2"), (0, "web:2")] {
        fleet.set_shape(shape(count, image)?)?;

        // The program dies with requests open. Its successor loads the state that it saved.
        let _unanswered = fleet.poll(now);
        fleet = serde_json::from_str(&serde_json::to_string(&fleet)?)?;
        cloud.pop_first(); // Meanwhile, a machine has failed.

        while fleet.status() == Status::Converging {
            now = now.max(fleet.next_due().unwrap_or(now)); // A real program sleeps until then.
            for request in fleet.poll(now) {
                fleet.report(&request, perform(&mut cloud, &request), now);
            }
        }

        println!("{:>5} ms: {} nodes run {image}", now.as_millis(), cloud.len());
        assert_eq!((fleet.status(), cloud.len()), (Status::Converged, count as usize));
    }
    Ok(())
}

fn shape(count: u32, image: &str) -> Result<ClusterShape, Box<dyn Error>> {
    let shape = DesiredNodeShape { image: Some(image.into()), ..DesiredNodeShape::default() };
    let (boot, join) = (BootSpec::default(), JoinMode::None);
    let spec = NodeSpec { role: "web".into(), provider: "cloud".parse()?, shape, boot, join };

    let web = RunNodeGroupSpec::new("web".parse()?, count, spec, Policy::default());
    Ok(ClusterShape::new("demo".parse()?, Uuid::from_bytes([1; 16]), Generation::new(1), [web])?)
}

fn perform(cloud: &mut Cloud, request: &Request) -> Response {
    let (machine, handle) = (request.attempt.uuid, ProviderMetadata::default());
    let id = LeaseId::new(&machine.to_string());
    let lease = LeaseFacts { id, fence: Fence::new(1), handle: handle.clone() };

    let Task::Run(command) = &request.task else {
        let Some(workload) = cloud.get(&machine).cloned() else {
            return Response::Seen(Inspection::Absent);
        };
        let hook = HookSight::Untold;
        return Response::Seen(Inspection::Present { lease, endpoint: None, workload, hook });
    };

    Response::Done(match command {
        NodeManagerCommand::CreateLease(_) => {
            cloud.entry(machine).or_insert(WorkloadState::Absent);
            EffectOutcome::Leased { lease, endpoint: None }
        }
        NodeManagerCommand::LookupEndpoint(_) => EffectOutcome::Endpoint(Some(Endpoint::default())),
        NodeManagerCommand::StartBootstrap { .. } => {
            cloud.insert(machine, WorkloadState::Running { workload: handle.clone() });
            EffectOutcome::Started { workload: handle }
        }
        NodeManagerCommand::BootstrapConvergenceObserved { .. } => EffectOutcome::Closed,
        NodeManagerCommand::CancelBootstrap { .. } => {
            cloud.insert(machine, WorkloadState::Absent);
            EffectOutcome::Cancelled
        }
        NodeManagerCommand::DestroyLease(_) => {
            cloud.remove(&machine);
            EffectOutcome::Released
        }
    })
}
