//! Gives a new release its pointers to earlier ones, so that nothing has to be worked out later.
#![allow(missing_docs, reason = "internal")]

use alloc::{collections::BTreeMap, sync::Arc};

use super::{Kind, Release, Releases, Step};
use crate::{
    desired::{ClusterShape, GroupKind, RunNodeGroupSpec},
    id::GroupId,
};

/// The facts about the moment at which a release takes effect.
pub struct Link<'a> {
    /// The shape with that release.
    pub live: &'a ClusterShape,
    /// True if the group's previous revision was rolled out.
    pub has_served: &'a dyn Fn(&GroupId) -> bool,
    /// True if the previous release was rolled out.
    pub follows_success: bool,
    /// For a rollback, the release that was asked for.
    pub target: Option<u64>,
    /// For a rollback, the release that each group goes back to, if that is known.
    pub sources: &'a BTreeMap<GroupId, u64>,
    /// For a rollback of the whole shape, the [`Release::base`] that returns.
    pub base: Option<u64>,
}

impl Releases {
    /// Lists `release`.
    pub fn push(&mut self, mut release: Release, link: &Link<'_>) {
        let number = release.number;
        let is_plain = release.is_plain_deploy();

        for (name, step) in &mut release.groups {
            if release.kind == Kind::Deploy {
                step.parent = step.from.and_then(|_| self.last_good(name, link));
                step.brought_by = number;
                step.code = if is_plain { number } else { self.code_of(name) };
            } else if let Some(source) = self.source_of(name, step, link) {
                step.brought_by = source.brought_by;
                step.code = source.code;
            }
        }

        let last = self.list.last();
        let last_base = last.map_or(0, |last| last.base);
        release.base = if is_plain { number } else { link.base.unwrap_or(last_base) };

        // A stopped group never proves its revision, and must not hold the others at an old release.
        let running = link.live.groups().filter(|group| group.count_on() > 0);
        let running = running.filter(|group| follows_rollbacks(link.live, group));
        let of_groups = running.filter_map(|group| release.groups.get(&group.group)?.parent).min();
        let of_run = if link.follows_success {
            Some(self.newest())
        } else {
            last.and_then(|last| last.parent)
        };
        release.parent = of_groups.or(of_run);

        if release.kind != Kind::Deploy {
            release.restores = self.restored_by(&release, link);
        }
        self.list.push(Arc::new(release));
    }

    /// The last release in which `group` has served. The target of a rollback always has.
    fn last_good(&self, group: &GroupId, link: &Link<'_>) -> Option<u64> {
        match self.last_of(group) {
            Some((last, step)) if last.kind == Kind::Deploy && !(link.has_served)(group) => {
                step.parent
            }
            Some(_) | None => Some(self.newest()),
        }
    }

    /// The earlier step that `step` of a rollback returns to. Its variables may be older.
    fn source_of(&self, group: &GroupId, step: &Step, link: &Link<'_>) -> Option<&Step> {
        let found = self.step_to(group, step.to, u64::MAX);
        let Some(number) = link.sources.get(group) else { return found };
        let Some(asked) = self.step_at(group, *number) else { return found };

        // The later changes of `env` stay, and may happen to add up to an older revision.
        let (_, later) = self.split_after(*number);
        let mut later_steps = later.iter().filter_map(|release| release.groups.get(group));
        let is_chance = later_steps.any(|change| change.variables.is_some())
            && found.is_some_and(|found| found.brought_by < asked.brought_by);

        if asked.to == step.to || is_chance { Some(asked) } else { found.or(Some(asked)) }
    }

    /// The earlier release that runs in all groups after `rollback`, if there is one.
    fn restored_by(&self, rollback: &Release, link: &Link<'_>) -> Option<u64> {
        let whole = link.base.and(link.target).and_then(|number| self.shape(number));

        let mut present = BTreeMap::new();
        for group in link.live.groups().filter(|group| follows_rollbacks(link.live, group)) {
            let name = &group.group;

            // A group that the rollback removes stays only until the others have succeeded.
            if whole.is_some_and(|kept| kept.shape.group(name).is_none()) {
                continue;
            }

            let step = rollback.groups.get(name).or_else(|| self.step_at(name, u64::MAX));
            present.extend(step.map(|step| (name, step)));
        }

        // The reversal of an update asks for no release.
        let latest = present.values().map(|step| step.brought_by).max();
        let before_last = self.list.last().and_then(|last| last.parent);
        let mut candidates = link.target.into_iter().chain(before_last).chain(latest);
        self.known_as(candidates.find(|number| self.has_all(*number, &present, link.live))?)
    }

    /// True if release `number` had the code of these steps, and no group that `live` lacks.
    fn has_all(&self, number: u64, steps: &BTreeMap<&GroupId, &Step>, live: &ClusterShape) -> bool {
        if let Some(kept) = self.shape(number) {
            let mut groups = kept.shape.groups().filter(|old| follows_rollbacks(&kept.shape, old));
            if groups.any(|old| live.group(&old.group).is_none()) {
                return false;
            }
        }
        steps.iter().all(|(name, now)| match self.step_at(name, number) {
            Some(then) if then.to == now.to => true,
            // Later changes of `env` do not matter. But an unfinished one is lost with the update
            // that has overtaken it, and its release then has not returned.
            Some(then) => then.code == now.code && then.brought_by <= now.brought_by,
            None => now.code == 0,
        })
    }
}

/// A job without a schedule stays in a rollback, because it would run again.
fn follows_rollbacks(shape: &ClusterShape, group: &RunNodeGroupSpec) -> bool {
    !group.spec.is_one_off()
        && (group.policy.kind == GroupKind::Service || shape.schedule(&group.group).is_some())
}
