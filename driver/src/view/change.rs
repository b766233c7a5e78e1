//! An edit with the options that are newer than [`Edit`], which cannot gain variants or fields.

use reconciler_core::plan::DeleteVolumes;

use super::{fleet_edit::FleetEdit, request::Edit};

/// A requested change to a run: an edit and its options. The plan's hash covers all of it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Change {
    /// The edit of the desired state.
    pub edit: Edit,
    /// The volumes to delete with it.
    pub delete_volumes: DeleteVolumes,
    /// A change to the machines. `edit` must then be [`Edit::None`].
    pub fleet: Option<FleetEdit>,
}

impl Change {
    /// True if it claims orphans or migrates a group.
    pub(crate) const fn is_move(&self) -> bool {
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
        Self { edit, delete_volumes: DeleteVolumes::None, fleet: None }
    }
}

impl From<FleetEdit> for Change {
    fn from(edit: FleetEdit) -> Self {
        Self { fleet: Some(edit), ..Edit::None.into() }
    }
}
