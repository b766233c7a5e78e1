//! The released forms of a change, which are also its JSON.

use std::collections::BTreeMap;

use reconciler_core::{
    desired::ClusterShape,
    id::{GroupId, OperationId, ProviderName},
    orphan::OrphanAction,
    plan::DeleteVolumes,
    release::VariablesEdit,
    volume_move::MoveRequest,
};
use serde::{Deserialize, Serialize};

use crate::{HostAction, RecoveryVerb, RefusalKind, refusal::refuse};

/// A requested change to a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "edit", rename_all = "kebab-case")]
pub enum Edit {
    /// Changes nothing, and plans the work needed to reach the live shape.
    None,
    /// Scales groups.
    Counts {
        /// The new node count of each group.
        counts: BTreeMap<GroupId, u32>,
    },
    /// Applies the config file. Its counts override earlier scaling.
    File {
        /// The shape that the file declares.
        #[serde(deserialize_with = "executor_util::json::via_bytes")]
        shape: Box<ClusterShape>,
        /// The digest of the file, to detect a change between plan and apply.
        digest: String,
    },
    /// Destroys all nodes.
    Down,
    /// Stops the workloads of groups or slots, and keeps their leases.
    Stop {
        /// Groups and slots by name.
        subjects: Vec<String>,
    },
    /// Starts stopped groups or slots.
    Start {
        /// Groups and slots by name.
        subjects: Vec<String>,
    },
    /// Restarts groups or slots in place, one node at a time per group. With the subject
    /// [`Edit::ROLLING`], replaces the nodes of groups through an update instead.
    Restart {
        /// Groups and slots by name.
        subjects: Vec<String>,
    },
    /// Runs jobs again, with a new attempt for each node.
    Run {
        /// The groups.
        groups: Vec<GroupId>,
    },
    /// Rolls back the update in progress to the previous revision.
    Rollback {
        /// The groups.
        groups: Vec<GroupId>,
    },
    /// Pauses updates.
    Pause {
        /// The groups.
        groups: Vec<GroupId>,
    },
    /// Resumes paused updates.
    Resume {
        /// The groups.
        groups: Vec<GroupId>,
    },
    /// Resumes, rolls back or closes an open operation.
    Recover {
        /// The operation's ID.
        operation: OperationId,
        /// The action to take.
        verb: RecoveryVerb,
    },
    /// Removes groups and destroys their nodes.
    Remove {
        /// The groups.
        groups: Vec<GroupId>,
    },
}

impl Edit {
    /// The subject that turns [`Self::Restart`] into a rolling restart. No group or slot can have
    /// this name, so a driver that does not know it refuses the edit.
    pub const ROLLING: &str = "--rolling";

    /// The groups that this edit replaces through an update, if it is a rolling restart.
    pub fn rolling_subjects(&self) -> Option<Vec<&str>> {
        let Self::Restart { subjects } = self else { return None };
        let names = subjects.iter().map(String::as_str);
        let names: Vec<&str> = names.filter(|name| *name != Self::ROLLING).collect();
        (names.len() < subjects.len()).then_some(names)
    }
}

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
    /// Makes [`Edit::Rollback`] go back to an earlier release, also after an update has finished.
    #[doc(hidden)]
    pub release: Option<EarlierRelease>,
    /// Moves a volume to another host. `edit` must then be [`Edit::None`].
    #[doc(hidden)]
    pub move_volume: Option<MoveRequest>,
    /// Changes the run's variables. `edit` must then be [`Edit::None`].
    #[doc(hidden)]
    pub variables: Option<Box<VariablesEdit>>,
    #[doc(hidden)]
    pub non_exhaustive: (),
}

#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EarlierRelease {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub number: Option<u64>,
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
            fleet: None,
            override_maintenance: None,
            release: None,
            move_volume: None,
            variables: None,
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
        groups: Vec<GroupId>,
        /// Also counts the spend from zero again.
        #[serde(default)]
        reset: bool,
    },
    /// Drops the change of the config file that waits for a maintenance window.
    CancelDeferred,
    /// Takes hosts out of service, or puts them back.
    Hosts {
        /// The change.
        action: HostAction,
        /// The names of the hosts.
        hosts: Vec<String>,
        /// True if nodes may move although they have a volume or slot data.
        #[serde(default)]
        abandon_data: bool,
    },
    /// Destroys or adopts orphans.
    Orphans {
        /// What to do with them.
        action: OrphanAction,
        /// Leases, slots or groups. If empty, every orphan for which `action` is possible.
        orphans: Vec<String>,
    },
    /// Moves a group to another provider.
    Migrate {
        /// The group.
        group: GroupId,
        /// The provider.
        to: ProviderName,
    },
}

