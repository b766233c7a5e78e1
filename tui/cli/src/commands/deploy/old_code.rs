//! Names the command that loads an edit which `up` or `restart` has left out.

use reconciler_core::{
    desired::ClusterShape,
    id::{GroupId, LogicalNodeId},
};
use tui_session::{context::Context, output::print};

/// `up` restarts no node whose settings are the same. Unless it `has_waited`, the others may not
/// have been replaced yet.
pub(super) fn note_for_up(context: &Context, has_waited: bool) {
    let Some(live) = context.config.applied() else { return };
    let mut edited = tui_release::edited(context);
    edited.retain(|edit| {
        let boot =
            |shape: &ClusterShape| shape.group(&edit.group).map(|group| group.spec.boot.clone());
        has_waited || boot(live) == boot(&context.loaded.shape)
    });
    note(&tui_release::edited_lines(context, &edited));
}

/// `restart` ships no code, and leaves out the other nodes that run from the working copy.
pub(super) fn note_for_restart(context: &Context, subjects: &[String], has_waited: bool) {
    let is_named = |group: &GroupId| {
        subjects.iter().any(|name| {
            name == group.as_str()
                || name.parse::<LogicalNodeId>().is_ok_and(|slot| slot.group == *group)
        })
    };
    let mut undeployed = tui_release::undeployed(context);
    undeployed.retain(|edit| is_named(&edit.group));
    note(&tui_release::undeployed_lines(context, &undeployed));
    let mut edited = tui_release::edited(context);
    edited.retain(|edit| has_waited || !is_named(&edit.group));
    note(&tui_release::edited_lines(context, &edited));
}

fn note(lines: &[String]) {
    for line in lines {
        print::note(format!("note: {line}"));
    }
}
