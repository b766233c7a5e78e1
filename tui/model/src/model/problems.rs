//! Lists everything in the snapshot and the report that needs a person.

use driver_protocol::{GroupView, ResourceView, RunView, WaitsForView, history::Preparation};
use reconciler_core::{
    desired::{RunOutcome, Scheduled},
    drift::DriftKind,
    id::{LogicalNodeId, ResourceKind},
    problem::ProblemKind,
    reconcile::ErrorVerdict,
    time::Timestamp,
};
use tui_kit::style::layout::Tab;
use tui_text::{node_status, quotes, report};

use super::table::Item;
use crate::model::{Model, RowId, facts::Facts};

/// The most problems that are listed of a kind that every node may have.
const OF_NODES_MAX: usize = 200;

#[derive(Clone, Debug)]
pub struct Problem {
    pub item: Item,
    pub text: String,
    /// The arguments of the command that resolves it.
    pub next: Option<String>,
    /// The other table that shows its subject.
    pub table: Option<Tab>,
    pub about: Option<RowId>,
    /// True for a hold, which the user can release.
    pub is_hold: bool,
    /// A failed backup is in the table of jobs as well.
    is_backup: bool,
}

impl Problem {
    pub fn marks(&self, table: Tab) -> bool {
        table == Tab::Problems
            || self.table == Some(table)
            || (self.is_backup && table == Tab::Jobs)
    }
}

#[derive(Default)]
struct List(Vec<Problem>);

impl Model {
    /// Call this after the snapshot, the resources or a fact has changed.
    pub(crate) fn list_problems(&mut self) {
        let mut list = List::default();
        // Holds come first, because other problems often follow from them.
        if let Some(view) = self.shown.as_deref() {
            list.add_of_nodes(view);
        }
        list.add_traffic(&self.facts);
        list.add_reported(&self.facts, self.reported_resources());
        for resource in self.reported_resources() {
            list.add_of_resource(resource, self.now.wall);
        }
        list.add_of_jobs(&self.facts);
        self.problem_list = list.0;
    }

    #[doc(hidden)]
    pub fn selected_problem(&self) -> Option<&Problem> {
        self.problem(self.selected_item()?)
    }

    #[doc(hidden)]
    pub fn problem(&self, item: &Item) -> Option<&Problem> {
        self.problem_list.iter().find(|problem| problem.item == *item)
    }
}

/// The node or group that a hold, an event or an outstanding item names.
pub(super) fn row_of(subject: &str) -> Option<RowId> {
    let slot = subject.parse::<LogicalNodeId>().ok();
    slot.map(RowId::Node).or_else(|| subject.parse().ok().map(RowId::Group))
}

impl List {
    fn add(&mut self, subject: String, text: String, table: Option<Tab>) -> &mut Problem {
        let has_subject = |known: &&Problem| matches!(&known.item, Item::Problem { subject: other, .. } if *other == subject);
        let repeat = self.0.iter().filter(has_subject).count();
        let item = Item::Problem { subject, repeat };
        self.0.push_mut(Problem {
            item,
            text,
            next: None,
            table,
            about: None,
            is_hold: false,
            is_backup: false,
        })
    }

    fn add_traffic(&mut self, facts: &Facts) {
        let features = &facts.report.features;
        for traffic in features.traffic.iter().filter(|traffic| traffic.is_failing()) {
            let text =
                format!("{}: {}", report::answered_by(traffic), report::traffic_figures(traffic));
            self.add(format!("service {}", traffic.service), text, Some(Tab::Services));
        }
        for errors in features.update_errors.iter().filter(|one| one.verdict == ErrorVerdict::Worse)
        {
            let is_reported = features.problems.iter().any(|found| {
                found.kind == ProblemKind::ReleaseFailing
                    && found.group.as_ref() == Some(&errors.group)
            });
            if !is_reported {
                let problem =
                    self.add(errors.group.to_string(), errors.to_string(), Some(Tab::Releases));
                problem.about = Some(RowId::Group(errors.group.clone()));
            }
        }
    }

