//! Follows one deploy: shows the output that it waits for, and names its release in the end.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::SystemTime,
};

use driver_api::query::console::Workloads;
use driver_client::DriverClient;
use driver_protocol::{
    Edit, GroupView, RunView,
    history::{self, HistoryEntry, Preparation},
    query,
};
use reconciler_core::{
    desired::{ClusterShape, GroupKind},
    id::GroupId,
    release::{Kind, Outcome},
};
use tui_session::output::{deploy_text::listed, exit::Failure, print};
use tui_text::{headline::failed_migrations, quotes::brief};

use super::{
    output::{self, Output, Source},
    request::ChangeRequest,
};

/// The most nodes that are asked for their release.
const NODES_MAX: usize = 200;

/// The time in milliseconds after which the output of a new site's node is shown, if it is not ready.
const QUOTED_AFTER_MS: u64 = 15_000;

/// The reasons to show the output of a node that still runs. An exit comes with its last lines.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Trouble {
    Late,
    GivenUp,
}

pub(super) struct Deploy {
    began: SystemTime,
    /// The number of the newest release before this deploy.
    earlier: u64,
    /// Its own release. A change of a count makes none.
    number: Option<u64>,
    /// The jobs that other groups wait for.
    pub(super) migrations: Vec<GroupId>,
    /// The groups of a site that have had no ready node so far.
    untried: Vec<String>,
    /// Those of them whose output was printed, each with the trouble that it was printed for.
    quoted: BTreeSet<(GroupId, Trouble)>,
    output: Option<Output>,
    /// The migrations whose output was printed.
    pub(super) shown: Vec<GroupId>,
}

impl Deploy {
    /// Call it before `edit` is submitted. Returns `None` unless that may make a release that a
    /// person waits for, and the driver knows releases.
    pub(super) async fn begin(
        request: &ChangeRequest<'_>,
        link: &DriverClient,
        edit: &Edit,
    ) -> Option<Self> {
        let shape: &ClusterShape = if let Edit::File { shape, .. } = edit {
            shape
        } else if matches!(
            edit,
            Edit::Variables(_)
                | Edit::Restore { .. }
                | Edit::Resume { .. }
                | Edit::RollingRestart { .. }
        ) {
            &request.context.loaded.shape
        } else {
            return None;
        };
        if request.is_step || request.flags.detach || print::is_quiet() {
            return None;
        }
        let history = link.query(query::History).await.ok()?;
        let began = SystemTime::now();
        let is_resumed = |release: &&HistoryEntry| {
            matches!(edit, Edit::Resume { .. }) && release.result == Outcome::Paused
        };
        Some(Self {
            began,
            earlier: history.last().map_or(0, |release| release.number),
            number: history.iter().rfind(is_resumed).map(|release| release.number),
            migrations: migrations(shape),
            untried: untried(link, shape).await,
            quoted: BTreeSet::new(),
            output: Some(Output::follow(link, &with_setup(shape), Source::Setup, began)),
            shown: Vec::new(),
        })
    }

    /// Call it once the driver has accepted the change, which ends the setups.
    pub(super) async fn accepted(&mut self, link: &DriverClient) {
        let history = link.query(query::History).await.unwrap_or_default();
        let new =
            history.iter().map(|release| release.number).find(|number| *number > self.earlier);
        self.number = self.number.or(new);
        self.finish_output(link).await;
        self.shown.clear();
        self.output = Some(Output::follow(link, &self.migrations, Source::Job, self.began));
    }

    pub(super) async fn finish_output(&mut self, link: &DriverClient) {
        if let Some(output) = self.output.take() {
            self.shown = output.finish(link).await;
        }
    }

    /// Call it if the driver has refused the change. After a failed setup, it says what is serving,
    /// and takes the output that was shown out of `failure`.
    pub(super) async fn refused(&mut self, link: &DriverClient, failure: &mut Failure) {
        let history = link.query(query::History).await.unwrap_or_default();
        let own = history.last().filter(|release| {
            release.number > self.earlier
                && matches!(release.preparation, Some(Preparation::Failed { .. }))
        });
        if let Some(own) = own
            && let Ok(view) = link.run_view(None).await
        {
            self.finish_output(link).await;
            if !self.shown.is_empty() {
                failure.message = brief(&failure.message);
            }
            let mut lines = vec![format!("{}: {} failed in its setup", view.run, name(own))];
            lines.extend(serving(link, &view, own, &history).await);
            print::end_with(lines);
        }
    }

