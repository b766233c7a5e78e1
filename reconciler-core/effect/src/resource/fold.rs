//! Applies facts to the record of a resource.

use alloc::sync::Arc;
use serde::{Deserialize, Serialize};

use super::record::{
    ResourceAction, ResourceFailure, ResourceIntent, ResourceRecord, ResourceState,
};
use crate::{
    desired::ResourceSpec,
    effect::{Certainty, EffectFailure, FailureClass, lease::ProviderMetadata},
    id::Fence,
    redact::Redacted,
    time::{Millis, Timestamp},
};

/// The delay before the first retry. It doubles with each failure.
const RETRY_FIRST: Millis = Millis::new(500);
/// The longest delay between retries.
pub(super) const RETRY_MAX: Millis = Millis::from_secs(15);

/// The result of inspecting a resource.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ResourceInspection {
    /// It exists.
    Present,
    /// The backend that holds it confirms that it does not exist.
    Absent,
    /// Nothing can be concluded.
    Unknown(Redacted),
}

/// Something that happened to a resource.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ResourceFact {
    /// The driver decided on an effect.
    Began(ResourceAction, Arc<ResourceSpec>, Fence),
    /// The pending effect ended. On success, an `Ensure` gives the resource's new metadata.
    Finished(Result<ProviderMetadata, EffectFailure>),
    /// The driver that sent the pending effect is gone.
    Interrupted,
    /// An inspection that began after the last effect ended has a result.
    Inspected(ResourceInspection),
    /// A person confirmed a deletion, or with `None` a later change withdrew it.
    Deletion(Option<ResourceAction>),
    /// The cause of the last failure may have been fixed, so the next try is due at once.
    Retry,
    /// The driver decided to drop the record; see [`ResourceStep::Forget`](super::ResourceStep).
    Forgotten,
    /// A person gave up the host that has it, so the record is dropped whatever its state.
    GivenUp,
    /// A person gave up the host that has it, and the run still needs it.
    #[doc(hidden)]
    HostLost,
    /// Its data is now where this spec says. It is never created there: if it is absent, it is lost.
    #[doc(hidden)]
    Moved(Arc<ResourceSpec>),
}

impl ResourceRecord {
    /// The record after one fact, or `None` if it is dropped.
    #[doc(hidden)]
    pub fn after(&self, fact: ResourceFact, now: Timestamp) -> Option<Self> {
        let is_over = fact == ResourceFact::Forgotten && self.is_gone() && self.pending.is_none();
        if is_over || fact == ResourceFact::GivenUp {
            return None;
        }
        let mut next = self.clone();
        next.apply(fact, now);
        Some(next)
    }

    /// Applies one fact.
    pub fn apply(&mut self, fact: ResourceFact, now: Timestamp) {
        match fact {
            ResourceFact::Began(action, spec, fence) => {
                if self.state == ResourceState::Ready {
                    self.state = ResourceState::Outdated;
                }
                if self.spec != spec {
                    (self.spec, self.failure) = (spec, None);
                }
                self.pending = Some(ResourceIntent { action, fence, unknown: false });
            }
            ResourceFact::Finished(result) => self.finish(result, now),
            ResourceFact::Interrupted => {
                if let Some(pending) = &mut self.pending {
                    pending.unknown = true;
                }
            }
            ResourceFact::Inspected(inspection) => self.inspected(inspection, now),
            ResourceFact::Deletion(action) if action != self.deletion => {
                (self.deletion, self.failure) = (action, None);
            }
            ResourceFact::HostLost => {
                let has_data = self.state != ResourceState::Absent && self.holds_data();
                self.state = if has_data { ResourceState::Lost } else { ResourceState::Absent };
                self.pending = None;
                self.failure = None;
            }
            ResourceFact::Moved(spec) => {
                *self = Self { state: ResourceState::Outdated, ..Self::new(self.id.clone(), spec) };
            }
            ResourceFact::Retry => self.failure = None,
            ResourceFact::Deletion(_) | ResourceFact::Forgotten | ResourceFact::GivenUp => {}
        }
    }

    fn finish(&mut self, result: Result<ProviderMetadata, EffectFailure>, now: Timestamp) {
        let Some(pending) = self.pending.take() else { return };
        match result {
            Ok(handle) if pending.action == ResourceAction::Ensure => {
                (self.state, self.handle, self.failure) = (ResourceState::Ready, handle, None);
            }
            Ok(_) => self.removed(),
            Err(failure) => {
                if failure.certainty != Certainty::Definite {
                    self.pending = Some(ResourceIntent { unknown: true, ..pending });
                }
                let needs_operator =
                    matches!(failure.class, FailureClass::Invalid | FailureClass::Auth);
                self.fail(failure.message, needs_operator, now);
                if let Some(noted) = &mut self.failure {
                    noted.awaits_offer =
                        failure.class == FailureClass::Capacity && self.spec.as_network().is_some();
                }
            }
        }
    }

    fn inspected(&mut self, inspection: ResourceInspection, now: Timestamp) {
        if self.pending.as_ref().is_some_and(|pending| !pending.unknown) {
            return;
        }
        let action = self.pending.as_ref().map(|pending| pending.action);
        match (inspection, action) {
            (ResourceInspection::Unknown(why), Some(_)) => return self.fail(why, false, now),
            (ResourceInspection::Unknown(_), None) => {}
            (ResourceInspection::Absent, Some(action)) if action != ResourceAction::Ensure => {
                self.removed();
            }
            (ResourceInspection::Absent, _) => {
                if self.state != ResourceState::Absent {
                    self.state = ResourceState::Lost;
                }
            }
            // Repeating the effect completes it and returns the metadata.
            (ResourceInspection::Present, _) => {
                if self.state != ResourceState::Ready {
                    self.state = ResourceState::Outdated;
                }
            }
        }
        self.pending = None;
    }

    fn removed(&mut self) {
        self.handle = ProviderMetadata::default();
        (self.state, self.failure, self.deletion) = (ResourceState::Absent, None, None);
    }

    fn fail(&mut self, message: Redacted, needs_operator: bool, now: Timestamp) {
        let earlier = self.failure.as_ref().map_or(0, |failure| failure.tries);
        let delay = RETRY_FIRST.get().saturating_mul(2_u64.saturating_pow(earlier));
        let retry_at = now.after(Millis::new(delay).min(RETRY_MAX));
        let tries = earlier.saturating_add(1);
        self.failure =
            Some(ResourceFailure { message, tries, needs_operator, retry_at, awaits_offer: false });
    }
}
