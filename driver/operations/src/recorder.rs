//! Writes events and pass statistics into commits, and keeps them for the history and metrics.

use std::{collections::BTreeSet, sync::Arc, time::Instant};

use checkpoint::{
    model::{
        event::{EventData, EventWrite, PassRow, Subject},
        recovered::Recovered,
    },
    store::{Commit, ResourceWrite},
};
use driver_protocol::PassView;
use executor_dispatch::Notice;
use reconciler_core::{
    desired::ClusterShape,
    fold::{About, Event, EventKind},
    hold::Hold,
    id::{Generation, GroupId, LogicalNodeId, PassNumber},
    observed::ClusterState,
    reconcile::ConvergenceStatus,
    redact::Redacted,
    supply::ImageVerdict,
    time::Timestamp,
    tree::CollectTree as _,
};

use super::{
    event_data,
    history::History,
    log_event::{LogEvent, event_text},
    metrics::Totals,
    notifications::Notifications,
};

/// The statistics of one pass.
pub struct PassStats {
    pub trigger: &'static str,
    pub began: Instant,
    pub facts: usize,
    pub transitions: usize,
    pub failures: usize,
}

/// Records what the controller did, and tracks what the next commit must still include.
#[derive(Default)]
pub struct Recorder {
    pub notifications: Notifications,
    history: History,
    totals: Totals,
    last_pass: PassNumber,
    /// The events of the commit that is being built.
    log_events: Vec<LogEvent>,
    /// Those of them that have data.
    event_data: Vec<(EventWrite, EventData)>,
    /// Events from the dispatcher that the next commit includes.
    notices: Vec<Notice>,
    /// The last verdict on the image of each group.
    verdicts: Arc<Vec<ImageVerdict>>,
    /// The generation at which the run converged, as long as it stays converged.
    converged_at: Option<Generation>,
    /// Slots whose record changed outside a pass, or whose commit was rejected.
    unwritten_slots: BTreeSet<LogicalNodeId>,
    /// Groups whose hold was derived at startup and is not journaled yet.
    unwritten_holds: BTreeSet<GroupId>,
}

impl Recorder {
    pub fn restore(recovered: &Recovered, holds: &[(GroupId, Hold)]) -> Self {
        // The row that caused such a hold may become readable again. Journal the hold, so that it
        // stays until it is released.
        let unwritten = holds.iter().filter(|(_, hold)| hold.code.is_of_operation());
        Self {
            history: History::restore(&recovered.events),
            last_pass: recovered.last_pass,
            unwritten_holds: unwritten.map(|(group, _)| group.clone()).collect_tree(),
            ..Self::default()
        }
    }

    pub const fn history(&self) -> &History {
        &self.history
    }

    pub const fn totals(&self) -> &Totals {
        &self.totals
    }

    /// The last pass that changed something.
    pub const fn last_pass(&self) -> PassNumber {
        self.last_pass
    }

    pub fn is_unwritten(&self, slot: &LogicalNodeId) -> bool {
        self.unwritten_slots.contains(slot)
    }

    pub fn has_unwritten_slots(&self) -> bool {
        !self.unwritten_slots.is_empty()
    }

    /// Makes the next pass journal the records of `slots`, even if it does not change them.
    pub fn mark_unwritten(&mut self, slots: impl IntoIterator<Item = LogicalNodeId>) {
        self.unwritten_slots.extend(slots);
    }

    pub fn take_unwritten_slots(&mut self) -> BTreeSet<LogicalNodeId> {
        std::mem::take(&mut self.unwritten_slots)
    }

    pub fn take_unwritten_holds(&mut self) -> BTreeSet<GroupId> {
        std::mem::take(&mut self.unwritten_holds)
    }

    pub fn take_log_events(&mut self) -> Vec<LogEvent> {
        std::mem::take(&mut self.log_events)
    }

    /// Takes the data of the events of `commit`, which was just built.
    pub fn take_event_data(&mut self, commit: &Commit) -> Option<ResourceWrite> {
        let (mut data, mut next) = (Vec::new(), 0);
        for (event, fields) in std::mem::take(&mut self.event_data) {
            // An event of a commit that was never submitted is not found.
            if let Some(offset) = commit.events[next..].iter().position(|known| *known == event) {
                data.push((next + offset, fields));
                next += offset + 1;
            }
        }
        (!data.is_empty()).then_some(ResourceWrite::EventData(data))
    }

    /// Adds `data` to the event that was recorded last.
    pub fn attach(&mut self, data: EventData, commit: &Commit) {
        self.event_data.extend(commit.events.last().map(|event| (event.clone(), data)));
    }

    pub fn add_notices(&mut self, notices: impl IntoIterator<Item = Notice>) {
        self.notices.extend(notices);
    }

    pub const fn verdicts(&self) -> &Arc<Vec<ImageVerdict>> {
        &self.verdicts
    }

    /// Records an event for each verdict, and keeps those on the revisions of `shape`.
    pub fn record_verdicts(
        &mut self,
        occasion: &str,
        verdicts: &[ImageVerdict],
        shape: &ClusterShape,
        commit: &mut Commit,
    ) {
        let is_wanted =
            |it: &ImageVerdict| shape.group(&it.group).is_some_and(|of| of.revision == it.revision);
        for new in verdicts {
            let text = format!("{occasion}: {}", new.summary());
            self.record(Subject::Group(new.group.clone()), "supply", &text, commit.at, commit);
            if is_wanted(new) {
                let kept = Arc::make_mut(&mut self.verdicts);
                kept.retain(|it| is_wanted(it) && (it.group != new.group || it.image != new.image));
                kept.push(new.clone());
            }
        }
    }

