//! The desired state of a whole run, and the edits that produce its next generation.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    vec::Vec,
};

use serde::{Deserialize, Serialize};

use super::{
    DesiredRunState, GroupSummary, Guardrail, Hooks, LogicalNodeSpec, NodeSpec, Origin, Probes,
    Resources, RunNodeGroupSpec, ShapeError, compact_serde, dependency, expand_node_group,
    groups::Groups, schedule::Timetable, settings::group::SettingsTable,
};
use crate::{
    id::{AttemptOrdinal, Generation, GroupId, LogicalNodeId, RunName, Uuid},
    limits,
    redact::Redacted,
    util::tree::CollectTree as _,
};

/// The desired state of a run at one generation. It is immutable: every edit returns a new shape.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterShape {
    /// The name of the run.
    pub run: RunName,
    /// The identity of the run.
    pub uuid: Uuid,
    /// Increases with every change of content.
    pub generation: Generation,
    pub(super) groups: Groups,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    guardrails: Vec<Guardrail>,
    #[serde(default, skip_serializing_if = "compact_serde::is_default")]
    origin: Origin,
    #[serde(default, skip_serializing_if = "compact_serde::is_default")]
    #[doc(hidden)]
    pub settings: SettingsTable,
    /// Why the driver rolled each of these groups back. Not part of the shape's content.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) failed_updates: BTreeMap<GroupId, Redacted>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) resources: Resources,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) run_settings: Option<Arc<super::RunSettings>>,
    /// Firings from the released API, an earlier release or a request for a run. A driver takes them
    /// into the run's record.
    #[serde(default, skip_serializing_if = "compact_serde::is_default")]
    #[doc(hidden)]
    pub timetable: Timetable,
    /// The problems that a driver of 0.1.3 has reported. A later one takes them into the run's record.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[doc(hidden)]
    pub reported: Vec<super::problem::Problem>,
    /// The move that was requested. Not part of the shape's content.
    #[serde(default, skip_serializing_if = "compact_serde::is_default")]
    #[doc(hidden)]
    pub volume_moves: super::VolumeMoves,
}

impl ClusterShape {
    /// Creates a shape from `groups`.
    ///
    /// # Errors
    ///
    /// Fails on a duplicate group, too many groups or nodes, or invalid dependencies.
    pub fn new(
        run: RunName,
        uuid: Uuid,
        generation: Generation,
        groups: impl IntoIterator<Item = RunNodeGroupSpec>,
    ) -> Result<Self, ShapeError> {
        let mut map = BTreeMap::new();
        for spec in groups {
            if spec.count > limits::GROUP_COUNT_MAX {
                return Err(ShapeError::CountTooLarge { group: spec.group, count: spec.count });
            }
            let group = spec.group.clone();
            if map.insert(group.clone(), Arc::new(spec)).is_some() {
                return Err(ShapeError::DuplicateGroup(group));
            }
        }
        if map.len() > limits::GROUPS_MAX {
            return Err(ShapeError::TooManyGroups(map.len()));
        }
        let nodes = map.values().map(|group| u64::from(group.count));
        let nodes = nodes.fold(0_u64, u64::saturating_add);
        if nodes > limits::NODES_MAX {
            return Err(ShapeError::TooManyNodes(nodes));
        }
        dependency::check(&map)?;
        Ok(Self { generation, groups: map.into(), ..Self::empty(run, uuid) })
    }

    /// Replaces the guardrails.
    #[must_use]
    pub fn guarded(self, guardrails: Vec<Guardrail>) -> Self {
        Self { guardrails, ..self }
    }

    /// The guardrails that restrict plans.
    pub fn guardrails(&self) -> &[Guardrail] {
        &self.guardrails
    }

    /// The config file that the shape was last applied from.
    pub const fn origin(&self) -> &Origin {
        &self.origin
    }

    /// The same content and generation with another origin.
    #[must_use]
    pub fn with_origin(&self, origin: Origin) -> Self {
        Self { origin, ..self.clone() }
    }

    /// The next generation with other groups. Guardrails, settings and resources are kept.
    fn regrouped(
        &self,
        groups: impl IntoIterator<Item = RunNodeGroupSpec>,
    ) -> Result<Self, ShapeError> {
        let next = Self::new(self.run.clone(), self.uuid, self.generation.next(), groups)?;
        let settings = self.settings.edited(&self.groups, &next.groups);
        let (resources, run_settings) = (self.resources.clone(), self.run_settings.clone());
        let next = next.guarded(self.guardrails.clone()).with_firings_of(self);
        Ok(Self { settings, resources, run_settings, ..next })
    }

