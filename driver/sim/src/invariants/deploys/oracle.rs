//! The test's own list of whole releases, against which `numbers` checks what is reported.
//!
//! An entry has what the operator asked for, and the code and the variable of every group afterwards.
//! The list takes only the number of an entry from the driver, and uses none of its rules for releases.

use std::collections::{BTreeMap, BTreeSet};

use checkpoint::model::record::ShapeSource;
use driver_event_loop::EventLoop;
use driver_protocol::{RollbackReleases, history::HistoryEntry};
use reconciler_core::{
    desired::{ClusterShape, GroupKind, NodeSpec},
    id::RevisionDigest,
    release::Outcome,
};

use crate::{
    Defect,
    invariants::truth::commands_of,
    scenario::{event::Written, model::Input, script::Command},
    simulation::Simulation,
    world::config::VARIABLE,
};

/// The part of a node that a person changes with `up` and with `env set`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Content {
    pub(crate) code: Option<u32>,
    pub(crate) variable: Option<u32>,
}

impl Content {
    pub(crate) fn of(spec: &NodeSpec) -> Self {
        let code = spec.boot.command.last().and_then(|word| word.strip_prefix("--revision="));
        Self {
            code: code.and_then(|number| number.parse().ok()),
            variable: spec.boot.env.get(VARIABLE).and_then(|value| value.parse().ok()),
        }
    }

