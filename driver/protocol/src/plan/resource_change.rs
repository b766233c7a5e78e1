//! The change that a plan makes to a volume, network or service.

use reconciler_core::{id::ResourceId, plan::ResourceChangeKind};
use serde::{Deserialize, Serialize};

use super::config_change::ConfigChange;

/// The change to one resource.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceChangeView {
    /// The resource.
    pub id: ResourceId,
    /// The kind of change.
    pub action: ResourceChangeKind,
    /// The reason, in one line.
    pub why: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[doc(hidden)]
    pub config_changes: Vec<ConfigChange>,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}

impl ResourceChangeView {
    /// One line for each changed key, like those of
    /// [`PlanView::config_changes`](crate::released::PlanView::config_changes).
    pub fn config_changes(&self) -> Vec<String> {
        self.config_changes.iter().map(ConfigChange::line).collect()
    }

    /// True if the resource is deleted with its data.
    pub fn is_deletion(&self) -> bool {
        self.action == ResourceChangeKind::Delete
    }
}