    /// Validates a deserialised shape.
    ///
    /// # Errors
    ///
    /// Fails where [`Self::new`] would.
    #[inline]
    pub fn check(&self) -> Result<(), ShapeError> {
        let groups = self.groups.values().map(|group| RunNodeGroupSpec::clone(group));
        Self::new(self.run.clone(), self.uuid, self.generation, groups).map(drop)
    }

    /// The shape of a new run: generation 0, with no groups.
    pub const fn empty(run: RunName, uuid: Uuid) -> Self {
        let generation = Generation::new(0);
        Self {
            run,
            uuid,
            generation,
            groups: Groups::none(),
            guardrails: Vec::new(),
            origin: Origin::NONE,
            settings: SettingsTable::new(),
            failed_updates: BTreeMap::new(),
            resources: Resources::new(),
            run_settings: None,
            timetable: Timetable::NONE,
            reported: Vec::new(),
            volume_moves: super::VolumeMoves::NONE,
        }
    }

    /// The identity of the run, which is the field `uuid`.
    pub const fn run_id(&self) -> Uuid {
        self.uuid
    }

    /// The groups in order of their names.
    pub fn groups(&self) -> impl ExactSizeIterator<Item = &Arc<RunNodeGroupSpec>> {
        self.groups.values()
    }

    /// The name and summary of every group, in name order.
    #[doc(hidden)]
    #[inline]
    pub fn summaries(&self) -> &[(GroupId, Option<GroupSummary>)] {
        self.groups.summaries()
    }

    /// The group with this name.
    #[inline]
    pub fn group(&self, group: &GroupId) -> Option<&Arc<RunNodeGroupSpec>> {
        self.groups.get(group)
    }

    /// The group of `slot`, if the slot is within the group's count.
    #[inline]
    pub fn wanted(&self, slot: &LogicalNodeId) -> Option<&Arc<RunNodeGroupSpec>> {
        self.groups.get(&slot.group).filter(|group| slot.index < group.count)
    }

    /// The groups that a file can declare, which are all but those of one-off commands.
    fn declared(&self) -> impl Iterator<Item = &Arc<RunNodeGroupSpec>> {
        self.groups.values().filter(|group| !group.spec.is_one_off())
    }

    /// The desired count of each group.
    pub fn counts(&self) -> BTreeMap<GroupId, u32> {
        self.declared().map(|group| (group.group.clone(), group.count)).collect_tree()
    }

    /// The number of stopped slots in each group.
    pub fn offs(&self) -> BTreeMap<GroupId, u32> {
        let off = |group: &Arc<RunNodeGroupSpec>| group.power.off_count(group.count);
        self.declared().map(|group| (group.group.clone(), off(group))).collect_tree()
    }

    /// The next generation with other counts. Groups that are not named keep theirs.
    ///
    /// # Errors
    ///
    /// Fails if a count exceeds the limit.
    pub fn with_counts(&self, counts: &BTreeMap<GroupId, u32>) -> Result<Self, ShapeError> {
        let groups = self.groups.values().map(|group| {
            let mut group = RunNodeGroupSpec::clone(group);
            group.count = counts.get(&group.group).copied().unwrap_or(group.count);
            group
        });
        self.regrouped(groups)
    }

    /// The next generation with other specs for some groups. Counts and policies are kept.
    #[must_use]
    pub fn with_specs(&self, specs: impl IntoIterator<Item = (GroupId, Arc<NodeSpec>)>) -> Self {
        let groups = self.groups.changed(|groups| {
            for (name, spec) in specs {
                if let Some(group) = groups.get_mut(&name) {
                    let group = Arc::make_mut(group);
                    (group.revision, group.spec) = (spec.revision(), spec);
                }
            }
        });
        let settings = self.settings.edited(&self.groups, &groups);
        Self { groups, settings, generation: self.generation.next(), ..self.clone() }
    }

    /// The same generation with other probes and hooks in one group.
    #[must_use]
    pub fn with_own(&self, name: &GroupId, probes: &Probes, hooks: &Hooks) -> Self {
        let groups = self.groups.changed(|groups| {
            if let Some(group) = groups.get_mut(name) {
                let group = Arc::make_mut(group);
                group.policy = group.policy.with_own(probes, hooks);
            }
        });
        Self { groups, ..self.clone() }
    }

