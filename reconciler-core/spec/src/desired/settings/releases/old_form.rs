//! The history as versions 0.1.2 to 0.1.4 store it in the shape: differences, with marks for how they ended.

use alloc::{collections::BTreeMap, sync::Arc, vec::Vec};
use core::mem::take;

use serde::{Deserialize, Serialize};

use super::{KeptShape, Kind, Link, Outcome, Release, Releases, Step};
use crate::{
    desired::{ClusterShape, Hooks, NodeSpec, Probes, RunNodeGroupSpec},
    id::{GroupId, RevisionDigest},
};

/// Only `release` is written. When one is read, its steps are in `groups` instead.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct OldRelease {
    #[serde(flatten)]
    release: Release,
    #[serde(skip_serializing)]
    groups: BTreeMap<GroupId, OldStep>,
    /// Only version 0.1.3 has it here.
    #[serde(default, skip_serializing)]
    result: Option<Outcome>,
    /// Set once the whole shape from before it was restored.
    #[serde(default, skip_serializing)]
    end: Option<End>,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
struct OldStep {
    #[serde(flatten)]
    step: Step,
    /// For a rollback that has kept later changes of `env`: the revision without them.
    restores: Option<RevisionDigest>,
    end: Option<End>,
}

/// How a later change has ended a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum End {
    Replaced,
    Unfinished,
    Failed,
    Undone,
}

/// A replaced revision.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Kept {
    group: GroupId,
    revision: RevisionDigest,
    spec: Arc<NodeSpec>,
    #[serde(default, skip_serializing_if = "Probes::is_empty")]
    probes: Probes,
    #[serde(default, skip_serializing_if = "Hooks::is_empty")]
    hooks: Hooks,
}

/// The shape that release `until` has replaced.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Earlier {
    until: u64,
    shape: ClusterShape,
}

impl OldRelease {
    pub(super) fn into_release(self) -> Release {
        let mut release = self.release;
        release.groups.extend(self.groups.into_iter().map(|(name, old)| (name, old.step)));
        release
    }

    /// The result, as far as this entry tells it.
    fn outcome(&self) -> Option<Outcome> {
        // A rollback has also marked the changes of `env` that it kept.
        let steps = self
            .groups
            .values()
            .filter(|old| old.end != Some(End::Undone) || old.step.variables.is_none());
        let ends = steps.filter_map(|old| old.end).chain(self.end);
        let outcomes = ends.filter_map(|end| match end {
            End::Replaced => None,
            End::Unfinished => Some(Outcome::Superseded),
            End::Failed => Some(Outcome::Failed),
            End::Undone => Some(Outcome::RolledBack),
        });
        outcomes.max().max(self.result)
    }
}

impl Releases {
    /// Adds what an earlier version needs to supervise the run: each group's present release, and the
    /// revisions that its nodes may still have. It would otherwise delete their code and their secrets.
    pub(super) fn add_old_form(&mut self, live: &ClusterShape) {
        let mut numbers = Vec::from([self.newest()]);
        let mut kept: Vec<Kept> = Vec::new();

        for group in live.groups() {
            let name = &group.group;
            let Some((release, step)) = self.last_of(name) else { continue };
            numbers.push(release.number);

            let since = step.parent.or(release.parent).unwrap_or(0);
            let shapes = self.shapes.iter().rev().filter(|shape| shape.release >= since);
            for old in shapes.filter_map(|shape| shape.shape.group(name)) {
                let is_known = old.revision == group.revision
                    || kept.iter().any(|kept| kept.group == *name && kept.revision == old.revision);
                if !is_known {
                    kept.push(Kept {
                        group: name.clone(),
                        revision: old.revision,
                        spec: Arc::clone(&old.spec),
                        probes: old.policy.probes.clone(),
                        hooks: old.policy.hooks.clone(),
                    });
                }
            }
        }

        self.old_kept = kept;
        for release in self.list.iter().filter(|release| numbers.contains(&release.number)) {
            self.old_list
                .push(OldRelease { release: Release::clone(release), ..OldRelease::default() });
        }
    }
}

struct OldHistory<'a> {
    live: &'a ClusterShape,
    list: Vec<OldRelease>,
    kept: Vec<Kept>,
    earlier: Vec<Earlier>,
}

#[doc(hidden)]
impl ClusterShape {
    /// This shape with whole releases in place of the history that an earlier version has stored.
    #[must_use]
    pub fn with_old_history_adopted(&self) -> Self {
        let mut origin = self.origin().clone();
        let releases = &mut origin.releases;
        let old = OldHistory {
            live: self,
            list: take(&mut releases.old_list),
            kept: take(&mut releases.old_kept),
            earlier: take(&mut releases.old_earlier),
        };

        for index in 0..old.list.len() {
            let (earlier, later) = old.list.split_at(index);
            let shape = old.shape_between(releases.newest(), earlier, later);
            releases.shapes.extend(shape.map(Arc::new));
            if let Some(next) = later.first() {
                old.adopt(releases, earlier, next);
            }
        }
        old.adopt_baseline(releases);
        self.with_origin(origin)
    }
}

