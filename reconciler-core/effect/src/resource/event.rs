//! Describes the transitions of a resource for the run's history.

use alloc::{format, string::String};

use super::record::{ResourceAction, ResourceRecord, ResourceState};
use crate::id::{ResourceId, ResourceKind};

/// A transition of a resource.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ResourceEvent {
    /// The resource.
    pub id: ResourceId,
    /// What happened, such as `ready at 127.0.0.1:8080`.
    pub text: String,
    /// True if an effect failed or the resource was lost.
    pub is_failure: bool,
}

impl ResourceEvent {
    /// The event for a change of a record. Retries are reported only by their outcome.
    #[doc(hidden)]
    pub fn of(before: &ResourceRecord, after: &ResourceRecord) -> Option<Self> {
        let tries = |record: &ResourceRecord| record.failure.as_ref().map_or(0, |it| it.tries);
        let failure = after.failure.as_ref().filter(|_| tries(after) > tries(before));
        let is_lost = after.state == ResourceState::Lost && before.state != after.state;
        let text = match failure {
            Some(failure) => format!("failed: {}", failure.message),
            None if is_lost && after.id.kind == ResourceKind::Volume => {
                "gone, although Levelhead did not remove it".into()
            }
            // An inspection does not find a service or a network that somebody has edited.
            None if is_lost => "removed or edited outside Levelhead".into(),
            None => progress(before, after)?,
        };
        Some(Self { id: after.id.clone(), text, is_failure: failure.is_some() || is_lost })
    }
}

fn progress(before: &ResourceRecord, after: &ResourceRecord) -> Option<String> {
    let text = match (&before.pending, &after.pending) {
        (None, Some(_)) if after.failure.is_some() => return None,
        (None, Some(intent)) => after.doing(intent.action),
        (Some(known), Some(intent)) if intent.unknown && !known.unknown => {
            "the outcome of the last step is unknown; inspecting"
        }
        (Some(_), None) if after.state == ResourceState::Ready => {
            let place = after.location().map(|place| format!(" at {place}"));
            return Some(format!("ready{}", place.unwrap_or_default()));
        }
        (Some(intent), None) if after.failure.is_none() => match (intent.action, after.state) {
            (ResourceAction::Ensure, ResourceState::Absent | ResourceState::Lost) => "not created",
            (_, ResourceState::Absent | ResourceState::Lost) => "removed",
            (_, ResourceState::Outdated | ResourceState::Ready) => "found by the inspection",
        },
        _ if before.deletion.is_none() && after.deletion.is_some() => "deletion confirmed",
        _ if before.deletion.is_some() && after.deletion.is_none() => "deletion withdrawn",
        _ if before.state == ResourceState::Lost && after.state != before.state => "found again",
        _ => return None,
    };
    Some(text.into())
}

impl ResourceRecord {
    /// A word for `action` on this resource, such as `creating`.
    #[doc(hidden)]
    pub fn doing(&self, action: ResourceAction) -> &'static str {
        if action == ResourceAction::Ensure && self.is_gone() { "creating" } else { action.doing() }
    }
}
