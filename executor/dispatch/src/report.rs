//! The reports that the dispatcher sends to the driver.

use std::{sync::Arc, time::Duration};

use executor_plugin::{Exit, SessionObservation};
use reconciler_model::{
    desired::{Probe, ProbeKind},
    effect::{EffectReport, Inspection, Listing},
    id::{AttemptId, LogicalNodeId, ProviderName, SessionId},
    observed::{ProbeAnswer, ProviderMetadata},
    redact::Redacted,
};

/// One observation for the driver to apply to its state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Report {
    /// The result of a dispatched intent. There is exactly one per step.
    Effect(EffectReport),
    /// Progress of a bootstrap session.
    Session {
        /// The slot.
        slot: LogicalNodeId,
        /// The attempt.
        attempt: AttemptId,
        /// The session.
        session: SessionId,
        /// The reported progress.
        observation: SessionObservation,
    },
    /// A listing of the run's leases at one provider.
    Listed {
        /// The provider.
        provider: ProviderName,
        /// The listing.
        listing: Listing,
        /// How long a new lease may be missing from this provider's listings.
        visibility: Duration,
    },
    /// An inspection of one attempt.
    Looked {
        /// The provider.
        provider: ProviderName,
        /// The slot.
        slot: LogicalNodeId,
        /// The attempt.
        attempt: AttemptId,
        /// The result.
        look: Inspection,
    },
    /// The result of a probe.
    Probed {
        /// The slot.
        slot: LogicalNodeId,
        /// The attempt.
        attempt: AttemptId,
        /// The session of the workload.
        session: SessionId,
        /// The kind of probe.
        kind: ProbeKind,
        /// The probe that was run.
        probe: Arc<Probe>,
        /// The result.
        answer: ProbeAnswer,
    },
    /// The last output lines of a session.
    Said {
        /// The slot.
        slot: LogicalNodeId,
        /// The attempt.
        attempt: AttemptId,
        /// The session.
        session: SessionId,
        /// The lines, redacted.
        tail: Redacted,
    },
    /// A watched workload exited.
    Exited {
        /// The slot.
        slot: LogicalNodeId,
        /// The attempt.
        attempt: AttemptId,
        /// The provider's handle for the workload.
        workload: ProviderMetadata,
        /// The exit status and last output.
        exit: Exit,
    },
}

/// Receives reports. It is called from the dispatcher's tasks and must not block.
pub type ReportSink = Arc<dyn Fn(Report) + Send + Sync>;
