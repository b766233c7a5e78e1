//! Settings of a whole run. They never replace a node.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::{String, ToString},
    vec::Vec,
};

use serde::{Deserialize, Serialize};

use super::{notify::Notify, supply::Supply};
use crate::{
    desired::{
        Backup, Budget, ClusterShape, Ingress, Maintenance, Placement, RestartBudget, Retention,
        compact_serde::is_default,
    },
    id::{ProviderName, ResourceName},
    time::Millis,
};

/// Settings of a whole run. The defaults change no digest and no plan hash.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct RunSettings {
    /// The limits on concurrent effects.
    #[serde(skip_serializing_if = "is_default")]
    pub limits: EffectLimits,
    /// The scheduled backups of each volume that has them.
    #[serde(skip_serializing_if = "is_default")]
    pub backups: BTreeMap<ResourceName, Backup>,
    /// The limits on cost and lifetime.
    #[serde(skip_serializing_if = "is_default")]
    pub budget: Budget,
    /// The requirements for images.
    #[serde(skip_serializing_if = "is_default")]
    pub supply: Supply,
    /// For each provider that allows it, how long a host must be unreachable before its nodes are
    /// replaced elsewhere.
    #[serde(skip_serializing_if = "is_default")]
    pub replace_after: BTreeMap<ProviderName, Millis>,
    /// The providers that give each node a machine of its own. This follows from their kinds, so
    /// it is no key.
    #[serde(skip_serializing_if = "is_default")]
    pub rented: BTreeSet<ProviderName>,
    /// The providers and hosts that nodes are placed on, and the rules of each group.
    #[serde(skip_serializing_if = "is_default")]
    pub placement: Placement,
    /// How long an orphan is listed before the driver destroys it. By default it never does.
    #[serde(skip_serializing_if = "is_default")]
    pub destroy_orphans_after: Option<Millis>,
    /// The times at which changes may disrupt nodes. By default they always may.
    #[serde(skip_serializing_if = "is_default")]
    pub maintenance: Option<Maintenance>,
    /// The limit on automatic restarts. By default only each slot has one.
    #[serde(skip_serializing_if = "is_default")]
    pub restart_budget: Option<RestartBudget>,
    /// The limits on history and logs.
    #[serde(skip_serializing_if = "is_default")]
    pub retention: Retention,
    /// The receivers of notifications.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "is_default")]
    pub notify: Option<Notify>,
    /// The machines that listen for the domains of services, if the file has the table.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "is_default")]
    pub ingress: Option<Ingress>,
    /// True for `deploy.atomic = false`: only the group that fails goes back.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "is_default")]
    pub atomic_off: bool,
}

/// Limits on concurrent effects for providers that do not draw from the run's shared pool.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct EffectLimits {
    /// The limit of each provider that has its own.
    pub providers: BTreeMap<ProviderName, u32>,
    /// The limit on all providers together, if the file sets one.
    pub total: Option<u32>,
}

impl RunSettings {
    /// Every setting that is not at its default, as a key and its value. Plans hash and show these.
    pub fn keys(&self) -> Vec<(String, String)> {
        let Self {
            rented: _,
            atomic_off,
            supply,
            restart_budget,
            retention,
            notify,
            ingress,
            maintenance,
            limits,
            backups,
            budget,
            placement,
            replace_after,
            destroy_orphans_after,
        } = self;
        let mut keys = budget.keys();
        for (name, limit) in &limits.providers {
            keys.push((format!("provider.{name}.parallelism"), limit.to_string()));
        }
        for (name, after) in replace_after {
            let text = match after.get() {
                ms if ms.is_multiple_of(1_000) => format!("\"{}s\"", ms / 1_000),
                ms => format!("\"{ms}ms\""),
            };
            keys.push((format!("provider.{name}.replace_after"), text));
        }
        keys.extend(limits.total.map(|total| ("parallelism".to_string(), total.to_string())));
        keys.extend(placement.keys());
        keys.extend(backups.iter().flat_map(|(volume, backup)| backup.keys(volume)));
        keys.extend(restart_budget.iter().flat_map(RestartBudget::keys));
        keys.extend(retention.keys().into_iter().map(|(key, it)| (format!("retention.{key}"), it)));
        keys.extend(supply.keys());
        keys.extend(atomic_off.then(|| ("deploy.atomic".to_string(), "false".to_string())));
        keys.extend(notify.iter().flat_map(Notify::keys));
        keys.extend(ingress.iter().flat_map(Ingress::keys));
        keys.extend(maintenance.iter().flat_map(Maintenance::keys));
        let grace = destroy_orphans_after.map(|grace| format!("\"{}ms\"", grace.get()));
        keys.extend(grace.map(|grace| ("orphans.destroy_after".to_string(), grace)));
        keys
    }
}

const DEFAULT: &RunSettings = &RunSettings {
    destroy_orphans_after: None,
    limits: EffectLimits { providers: BTreeMap::new(), total: None },
    backups: BTreeMap::new(),
    budget: Budget::NONE,
    supply: Supply::NONE,
    placement: Placement::NONE,
    maintenance: None,
    notify: None,
    ingress: None,
    atomic_off: false,
    restart_budget: None,
    retention: Retention::DEFAULT,
    replace_after: BTreeMap::new(),
    rented: BTreeSet::new(),
};

impl ClusterShape {
    /// The settings of the whole run.
    pub fn run_settings(&self) -> &RunSettings {
        self.run_settings.as_deref().unwrap_or(DEFAULT)
    }

    /// True if all groups of a release go back when one of them fails. In `dev`, the others keep their edits.
    #[doc(hidden)]
    pub fn is_atomic(&self) -> bool {
        !self.run_settings().atomic_off && self.origin().started_by_dev.is_none()
    }

    /// The requirements for the run's images.
    pub fn supply(&self) -> &Supply {
        &self.run_settings().supply
    }

    /// The same generation with other settings.
    #[must_use]
    pub fn with_run_settings(mut self, settings: RunSettings) -> Self {
        self.run_settings = (!is_default(&settings)).then(|| settings.into());
        self
    }
}