    fn add_reported(&mut self, facts: &Facts, resources: &[ResourceView]) {
        let features = &facts.report.features;
        for found in &features.problems {
            let tables = [
                (ProblemKind::HostUnreachable, Tab::Hosts),
                (ProblemKind::HostReturned, Tab::Hosts),
                (ProblemKind::ServiceDown, Tab::Services),
                (ProblemKind::GatewayDown, Tab::Services),
                (ProblemKind::BackupFailed, Tab::Volumes),
                (ProblemKind::ReleaseFailing, Tab::Releases),
            ];
            let table =
                tables.into_iter().find(|(kind, _)| *kind == found.kind).map(|(_, table)| table);
            // The driver calls any group that should keep running a service.
            let mut services = resources.iter().filter_map(|view| view.spec.as_service());
            let is_unlisted = found.kind == ProblemKind::ServiceDown
                && !services.any(|service| Some(&service.group) == found.group.as_ref());
            let table = if is_unlisted { Some(Tab::Nodes) } else { table };

            let text = format!("{}: {}", found.kind.predicate(), found.message);
            let problem = self.add(found.subject.clone(), text, table);
            problem.about = found.group.clone().map(RowId::Group);
            problem.is_backup = found.kind == ProblemKind::BackupFailed;
        }
        if let Some(release) = &features.abandoned_release
            && let Some(Preparation::Failed { error }) = &release.preparation
        {
            let text = format!("failed before any node was changed: {}", quotes::brief(error));
            self.add(format!("release {}", release.number), text, Some(Tab::Releases));
        }
        for job in &features.undone_migrations {
            let text = "a restore has undone this migration".to_owned();
            self.add(job.clone(), text, Some(Tab::Jobs)).next = Some("up".to_owned());
        }
        for brief in facts.features.iter().filter(|brief| brief.is_problem) {
            self.add("run".to_owned(), format!("{}; see :info", brief.text), None);
        }
    }

    fn add_of_nodes(&mut self, view: &RunView) {
        let is_held = |subject: &str| view.holds.iter().any(|hold| hold.subject == subject);
        for hold in view.holds.iter().take(OF_NODES_MAX) {
            let is_job = |group: &GroupView| {
                group.completed.is_some() && hold.group().as_ref() == Some(&group.group)
            };
            let table = view.groups.iter().any(is_job).then_some(Tab::Jobs);

            // A narrow screen cuts the line, so the cause comes first. A held node has no next retry.
            let node = view.nodes.iter().find(|node| node.slot.to_string() == hold.subject);
            let cause = node.and_then(|node| node_status::failure(node, |_| String::new()));
            let cause = cause.as_deref().unwrap_or("on hold");
            let text = format!("{cause} ({}): {}", hold.code.as_str(), hold.text);

            let problem = self.add(hold.subject.clone(), text, table);
            problem.about = row_of(&hold.subject);
            problem.next = Some(hold.way_out.clone());
            problem.is_hold = true;
        }
        let open = view.outstanding.iter().filter(|one| one.waits_for == WaitsForView::Person);
        for one in open.take(OF_NODES_MAX).filter(|one| one.is_rollback() || !is_held(&one.subject))
        {
            let table = one.is_rollback().then_some(Tab::Releases);
            let problem = self.add(one.subject.clone(), one.why.clone(), table);
            problem.next.clone_from(&one.way_out);
            problem.about = row_of(&one.subject);
        }
        // An unreachable host is listed by itself, and a node that is on hold too.
        let has_lost_host = view.providers.iter().any(|one| !one.unreachable_hosts.is_empty());
        let manual = view.drift.iter().filter(|drift| drift.needs_a_person()).take(OF_NODES_MAX);
        for drift in manual.filter(|drift| !is_held(&drift.subject)) {
            if !(has_lost_host && drift.kind == DriftKind::PartlyObserved) {
                self.add(drift.subject.clone(), format!("drift: {}", drift.line()), None);
            }
        }
    }

    fn add_of_resource(&mut self, view: &ResourceView, now: Timestamp) {
        let tables = [(ResourceKind::Service, Tab::Services), (ResourceKind::Volume, Tab::Volumes)];
        let table =
            tables.into_iter().find(|(kind, _)| *kind == view.id.kind).map(|(_, table)| table);
        let mut texts = Vec::new();
        if report::is_broken(view) {
            texts.push(format!("{}: {}", report::condition(view), view.reason));
        }
        texts.extend(view.warning.clone());
        for domain in &view.domains {
            if let Some(problem) = &domain.problem {
                texts.push(format!("{}: {problem}", domain.url));
            } else if domain.valid_until.is_some_and(|until| until <= now) {
                texts.push(format!("{}: its certificate has expired", domain.url));
            }
        }
        for text in texts {
            let subject = format!("{} {}", view.id.kind.as_str(), view.id.name);
            self.add(subject, text, table).next.clone_from(&view.next);
        }
    }

    fn add_of_jobs(&mut self, facts: &Facts) {
        for schedule in &facts.schedules {
            // A backup that has failed is among the reported problems.
            let Scheduled::Job(group) = &schedule.of else { continue };
            let last = schedule.runs.iter().find(|run| run.outcome.is_some());
            if let Some(run) = last.filter(|run| run.outcome == Some(RunOutcome::Failed)) {
                let problem = self.add(format!("job {group}"), run.summary(), Some(Tab::Jobs));
                problem.about = Some(RowId::Group(group.clone()));
            }
        }
        for (slot, text) in facts.totals.values().filter_map(|job| job.problem.as_ref()) {
            let problem = self.add(slot.to_string(), text.clone(), Some(Tab::Jobs));
            problem.about = Some(RowId::Node(slot.clone()));
        }
    }
}