    /// Records the queued notices and the cluster's events. Returns the number of failures.
    pub fn record_all(&mut self, cluster: &mut ClusterState, commit: &mut Commit) -> usize {
        let (events, now) = (cluster.take_notes(), commit.at);
        for notice in std::mem::take(&mut self.notices) {
            let subject = Subject::Slot(notice.slot.clone());
            self.record(subject.clone(), notice.kind, &notice.text, now, commit);
            if notice.kind == Notice::KILLED && may_lose_data(cluster, &notice.slot) {
                let text = "killed before it had ended, so its data may not be saved";
                self.record(subject, Notice::UNSAVED, text, now, commit);
            }
        }
        self.notifications.add_events(&events, cluster, now);
        let failures = events.iter().filter(|event| event.what.is_failure()).count();
        commit.events.reserve(events.len());
        let pass = self.last_pass.next();
        for Event { about, what } in events {
            let data = event_data::of(&about, &what, cluster);
            let (subject, kind, text) = (subject(about), what.word().into(), event_text(&what));
            let event = EventWrite { subject, kind, text, at: now, pass };
            self.record_event(event, Some(what), commit);
            if let Some(data) = data {
                self.attach(data, commit);
            }
        }
        failures
    }

    /// Notes that the run was already converged when the driver started, which is not an event.
    pub const fn assume_converged(&mut self, generation: Generation) {
        self.converged_at = Some(generation);
    }

    /// Records a `converged` event if the run has just converged, or has at a new generation.
    pub fn record_convergence(
        &mut self,
        status: Option<ConvergenceStatus>,
        generation: Generation,
        commit: &mut Commit,
    ) {
        let before = std::mem::replace(&mut self.converged_at, status.map(|_| generation));
        if let Some(ConvergenceStatus { ready, want, .. }) =
            status.filter(|_| before != Some(generation))
        {
            // The pass number keeps this event from being counted as a repeat of the previous one.
            let pass = self.last_pass.next();
            let text = format!("{ready} of {want} nodes ready, change {generation}, pass {pass}");
            self.record(Subject::Run, "converged", &text, commit.at, commit);
        }
    }

    /// Records a pass. `before` has the previous stage letter of each slot that it changed.
    pub fn record_pass(
        &mut self,
        stats: &PassStats,
        before: Vec<(LogicalNodeId, char)>,
        commit: &mut Commit,
    ) {
        let count = |n: usize| u32::try_from(n).unwrap_or(u32::MAX);
        self.last_pass = self.last_pass.next();
        let view = PassView {
            pass: self.last_pass,
            at: commit.at,
            trigger: stats.trigger.to_owned(),
            facts: count(stats.facts),
            transitions: count(stats.transitions),
            effects: count(commit.intents.len()),
            failures: count(stats.failures),
            micros: u64::try_from(stats.began.elapsed().as_micros()).unwrap_or(u64::MAX),
        };
        self.totals.count(&view, commit.intents.iter().map(|intent| intent.action.kind().as_str()));
        commit.pass = Some(pass_row(&view));
        self.history.push_pass(view, before);
    }

    /// Adds an event to `commit`, the history and the log.
    pub fn record(
        &mut self,
        subject: Subject,
        kind: &'static str,
        text: &str,
        now: Timestamp,
        commit: &mut Commit,
    ) {
        let (text, pass) = (Redacted::new(text), self.last_pass.next());
        let event = EventWrite { subject, kind: kind.into(), text, at: now, pass };
        self.record_event(event, None, commit);
    }

    fn record_event(&mut self, event: EventWrite, what: Option<EventKind>, commit: &mut Commit) {
        // A stage change is never a repeat, which saves the search for one.
        if matches!(what, Some(EventKind::Stage { .. } | EventKind::Reaped)) {
            self.history.push_new(event.clone());
        } else {
            self.history.push_event(event.clone());
        }

        self.log_events.push(LogEvent { event: event.clone(), what });
        commit.events.push(event);
    }
}

/// Converts the subject of an event to the journal's type.
fn subject(about: About) -> Subject {
    match about {
        About::Slot(slot) => Subject::Slot(slot),
        About::Group(group) => Subject::Group(group),
        About::Provider(provider) => Subject::Provider(provider),
    }
}

fn pass_row(view: &PassView) -> PassRow {
    PassRow {
        pass: view.pass,
        at: view.at,
        trigger: Redacted::new(&view.trigger),
        facts: view.facts,
        transitions: view.transitions,
        effects: view.effects,
        failures: view.failures,
        micros: view.micros,
    }
}

/// True if `slot` has a volume or slot data, and its file does not ask for an immediate kill.
fn may_lose_data(cluster: &ClusterState, slot: &LogicalNodeId) -> bool {
    let mut attempts = cluster.record(slot).into_iter().flat_map(|record| record.attempts());
    attempts.any(|node| {
        (node.spec.declares_data() || node.reported_data()) && node.policy.stop_grace.get() > 0
    })
}
