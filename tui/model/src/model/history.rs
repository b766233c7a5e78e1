//! Reconstructs the fleet at an earlier pass from the ribbons, which record each node's stage at
//! the end of every recent pass.
//!
//! Reasons and desired counts are not recorded, so they are not available for the past.

use driver_protocol::{GroupView, NodeView, PassView, RunView};
use reconciler_core::{
    id::{LogicalNodeId, PassNumber},
    observed::StageName,
};
use tui_kit::style::stage;

/// A change of a node's ribbon letter during a pass.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StageChange {
    pub slot: LogicalNodeId,
    pub before: char,
    pub after: char,
}

/// The number of passes since `pass`, or `None` if the ribbons do not go back that far.
pub fn age_of(view: &RunView, pass: PassNumber) -> Option<usize> {
    let age = view.passes.iter().position(|known| known.pass == pass)?;
    (age < reach(view)).then_some(age)
}

/// The number of passes that the ribbons cover.
pub fn reach(view: &RunView) -> usize {
    usize::try_from(view.ribbon_len).unwrap_or(usize::MAX).min(view.passes.len())
}

/// The pass that ran `age` passes ago.
pub fn pass_at(view: &RunView, age: usize) -> Option<&PassView> {
    view.passes.get(age).filter(|_| age < reach(view))
}

/// The node's letter at the end of the pass `age` passes ago.
fn letter(node: &NodeView, age: usize) -> Option<char> {
    node.ribbon.chars().rev().nth(age)
}

/// The stage changes in the pass `age` passes ago. Nodes removed since then are missing.
pub fn moves(view: &RunView, age: usize) -> Vec<StageChange> {
    let moved = view.nodes.iter().filter_map(|node| {
        let after = letter(node, age)?;
        let before = letter(node, age.saturating_add(1))?;
        (before != after).then(|| StageChange { slot: node.slot.clone(), before, after })
    });
    moved.collect()
}

/// The run at the end of the pass `age` passes ago, or `None` if the ribbons do not cover it.
pub fn as_of(view: &RunView, age: usize) -> Option<RunView> {
    let pass = pass_at(view, age)?;
    let nodes: Vec<NodeView> = view.nodes.iter().filter_map(|node| node_as_of(node, age)).collect();
    let groups = view.groups.iter().map(|group| recount(group, &nodes)).collect();
    let ready = nodes.iter().filter(|node| node.ready).count();
    Some(RunView {
        pass: pass.pass,
        at: pass.at,
        due: None,
        ready: u32::try_from(ready).unwrap_or(u32::MAX),
        groups,
        passes: view.passes.get(age..).unwrap_or_default().to_vec(),
        events: view.events.iter().filter(|event| event.pass <= pass.pass).cloned().collect(),
        holds: view.holds.iter().filter(|hold| hold.since <= pass.at).cloned().collect(),
        nodes,
        ..view.clone()
    })
}

fn node_as_of(node: &NodeView, age: usize) -> Option<NodeView> {
    let letter = letter(node, age).filter(|letter| *letter != '.')?;
    let kept = node.ribbon.chars().count().saturating_sub(age);
    let reason = match self::letter(node, age.saturating_add(1)).filter(|before| *before != letter)
    {
        Some(before) => format!("{} -> {}", stage::letter_name(before), stage::letter_name(letter)),
        None => String::new(),
    };
    let stage = stage_of(letter);
    Some(NodeView {
        slot: node.slot.clone(),
        stage,
        reached: if letter == stage::Shown::of(node).letter() { node.reached } else { stage },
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
        reason: if letter == '?' && reason.is_empty() { "held".to_owned() } else { reason },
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
        ribbon: node.ribbon.chars().take(kept).collect(),
    })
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

/// Recounts a group from `nodes`. The desired count remains the current one.
fn recount(group: &GroupView, nodes: &[NodeView]) -> GroupView {
    let own = || nodes.iter().filter(|node| node.slot.group == group.group);
    let count = |of: fn(&NodeView) -> bool| {
        u32::try_from(own().filter(|node| of(node)).count()).unwrap_or(u32::MAX)
    };
    let mut stages: Vec<(StageName, u32)> = Vec::new();
    for node in own().filter(|node| !node.deleting) {
        match stages.iter_mut().find(|(stage, _)| *stage == node.stage) {
            Some((_, count)) => *count = count.saturating_add(1),
            None => stages.push((node.stage, 1)),
        }
    }
    stages.sort_unstable();
    GroupView {
        ready: count(|node| node.ready),
        held: count(|node| node.hold.is_some()),
        deleting: count(|node| node.deleting),
        failing: count(|node| node.stage == StageName::Failed),
        orphans: 0,
        completed: None,
        waits_for: Vec::new(),
        stages,
        update: None,
        ..group.clone()
    }
}
