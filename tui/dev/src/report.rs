//! The lines that `dev` adds to the output of the nodes.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    time::{Duration, Instant},
};

use crate::{Paths, Watcher, database, loops::Verdict, selection::Groups};
use driver_protocol::{NodeView, OutstandingKind, ResourceView, RunView};
use reconciler_core::{
    desired::{GroupKind, NodeSpec},
    id::{GroupId, LogicalNodeId},
    resource::ResourceStatus,
    tree::CollectTree as _,
};
use tui_session::output::{
    divert::{self, Diverted},
    print, resource_text,
};
use tui_text::{node_status::NodeStatus, quotes::brief};

use super::{project::Project, selection::names};

/// A launcher such as `npm` may start the real program this long after the node runs.
const YOUTH: Duration = Duration::from_mins(1);
/// The time after which a node that is not ready is shown with its reason.
const STALL: Duration = Duration::from_secs(5);

/// The lines that were shown, so that each change appears once.
#[derive(Default)]
pub struct Report {
    nodes: BTreeMap<LogicalNodeId, String>,
    /// The time since which each node has been starting. `None` once that was shown.
    starting: BTreeMap<LogicalNodeId, Option<Instant>>,
    general: BTreeSet<String>,
    watching: Vec<String>,
    running: Groups,
    last_start: Option<Instant>,
    /// The files that were named because they reload nothing.
    unused: Paths,
    kept: Groups,
}

/// Says which groups a save reaches, and which lack a key that suits `dev`.
fn watch_lines(
    project: &Project,
    watcher: &Watcher,
    buffers: fn(&NodeSpec) -> bool,
) -> Vec<String> {
    let mut lines = Vec::new();
    let scope = watcher.scope();
    let mut files = watcher.files();
    files.retain(|file| scope.groups.values().any(|patterns| patterns.matches(file)));
    let matched = scope.groups_of(&files);
    if !matched.is_empty() {
        let plural = if files.len() == 1 { "" } else { "s" };
        lines.push(format!(
            "watching {} file{plural} for {}",
            files.len(),
            names(&matched).join(", ")
        ));
    }
    for group in scope.groups.keys().filter(|group| !matched.contains(*group)) {
        lines.push(format!(
            "warning: `watch` of {group} matches no file; if git ignores it, add a line such as `!dist/` to .levelheadignore"
        ));
    }
    let Some(file) = &project.context.config.resolved else { return lines };
    let buffering = file.loaded.shape.groups().filter(|group| {
        group.policy.kind == GroupKind::Service && group.count_on() > 0 && buffers(&group.spec)
    });
    let buffering = names(buffering.map(|group| &group.group)).join(", ");
    if !buffering.is_empty() {
        lines.push(format!("output may be buffered, for lack of `boot.tty = true`: {buffering}"));
    }
    let unwatched = file.loaded.shape.groups().filter(|group| {
        group.policy.kind == GroupKind::Service
            && group.count_on() > 0
            && (group.spec.is_built() || group.spec.shape.image.is_none())
            && project.needed.contains(&group.group)
            && !file.watches.contains_key(&group.group)
            && !file.syncs.contains_key(&group.group)
            && !database::holds_data(&group.spec)
    });
    let unwatched = names(unwatched.map(|group| &group.group)).join(", ");
    if !unwatched.is_empty() {
        lines.push(format!("not restarted on a save, for lack of `watch`: {unwatched}"));
    }
    lines
}

fn summary(project: &Project, files: &Paths) -> String {
    let first = files.first().map(|file| project.name_of(file)).unwrap_or_default();
    if files.len() > 1 { format!("{first} and {} more", files.len() - 1) } else { first }
}

pub fn saved(project: &Project, files: &Paths, action: &str) {
    divert::send(Diverted::Saved);
    print::note(format!("{} changed; {action}", summary(project, files)));
}

pub fn judged(name: &str, verdict: Verdict) {
    match verdict {
        Verdict::Reload | Verdict::Skip => {}
        Verdict::Suspect => print::note(format!(
            "warning: {name} keeps changing, so it is loaded only once it rests; if a node writes it, list it in .gitignore"
        )),
        Verdict::Generated => print::note(format!(
            "warning: each start writes {name}, so that reloads nothing now; list it in .gitignore"
        )),
    }
}

