//! Results that later checks depend on. A check is skipped if its prerequisite is missing.

use reconciler_core::observed::{Endpoint, LeaseFacts, ProviderMetadata};

use super::report::{Verdict, skipped};

/// The facts about the test node that the checks have collected so far.
#[derive(Debug, Default)]
pub(super) struct Observed {
    pub(super) lease: Option<LeaseFacts>,
    pub(super) endpoint: Option<Endpoint>,
    pub(super) workload: Option<ProviderMetadata>,
}

impl Observed {
    pub(super) fn lease(&self) -> Verdict<&LeaseFacts> {
        self.lease.as_ref().map_or_else(|| skipped("no lease was created"), Ok)
    }

    pub(super) fn endpoint(&self) -> Verdict<&Endpoint> {
        self.endpoint.as_ref().map_or_else(|| skipped("no endpoint is known"), Ok)
    }

    pub(super) fn workload(&self) -> Verdict<&ProviderMetadata> {
        self.workload.as_ref().map_or_else(|| skipped("no workload was started"), Ok)
    }
}
