//! Redeploys groups without a change to their file, and decides which live edits outlast a file.
//!
//! A *redeploy* is a rolling restart, or the rollout of a moved image tag. It stores the generation
//! that requested it in the group's spec. That gives a revision which has never run, so the normal
//! update replaces the nodes, and a rollback restores the previous mark with the previous spec.

use alloc::{borrow::ToOwned, string::ToString, sync::Arc, vec::Vec};

use crate::{
    desired::{Amount, ClusterShape, NodeSpec, RunNodeGroupSpec, ShapeError},
    id::GroupId,
    util::tree::CollectTree as _,
};

impl NodeSpec {
    /// The key of the stored setting that marks a redeploy.
    pub const REDEPLOY: &str = "redeploy";
}

impl RunNodeGroupSpec {
    /// A substitute for the spec of an adopted node whose `revision` the journal does not know. It is
    /// outdated, so the normal update replaces the node.
    #[doc(hidden)]
    #[must_use]
    pub fn standing_in_for(&self, revision: &str) -> Self {
        let mut group = self.clone();
        let spec = Arc::make_mut(&mut group.spec);
        spec.set_setting("adopted_revision", Some(revision.to_owned()));
        group.revision = spec.revision();
        group
    }

    fn mark_redeploy(&mut self, mark: &str) {
        let spec = Arc::make_mut(&mut self.spec);
        spec.set_setting(NodeSpec::REDEPLOY, Some(mark.to_owned()));
        self.revision = spec.revision();
    }
}

impl ClusterShape {
    /// The same generation with a new revision for each of `names`, although nothing in it differs.
    #[must_use]
    pub fn redeployed<'a>(&self, names: impl IntoIterator<Item = &'a GroupId>) -> Self {
        let mark = self.generation.to_string();
        self.with_each(names, |group| group.mark_redeploy(&mark))
    }

    /// Like [`Self::redeployed`], for the successor of `live`.
    #[doc(hidden)]
    #[must_use]
    pub fn redeployed_after<'a>(
        &self,
        live: &Self,
        names: impl IntoIterator<Item = &'a GroupId>,
    ) -> Self {
        // The mark is part of the revision, so it must not follow the generations of `autoscale`.
        let marked = self.at_generation(live.requested_generation().next()).redeployed(names);
        marked.at_generation(self.generation)
    }

    /// The next generation, in which the nodes of `names` are replaced by identical ones.
    ///
    /// A group gets a surge where its file allows it. The new nodes may run other code than the old
    /// ones, so an old node that is gone cannot be brought back by a rollback.
    #[must_use]
    pub fn restarted_rolling(&self, names: &[GroupId]) -> Self {
        let surging = names.iter().filter(|name| self.origin().may_surge(name));
        let next = self.at_generation(self.generation.next()).redeployed_after(self, names);
        // A migration leaves its surge behind, which cannot work on one provider with a fixed port.
        let next = next.with_each(names, |group| {
            if group.spec.provider_generation().is_some() && !self.claims_of(&group.spec).is_empty()
            {
                Arc::make_mut(&mut group.policy).update.max_surge = Amount::Nodes(0);
            }
        });
        next.with_surge(&surging.collect::<Vec<_>>())
    }

    /// The shape of a file with the redeploys and the placement state of `live`, so that applying it
    /// does not undo them.
    #[must_use]
    pub fn with_redeploys_of(&self, live: &Self) -> Self {
        let mark = |name: &GroupId| live.group(name)?.spec.setting(NodeSpec::REDEPLOY);
        let marked = live.groups().filter(|group| mark(&group.group).is_some());
        let next =
            self.with_placement_of(live).with_each(marked.map(|group| &group.group), |group| {
                group.mark_redeploy(mark(&group.group).unwrap_or_default());
            });
        // The surge of a rolling restart lasts until the file changes the revision.
        let surging = live.groups().filter(|group| {
            let name = &group.group;
            [live, self].iter().all(|shape| shape.origin().may_surge(name))
                && !group.policy.update.max_surge.is_zero()
                && live.settings(name).is_some_and(|it| it.surge_unless_data)
                && next.group(name).is_some_and(|new| new.revision == group.revision)
        });
        next.with_surge(&surging.map(|group| &group.group).collect::<Vec<_>>())
    }

    /// The same generation with a surge of one for `names`, except for nodes with slot data.
    fn with_surge(&self, names: &[&GroupId]) -> Self {
        let next = self.with_each(names.iter().copied(), |group| {
            let update = &mut Arc::make_mut(&mut group.policy).update;
            (update.max_surge, update.max_unavailable) = (Amount::Nodes(1), Amount::Nodes(0));
        });
        names.iter().fold(next, |shape, name| {
            let mut settings = shape.settings(name).cloned().unwrap_or_default();
            settings.surge_unless_data = true;
            shape.with_settings(name, settings)
        })
    }

    /// The shape of a file with everything of `live` that applying it keeps: code, migrations,
    /// restarts, redeploys and, if the file merges, the counts and stops whose declared values have not
    /// changed.
    #[must_use]
    pub fn with_live_edits_of(&self, live: &Self) -> Self {
        let shape = self.with_release_of(live).with_budgets_of(live).with_scale_of(live);
        let shape = shape.with_migrations_of(live).with_rounds_of(live).with_redeploys_of(live);
        let shape =
            shape.with_migration_surge_of(live).with_firings_of(live).with_one_offs_of(live);
        let shape = shape.with_moved_volumes_of(live).with_pod_settings_deployed(live);
        let declared = &live.origin().groups;
        let merged = declared.keys().filter(|_| self.origin().options.merge);
        shape.with_each(merged, |group| {
            let is_autoscaled =
                self.autoscale(&group.group).or(live.autoscale(&group.group)).is_some();
            let Some((declared, live)) = declared.get(&group.group).zip(live.group(&group.group))
            else {
                return;
            };
            if group.count == declared.count && !is_autoscaled {
                group.count = live.count;
            }
            if group.power.is_all_off() == declared.off {
                group.power = live.power.clone();
            }
        })
    }

    /// The shape of a file with the option `scales` carried out: it gets what `scale`, `stop` and `rm`
    /// have done to `live`, and then the counts of that option.
    ///
    /// # Errors
    ///
    /// Fails if a count exceeds the limit.
    #[doc(hidden)]
    pub fn scaled_like(&self, live: &Self) -> Result<Self, ShapeError> {
        let Some(requested) = &self.origin().options.scales else { return Ok(self.clone()) };
        let names = self.groups().map(|group| group.group.clone());
        let removed = names.filter(|name| live.group(name).is_none()).collect_tree();
        let powers = live.groups().map(|group| (group.group.clone(), group.power.clone()));
        let mut counts = live.counts();
        counts.extend(requested.clone());
        let scaled =
            self.with_power(powers.collect_tree()).without(&removed)?.with_counts(&counts)?;
        Ok(scaled.with_origin(self.origin().clone()))
    }

    /// The same generation with `edit` applied to those of `names` that exist.
    pub(in crate::desired) fn with_each<'a>(
        &self,
        names: impl IntoIterator<Item = &'a GroupId>,
        edit: impl Fn(&mut RunNodeGroupSpec),
    ) -> Self {
        let (mut next, mut names) = (self.clone(), names.into_iter().peekable());
        if names.peek().is_some() {
            next.groups = self.groups.changed(|groups| {
                for name in names {
                    if let Some(group) = groups.get_mut(name) {
                        edit(Arc::make_mut(group));
                    }
                }
            });
        }
        next
    }
}
