//! Reconstructs the fleet at an earlier pass from the ribbons, which record each node's stage at
//! the end of every recent pass. Two stages share a letter in places, and the events tell those apart.
//!
//! Statuses and counts are not recorded, so they are not available for the past.

use driver_protocol::{EventView, NodeView, PassView, RunView, legacy::stage_change};
use reconciler_core::{id::PassNumber, observed::StageName};
use tui_kit::style::stage;
use tui_text::node_status::event_text;

/// The passes that the ribbons cover, newest first.
pub fn passes(view: &RunView) -> &[PassView] {
    let reach = usize::try_from(view.ribbon_len).unwrap_or(usize::MAX);
    view.passes.get(..reach).unwrap_or(&view.passes)
}

/// The run at the end of `pass`, or `None` if the ribbons do not cover it.
pub fn as_of(view: &RunView, pass: PassNumber) -> Option<RunView> {
    let (age, found) = passes(view).iter().enumerate().find(|(_, known)| known.pass == pass)?;
    let nodes = view.nodes.iter().filter_map(|node| {
        let letter = node.ribbon.chars().rev().nth(age).filter(|letter| *letter != '.')?;
        Some(node_as_of(node, letter, pass, &view.events))
    });

    Some(RunView {
        pass,
        at: found.at,
        events: view.events.iter().filter(|event| event.pass <= pass).cloned().collect(),
        nodes: nodes.collect(),
        ..view.clone()
    })
}

fn node_as_of(node: &NodeView, letter: char, pass: PassNumber, events: &[EventView]) -> NodeView {
    let name = node.slot.to_string();
    let own = || events.iter().filter(|event| event.subject == name);
    let reason = own().find(|event| event.pass == pass).map(event_text).unwrap_or_default();

    // The first change after the pass starts at the stage that the node had then.
    let later = own().rev().filter(|event| event.pass > pass).filter_map(stage_change);
    let mut left = later.filter(|(attempt, ..)| attempt.is_empty()).map(|(_, from, _)| from);
    let exact = left.next().unwrap_or(Some(node.stage));
    let stage = exact
        .filter(|exact| matches!(letter, 'X' | '?') || stage::letter(*exact) == letter)
        .unwrap_or_else(|| stage_of(letter));

    NodeView {
        slot: node.slot.clone(),
        stage,
        reached: if stage == node.stage { node.reached } else { stage },
        ready: matches!(letter, 'H' | 'd'),
        deleting: letter == 'X',
        off: node.off,
        completed: false,
        hold: node.hold.filter(|_| letter == '?'),
        attempt: node.attempt,
        since: node.since,
        running_since: None,
        pending: None,
        failures: 0,
        due: None,
        reason,
        wait: None,
        blocked_by: None,
        unsupervised: false,
        location: None,
        last_error: None,
        exit: None,
        pid: None,
        endpoint: None,
        published: None,
        lease: None,
        second: None,
        ribbon: String::new(),
    }
}

const fn stage_of(letter: char) -> StageName {
    match letter {
        'N' => StageName::New,
        'L' => StageName::LeaseCreated,
        'E' => StageName::EndpointKnown,
        'B' => StageName::BootstrapRunning,
        'd' => StageName::Dormant,
        'H' | 'X' => StageName::HandedOff,
        _ => StageName::Failed,
    }
}
