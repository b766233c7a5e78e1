//! The events that invariants are checked against, and the description of a violation.

use std::{collections::BTreeMap, fmt};

use checkpoint::store::Commit;
use driver_event_loop::EventLoop;
use executor_plugin::ResourceCall;
use reconciler_core::{
    desired::ClusterShape,
    id::{Fence, LogicalNodeId, OperationId, PassNumber, StepId},
    observed::{NodeRecord, Shared},
    resource::ResourceRecord,
};

use crate::{invariants::history::Call, world::work::Effect};

pub(crate) enum Event<'a> {
    /// An effect reached a provider.
    Entered(&'a Call),
    /// A provider applied an effect.
    Applied {
        call: &'a Call,
        /// True if it created a resource.
        new: bool,
    },
    /// An effect or an inspection reached the handler of a volume or network.
    ResourceCalled { process: usize, call: &'a ResourceCall, is_effect: bool },
    /// Work beside the steps is about to change the world, with a permit of this fence.
    Worked { fence: Fence, effect: Effect<'a> },
    /// The certificate authority asks the ingress for the answer to a token.
    Challenged { process: usize, token: &'a str },
    /// A commit became durable.
    Written(&'a Written<'a>),
    /// The driver has refused the operator's oldest request.
    Refused(&'a driver_protocol::Refusal),
    /// The driver has confirmed it.
    Confirmed,
    /// A driver took over the run and has not acted yet.
    Began { driver: &'a EventLoop },
    /// A driver finished one step of its event loop.
    Stepped { process: usize, driver: &'a EventLoop },
    /// The faults have stopped and the run has settled.
    Settled { driver: &'a EventLoop },
    /// The faults have stopped, and the run makes no more progress without an operator.
    Waits,
}

/// A durable commit, with the state before it.
pub(crate) struct Written<'a> {
    pub(crate) process: usize,
    /// The fence of the driver that wrote it.
    pub(crate) mine: Fence,
    pub(crate) commit: &'a Commit,
    /// The previous records of the slots that it writes.
    pub(crate) before: &'a BTreeMap<LogicalNodeId, Option<Shared<NodeRecord>>>,
    /// All previous records. Empty unless the commit has intents.
    pub(crate) all: &'a [Shared<NodeRecord>],
    /// The previous records of volumes and networks.
    pub(crate) resources: &'a [ResourceRecord],
    /// The previous shape.
    pub(crate) shape: Option<&'a ClusterShape>,
    /// The previous record of the run.
    pub(crate) run_record: &'a reconciler_core::run_record::RunRecord,
    /// The previous highest pass, operation and step numbers.
    pub(crate) numbers: (PassNumber, OperationId, StepId),
}

impl fmt::Display for Written<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Commit { records, steps, intents, operations, shape, events, .. } = self.commit;
        write!(f, "driver {} writes", self.process)?;
        if let Some(row) = shape {
            write!(f, " generation {}", row.shape.generation)?;
        }
        let counts = [
            (records.len(), "records"),
            (steps.len(), "results"),
            (intents.len(), "intents"),
            (operations.len(), "operations"),
        ];
        for (n, what) in counts.iter().filter(|(n, _)| *n > 0) {
            write!(f, " {n} {what}")?;
        }
        for event in events {
            write!(f, "\n          | {}: {}", event.subject, event.text)?;
        }
        Ok(())
    }
}

/// An invariant violation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Broken {
    /// The name of the invariant.
    pub law: &'static str,
    /// A one-line description.
    pub why: String,
    /// When it happened, in simulated milliseconds.
    pub at: u64,
}
