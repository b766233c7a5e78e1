//! Decides which part of a confirmed change takes effect at once.

use alloc::sync::Arc;

use super::{Outcome, Pending, Rollback, Scope, pending, routes, runs_at_deploy};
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
    /// It fails or rejects the open release. Without a rollback, it only reverses updates.
    Reject(Option<Rollback>),
    /// It goes back from a finished release.
    Return(Rollback),
    /// It leaves the open release alone, as `scale` does.
    Aside,
}

impl Course {
    pub const fn rollback(&self) -> Option<&Rollback> {
        match self {
            Self::Reject(rollback) => rollback.as_ref(),
            Self::Return(rollback) => Some(rollback),
            Self::Deploy | Self::Aside => None,
        }
    }

    fn restores_everything(&self) -> bool {
        self.rollback().is_some_and(|rollback| rollback.scope == Scope::Everything)
    }
}

/// A confirmed change, split into the shape that becomes live and the part that waits.
pub struct Stage {
    pub course: Course,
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
        let is_deploy = matches!(stage.course, Course::Deploy);
        if !(is_deploy || stage.course.restores_everything())
            || live.origin().down
            || live.is_blank()
        {
            return stage;
        }
        stage.reshapes = !is_deploy || is_reshaped(live, target);
        let mut awaited = pending::awaited(observed, live, target);
        if !is_deploy {
            awaited.retain(|name| !runs_at_deploy(target, name));
        }
        if awaited.is_empty() {
            return stage;
        }
        let releases = &live.origin().releases;
        let open_baseline = releases.baseline().map(|kept| kept.release);
        let is_atomic = is_deploy
            && (open_baseline.is_some() || !live.same_content(target))
            && target.is_atomic()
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

        // Only a release keeps the shape from before it, which a failure has to restore.
        let keeps_revisions = target
            .groups()
            .all(|new| live.group(&new.group).is_some_and(|old| old.revision == new.revision));
        stage.reshapes |= is_atomic && open_baseline.is_none() && keeps_revisions;

        let baseline = open_baseline.unwrap_or(releases.newest());
        let difference = pending::difference(&stage.shape, target);
        stage.pending = Some(Pending { awaited, is_atomic, baseline, ..difference });
        stage
    }

    /// The origin of `new`, which has just replaced `old` and has its release already.
    pub fn origin_after(&self, [old, new]: [&ClusterShape; 2]) -> Origin {
        let mut origin = new.origin().clone();
        if let Some(rollback) = self.course.rollback().filter(|_| self.course.restores_everything())
            && let Some(kept) = old.origin().releases.shape(rollback.release)
        {
            note_restored(&mut origin, [old, new], &kept.shape);
        } else if matches!(self.course, Course::Aside | Course::Return(_)) {
            return origin;
        }
        origin.releases.pending = self.pending.clone().map(Arc::new);
        origin
    }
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
        || routes::with_certificate_files_of(live, target).services().ne(target.services())
}

fn note_restored(origin: &mut Origin, [old, new]: [&ClusterShape; 2], earlier: &ClusterShape) {
    // The next file sets the counts again that were restored here.
    let before = earlier.origin();
    origin.defaults.extend(before.defaults.clone());
    origin.groups.extend(before.groups.clone());
    let count = |shape: &ClusterShape, name: &GroupId| shape.group(name).map(|group| group.count);
    origin
        .groups
        .retain(|name, _| count(new, name) > Some(0) || count(new, name) == count(old, name));
    // They say why a new group has failed.
    for group in old.groups().filter(|group| new.group(&group.group).is_none()) {
        origin.kept_logs.insert(group.group.clone(), group.count);
    }
}
