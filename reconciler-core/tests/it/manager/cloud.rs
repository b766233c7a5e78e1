//! A cloud in memory, and a program that serves a manager with it.

use std::collections::BTreeMap;

use reconciler_core::{
    ClusterManager,
    desired::{
        BootSpec, ClusterShape, DesiredNodeShape, JoinMode, NodeSpec, Policy, RunNodeGroupSpec,
    },
    effect::{
        CommandKind, EffectOutcome, ExitStatus, HookSight, Inspection, NodeManagerCommand,
        WorkloadState,
    },
    id::{Fence, Generation, Uuid},
    manager::{Request, Response, Status, Task},
    observed::{Endpoint, LeaseFacts, LeaseId, ProviderMetadata},
    redact::Redacted,
    time::Timestamp,
};

/// A workload of this image exits at once.
pub(crate) const BROKEN: &str = "broken";

pub(crate) fn group(name: &str, count: u32, image: &str, policy: Policy) -> RunNodeGroupSpec {
    let spec = NodeSpec {
        role: name.to_owned(),
        provider: "cloud".parse().expect("a name"),
        shape: DesiredNodeShape { image: Some(image.to_owned()), ..DesiredNodeShape::default() },
        boot: BootSpec::default(),
        join: JoinMode::None,
    };
    RunNodeGroupSpec::new(name.parse().expect("a name"), count, spec, policy)
}

pub(crate) fn shape(groups: impl IntoIterator<Item = RunNodeGroupSpec>) -> ClusterShape {
    let run = "demo".parse().expect("a name");
    ClusterShape::new(run, Uuid::from_bytes([7; 16]), Generation::new(1), groups).expect("a shape")
}

pub(crate) fn web(count: u32, image: &str) -> ClusterShape {
    shape([group("web", count, image, Policy::default())])
}

pub(crate) struct Machine {
    pub(crate) slot: String,
    pub(crate) image: String,
    pub(crate) workload: WorkloadState,
}

pub(crate) struct Program {
    pub(crate) fleet: ClusterManager,
    pub(crate) now: Timestamp,
    pub(crate) machines: BTreeMap<Uuid, Machine>,
    /// Every command that has run, with its slot.
    pub(crate) commands: Vec<(String, CommandKind)>,
}

impl Program {
    pub(crate) fn new(shape: ClusterShape) -> Self {
        Self {
            fleet: ClusterManager::new(shape).expect("a plain shape"),
            now: Timestamp::from_millis(1_000_000),
            machines: BTreeMap::new(),
            commands: Vec::new(),
        }
    }

    /// Sleeps until the manager is due, and polls it.
    pub(crate) fn poll(&mut self) -> Vec<Request> {
        self.now = self.now.max(self.fleet.next_due().expect("something is due"));
        self.fleet.poll(self.now)
    }

    pub(crate) fn serve(&mut self, request: &Request) {
        let response = self.perform(request);
        self.fleet.report(request, response, self.now);
    }

    /// Serves the manager for as long as it is converging.
    pub(crate) fn settle(&mut self) -> Status {
        for _ in 0..1_000 {
            if self.fleet.status() != Status::Converging {
                return self.fleet.status();
            }
            for request in self.poll() {
                self.serve(&request);
            }
        }
        panic!("the fleet does not settle: {:?}", self.commands);
    }

    pub(crate) fn apply(&mut self, shape: ClusterShape) -> Status {
        self.commands.clear();
        self.fleet.set_shape(shape).expect("a plain shape");
        self.settle()
    }

    /// `SLOT=IMAGE` for each machine, sorted. It panics if one does not run.
    pub(crate) fn running(&self) -> Vec<String> {
        let mut all = Vec::new();
        for machine in self.machines.values() {
            assert!(matches!(machine.workload, WorkloadState::Running { .. }), "{}", machine.slot);
            all.push(format!("{}={}", machine.slot, machine.image));
        }

        all.sort();
        all
    }

    /// Nothing here is idempotent, so a test fails if the manager repeats a command that took effect.
    pub(crate) fn perform(&mut self, request: &Request) -> Response {
        let key = request.attempt.uuid;
        let id = LeaseId::new(&key.to_string());
        let lease = LeaseFacts { id, fence: Fence::new(1), handle: ProviderMetadata::default() };

        let Task::Run(command) = &request.task else {
            let Some(machine) = self.machines.get(&key) else {
                return Response::Seen(Inspection::Absent);
            };
            let (workload, hook) = (machine.workload.clone(), HookSight::Untold);
            return Response::Seen(Inspection::Present { lease, endpoint: None, workload, hook });
        };

        let slot = request.slot.to_string();
        self.commands.push((slot.clone(), command.kind()));

        Response::Done(match command {
            NodeManagerCommand::CreateLease(node) => {
                let image = node.spec.shape.image.clone().unwrap_or_default();
                let machine = Machine { slot, image, workload: WorkloadState::Absent };
                assert!(self.machines.insert(key, machine).is_none(), "created twice");
                EffectOutcome::Leased { lease, endpoint: None }
            }
            NodeManagerCommand::LookupEndpoint(_) => {
                EffectOutcome::Endpoint(Some(Endpoint::default()))
            }
            NodeManagerCommand::StartBootstrap { .. } => {
                let machine = self.machines.get_mut(&key).expect("a machine");
                assert_eq!(machine.workload, WorkloadState::Absent, "started twice");

                let workload = ProviderMetadata::default();
                machine.workload = if machine.image == BROKEN {
                    exited()
                } else {
                    WorkloadState::Running { workload: workload.clone() }
                };
                EffectOutcome::Started { workload }
            }
            NodeManagerCommand::BootstrapConvergenceObserved { .. } => EffectOutcome::Closed,
            NodeManagerCommand::CancelBootstrap { .. } => {
                self.machines.get_mut(&key).expect("a machine").workload = WorkloadState::Absent;
                EffectOutcome::Cancelled
            }
            NodeManagerCommand::DestroyLease(_) => {
                assert!(self.machines.remove(&key).is_some(), "destroyed twice");
                EffectOutcome::Released
            }
        })
    }
}

pub(crate) fn exited() -> WorkloadState {
    WorkloadState::Exited { status: ExitStatus::Code(1), tail: Redacted::default() }
}
