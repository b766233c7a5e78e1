//! The evidence from listings: whether it is good enough to plan on or to confirm a removal, and how
//! long it has shown an orphan.

use alloc::string::String;

use super::{ClusterState, NodeRecord};
use crate::{
    id::ProviderName,
    redact::Redacted,
    run_record::{Presence, Removal},
    time::Timestamp,
};

/// The listings that have shown one orphan. This is not journaled, so each driver counts for itself.
#[derive(Clone, Copy, Debug)]
#[doc(hidden)]
pub struct Sighting {
    /// The time of the first one.
    pub(crate) since: Timestamp,
    /// The times of the first and the latest complete one.
    pub(crate) listed: Option<(Timestamp, Timestamp)>,
}

/// The reason that no listing has confirmed a removal.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum Unconfirmed {
    /// The listing has not arrived yet.
    Pending,
    /// The last listing failed, or was partial for once.
    Failed(Redacted),
    /// This host is neither reachable nor forgotten.
    Unreachable(String),
}

#[doc(hidden)]
impl ClusterState {
    /// The reason that the last listing of `provider` does not show the state of its nodes, if any.
    ///
    /// A partial listing is enough if an inspection has answered for each node that it lacks. Nodes on
    /// hosts need no answer, because one unreachable host must not block changes to the others.
    pub fn listing_failure(&self, provider: &ProviderName) -> Option<&Redacted> {
        let state = self.providers.get(provider)?;
        if !state.partial {
            return state.trouble.as_ref();
        }

        self.failed_inspections.iter().find_map(|((slot, attempt), why)| {
            let node: &NodeRecord = self.record(slot)?.of_attempt(*attempt)?;
            (node.spec.provider == *provider && node.spec.site().is_none()).then_some(why)
        })
    }

    /// True if the last inspection of any attempt has failed.
    pub fn has_failed_inspections(&self) -> bool {
        !self.failed_inspections.is_empty()
    }

    /// The providers that have yet to show what a removal has left, each with the reason.
    pub fn unconfirmed_removals(&self) -> impl Iterator<Item = (&ProviderName, Unconfirmed)> {
        self.run_record().removals.iter().map(|(provider, removal)| {
            let needs_complete = self.needs_complete_listing(provider, *removal);
            let failed =
                self.providers.get(provider).filter(|state| state.is_blind() || needs_complete);
            let reason = if let Some(why) = failed.and_then(|state| state.trouble.clone()) {
                Unconfirmed::Failed(why)
            } else if let Some(host) = self.missing_host(provider, *removal) {
                Unconfirmed::Unreachable(host.into())
            } else {
                Unconfirmed::Pending
            };
            (provider, reason)
        })
    }

    /// True if a partial listing of `provider` has all that `removal` needs.
    pub(crate) fn is_partial_listing_enough(
        &self,
        provider: &ProviderName,
        removal: Removal,
    ) -> bool {
        if self.needs_complete_listing(provider, removal) {
            return false;
        }

        let Some(unreachable) = self.outages.get(provider) else { return true };
        if !removal.is_strict {
            return true;
        }

        // If no host is known to be unreachable, one is still connecting or has answered in part.
        !unreachable.is_empty() && self.missing_host(provider, removal).is_none()
    }

    /// A partial listing may lack a machine that is billed. It has to do only if there is never a
    /// better one.
    fn needs_complete_listing(&self, provider: &ProviderName, removal: Removal) -> bool {
        removal.is_strict && self.run_record().fully_listed.contains(provider)
    }

    /// The providers that rent machines, and have made their first complete listing.
    pub fn newly_listed_in_full(&self) -> impl Iterator<Item = &ProviderName> {
        self.prices().providers.keys().filter(|name| {
            self.providers.get(*name).is_some_and(|state| state.listed_at.is_some())
                && !self.run_record().fully_listed.contains(*name)
        })
    }

    /// An unreachable host that `removal` waits for. A forgotten host counts as empty.
    fn missing_host(&self, provider: &ProviderName, removal: Removal) -> Option<&str> {
        if !removal.is_strict {
            return None;
        }

        let is_forgotten = |host: &str| {
            let known = self.run_record().expelled.of(host);
            known.is_some_and(|known| known.is_forgotten && known.presence != Presence::Stopped)
        };
        self.outages.get(provider)?.keys().map(String::as_str).find(|host| !is_forgotten(host))
    }
}
