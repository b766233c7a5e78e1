//! Distinguishes unexpected exits from those of workloads that are being stopped.

use super::record::NodeRecord;
use crate::{id::SessionId, observed::ProviderMetadata};

impl NodeRecord {
    /// Whether an exit of the workload would be unexpected, because nothing is stopping it.
    pub fn ends_by_itself(&self) -> bool {
        self.deletion.is_none() && !self.is_stopping()
    }

    /// The workload that an agent's exit report in `session` refers to.
    ///
    /// Returns `None` if the report should be ignored, because the session is over or the workload
    /// is being stopped.
    pub fn exited_workload(&self, session: SessionId) -> Option<&ProviderMetadata> {
        let counts = self.stage.session() == Some(session) && self.ends_by_itself();
        self.stage.workload().filter(|_| counts)
    }
}
