//! An edit with the options that are newer than [`Edit`], which cannot gain variants or fields.

use reconciler_core::plan::DeleteVolumes;

use super::request::Edit;

/// A requested change to a run: an edit and its options. The plan's hash covers all of it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Change {
    /// The edit of the desired state.
    pub edit: Edit,
    /// The volumes to delete with it.
    pub delete_volumes: DeleteVolumes,
}

impl Change {
    /// The same change, which also deletes `volumes`.
    #[must_use]
    pub fn deleting(self, volumes: DeleteVolumes) -> Self {
        Self { delete_volumes: volumes, ..self }
    }
}

impl From<Edit> for Change {
    fn from(edit: Edit) -> Self {
        Self { edit, delete_volumes: DeleteVolumes::None }
    }
}
