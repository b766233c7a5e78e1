//! What a pass changed, as rows of the commit that makes it durable.

use std::collections::{BTreeSet, VecDeque};

use checkpoint::{
    model::{
        event::{EventWrite, Subject},
        record::{GroupWrite, RecordWrite, RolloutWrite},
    },
    store::{Commit, Ticket},
};
use reconciler_core::{
    fold::{About, Event, EventKind},
    id::{GroupId, LogicalNodeId},
    redact::Redacted,
    time::Timestamp,
};
use tracing::Level;

use super::{
    log_event::{LogEvent, words},
    pass::Tally,
    state::Controller,
};

impl Controller {
    /// Collects everything that changed into `commit`, and closes what is done.
    pub(crate) fn journal_changes(
        &mut self,
        changed: &[LogicalNodeId],
        now: Timestamp,
        commit: &mut Commit,
        tally: &mut Tally,
    ) {
        commit.records.extend(changed.iter().map(|slot| match self.cluster.record(slot) {
            Some(record) => RecordWrite::Put(record.clone()),
            None => RecordWrite::Remove(slot.clone()),
        }));
        for settlement in self.cluster.take_settled() {
            commit.steps.push(self.step_write(settlement, now));
        }
        self.check_rollbacks(now);
        let mut holds = self.cluster.take_dirty_groups();
        holds.append(&mut self.unwritten_holds);
        for group in holds {
            let hold = self.cluster.group(&group).and_then(|g| g.hold().cloned());
            self.note_health(&group, commit);
            self.mark_steps(&group, now, commit);
            commit.groups.push(GroupWrite { group, hold });
        }
        for group in self.cluster.take_dirty_rollouts() {
            let rollout = self.cluster.rollout(&group).cloned();
            commit.rollouts.push(RolloutWrite { group, rollout });
        }
        for notice in std::mem::take(&mut self.notices) {
            self.tell(Subject::Slot(notice.slot), notice.kind, &notice.text, now, commit);
        }
        let notes = self.cluster.take_notes();
        tally.failures += notes.iter().filter(|note| note.what.is_failure()).count();
        commit.events.reserve(notes.len());
        let pass = self.counters.pass.next();
        for Event { about, what } in notes {
            let (subject, kind, text) = (subject(about), what.word().into(), words(&what));
            let event = EventWrite { subject, kind, text, at: now, pass };
            if matches!(what, EventKind::Stage { .. } | EventKind::Reaped) {
                self.write_step(event, commit);
            } else {
                self.write_news(event, commit);
            }
        }
        let firsts = changed.chunk_by(|a, b| a.group == b.group).filter_map(<[_]>::first);
        let groups = firsts.map(|slot| &slot.group).chain(self.operations.going_back());
        let groups: BTreeSet<GroupId> = groups.cloned().collect();
        self.close_operations(&groups, now, commit);
    }

    /// Writes one event that people should read.
    pub(crate) fn tell(
        &mut self,
        subject: Subject,
        kind: &'static str,
        text: &str,
        now: Timestamp,
        commit: &mut Commit,
    ) {
        let (text, pass) = (Redacted::new(text), self.counters.pass.next());
        self.write_news(EventWrite { subject, kind: kind.into(), text, at: now, pass }, commit);
    }

    /// Writes one event, keeps it for the lists, and notes it for the log.
    fn write_news(&mut self, event: EventWrite, commit: &mut Commit) {
        self.history.push_event(event.clone());
        self.told.push(LogEvent { level: Level::INFO, event: event.clone() });
        commit.events.push(event);
    }

    /// The same for a step of a node: never the one before it again, and too much for a log that people read.
    fn write_step(&mut self, event: EventWrite, commit: &mut Commit) {
        self.history.push_new(event.clone());
        if tracing::enabled!(Level::DEBUG) {
            self.told.push(LogEvent { level: Level::DEBUG, event: event.clone() });
        }
        commit.events.push(event);
    }
}

/// Events on their way to the log, which has nothing that the journal refused.
#[derive(Default)]
pub(crate) struct PendingLogEvents {
    waiting: VecDeque<(Ticket, Vec<LogEvent>)>,
    kept: Vec<LogEvent>,
}

impl PendingLogEvents {
    /// Takes the events of the commit that got `ticket`.
    pub(crate) fn wait(&mut self, ticket: Ticket, told: Vec<LogEvent>) {
        if !told.is_empty() {
            self.waiting.push_back((ticket, told));
        }
    }

    /// Notes that the commits up to `ticket` were answered; `is_kept` says how for the last one.
    pub(crate) fn settle(&mut self, ticket: Ticket, is_kept: bool) {
        while self.waiting.front().is_some_and(|(waits, _)| *waits <= ticket) {
            let Some((_, told)) = self.waiting.pop_front() else { return };
            if is_kept {
                self.kept.extend(told);
            }
        }
    }

    /// True if something was kept that is not logged yet.
    pub(crate) fn is_due(&self) -> bool {
        !self.kept.is_empty()
    }

    /// Logs what was kept since the last call. A log may be slow: nothing that is decided waits for it.
    pub(crate) fn log(&mut self) {
        for LogEvent { level, event: EventWrite { subject, kind, text, .. } } in self.kept.drain(..)
        {
            let kind = kind.as_ref();
            if level == Level::DEBUG {
                tracing::debug!(%subject, kind, "{text}");
            } else {
                tracing::info!(%subject, kind, "{text}");
            }
        }
    }
}

/// What a note is about, in the journal's terms.
fn subject(about: About) -> Subject {
    match about {
        About::Slot(slot) => Subject::Slot(slot),
        About::Group(group) => Subject::Group(group),
        About::Provider(provider) => Subject::Provider(provider),
    }
}
