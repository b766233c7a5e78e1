//! A requested change to a run.

use std::collections::BTreeMap;

use reconciler_core::{
    desired::ClusterShape,
    hazard::Hazard,
    id::{GroupId, OperationId, ProviderName},
    orphan::OrphanAction,
    plan::DeleteVolumes,
    release::{ReleaseNote, VariablesEdit},
    time::Millis,
    volume_move::MoveRequest,
};
use serde::{Deserialize, Serialize};

use crate::{HostAction, RecoveryVerb};

/// An edit and its options. The plan's hash covers all of it, except for the override and the rights.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    pub edit: Edit,
    /// The volumes to delete with it.
    pub delete_volumes: DeleteVolumes,
    /// The reason to apply it although no maintenance window allows that. It is journaled.
    pub override_maintenance: Option<String>,
    /// Set if `dev` stops what it has started. No log and no volume is deleted then.
    pub ends_dev: Option<DevEnd>,
    /// The `stop_grace` of groups in the caller's file, which may not be applied. A longer one counts.
    pub stop_graces: BTreeMap<GroupId, Millis>,
    /// The rights of the caller. They are not sent: the driver takes them from the credential.
    pub rights: Rights,
}

/// The way in which `dev` ends its workloads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DevEnd {
    Stop,
    /// Without a drain or a grace period, also for the stops that have begun.
    Kill,
}

/// The limit on what the driver does for a caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rights {
    /// The caller may change the run, and so may run any command as the driver's user.
    Full,
    /// The caller may only read and plan. Its plan runs, reads and contacts nothing that the live
    /// shape does not name.
    ReadOnly,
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
        Self {
            edit,
            delete_volumes: DeleteVolumes::None,
            override_maintenance: None,
            ends_dev: None,
            stop_graces: BTreeMap::new(),
            rights: Rights::Full,
        }
    }
}

/// The action of a [`Change`]. A `subject` is the name of a group or a slot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Edit {
    /// Changes nothing, and plans the work needed to reach the live shape.
    None,
    /// Scales groups.
    Counts { counts: BTreeMap<GroupId, u32> },
    /// Applies the config file. `digest` detects a change of it between plan and apply.
    File { shape: Box<ClusterShape>, digest: String },
    /// Destroys all nodes.
    Down,
    /// Stops workloads, and keeps their leases.
    Stop { subjects: Vec<String> },
    /// Starts stopped workloads.
    Start { subjects: Vec<String> },
    /// Restarts workloads in place, one node at a time per group.
    Restart { subjects: Vec<String> },
    /// Replaces the nodes of groups through an update. The driver refuses a slot.
    RollingRestart { subjects: Vec<String> },
    /// Runs jobs again, with a new attempt for each node.
    Run { groups: Vec<GroupId> },
    /// Rolls back the updates in progress to the previous revision.
    Rollback { groups: Vec<GroupId> },
    /// Takes groups, or without names all, back to release `to`. Without a number, it undoes the
    /// last deploy.
    Restore { groups: Vec<GroupId>, to: Option<u64> },
    /// Pauses updates.
    Pause { groups: Vec<GroupId> },
    /// Resumes paused updates.
    Resume { groups: Vec<GroupId> },
    /// Resumes, rolls back or closes an open operation.
    Recover { operation: OperationId, verb: RecoveryVerb },
    /// Removes groups and destroys their nodes.
    Remove { groups: Vec<GroupId> },
    /// Gives expired groups their counts back. Without groups, it clears all of them and the run's
    /// `max_total`. With `reset`, the spend is counted from zero again.
    ClearExpiry { groups: Vec<GroupId>, reset: bool },
    /// Drops the change of the config file that waits for a maintenance window.
    CancelDeferred,
    /// Takes hosts out of service, or puts them back. With `abandon_data`, nodes may move although
    /// they have a volume or slot data.
    Hosts { action: HostAction, hosts: Vec<String>, abandon_data: bool },
    /// Destroys or adopts orphans, named by lease, slot or group. Without names, it takes every
    /// orphan for which `action` is possible.
    Orphans { action: OrphanAction, orphans: Vec<String> },
    /// Moves a group to another provider.
    Migrate { group: GroupId, to: ProviderName },
    /// Moves a volume to another host, with the nodes that mount it and their other volumes.
    MoveVolume(MoveRequest),
    /// Makes a release of the deployed code with other variables.
    Variables(Box<VariablesEdit>),
}

impl Edit {
    /// The command's facts about the release, if it deploys a file or variables.
    pub fn release_note(&self) -> Option<&ReleaseNote> {
        if let Self::File { shape, .. } = self {
            Some(&shape.origin().options.release)
        } else if let Self::Variables(edit) = self {
            Some(&edit.note)
        } else {
            None
        }
    }

    /// True if the user has overridden the check for `hazard`.
    pub fn allows(&self, hazard: Hazard) -> bool {
        self.release_note().is_some_and(|note| note.allowed.contains(hazard))
    }

    /// True if it only removes or stops nodes, and at most whole groups of them lose their leases.
    pub fn is_removal(&self) -> bool {
        if let Self::Counts { counts } = self {
            return counts.values().all(|count| *count == 0);
        }
        matches!(self, Self::Down | Self::Remove { .. } | Self::Stop { .. })
    }

    /// True if an operator may need it in an emergency. It then waits for no listing.
    pub fn is_urgent(&self) -> bool {
        self.is_removal()
            || matches!(
                self,
                Self::Rollback { .. }
                    | Self::Restore { .. }
                    | Self::Pause { .. }
                    | Self::CancelDeferred
                    | Self::Hosts { action: HostAction::Forget, .. }
                    | Self::Recover { verb: RecoveryVerb::Rollback | RecoveryVerb::Release, .. }
            )
    }

    /// True if it claims orphans or migrates a group.
    pub const fn is_move(&self) -> bool {
        matches!(self, Self::Orphans { .. } | Self::Migrate { .. })
    }

    /// True if it asks for the same workloads as before, though perhaps on other machines.
    pub const fn keeps_workloads(&self) -> bool {
        match self {
            Self::None
            | Self::ClearExpiry { .. }
            | Self::CancelDeferred
            | Self::Hosts { .. }
            | Self::Orphans { .. }
            | Self::MoveVolume(_)
            | Self::Migrate { .. } => true,
            Self::Counts { .. }
            | Self::File { .. }
            | Self::Down
            | Self::Stop { .. }
            | Self::Start { .. }
            | Self::Restart { .. }
            | Self::RollingRestart { .. }
            | Self::Variables(_)
            | Self::Run { .. }
            | Self::Rollback { .. }
            | Self::Restore { .. }
            | Self::Pause { .. }
            | Self::Resume { .. }
            | Self::Recover { .. }
            | Self::Remove { .. } => false,
        }
    }
}
