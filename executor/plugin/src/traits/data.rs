//! Slot data: directories and volumes that belong to a slot and outlive its attempts.

use std::io;

use reconciler_model::id::LogicalNodeId;
use serde::{Deserialize, Serialize};

use super::provider::BoxFuture;

/// One directory or volume of a slot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SlotData {
    /// The slot that it belongs to.
    pub slot: LogicalNodeId,
    /// Identifies it in its store, also after the lease that uses it is destroyed.
    pub id: String,
    /// The location to show to the user, such as `directory /srv/data/db-0`.
    pub location: String,
    /// True while a lease uses it.
    pub in_use: bool,
    /// True if the slot's next attempt will not get it, because a surge update replaced it or its
    /// candidate failed.
    pub set_aside: bool,
    /// Set for the directories of all releases, which belong to no single slot.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub releases: Option<super::ReleaseContent>,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}

impl SlotData {
    /// Data that no lease uses and that the slot's next attempt will get.
    pub const fn new(slot: LogicalNodeId, id: String, location: String) -> Self {
        Self {
            slot,
            id,
            location,
            in_use: false,
            set_aside: false,
            releases: None,
            non_exhaustive: (),
        }
    }
}

/// The slot data of one run at one provider. It works without a driver.
pub trait DataStore: Send + Sync {
    /// Lists all data, ordered by slot. Data in use is listed even if it is empty.
    fn list(&self) -> BoxFuture<'_, io::Result<Vec<SlotData>>>;

    /// Deletes `data`, which an earlier listing returned. Data that is already gone is skipped, and
    /// data that is still in use is an error.
    fn delete<'a>(&'a self, data: &'a [SlotData]) -> BoxFuture<'a, io::Result<()>>;
}