    /// Prints what a node of a new group has logged, if it does not get ready.
    pub(super) async fn show_trouble(&mut self, link: &DriverClient, view: &RunView) {
        if self.untried.is_empty() {
            return;
        }
        for node in &view.nodes {
            let name = &node.slot.group;
            let is_job =
                view.groups.iter().any(|group| group.group == *name && group.completed.is_some());
            if node.ready
                || node.exit.is_some()
                || is_job
                || !self.untried.contains(&name.to_string())
            {
                continue;
            }

            let is_late = node
                .running_since
                .is_some_and(|since| view.at.since(since).get() > QUOTED_AFTER_MS);
            let trouble = if node.failures > 0 && node.last_error.is_some() {
                Trouble::GivenUp
            } else if is_late {
                Trouble::Late
            } else {
                continue;
            };
            if self.quoted.insert((name.clone(), trouble)) {
                output::print_last_lines(link, &node.slot.to_string()).await;
            }
        }
    }

    /// Lists the files that new groups have written outside their volumes. Later deploys have them in their plans.
    pub(super) async fn show_written_files(&self, link: &DriverClient, shape: &ClusterShape) {
        // The command that made the first release may have failed, or been interrupted.
        let repeats_first = self.earlier == 1 && self.number.is_none() && is_site(shape);
        let groups = if repeats_first {
            shape.groups().map(|group| group.group.to_string()).collect()
        } else {
            self.untried.clone()
        };
        if groups.is_empty() {
            return;
        }

        match link.query(query::WrittenFiles { groups: groups.join(",") }).await {
            Ok(lines) => lines.iter().for_each(print::note),
            Err(error) => tracing::debug!(%error, "cannot list the files that nodes wrote"),
        }
    }

    /// Names the release that has replaced this one.
    pub(super) async fn successor(&self, link: &DriverClient) -> Option<String> {
        let history = link.query(query::History).await.ok()?;
        let newest =
            history.last().filter(|last| last.number > self.number.unwrap_or(self.earlier))?;
        let author = newest.author.strip_prefix("op:").unwrap_or(&newest.author);
        Some(format!("{} by {author}", name(newest)))
    }

    /// Says what became of the release, and after a failure what is serving.
    pub(super) async fn result(
        &self,
        link: &DriverClient,
        view: &RunView,
        is_held: bool,
    ) -> Vec<String> {
        // The change has finished even if the driver exits before it answers.
        let history = link.query(query::History).await.unwrap_or_default();
        let run = &view.run;
        let own = history.iter().find(|release| Some(release.number) == self.number);

        // This also holds for an earlier release, whose other groups run its code already.
        let is_untried = |group: &GroupView| group.off > 0 && group.update.is_some();
        if let Some(open) = own.or(history.last()).filter(|last| last.result == Outcome::InProgress)
            && !is_held
            && view.groups.iter().any(is_untried)
        {
            let name = name(open);
            return vec![format!("{run}: {name} stays in progress until the stopped nodes start")];
        }

        let Some(own) = own else {
            let mut lines = Vec::new();
            if !is_held {
                let current = history::serving(&history);
                lines.extend(current.map(|release| format!("{run}: still at {}", name(release))));
            }
            return lines;
        };

        if !is_held || own.result == Outcome::Deployed {
            return vec![format!("{run}: {}", success(own, &history))];
        }
        let jobs: Vec<_> = failed_migrations(view).map(ToString::to_string).collect();
        let end = match own.result {
            _ if !jobs.is_empty() => format!("failed in the job {}", listed(&jobs)),
            Outcome::Paused => "is paused".to_owned(),
            Outcome::InProgress | Outcome::Superseded | Outcome::Deployed => {
                "has not finished".to_owned()
            }
            Outcome::RolledBack | Outcome::Held | Outcome::Failed => "failed".to_owned(),
        };
        let mut lines = vec![format!("{run}: {} {end}", name(own))];
        lines.extend(serving(link, view, own, &history).await);
        lines
    }
}

