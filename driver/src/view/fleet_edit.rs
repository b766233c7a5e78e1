//! Changes to the machines of a run, as opposed to its workloads.

use serde::{Deserialize, Serialize};

/// A change that is requested with [`Edit::None`](super::Edit::None), since that type cannot gain
/// variants.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "edit", rename_all = "kebab-case", deny_unknown_fields)]
#[non_exhaustive]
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
