//! The fields that the journal stores with an event.

use checkpoint::model::event::EventData;
use reconciler_core::{
    fold::{About, EventKind},
    observed::ClusterState,
    redact::without_brackets,
};

/// The data of an event that changes a state. `cluster` is the state after it.
pub fn of(about: &About, what: &EventKind, cluster: &ClusterState) -> Option<EventData> {
    Some(match what {
        EventKind::Stage { from, to } => EventData::Stage { from: *from, to: *to },
        EventKind::Completed => EventData::Completed,
        EventKind::Reaped => EventData::Removed,
        EventKind::Promoted { .. } => EventData::Promoted,
        EventKind::Held(code, _) => EventData::Held(*code),
        EventKind::Released(_) => EventData::Released,
        EventKind::Probe { kind, verdict, .. } => {
            EventData::Probe { kind: *kind, verdict: *verdict }
        }
        EventKind::Beside(_, what) => EventData::Second(Box::new(of(about, what, cluster)?)),
        // The event has the lease and its place in one text, and the state has them apart.
        EventKind::Orphan(provider, description) => {
            let About::Slot(slot) = about else { return None };
            let mut orphans = cluster.group(&slot.group)?.orphans();
            let (_, owned) = orphans.find(|(at, owned)| {
                *at == provider && owned.slot == *slot && owned.description() == *description
            })?;
            let place = Some(owned.site.place.to_string()).filter(|place| !place.is_empty());
            EventData::Orphan {
                provider: provider.clone(),
                lease: owned.lease.id.to_string(),
                place,
            }
        }
        EventKind::OrphanGone(provider, lease) => EventData::OrphanGone {
            provider: provider.clone(),
            lease: without_brackets(lease).to_owned(),
        },
        EventKind::Failure { .. }
        | EventKind::Ambiguous(_)
        | EventKind::Adopted(_)
        | EventKind::Hook { .. }
        | EventKind::Agent(_)
        | EventKind::Blind(..)
        | EventKind::Paused(_)
        | EventKind::Update(_)
        | EventKind::CameBack(_) => return None,
    })
}
