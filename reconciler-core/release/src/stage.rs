//! Decides which part of a confirmed change takes effect at once, and what is kept to undo it.

use alloc::{collections::BTreeSet, sync::Arc};

use super::{
    Earlier, End, KEPT, Kind, Outcome, Pending, Releases, pending, routes, runs_at_deploy,
};
use crate::{
    desired::{ClusterShape, Origin},
    id::GroupId,
    observed::ClusterState,
};

/// The meaning of a change for the application as a whole.
#[derive(Clone, Debug)]
pub enum Course {
    /// It applies a file.
    Deploy,
    /// It fails or rejects the open release, and restores the shape from before it if there is one.
    Reject(Kind, Option<Arc<Earlier>>),
    /// It goes back to the shape from before a finished release.
    Return(Arc<Earlier>),
    /// It leaves the open release alone, as `scale` does.
    Aside,
}

impl Course {
    /// The shape that the change restores.
    pub fn earlier(&self) -> Option<&Earlier> {
        match self {
            Self::Reject(_, earlier) => earlier.as_deref(),
            Self::Return(earlier) => Some(earlier),
            Self::Deploy | Self::Aside => None,
        }
    }
}

/// A confirmed change, split into the shape that becomes live and the part that waits.
pub struct Stage {
    course: Course,
    pub shape: ClusterShape,
    pub pending: Option<Pending>,
    /// True if it is a release even if no group gets another revision.
    pub reshapes: bool,
}

impl Stage {
    /// `is_room_limited` is true if a capacity or a budget may leave no room for a further node.
    pub fn of(
        observed: &ClusterState,
        [live, target]: [&ClusterShape; 2],
        course: Course,
        is_room_limited: bool,
    ) -> Self {
        let mut stage = Self { course, shape: target.clone(), pending: None, reshapes: false };
        if matches!(stage.course, Course::Aside | Course::Reject(_, None))
            || live.origin().down
            || live.is_blank()
        {
            return stage;
        }
        let is_deploy = matches!(stage.course, Course::Deploy);
        stage.reshapes = !is_deploy || (target.run_settings().strict && is_reshaped(live, target));
        let mut awaited = pending::awaited(observed, live, target);
        if !is_deploy {
            awaited.retain(|name| !runs_at_deploy(target, name));
        }
        if awaited.is_empty() {
            return stage;
        }
        let is_atomic = is_deploy
            && target.run_settings().atomic
            && target.origin().started_by_dev.is_none()
            && has_served(observed, live);
        if (is_atomic || matches!(stage.course, Course::Return(_)))
            && let Ok(interim) = pending::interim(live, target, is_room_limited)
        {
            stage.shape = interim;
        } else if routes::loosened_login(live, target).is_some() {
            stage.shape = routes::held_back(live, target);
        } else {
            return stage;
        }
        stage.pending =
            Some(Pending { awaited, is_atomic, ..pending::difference(&stage.shape, target) });
        stage
    }

    /// The origin of `new`, which has just replaced `old` and has its release already.
    pub fn origin_after(&self, observed: &ClusterState, [old, new]: [&ClusterShape; 2]) -> Origin {
        let mut origin = new.origin().clone();
        match &self.course {
            Course::Aside => return origin,
            Course::Deploy => self.keep_shape(observed, old, &mut origin.releases),
            Course::Reject(_, None) => {}
            Course::Reject(kind, Some(earlier)) => {
                let end = if *kind == Kind::Rollback { End::Undone } else { End::Failed };
                note_restored(&mut origin, [old, new], earlier, end);
                origin.releases.earlier.pop();
            }
            Course::Return(earlier) => {
                note_restored(&mut origin, [old, new], earlier, End::Undone);
                self.keep_shape(observed, old, &mut origin.releases);
            }
        }
        let releases = &mut origin.releases;
        releases.pending = self.pending.clone().map(Arc::new);
        let kept = if new.keeps_earlier_shapes() {
            KEPT
        } else {
            usize::from(releases.baseline().is_some())
        };
        trim(releases, kept);
        origin
    }