impl OldHistory<'_> {
    /// Lists `old`, which follows the releases `earlier`.
    fn adopt(&self, releases: &mut Releases, earlier: &[OldRelease], old: &OldRelease) {
        let mut sources = BTreeMap::new();
        for (name, step) in &old.groups {
            let source = step.restores.and_then(|to| releases.number_of(name, to, u64::MAX));
            sources.extend(source.map(|number| (name.clone(), number)));

            releases.cut_short.remove(name);
            if step.end.is_some() && old.release.kind == Kind::Deploy {
                releases.cut_short.insert(name.clone());
            }
        }

        let has_served = |name: &GroupId| {
            let end = last_step(earlier, name).and_then(|step| step.end);
            !matches!(end, Some(End::Failed | End::Unfinished))
        };
        let follows_success = match earlier.last() {
            Some(last) => last.release.kind != Kind::Deploy || last.groups.keys().all(has_served),
            None => releases.shape(0).is_some(),
        };
        let base = earlier.iter().rfind(|old| old.release.is_plain_deploy() && old.end.is_none());
        let link = Link {
            live: self.live,
            has_served: &has_served,
            follows_success,
            target: None,
            sources: &sources,
            base: Some(base.map_or(0, |old| old.release.number)),
        };

        releases.carried_results.extend(old.outcome().map(|result| (old.release.number, result)));
        releases.push(old.clone().into_release(), &link);
    }

    /// The shape of release `number`, the last of `earlier`. `None` if nothing of it was kept.
    fn shape_between(
        &self,
        number: u64,
        earlier: &[OldRelease],
        later: &[OldRelease],
    ) -> Option<KeptShape> {
        let whole = self.whole_before(later);
        let known = whole.unwrap_or(self.live);
        let mut is_restorable = whole.is_some();
        let mut groups = Vec::new();

        for group in known.groups() {
            let name = &group.group;
            let revision = match later.iter().find_map(|release| release.groups.get(name)) {
                None => Some(group.revision),
                // A step that `down` has cut short is repeated, with the revision from before both.
                Some(next)
                    if last_step(earlier, name)
                        .is_some_and(|last| last.step.to == next.step.to) =>
                {
                    next.step.from.and(Some(next.step.to))
                }
                Some(next) => next.step.from,
            };
            let kept = self
                .kept
                .iter()
                .find(|kept| kept.group == *name && Some(kept.revision) == revision);

            if revision != Some(group.revision)
                && let Some(kept) = kept
            {
                is_restorable = true;
                groups.push(RunNodeGroupSpec {
                    spec: Arc::clone(&kept.spec),
                    revision: kept.revision,
                    policy: group.policy.with_own(&kept.probes, &kept.hooks),
                    ..RunNodeGroupSpec::clone(group)
                });
            } else if revision == Some(group.revision) || whole.is_some() {
                groups.push(RunNodeGroupSpec::clone(group));
            }
        }

        // Fewer groups than a valid shape has are always valid.
        let shape = known.with_only_groups(groups).ok().filter(|_| is_restorable)?;
        Some(KeptShape { has_only_code: whole.is_none(), ..KeptShape::of(number, &shape) })
    }

    /// The whole shape from before the releases `later`, if that was kept.
    fn whole_before(&self, later: &[OldRelease]) -> Option<&ClusterShape> {
        for next in later {
            let replaced = self.earlier.iter().find(|kept| kept.until == next.release.number);
            let left_it_as_it_was = next.release.refresh.is_some()
                || next.end.is_some()
                || next.release.kind == Kind::AutomaticRollback;
            if replaced.is_some() || !left_it_as_it_was {
                return replaced.map(|kept| &kept.shape);
            }
        }
        None
    }

    /// An open atomic release returns to the last of the earlier shapes.
    fn adopt_baseline(&self, releases: &mut Releases) {
        let Some(baseline) = self.earlier.last() else { return };
        let before = releases.list.iter().take_while(|release| release.number != baseline.until);
        let number = before.last().map_or(0, |release| release.number);

        let Some(pending) = releases.pending.as_mut().filter(|pending| pending.is_atomic) else {
            return;
        };
        Arc::make_mut(pending).baseline = number;
        releases.shapes.retain(|kept| kept.release != number);
        releases.shapes.push(Arc::new(KeptShape::of(number, &baseline.shape)));
    }
}

fn last_step<'a>(list: &'a [OldRelease], group: &GroupId) -> Option<&'a OldStep> {
    list.iter().rev().find_map(|release| release.groups.get(group))
}