    /// The next generation with `group` added, or replacing the group of the same name.
    ///
    /// # Errors
    ///
    /// Fails where [`Self::new`] would.
    pub fn with_group(&self, group: RunNodeGroupSpec) -> Result<Self, ShapeError> {
        let others = self.groups.values().filter(|other| other.group != group.group);
        let mut groups: Vec<_> = others.map(|other| RunNodeGroupSpec::clone(other)).collect();
        groups.push(group);
        self.regrouped(groups)
    }

    /// The next generation with every count at zero.
    #[must_use]
    pub fn emptied(&self) -> Self {
        let groups = self.groups.changed(|groups| {
            for group in groups.values_mut() {
                Arc::make_mut(group).count = 0;
            }
        });
        Self { groups, generation: self.generation.next(), ..self.clone() }
    }

    /// The next generation with another run state for each named group.
    #[must_use]
    pub fn with_power(&self, power: BTreeMap<GroupId, DesiredRunState>) -> Self {
        let groups = self.groups.changed(|groups| {
            for (name, power) in power {
                if let Some(group) = groups.get_mut(&name) {
                    Arc::make_mut(group).power = power;
                }
            }
        });
        Self { groups, generation: self.generation.next(), ..self.clone() }
    }

    /// The same generation with the restart counts of `live`, which a config file does not declare.
    #[must_use]
    pub fn with_rounds_of(&self, live: &Self) -> Self {
        let groups = self.groups.changed(|groups| {
            for (name, group) in groups {
                let Some(live) = live.groups.get(name) else { continue };
                let power = group.power.with_rounds_of(&live.power);
                if power != group.power {
                    Arc::make_mut(group).power = power;
                }
            }
        });
        Self { groups, ..self.clone() }
    }

    /// The next generation without the named groups.
    ///
    /// # Errors
    ///
    /// Fails if a remaining group depends on a removed one.
    #[inline]
    pub fn without(&self, names: &BTreeSet<GroupId>) -> Result<Self, ShapeError> {
        let left = self.groups.values().filter(|group| !names.contains(&group.group));
        let left = left.map(|group| RunNodeGroupSpec::clone(group));
        self.regrouped(left)
    }

    /// The same content under another generation.
    #[must_use]
    pub fn at_generation(&self, generation: Generation) -> Self {
        Self { generation, ..self.clone() }
    }

    /// The same shape with its digests recomputed, for a shape that another version stored.
    #[must_use]
    pub fn redigested(&self) -> Self {
        let group = |(name, group): (&GroupId, &Arc<RunNodeGroupSpec>)| {
            let present = group.redigested();
            let same = present.revision == group.revision;
            (name.clone(), if same { Arc::clone(group) } else { Arc::new(present) })
        };
        let groups: BTreeMap<_, _> = self.groups.iter().map(group).collect_tree();
        Self { groups: groups.into(), ..self.clone() }
    }

    /// Whether both declare the same groups, guardrails, settings and resources.
    ///
    /// The generation and the digest version are ignored.
    pub fn same_content(&self, other: &Self) -> bool {
        let groups = self.groups.len() == other.groups.len()
            && self.groups.values().zip(other.groups.values()).all(|(a, b)| a.same_content(b));
        let settings = self.guardrails == other.guardrails
            && self.settings.declared == other.settings.declared
            && self.resources == other.resources
            && self.run_settings == other.run_settings;
        groups && settings && self.uuid == other.uuid && self.run == other.run
    }

    /// Checks that `next` may follow this shape.
    ///
    /// # Errors
    ///
    /// Fails for another run, an older generation, or changed content under the same generation.
    pub fn may_become(&self, next: &Self) -> Result<(), ShapeError> {
        if next.uuid != self.uuid {
            return Err(ShapeError::WrongRun { expected: self.uuid, found: next.uuid });
        }
        if next.generation < self.generation {
            return Err(ShapeError::GenerationRegressed {
                present: self.generation,
                found: next.generation,
            });
        }
        if next.generation == self.generation && !self.same_content(next) {
            return Err(ShapeError::SilentChange(self.generation));
        }
        Ok(())
    }

    /// The spec of the first attempt of every desired slot, in order.
    pub fn expand(&self) -> Vec<LogicalNodeSpec> {
        let expand = |group: &Arc<_>| expand_node_group(group, self.uuid, self.generation);
        self.groups.values().flat_map(expand).collect()
    }

    /// The spec of one attempt of a slot of `group`.
    ///
    /// `born` is the generation in which the slot got its record.
    pub fn stamp(
        &self,
        group: &RunNodeGroupSpec,
        slot: LogicalNodeId,
        born: Generation,
        ordinal: AttemptOrdinal,
    ) -> LogicalNodeSpec {
        group.stamp(self.uuid, slot, born, ordinal)
    }
}
