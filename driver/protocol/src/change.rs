//! An edit with the options that are newer than [`Edit`], which cannot gain variants or fields.

use reconciler_core::plan::DeleteVolumes;
use serde::{Deserialize, Serialize};

use super::request::Edit;

/// A requested change to a run: an edit and its options. The plan's hash covers all of it, except
/// for the override.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The edit of the desired state.
    pub edit: Edit,
    /// The volumes to delete with it.
    pub delete_volumes: DeleteVolumes,
    /// A change to the machines. `edit` must then be [`Edit::None`].
    pub fleet: Option<FleetEdit>,
    /// The reason to apply it although no maintenance window allows that. It is journaled.
    pub override_maintenance: Option<String>,
    #[doc(hidden)]
    pub non_exhaustive: (),
}

impl Change {
    /// True if it claims orphans or migrates a group.
    #[doc(hidden)]
    pub const fn is_move(&self) -> bool {
        matches!(self.fleet, Some(FleetEdit::Orphans { .. } | FleetEdit::Migrate { .. }))
    }

    /// The same change, which also deletes `volumes`.
    #[must_use]
    pub fn deleting(self, volumes: DeleteVolumes) -> Self {
        Self { delete_volumes: volumes, ..self }
    }
}

impl From<Edit> for Change {
    fn from(edit: Edit) -> Self {
        Self {
            edit,
            delete_volumes: DeleteVolumes::None,
            fleet: None,
            override_maintenance: None,
            non_exhaustive: (),
        }
    }
}

impl From<FleetEdit> for Change {
    fn from(edit: FleetEdit) -> Self {
        Self { fleet: Some(edit), ..Edit::None.into() }
    }
}

/// A change that is requested with [`Edit::None`], since that type cannot gain
/// variants.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "edit", rename_all = "kebab-case", deny_unknown_fields)]
pub enum FleetEdit {
    /// Ends the expiry of groups, which get their counts back.
    ClearExpiry {
        /// The groups. If empty, all of them and the run's `max_total`.
        #[serde(default)]
        groups: Vec<reconciler_core::id::GroupId>,
        /// Also counts the spend from zero again.
        #[serde(default)]
        reset: bool,
    },
    /// Drops the change of the config file that waits for a maintenance window.
    CancelDeferred,
    /// Takes hosts out of service, or puts them back.
    Hosts {
        /// The change.
        action: super::HostAction,
        /// The names of the hosts.
        hosts: Vec<String>,
        /// True if nodes may move although they have a volume or slot data.
        #[serde(default)]
        abandon_data: bool,
    },
    /// Destroys or adopts orphans.
    Orphans {
        /// What to do with them.
        action: reconciler_core::orphan::OrphanAction,
        /// Leases, slots or groups. If empty, every orphan for which `action` is possible.
        orphans: Vec<String>,
    },
    /// Moves a group to another provider.
    Migrate {
        /// The group.
        group: reconciler_core::id::GroupId,
        /// The provider.
        to: reconciler_core::id::ProviderName,
    },
}
