//! The progress bar of a group's update.

use driver_protocol::GroupView;

use crate::{
    model::Model,
    style::{chart, palette::Role},
    view::paint::Line,
};

/// The state of the group's update, if it has one.
pub(super) fn state(group: &GroupView) -> Option<(Role, &'static str)> {
    group.update.as_ref().map(|update| match (update.paused, update.reverts) {
        (true, _) => (Role::Draft, "update paused"),
        (false, true) => (Role::Bad, "rolling back"),
        (false, false) => (Role::Busy, "updating"),
    })
}

/// Appends a bar of `width` columns and the number of nodes that are ready at the new revision.
pub(super) fn bar(line: Line, model: &Model, group: &GroupView, width: usize) -> Line {
    let Some(((role, _), update)) = state(group).zip(group.update.as_ref()) else { return line };
    let all = group.want.saturating_sub(group.off);
    let (done, left) = chart::bar(update.ready, all, width, model.glyphs().ascii);
    line.and(role, done).and(Role::Faint, left).and(role, format!(" {}/{all}", update.ready))
}
