//! What placement remembers about a slot from one attempt to the next.

use crate::{
    desired::{Location, compact_serde::is_default},
    effect::lease::ProviderMetadata,
    record::node::NodeRecord,
};
use alloc::{boxed::Box, vec::Vec};
use serde::{Deserialize, Serialize};

/// The history of a placed slot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Placing {
    /// The slot has had a lease at its location, and so may have left data there.
    #[serde(skip_serializing_if = "is_default")]
    leased: bool,
    /// A lease at that location reported slot data, such as the volumes of an image.
    #[serde(skip_serializing_if = "is_default")]
    data: bool,
    /// The locations that reported no capacity since the slot last got a lease.
    #[serde(skip_serializing_if = "is_default")]
    refused: Vec<Location>,
}

impl NodeRecord {
    /// True if the slot has had a lease at the location of this attempt.
    #[doc(hidden)]
    pub fn has_been_there(&self) -> bool {
        match &self.placing {
            Some(placing) => placing.leased,
            None => {
                self.stage.lease().is_some() || (!self.spec.is_placed() && self.begun.is_some())
            }
        }
    }

    /// True if a lease at the location of this attempt has reported slot data.
    #[doc(hidden)]
    pub fn reported_data(&self) -> bool {
        let handle = self.stage.lease().map(|lease| &lease.handle);
        self.placing.as_ref().is_some_and(|placing| placing.data)
            || handle.is_some_and(ProviderMetadata::reports_data)
    }

    /// The locations that reported no capacity since the slot last got a lease.
    #[doc(hidden)]
    pub fn refusals(&self) -> &[Location] {
        self.placing.as_ref().map_or(&[], |placing| &placing.refused)
    }

    /// Remembers the lease of a placed attempt, for the time when it is gone.
    #[doc(hidden)]
    pub fn note_lease(&mut self) {
        if self.stage.lease().is_some() && self.spec.is_placed() {
            let data = self.reported_data();
            **self.placing.get_or_insert_default() =
                Placing { leased: true, data, refused: Vec::new() };
        }
    }

    /// Remembers that the location of a placed attempt has no capacity. Returns true if that is
    /// new. Otherwise every other location has been tried, and is given another chance.
    pub(crate) fn note_refusal(&mut self) -> bool {
        let Some(here) = self.spec.location().filter(|_| self.spec.is_placed()) else {
            return false;
        };
        let refused = &mut self.placing.get_or_insert_default().refused;
        let is_new = !refused.contains(&here);
        if !is_new {
            refused.clear();
        }
        refused.push(here);
        is_new
    }

    /// Takes over the history of the attempt that this one follows.
    pub(crate) fn follow(&mut self, before: &Self) {
        if self.spec.is_placed() {
            let stays = self.spec.location() == before.spec.location();
            self.placing = Some(Box::new(Placing {
                leased: stays && before.has_been_there(),
                data: stays && before.reported_data(),
                refused: before.refusals().to_vec(),
            }));
        }
    }
}
