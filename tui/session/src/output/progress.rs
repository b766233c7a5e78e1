//! Progress on stderr: bars that are redrawn on a terminal, and a line every few seconds elsewhere.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, IsTerminal as _},
    time::{Duration, Instant},
};

use driver_protocol::{GroupView, NodeView, RunState, RunView};
use reconciler_core::id::GroupId;
use tui_text::{command_hint::CommandHints, node_status::NodeStatus};

use super::{escape, print, setbacks::Setbacks};

/// Maximum number of bars. Further groups are only counted.
const BARS_MAX: usize = 12;
const BAR_WIDTH: usize = 24;
/// A longer line could wrap, and would then be redrawn in the wrong place.
const LINE_WIDTH: usize = 79;

/// Without a terminal, the least time between two lines of a group that is still changing.
const PERIOD: Duration = Duration::from_secs(3);
/// The time after which the line of an unfinished group is repeated, to show that the wait goes on.
const SILENCE_MAX: Duration = Duration::from_secs(30);

pub struct Progress {
    terminal: bool,
    /// The groups that have had work during this wait. Only those are shown.
    active: BTreeSet<GroupId>,
    last_printed: BTreeMap<GroupId, (String, Instant)>,
    setbacks: Setbacks,
}

impl Progress {
    /// Uses bars if stderr is an interactive terminal.
    pub fn new(hints: &CommandHints) -> Self {
        let dumb = std::env::var_os("TERM").is_none_or(|term| term == "dumb");
        let ci = std::env::var_os("CI").is_some();
        let is_free = !print::is_quiet() && !super::divert::is_active();
        let terminal = io::stderr().is_terminal() && !dumb && !ci && is_free;
        Self {
            terminal,
            active: BTreeSet::new(),
            last_printed: BTreeMap::new(),
            setbacks: Setbacks::new(hints),
        }
    }

    /// Reports no failure of `groups`, because the caller shows their output and their result.
    pub fn ignore_failures_of(&mut self, groups: &[GroupId]) {
        self.setbacks.ignored = groups.to_vec();
    }

    pub fn show(&mut self, view: &RunView) {
        self.setbacks.news(view).iter().for_each(print::note);
        let busy = view.groups.iter().filter(|group| has_work(view, group));
        self.active.extend(busy.map(|group| group.group.clone()));
        let groups =
            view.groups.iter().filter(|group| self.active.contains(&group.group)).collect();
        if self.terminal { draw(view, groups) } else { self.print_changes(view, groups) }
    }