impl Report {
    /// `buffers` is true for a program whose output may be late.
    pub fn watching(
        &mut self,
        project: &Project,
        watcher: &Watcher,
        buffers: fn(&NodeSpec) -> bool,
    ) {
        let lines = watch_lines(project, watcher, buffers);
        lines.iter().filter(|line| !self.watching.contains(line)).for_each(print::note);
        self.watching = lines;
    }

    /// Names the `unused` files of a save, once each, and the job that a new migration needs.
    pub fn unused(&mut self, project: &Project, all: &Paths, unused: &Paths) {
        let new: Paths = unused.difference(&self.unused).cloned().collect_tree();
        if !new.is_empty() {
            let advice = if self.unused.is_empty() {
                "; if a program does not load it by itself, run `levelhead restart GROUP`; if it is part of an image, start `dev` again"
            } else {
                ""
            };
            let line = format!("{} changed; that reloads nothing{advice}", summary(project, &new));
            print::note(project.context.hints.text(&line));
            self.unused.extend(new);
        }
        let is_migration = |file: &&PathBuf| {
            let name = project.name_of(file);
            name.split('/')
                .rev()
                .skip(1)
                .any(|folder| folder.starts_with("migrat") || folder == "alembic")
        };
        let shape = &project.context.loaded.shape;
        let watches = project.context.config.resolved.as_ref().map(|file| &file.watches);
        let jobs = shape.groups().filter(|job| {
            job.policy.kind == GroupKind::Job
                && shape.groups().any(|other| other.policy.after.contains_key(&job.group))
                && watches.is_none_or(|watches| !watches.contains_key(&job.group))
        });
        let jobs = names(jobs.map(|job| &job.group)).join(" ");
        if let (Some(file), false) = (all.iter().find(is_migration), jobs.is_empty()) {
            let command = project.context.command(&format!("run {jobs}"));
            print::note(format!(
                "{} looks like a migration; `{command}` applies it",
                project.name_of(file)
            ));
        }
    }

    pub fn kept(&mut self, group: &GroupId) {
        if self.kept.insert(group.clone()) {
            print::note(format!(
                "{group} keeps running with its old variables, until the next `dev`"
            ));
        }
    }

    pub fn is_running(&self, group: &GroupId) -> bool {
        self.running.contains(group)
    }

    pub fn has_young_node(&self) -> bool {
        self.last_start.is_some_and(|at| at.elapsed() < YOUTH)
    }

    /// Returns the lines for whatever has changed since the last call.
    pub fn follow(
        &mut self,
        project: &Project,
        view: &RunView,
        resources: &[ResourceView],
    ) -> Vec<String> {
        let hints = &project.context.hints;
        let general = general_lines(project, view, resources);
        let new = general.iter().filter(|line| !self.general.contains(*line));
        let mut lines: Vec<_> = new.map(|line| hints.text(line)).collect();
        self.general = general.into_iter().collect_tree();
        for node in view.nodes.iter().filter(|node| project.needed.contains(&node.slot.group)) {
            if let Some(line) = self.news(node) {
                // The console has a row for each node.
                if !divert::is_active() {
                    lines.push(hints.text(&line));
                }
                self.last_start = Some(Instant::now());
            }
        }
        let running = view.nodes.iter().filter(|node| NodeStatus::of(node) == NodeStatus::Running);
        self.running = running.map(|node| node.slot.group.clone()).collect_tree();
        lines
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
    let shape = &project.context.loaded.shape;
    for node in
        view.nodes.iter().filter(|node| node.ready && project.needed.contains(&node.slot.group))
    {
        let name = &node.slot.group;
        let has_own_port = shape.group(name).is_some_and(|group| !group.spec.boot.ports.is_empty())
            && shape.services().all(|(_, service)| service.group != *name);
        if let (Some(endpoint), true) = (&node.endpoint, has_own_port) {
            lines.push(format!("{}: {endpoint}", node.slot));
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
