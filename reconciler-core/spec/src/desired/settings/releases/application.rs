//! The groups, routes and schedules that a release is about to get.
#![allow(missing_docs, reason = "internal")]

use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::String,
    sync::Arc,
    vec::Vec,
};

use serde::{Deserialize, Serialize};

use crate::{
    desired::{
        Backup, ClusterShape, Cron, Ingress, Resources, RunNodeGroupSpec, ShapeError,
        resources::action::ResourceAction,
    },
    id::{GroupId, ResourceId, ResourceName},
    util::tree::CollectTree as _,
};

/// The part of a confirmed change that takes effect once its nodes have proved themselves.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Pending {
    /// The groups that must succeed first.
    pub awaited: BTreeSet<GroupId>,
    /// True if a failure restores the shape of release `baseline`.
    pub is_atomic: bool,
    pub baseline: u64,
    pub removed_groups: BTreeSet<GroupId>,
    pub removed_resources: BTreeSet<ResourceId>,
    /// The services whose routes change.
    pub services: Resources,
    pub crons: BTreeMap<GroupId, Option<Cron>>,
    pub backups: BTreeMap<ResourceName, Option<Backup>>,
    /// The whole table, also if it does not change.
    pub ingress: Option<Ingress>,
    /// The deletions of volumes that a person has confirmed.
    pub deletions: BTreeMap<ResourceId, ResourceAction>,
}

impl Pending {
    /// The tables and keys of the file whose changes wait.
    pub fn tables(&self) -> Vec<String> {
        let groups = self.removed_groups.iter().map(|name| format!("group.{name}"));
        let resources = self.removed_resources.iter().chain(self.services.keys());
        let crons = self.crons.keys().map(|name| format!("group.{name}.schedule"));
        let backups = self.backups.keys().map(|name| format!("volume.{name}.backup"));
        groups
            .chain(resources.map(|id| format!("{}.{}", id.kind.as_str(), id.name)))
            .chain(crons)
            .chain(backups)
            .collect()
    }
}

#[doc(hidden)]
impl ClusterShape {
    /// The same generation with exactly these groups. Dependencies on any other are dropped.
    pub fn with_only_groups(&self, mut groups: Vec<RunNodeGroupSpec>) -> Result<Self, ShapeError> {
        let names: BTreeSet<_> = groups.iter().map(|group| group.group.clone()).collect_tree();
        for group in &mut groups {
            if group.policy.after.keys().any(|name| !names.contains(name)) {
                Arc::make_mut(&mut group.policy).after.retain(|name, _| names.contains(name));
            }
        }
        let mut next = self.clone();
        next.groups = Self::new(self.run.clone(), self.uuid, self.generation, groups)?.groups;
        next.settings = self.settings.edited(&self.groups, &next.groups);
        let mut settings = self.run_settings().clone();
        settings.placement.groups.retain(|name, _| names.contains(name));
        settings.budget.ttl.retain(|name, _| names.contains(name));
        Ok(next.with_run_settings(settings))
    }

    /// The same generation with the settings, placement and `ttl` that `group` has in `source`.
    #[must_use]
    pub fn with_rules_of(self, group: &GroupId, source: &Self) -> Self {
        let mut settings = self.run_settings().clone();
        if let Some(rules) = source.placement().groups.get(group) {
            settings.placement.groups.insert(group.clone(), rules.clone());
            for (name, pool) in &source.placement().pools {
                settings.placement.pools.entry(name.clone()).or_insert_with(|| pool.clone());
            }
        }
        if let Some(ttl) = source.budget().ttl.get(group) {
            settings.budget.ttl.insert(group.clone(), *ttl);
        }
        let own = source.settings(group).cloned().unwrap_or_default();
        self.with_run_settings(settings).with_settings(group, own)
    }

    #[must_use]
    pub fn with_resources(mut self, resources: Resources) -> Self {
        self.resources = resources;
        self
    }

    /// The same generation with other times for the scheduled `job`.
    #[must_use]
    pub fn with_cron(self, job: &GroupId, cron: Option<Cron>) -> Self {
        let mut settings = self.settings(job).cloned().unwrap_or_default();
        if let Some(schedule) = &mut settings.schedule {
            schedule.cron = cron;
        }
        self.with_settings(job, settings)
    }
}
