//! The lines that `dev` adds to the output of the nodes.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use driver_protocol::{NodeView, OutstandingKind, ResourceView, RunView};
use reconciler_core::{
    desired::GroupKind, id::LogicalNodeId, resource::ResourceStatus, tree::CollectTree as _,
};
use tui_dev::{Watcher, selection::Groups};
use tui_session::output::{print, resource_text};
use tui_text::{node_status::NodeStatus, quotes::brief};

use super::{project::Project, session::names};
use crate::commands::logs;

/// A file that changes this often in a row, each time within [`LOOP_PAUSE`], is probably no person's work.
const LOOP_SAVES: u32 = 6;
const LOOP_PAUSE: Duration = Duration::from_secs(3);
/// The time after which a node that is not ready is shown with its reason.
const STALL: Duration = Duration::from_secs(5);

/// The lines that were shown, so that each change appears once.
#[derive(Default)]
pub(super) struct Report {
    nodes: BTreeMap<LogicalNodeId, String>,
    /// The time since which each node has been starting. `None` once that was shown.
    starting: BTreeMap<LogicalNodeId, Option<Instant>>,
    general: BTreeSet<String>,
    last_save: Option<(PathBuf, Instant)>,
    quick_saves: u32,
}

/// Says which groups a save reaches, and which lack a key that suits `dev`.
pub(super) fn watching(project: &Project, watcher: &Watcher) {
    let files = watcher.files();
    let scope = watcher.scope();
    let matched = scope.groups_of(&files);
    if !matched.is_empty() {
        let plural = if files.len() == 1 { "" } else { "s" };
        print::note(format!(
            "watching {} file{plural} for {}",
            files.len(),
            names(&matched).join(", ")
        ));
    }
    for group in scope.groups.keys().filter(|group| !matched.contains(*group)) {
        print::note(format!(
            "warning: `watch` of {group} matches no file; if git ignores it, add a line such as `!dist/` to .levelheadignore"
        ));
    }
    let Some(file) = &project.context.config.resolved else { return };
    let buffering = file.loaded.shape.groups().filter(|group| {
        group.policy.kind == GroupKind::Service
            && group.count_on() > 0
            && logs::buffers(&group.spec)
    });
    let buffering = names(buffering.map(|group| &group.group)).join(", ");
    if !buffering.is_empty() {
        print::note(format!("output may be buffered, for lack of `boot.tty = true`: {buffering}"));
    }
    let unwatched = file.loaded.shape.groups().filter(|group| {
        group.policy.kind == GroupKind::Service
            && group.count_on() > 0
            && (group.spec.is_built() || group.spec.shape.image.is_none())
            && project.needed.contains(&group.group)
            && !file.watches.contains_key(&group.group)
    });
    let unwatched = names(unwatched.map(|group| &group.group)).join(", ");
    if !unwatched.is_empty() {
        print::note(format!("not restarted on a save, for lack of `watch`: {unwatched}"));
    }
}

impl Report {
    pub(super) fn saved(&mut self, base: &Path, files: &BTreeSet<PathBuf>, groups: &Groups) {
        let Some(first) = files.first() else { return };
        let name =
            first.strip_prefix(base.canonicalize().unwrap_or_default()).unwrap_or(first).display();
        let more =
            if files.len() > 1 { format!(" and {} more", files.len() - 1) } else { String::new() };
        let action = if groups.is_empty() {
            "applying it".to_owned()
        } else {
            format!("reloading {}", names(groups).join(", "))
        };
        print::note(format!("{name}{more} changed; {action}"));

        let last = self.last_save.replace((first.clone(), Instant::now()));
        let is_quick = last.is_some_and(|(file, at)| file == *first && at.elapsed() < LOOP_PAUSE);
        self.quick_saves = if is_quick { self.quick_saves + 1 } else { 1 };
        if self.quick_saves == LOOP_SAVES {
            print::note(format!(
                "warning: {name} keeps changing; if a node writes it, list it in .gitignore"
            ));
        }
    }

    pub(super) fn show(&mut self, project: &Project, view: &RunView, resources: &[ResourceView]) {
        let hints = &project.context.hints;
        let general = general_lines(project, view, resources);
        for line in general.iter().filter(|line| !self.general.contains(*line)) {
            print::note(hints.text(line));
        }
        self.general = general.into_iter().collect_tree();
        for node in view.nodes.iter().filter(|node| project.needed.contains(&node.slot.group)) {
            if let Some(line) = self.news(node) {
                print::note(hints.text(&line));
            }
        }
    }

    fn news(&mut self, node: &NodeView) -> Option<String> {
        let slot = &node.slot;
        let error = || brief(node.last_error.as_deref().unwrap_or(&node.reason));
        let (line, occasion) = match NodeStatus::of(node) {
            NodeStatus::Running => (format!("{slot} is running"), node.running_since),
            NodeStatus::Completed => (format!("{slot} has completed"), Some(node.since)),
            NodeStatus::Stopped => (format!("{slot} is stopped"), None),
            NodeStatus::Backoff | NodeStatus::Failed if !node.deleting => {
                (format!("{slot} failed, and will be retried: {}", error()), node.due)
            }
            NodeStatus::Pending
            | NodeStatus::Starting
            | NodeStatus::NotReady
            | NodeStatus::Unreachable => {
                let since =
                    self.starting.entry(slot.clone()).or_insert_with(|| Some(Instant::now()));
                since.take_if(|since| since.elapsed() >= STALL)?;
                self.nodes.remove(slot);
                return Some(format!("waiting for {slot}: {}", node.reason));
            }
            NodeStatus::Backoff
            | NodeStatus::Failed
            | NodeStatus::Held
            | NodeStatus::Terminating => return None,
        };
        self.starting.remove(slot);
        let state = format!("{line} {occasion:?}");
        (self.nodes.insert(slot.clone(), state.clone()) != Some(state)).then_some(line)
    }
}

/// The addresses, and the problems that concern more than one try of a node.
fn general_lines(project: &Project, view: &RunView, resources: &[ResourceView]) -> Vec<String> {
    let mut lines = Vec::new();
    for resource in resources {
        let service = resource.spec.as_service();
        if resource.status == ResourceStatus::Failing {
            lines.push(resource_text::headline(resource));
        } else if service.is_some_and(|service| project.needed.contains(&service.group)) {
            lines.extend(
                resource
                    .location
                    .iter()
                    .map(|place| format!("service {}: {place}", resource.id.name)),
            );
            lines.extend(resource_text::remarks(std::slice::from_ref(resource)));
        }
    }
    for hold in &view.holds {
        lines.push(format!(
            "{} is held: {}; to retry it now: `levelhead {}`",
            hold.subject,
            brief(&hold.text),
            hold.way_out
        ));
    }
    for open in &view.outstanding {
        if open.is_rollback() {
            lines.push(format!("warning: the old code is running in {}", brief(&open.line())));
        } else if matches!(
            open.kind,
            OutstandingKind::UpdatePaused | OutstandingKind::Expired | OutstandingKind::Orphans
        ) {
            let next = open.way_out.as_ref().map(|words| format!("; next: `levelhead {words}`"));
            lines.push(format!("{}{}", open.line(), next.unwrap_or_default()));
        }
    }
    // A restart takes the next node only while the others are ready.
    for group in view
        .groups
        .iter()
        .filter(|group| group.ready > 0 && group.failing + group.held > 0 && group.want > 1)
    {
        lines.push(format!(
            "warning: while a node of {} fails, its other nodes keep their old code",
            group.group
        ));
    }
    lines
}