    fn print_changes(&mut self, view: &RunView, groups: Vec<&GroupView>) {
        for group in groups {
            let text = counts(view, group);
            let is_over = matches!(view.state, RunState::Converged | RunState::Held);
            let is_busy = done(group) != running_target(group) || group.deleting > 0;
            let is_due = |(last, at): &(String, Instant)| {
                if *last == text {
                    is_busy && group.completed.is_none() && at.elapsed() >= SILENCE_MAX
                } else {
                    is_over || at.elapsed() >= PERIOD
                }
            };
            if self.last_printed.get(&group.group).is_none_or(is_due) {
                print::note(format!("{}: {text}", group.group));
                self.last_printed.insert(group.group.clone(), (text, Instant::now()));
            }
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        print::keep_progress();
    }
}

fn has_work(view: &RunView, group: &GroupView) -> bool {
    let is_changing =
        done(group) != running_target(group) || group.deleting > 0 || group.update.is_some();
    is_changing && !view.awaits_schedule(group)
}

fn draw(view: &RunView, mut groups: Vec<&GroupView>) {
    groups.sort_by_key(|group| (done(group) == running_target(group), group.group.clone()));
    let more = groups.len().saturating_sub(BARS_MAX);
    let bars = groups.iter().take(BARS_MAX);
    let width = bars.clone().map(|group| group.group.as_str().len()).max().unwrap_or(0);
    let line = |group: &&GroupView| {
        let (bar, name, counts) = (bar(group), group.group.as_str(), counts(view, group));
        format!("{bar} {name:<width$} {counts}").chars().take(LINE_WIDTH).collect()
    };
    let mut lines: Vec<String> = bars.map(line).collect();
    if more > 0 {
        lines.push(format!("+{more} more groups"));
    }
    print::progress(&lines);
}

fn bar(group: &GroupView) -> String {
    let total = usize::try_from(running_target(group).max(1)).unwrap_or(1);
    // The old nodes of an update are ready too.
    let update = group.update.as_ref().filter(|_| group.completed.is_none());
    let done = update.map_or_else(|| done(group), |update| update.ready);
    let done = usize::try_from(done).unwrap_or(0) * BAR_WIDTH / total;
    format!("[{}{}]", "#".repeat(done), ".".repeat(BAR_WIDTH - done.min(BAR_WIDTH)))
}

fn counts(view: &RunView, group: &GroupView) -> String {
    let failing = failing(view, group);
    let first = view.nodes.partition_point(|node| node.slot.group < group.group);
    let nodes = view.nodes.iter().skip(first).take_while(|node| node.slot.group == group.group);
    let is_job = group.completed.is_some();
    // The other of the two good states: a job that still runs, or a service that has completed.
    let other =
        nodes.filter(|node| if is_job { node.ready && !node.completed } else { node.completed });
    if view.awaits_schedule(group) && other.clone().count() == 0 {
        return "scheduled".to_owned();
    }
    let other = (
        if is_job { "running" } else { "completed" },
        other.count().try_into().unwrap_or(u32::MAX),
    );
    // An update deletes the nodes that it replaces, which is no news.
    let deleting = if group.update.is_some() { 0 } else { group.deleting };
    let parts = [other, ("deleting", deleting), ("failing", failing), ("held", group.held)];
    let counted = parts.into_iter().filter(|(_, n)| *n > 0);
    let more: Vec<String> = counted.map(|(word, n)| format!(", {n} {word}")).collect();
    let stopped = (group.off > 0).then(|| format!(", {} stopped", group.off));
    let gates = (!group.waits_for.is_empty()).then(|| group.waits_for.join(", "));
    let gates = gates.map(|gates| format!(", waiting for {}", escape::line(&gates)));
    let update = group.update.as_ref().filter(|update| !update.reverts && !is_job);
    let updated = update.map(|update| format!(", {} updated", update.ready));
    let more: String = more.into_iter().chain(stopped).chain(updated).chain(gates).collect();
    let word = if is_job { "completed" } else { "ready" };
    format!("{}/{} {word}{more}", done(group), running_target(group))
}

/// The number of failing nodes, without those that are being deleted or are on their first retry.
///
/// A node counts as failing whenever it has recent failures and is not ready, which includes a
/// recovered node on its way out, and the replacement of a node that was killed once.
fn failing(view: &RunView, group: &GroupView) -> u32 {
    if group.failing == 0 {
        return 0;
    }
    let is_recovering = |node: &NodeView| {
        let is_starting =
            matches!(NodeStatus::of(node), NodeStatus::Pending | NodeStatus::Starting);
        node.deleting || (node.failures == 1 && is_starting)
    };
    let nodes = view.nodes.iter().filter(|node| node.slot.group == group.group);
    let counted = nodes.filter(|node| node.failures > 0 && !node.ready && !node.completed);
    let recovering = counted.filter(|node| is_recovering(node)).count();
    group.failing.saturating_sub(u32::try_from(recovering).unwrap_or(u32::MAX))
}

/// The number of nodes that have reached their goal. A job is ready long before it has completed.
fn done(group: &GroupView) -> u32 {
    group.completed.map_or(group.ready, |completed| completed.min(running_target(group)))
}

/// The number of nodes that should be running.
const fn running_target(group: &GroupView) -> u32 {
    group.want.saturating_sub(group.off)
}