    /// True if a workload with this content exits as soon as it starts.
    pub(crate) fn crashes(self, sim: &Simulation) -> bool {
        let bad = sim.setup().and_then(|setup| setup.crashing);
        bad.is_some() && (self.code == bad || self.variable == bad)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Service {
    pub(super) content: Content,
    pub(super) revision: RevisionDigest,
    pub(super) is_on: bool,
}

/// The long-running groups, by name. Jobs are left out, because no rollback runs one again.
pub(super) type Services = BTreeMap<String, Service>;

fn services(shape: &ClusterShape) -> Services {
    let mut services = Services::new();
    for group in shape.groups() {
        if group.policy.kind == GroupKind::Service && !group.spec.is_one_off() {
            let content = Content::of(&group.spec);
            let is_on = group.count_on() > 0;
            services.insert(
                group.group.to_string(),
                Service { content, revision: group.revision, is_on },
            );
        }
    }
    services
}

/// True if each group that both have runs the same code in both.
pub(super) fn has_same_code(one: &Services, other: &Services) -> bool {
    one.iter().all(|(name, service)| {
        other.get(name).is_none_or(|same| same.content.code == service.content.code)
    })
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Request {
    /// `up`, with the content of each group in the file.
    Up(BTreeMap<String, Content>),
    /// The driver has applied a saved file.
    Reload,
    SetVariable(Option<u32>),
    RollingRestart,
    Rollback {
        group: Option<String>,
        to: Option<u64>,
    },
    AutomaticRollback,
    /// Such as a move to another provider.
    Other,
}

impl Request {
    pub(super) const fn is_deploy(&self) -> bool {
        matches!(self, Self::Up(_) | Self::Reload)
    }
}

/// One whole release.
pub(super) struct Entry {
    pub(super) request: Request,
    pub(super) number: Option<u64>,
    pub(super) before: Services,
    pub(super) services: Services,
    /// True if every earlier release had ended when this one began.
    pub(super) began_at_rest: bool,
    /// True once it has been the last release, and was deployed.
    pub(super) has_served: bool,
    /// For a rollback, the entry whose code must return, if only one answer can be right.
    pub(super) target: Option<usize>,
    /// The entries that plain rollbacks return to one after the other, from the end. The last one has
    /// the code that is in effect. It restarts where releases have overlapped.
    pub(super) trail: Vec<usize>,
}

impl Entry {
    /// The groups that it has added or given another revision.
    pub(super) fn changed(&self) -> impl Iterator<Item = (&String, &Service)> {
        self.services.iter().filter(|(name, service)| {
            self.before.get(*name).is_none_or(|old| old.revision != service.revision)
        })
    }
}

#[derive(Default)]
pub(crate) struct Oracle {
    pub(super) entries: Vec<Entry>,
    /// The content of the file at the last `up`.
    sent: BTreeMap<String, Content>,
    /// The run's variable before the last change that did not overtake an unfinished `env set`.
    accepted_variable: Option<u32>,
    /// The number of entries at the last reading of the driver's reports.
    read_entries: usize,
    read_numbers: BTreeSet<u64>,
    has_unread_commit: bool,
    /// The update of one group may go on after its release has failed in another.
    has_open_update: bool,
    /// True during the step in which the reports were read.
    pub(super) is_just_read: bool,
    pub(super) history: Vec<HistoryEntry>,
    /// The automatic rollbacks in `status`, each with its group.
    pub(super) failures: Vec<(String, RollbackReleases)>,
    /// The release that the last confirmed plan returns to.
    pub(crate) returns_to: Option<u64>,
}

impl Oracle {
    pub(super) fn numbered(&self, number: u64) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.number == Some(number))
    }

    pub(crate) fn has_set_variable(&self) -> bool {
        self.entries.iter().any(|entry| matches!(entry.request, Request::SetVariable(_)))
    }

    pub(super) fn result_of(&self, entry: &Entry) -> Option<Outcome> {
        let listed = self.history.iter().find(|listed| Some(listed.number) == entry.number);
        listed.map(|listed| listed.result)
    }

    pub(super) fn is_at_rest(&self) -> bool {
        let is_open = |listed: &HistoryEntry| {
            listed.preparation.is_none()
                && matches!(listed.result, Outcome::InProgress | Outcome::Paused | Outcome::Held)
        };
        self.read_entries == self.entries.len() && !self.history.iter().any(is_open)
    }

    /// The entry whose code a rollback must restore, if it is requested now.
    pub(super) fn target_of(&self, group: Option<&str>, to: Option<u64>) -> Option<usize> {
        if to.is_some() {
            let index = self.entries.iter().position(|entry| entry.number == to)?;

            // A group that has moved to another provider keeps its code.
            let may_have_moved =
                self.entries[index..].iter().any(|entry| entry.request == Request::Other);
            return (!may_have_moved).then_some(index);
        }

        let last = self.entries.last()?;

        // A release that `down` or an expiry has cut short never served, and is skipped.
        let is_superseded =
            |index: &usize| self.result_of(&self.entries[*index]) == Some(Outcome::Superseded);
        let mut earlier = last.trail.iter().rev().skip(1).copied().filter(|at| !is_superseded(at));
        let Some(group) = group else {
            // Only the groups of the last deploy go back, so others may keep the code of a skipped one.
            let skipped = last.trail.iter().rev().skip(1).take_while(|index| is_superseded(index));
            let mut changed = skipped.flat_map(|index| self.entries[*index].changed());
            if changed.any(|(name, _)| last.changed().all(|(own, _)| own != name)) {
                return None;
            }

            // A release of jobs or routes alone does not show that the code of a skipped one serves.
            let target = earlier.next()?;
            let follows_skipped = target.checked_sub(1).as_ref().is_some_and(is_superseded);
            if follows_skipped && self.entries[target].request == Request::Other {
                return None;
            }
            return (self.is_at_rest() || last.request.is_deploy()).then_some(target);
        };

        let code = |entry: &Entry| entry.services.get(group).map(|service| service.content.code);
        let other = earlier.find(|index| code(&self.entries[*index]) != code(last))?;
        (self.is_at_rest() && code(&self.entries[other]).is_some()).then_some(other)
    }

    fn push(&mut self, request: Request, before: Services, services: Services) {
        let mut target = None;
        if let Request::Rollback { group, to } = &request {
            target = self.target_of(group.as_deref(), *to);
        }

        let began_at_rest = self.is_at_rest() && !self.has_open_update;
        let trail = Vec::new();
        let entry = Entry {
            request,
            number: None,
            before,
            services,
            began_at_rest,
            has_served: false,
            target,
            trail,
        };
        let trail = self.trail_after(&entry).unwrap_or_else(|| vec![self.entries.len()]);
        self.entries.push(Entry { trail, ..entry });
    }

    fn trail_after(&self, entry: &Entry) -> Option<Vec<usize>> {
        let mut trail = self.entries.last()?.trail.clone();
        let has_code_of =
            |index: usize| has_same_code(&self.entries[index].services, &entry.services);
        let keeps_code = has_code_of(*trail.last()?);

        match &entry.request {
            Request::Up(_) | Request::Reload if entry.began_at_rest && !keeps_code => {
                trail.push(self.entries.len());
            }
            Request::SetVariable(_) | Request::RollingRestart if entry.began_at_rest => {}
            Request::Rollback { group: None, .. } => {
                let target = &self.entries[entry.target?];
                let has_served =
                    self.result_of(target).is_none_or(|result| result == Outcome::Deployed);
                return (has_served && has_code_of(entry.target?)).then(|| target.trail.clone());
            }
            Request::AutomaticRollback if keeps_code => {}
            Request::AutomaticRollback => {
                trail.pop();

                // The groups that have succeeded may have kept the new code.
                if !has_code_of(*trail.last()?) {
                    trail.push(self.entries.len());
                }
            }
            Request::Up(_)
            | Request::Reload
            | Request::SetVariable(_)
            | Request::RollingRestart
            | Request::Rollback { .. }
            | Request::Other => return None,
        }
        Some(trail)
    }

    /// Gives the new entries the numbers that `history` has gained.
    fn take_numbers(&mut self, live: &Services) {
        let applied = self.history.iter().filter(|listed| listed.preparation.is_none());
        let mut numbers: Vec<u64> = applied.map(|listed| listed.number).collect();
        numbers.retain(|number| self.read_numbers.insert(*number));

        // A release may change only jobs or routes.
        if numbers.len() > self.entries.len() - self.read_entries {
            self.push(Request::Other, live.clone(), live.clone());
        }

        let unread = &mut self.entries[self.read_entries..];
        if numbers.len() == unread.len() {
            for (entry, number) in unread.iter_mut().zip(numbers) {
                entry.number = Some(number);
            }
        }
        self.read_entries = self.entries.len();
    }
}

/// Notes the content of the file, which the operator is sending with `up`.
pub(crate) fn sent_file(sim: &mut Simulation) {
    let Some(config) = &sim.config else { return };
    sim.truth.oracle.sent.clear();
    for (group, code) in config.declared().filter(|(group, _)| group.kind == GroupKind::Service) {
        let content = Content { code: Some(*code), variable: config.variable };
        sim.truth.oracle.sent.insert(group.name.clone(), content);
    }
}

/// Adds an entry if a commit gives a group another revision.
pub(crate) fn wrote(sim: &mut Simulation, written: &Written<'_>) {
    sim.truth.oracle.has_unread_commit = true;
    let Some(row) = &written.commit.shape else { return };
    let before = written.shape.map(services).unwrap_or_default();
    let mut after = services(&row.shape);
    let is_revised = after
        .iter()
        .any(|(name, new)| before.get(name).is_none_or(|old| old.revision != new.revision));
    if !is_revised {
        return;
    }

    let request = match row.source {
        ShapeSource::File => Request::Reload,
        ShapeSource::Driver => Request::AutomaticRollback,
        ShapeSource::Cli | ShapeSource::Console => request_of(sim, written),
    };

    // A group that the file has left out may stay until the new nodes have succeeded.
    if let Request::Up(file) = &request {
        // The list of the file lacks the groups that come with random edits.
        let has_edits = sim.setup().is_some_and(|setup| setup.edits.is_some());
        let pending = row.shape.origin().releases.pending.iter();
        let leaving: Vec<_> = pending.flat_map(|pending| &pending.removed_groups).collect();
        let is_leaving = |name: &str| leaving.iter().any(|group| group.as_str() == name);
        after.retain(|name, _| file.contains_key(name) || (has_edits && !is_leaving(name)));
    }

    // A rollback of one group withdraws an unfinished `env set` for the whole run, although the other
    // groups keep that value until the next deploy.
    let changed = after.iter().find(|(name, new)| {
        before.get(*name).is_some_and(|old| old.content.variable != new.content.variable)
    });

    // A `--to` that changes no code gives the nodes older variables, but the run keeps its own.
    let values = |shape: &ClusterShape| shape.origin().releases.values.current.clone();
    let is_temporary = matches!(request, Request::Rollback { to: Some(_), .. })
        && has_same_code(&before, &after)
        && written.shape.map(values) == Some(values(&row.shape));
    let was_unfinished = written.shape.is_some_and(has_unfinished_variables);
    if !was_unfinished {
        sim.truth.oracle.accepted_variable = sim.config.as_ref().and_then(|config| config.variable);
    }

    if is_temporary {
        // The value of an unfinished `env set` has never been the run's own, and is withdrawn.
        follow_variable(sim, sim.truth.oracle.accepted_variable);
    } else if let Some((_, service)) = changed {
        follow_variable(sim, service.content.variable);
    }
    sim.truth.oracle.push(request, before, after);
}

fn has_unfinished_variables(shape: &ClusterShape) -> bool {
    let staged = shape.origin().releases.values.staged.as_ref();
    staged.is_some_and(|values| values.variables.is_some())
}

fn request_of(sim: &Simulation, written: &Written<'_>) -> Request {
    // A command that was answered before it was stored comes before the one in progress.
    match commands_of(sim, written).last() {
        Some(Command::Up) => Request::Up(sim.truth.oracle.sent.clone()),
        Some(Command::SetVariable(value)) => Request::SetVariable(*value),
        Some(Command::RollingRestart(_)) => Request::RollingRestart,
        Some(Command::Restore(to)) => Request::Rollback { group: None, to: *to },
        Some(Command::RestoreGroup(group) | Command::Plain(Input::Rollback(group))) => {
            Request::Rollback { group: Some(group.clone()), to: None }
        }
        Some(_) | None => Request::Other,
    }
}

/// A server fills the cluster file with the run's variables. That is no edit of the file.
fn follow_variable(sim: &mut Simulation, variable: Option<u32>) {
    let Some(config) = sim.config.as_mut().filter(|config| config.variable != variable) else {
        return;
    };
    config.variable = variable;
    if sim.file.1.is_some() {
        sim.file.1 = config.load().ok().map(Into::into);
    }
}

/// Reads `history` and `status` from the current driver, once it has stored all that it knows.
pub(crate) fn read_reports(sim: &mut Simulation, process: usize, driver: &EventLoop) {
    let is_current = process + 1 == sim.processes.len() && !sim.is_dead(process);
    let is_due = sim.truth.oracle.has_unread_commit && is_current && !driver.has_open_commits();
    sim.truth.oracle.is_just_read = is_due;
    if !is_due {
        return;
    }

    let snapshot = driver.snapshot(sim.wall());
    let oracle = &mut sim.truth.oracle;
    oracle.has_unread_commit = false;
    oracle.history = snapshot.releases();
    oracle.has_open_update =
        snapshot.shape.groups().any(|group| snapshot.cluster.rollout(&group.group).is_some());
    if sim.defect == Some(Defect::NumberMisreported) {
        for change in oracle.history.iter_mut().flat_map(|listed| &mut listed.groups) {
            change.restores = change.restores.map(|_| 1);
        }
    }

    oracle.failures.clear();
    if snapshot.shape.failed_updates().next().is_some() {
        let items = snapshot.run_view().outstanding.into_iter();
        oracle.failures.extend(items.filter_map(|item| Some((item.subject, item.releases?))));
    }

    let live = services(&snapshot.shape);
    oracle.take_numbers(&live);

    // A release removes groups only once its new nodes have succeeded.
    let result = oracle.entries.last().and_then(|last| oracle.result_of(last));
    if oracle.is_at_rest()
        && let Some(last) = oracle.entries.last_mut()
    {
        last.services.retain(|name, _| live.contains_key(name));
        last.has_served |= result == Some(Outcome::Deployed);
    }
}