impl From<Edit> for crate::Edit {
    fn from(edit: Edit) -> Self {
        if let Some(names) = edit.rolling_subjects() {
            return Self::RollingRestart {
                subjects: names.into_iter().map(str::to_owned).collect(),
            };
        }
        match edit {
            Edit::None => Self::None,
            Edit::Counts { counts } => Self::Counts { counts },
            Edit::File { shape, digest } => Self::File { shape, digest },
            Edit::Down => Self::Down,
            Edit::Stop { subjects } => Self::Stop { subjects },
            Edit::Start { subjects } => Self::Start { subjects },
            Edit::Restart { subjects } => Self::Restart { subjects },
            Edit::Run { groups } => Self::Run { groups },
            Edit::Rollback { groups } => Self::Rollback { groups },
            Edit::Pause { groups } => Self::Pause { groups },
            Edit::Resume { groups } => Self::Resume { groups },
            Edit::Recover { operation, verb } => Self::Recover { operation, verb },
            Edit::Remove { groups } => Self::Remove { groups },
        }
    }
}

impl From<FleetEdit> for crate::Edit {
    fn from(edit: FleetEdit) -> Self {
        match edit {
            FleetEdit::ClearExpiry { groups, reset } => Self::ClearExpiry { groups, reset },
            FleetEdit::CancelDeferred => Self::CancelDeferred,
            FleetEdit::Hosts { action, hosts, abandon_data } => {
                Self::Hosts { action, hosts, abandon_data }
            }
            FleetEdit::Orphans { action, orphans } => Self::Orphans { action, orphans },
            FleetEdit::Migrate { group, to } => Self::Migrate { group, to },
        }
    }
}

impl TryFrom<Change> for crate::Change {
    type Error = crate::Refusal;

    fn try_from(change: Change) -> Result<Self, Self::Error> {
        let Change {
            edit,
            delete_volumes,
            fleet,
            override_maintenance,
            release,
            move_volume,
            variables,
            ..
        } = change;
        let edit = match (edit, fleet, release) {
            (edit, None, None) => edit.into(),
            (Edit::None, Some(fleet), None) => fleet.into(),
            (Edit::Rollback { groups }, None, Some(release)) => {
                crate::Edit::Restore { groups, to: release.number }
            }
            (_, None, Some(_)) => {
                return Err(refuse(RefusalKind::Invalid, "`release` needs the edit `rollback`"));
            }
            (_, Some(_), _) => {
                return Err(refuse(RefusalKind::Invalid, "`fleet` needs the edit `none`"));
            }
        };
        let edit = match (edit, move_volume) {
            (edit, None) => edit,
            (crate::Edit::None, Some(request)) => crate::Edit::MoveVolume(request),
            (_, Some(_)) => {
                return Err(refuse(RefusalKind::Invalid, "`move_volume` needs the edit `none`"));
            }
        };
        let edit = match (edit, variables) {
            (edit, None) => edit,
            (crate::Edit::None, Some(variables)) => crate::Edit::Variables(variables),
            (_, Some(_)) => {
                return Err(refuse(RefusalKind::Invalid, "`variables` needs the edit `none`"));
            }
        };
        Ok(Self {
            edit,
            delete_volumes,
            override_maintenance,
            ends_dev: None,
            stop_graces: BTreeMap::new(),
            rights: crate::Rights::Full,
        })
    }
}

impl From<crate::Change> for Change {
    fn from(
        crate::Change { edit, delete_volumes, override_maintenance, .. }: crate::Change,
    ) -> Self {
        Self { delete_volumes, override_maintenance, ..Self::of(edit) }
    }
}

impl Change {
    fn of(edit: crate::Edit) -> Self {
        use crate::Edit as Internal;
        match edit {
            Internal::None => Edit::None.into(),
            Internal::Counts { counts } => Edit::Counts { counts }.into(),
            Internal::File { shape, digest } => Edit::File { shape, digest }.into(),
            Internal::Down => Edit::Down.into(),
            Internal::Stop { subjects } => Edit::Stop { subjects }.into(),
            Internal::Start { subjects } => Edit::Start { subjects }.into(),
            Internal::Restart { subjects } => Edit::Restart { subjects }.into(),
            Internal::RollingRestart { mut subjects } => {
                subjects.insert(0, Edit::ROLLING.to_owned());
                Edit::Restart { subjects }.into()
            }
            Internal::Run { groups } => Edit::Run { groups }.into(),
            Internal::Rollback { groups } => Edit::Rollback { groups }.into(),
            Internal::Restore { groups, to } => Self {
                release: Some(EarlierRelease { number: to }),
                ..Edit::Rollback { groups }.into()
            },
            Internal::Pause { groups } => Edit::Pause { groups }.into(),
            Internal::Resume { groups } => Edit::Resume { groups }.into(),
            Internal::Recover { operation, verb } => Edit::Recover { operation, verb }.into(),
            Internal::Remove { groups } => Edit::Remove { groups }.into(),
            Internal::ClearExpiry { groups, reset } => {
                FleetEdit::ClearExpiry { groups, reset }.into()
            }
            Internal::CancelDeferred => FleetEdit::CancelDeferred.into(),
            Internal::Hosts { action, hosts, abandon_data } => {
                FleetEdit::Hosts { action, hosts, abandon_data }.into()
            }
            Internal::Orphans { action, orphans } => FleetEdit::Orphans { action, orphans }.into(),
            Internal::Migrate { group, to } => FleetEdit::Migrate { group, to }.into(),
            Internal::Variables(edit) => Self { variables: Some(edit), ..Edit::None.into() },
            Internal::MoveVolume(request) => {
                Self { move_volume: Some(request), ..Edit::None.into() }
            }
        }
    }
}