    fn keep_shape(&self, observed: &ClusterState, old: &ClusterShape, releases: &mut Releases) {
        let known = &old.origin().releases;
        let number_of_last =
            |releases: &Releases| releases.list.last().map(|release| release.number);
        let number =
            number_of_last(releases).filter(|number| Some(*number) != number_of_last(known));
        let is_atomic = self.pending.as_ref().is_some_and(|pending| pending.is_atomic);
        // A release that is superseded was never whole, so the shape from before it stays the last.
        let supersedes = known
            .list
            .last()
            .is_some_and(|last| last.is_plain_deploy() && observed.result_of(last).is_none());
        let is_needed =
            is_atomic || (self.shape.keeps_earlier_shapes() && number.is_some() && !supersedes);
        if old.origin().down {
            // A run that is down has lost its counts.
            if number.is_some() {
                releases.earlier.clear();
            }
        } else if is_needed && known.baseline().is_none() && !old.is_blank() {
            let mut origin = Origin::default();
            origin.groups.clone_from(&old.origin().groups);
            origin.defaults.clone_from(&old.origin().defaults);
            let shape = old.without_expiry().with_origin(origin).with_failed_updates([]);
            let until = number.unwrap_or(releases.last_number().saturating_add(1));
            releases.earlier.retain(|earlier| earlier.until != until);
            releases.earlier.push(Arc::new(Earlier { until, shape }));
        }
    }
}

/// Keeps the shapes from before the last `deploys` deploys, and from before the rollbacks among them.
fn trim(releases: &mut Releases, deploys: usize) {
    let rollbacks = releases.list.iter().filter(|release| release.kind != Kind::Deploy);
    let rollbacks: BTreeSet<u64> = rollbacks.map(|release| release.number).collect();
    let of_deploys =
        releases.earlier.iter().rev().filter(|earlier| !rollbacks.contains(&earlier.until));
    let first = of_deploys.take(deploys).last().map_or(u64::MAX, |earlier| earlier.until);
    releases.earlier.retain(|earlier| earlier.until >= first);
    releases.earlier.drain(..releases.earlier.len().saturating_sub(deploys.saturating_mul(2)));
}

/// A first deploy that has never worked is nothing to go back to.
fn has_served(observed: &ClusterState, live: &ClusterShape) -> bool {
    let list = &live.origin().releases.list;
    list.is_empty()
        || list.iter().any(|release| observed.result_of(release) == Some(Outcome::Deployed))
}

fn is_reshaped(live: &ClusterShape, target: &ClusterShape) -> bool {
    let difference = pending::difference(live, target);
    !difference.removed_groups.is_empty()
        || !difference.crons.is_empty()
        || live.services().ne(target.services())
}

fn note_restored(origin: &mut Origin, [old, new]: [&ClusterShape; 2], earlier: &Earlier, end: End) {
    for release in &mut origin.releases.list {
        if release.number >= earlier.until && release.is_plain_deploy() {
            Arc::make_mut(release).end.get_or_insert(end);
        }
    }
    // The next file sets the counts again that were restored here.
    let before = earlier.shape.origin();
    origin.defaults.extend(before.defaults.clone());
    origin.groups.extend(before.groups.clone());
    let count = |shape: &ClusterShape, name: &GroupId| shape.group(name).map(|group| group.count);
    origin
        .groups
        .retain(|name, _| count(new, name) > Some(0) || count(new, name) == count(old, name));
    // They say why a new group has failed.
    for group in old.groups().filter(|group| new.group(&group.group).is_none()) {
        origin.kept_logs.insert(group.group.clone(), group.count);
        if let Some(rollback) = origin.releases.list.last_mut() {
            Arc::make_mut(rollback)
                .removed
                .insert(group.group.clone(), group.spec.provider.clone());
        }
    }
}