fn is_site(shape: &ClusterShape) -> bool {
    shape.services().next().is_some()
}

async fn untried(link: &DriverClient, shape: &ClusterShape) -> Vec<String> {
    if !is_site(shape) {
        return Vec::new();
    }
    let Ok(view) = link.run_view(None).await else { return Vec::new() };

    let has_run = |name: &GroupId| {
        let mut groups = view.groups.iter().filter(|group| group.group == *name);
        groups.any(|group| group.ready > 0 || group.completed.is_some_and(|count| count > 0))
    };
    let names = shape.groups().map(|group| &group.group);
    names.filter(|name| !has_run(name)).map(ToString::to_string).collect()
}

/// The jobs without a schedule that other groups wait for.
fn migrations(shape: &ClusterShape) -> Vec<GroupId> {
    let jobs = shape.groups().filter(|job| {
        job.policy.kind == GroupKind::Job
            && shape.schedule(&job.group).is_none()
            && shape.groups().any(|other| other.policy.after.contains_key(&job.group))
    });
    jobs.map(|job| job.group.clone()).collect()
}

fn with_setup(shape: &ClusterShape) -> Vec<GroupId> {
    let groups = shape.groups().filter(|group| {
        group
            .spec
            .source()
            .is_some_and(|source| !source.setup.is_empty() || source.install.is_some())
    });
    groups.map(|group| group.group.clone()).collect()
}

fn name(release: &HistoryEntry) -> String {
    match &release.commit {
        Some(commit) => format!("release {} (commit {commit})", release.number),
        None => format!("release {}", release.number),
    }
}

fn name_of(number: u64, history: &[HistoryEntry]) -> String {
    let found = history.iter().find(|release| release.number == number);
    found.map_or_else(|| format!("release {number}"), name)
}

fn success(own: &HistoryEntry, history: &[HistoryEntry]) -> String {
    if own.kind == Kind::Deploy {
        return format!("deployed {}", name(own));
    }
    if let Some(number) = own.restores {
        return format!("rolled back to {}", name_of(number, history));
    }

    // No earlier release had this mix of groups.
    let mut by_release: BTreeMap<u64, Vec<&GroupId>> = BTreeMap::new();
    for change in &own.groups {
        if let Some(number) = change.restores {
            by_release.entry(number).or_default().push(&change.group);
        }
    }
    let mut parts = Vec::new();
    for (number, groups) in by_release {
        let groups: Vec<_> = groups.iter().map(ToString::to_string).collect();
        parts.push(format!(" {} to {}", listed(&groups), name_of(number, history)));
    }
    format!("rolled back{}", parts.join(";"))
}

/// One line for each release that has ready nodes in the services that `own` was to change, and
/// one for those services that have none.
async fn serving(
    link: &DriverClient,
    view: &RunView,
    own: &HistoryEntry,
    history: &[HistoryEntry],
) -> Vec<String> {
    let services = view.groups.iter().filter(|group| {
        group.completed.is_none()
            && group.want > group.off
            && own.groups.iter().any(|changed| changed.group == group.group)
    });
    let (up, down): (Vec<_>, Vec<_>) = services.partition(|group| group.ready > 0);
    let ready = view.nodes.iter().filter(|node| {
        node.ready && !node.off && up.iter().any(|group| group.group == node.slot.group)
    });
    let asked = Workloads::of(ready.map(|node| &node.slot).take(NODES_MAX));
    let workloads = link.query(asked).await.map(|answer| answer.nodes).unwrap_or_default();
    let mut by_release: BTreeMap<u64, Vec<String>> = BTreeMap::new();
    for workload in workloads {
        if let Some(number) = workload.release {
            by_release.entry(number).or_default().push(workload.slot.to_string());
        }
    }
    let mut lines = Vec::new();
    for (number, slots) in by_release {
        lines.push(format!("serving: {} on {}", name_of(number, history), listed(&slots)));
    }
    if !down.is_empty() {
        let groups: Vec<_> = down.iter().map(|group| group.group.to_string()).collect();
        lines.push(format!("not serving: {}", listed(&groups)));
    }
    lines
}
