//! The most recent passes and events, for the console's ribbons and lists.

use std::{collections::BTreeMap, sync::Arc};

use checkpoint::model::event::{EventRow, EventWrite};
use driver_protocol::{EventView, PassView};
use executor_util::ring::Ring;
use reconciler_core::{
    desired::GroupKind,
    id::LogicalNodeId,
    observed::{NodeRecord, NodeStage, StageName},
};

/// The number of passes in a ribbon.
pub(crate) const RIBBON_LEN: usize = 32;
/// The number of passes that are kept.
const PASSES: usize = 100;
/// The number of events that are kept. Older ones are in the journal.
const EVENTS: usize = 200;

type Passes = Ring<Arc<PassEntry>, PASSES>;
type Events = Ring<EventEntry, EVENTS>;

/// The letter of a slot without a record.
const NOTHING: char = '.';

/// One pass and the slots that it changed.
#[derive(Debug)]
pub(crate) struct PassEntry {
    pub(crate) view: PassView,
    /// The letter of each slot that changed, before the pass.
    before: Vec<(LogicalNodeId, char)>,
}

/// An event with its sequence number in the journal and its repeat count.
#[derive(Clone, Debug)]
struct EventEntry {
    seq: u64,
    count: u64,
    event: EventWrite,
}

/// The most recent passes and events. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct History {
    passes: Passes,
    events: Events,
    next_event: u64,
}

impl History {
    /// Restores journaled events, given oldest first. An event with an invalid subject is skipped.
    pub(crate) fn restore(rows: &[EventRow]) -> Self {
        let next_event = rows.last().map_or(1, |row| row.seq.saturating_add(1));
        let mut kept = Self { next_event, ..Self::default() };
        for EventRow { seq, at, pass, subject, kind, text, count, .. } in rows.iter().cloned() {
            let Ok(subject) = subject.parse() else { continue };
            let event = EventWrite { subject, kind: kind.into(), text, at, pass };
            kept.events.push(EventEntry { seq, count, event });
        }
        kept
    }

    pub(crate) fn push_pass(&mut self, view: PassView, before: Vec<(LogicalNodeId, char)>) {
        self.passes.push(Arc::new(PassEntry { view, before }));
    }

    /// Adds an event. If it repeats the subject's newest one, that one's count rises, as in the
    /// journal.
    pub(crate) fn push_event(&mut self, event: EventWrite) {
        let mut shown = self.events.iter().map(|known| &known.event).enumerate();
        let newest = shown.find(|(_, known)| known.subject == event.subject);
        let same = newest.filter(|(_, it)| (&it.kind, &it.text) == (&event.kind, &event.text));
        let age = same.map(|(age, _)| age);
        drop(shown);
        match age.and_then(|age| self.events.get_mut(age)) {
            Some(known) => (known.count, known.event) = (known.count.saturating_add(1), event),
            None => self.push_new(event),
        }
    }

    /// Adds an event without checking for a repeat.
    pub(crate) fn push_new(&mut self, event: EventWrite) {
        self.events.push(EventEntry { seq: self.next_event, count: 1, event });
        self.next_event = self.next_event.saturating_add(1);
    }

    /// The passes, newest first.
    pub fn passes(&self) -> impl Iterator<Item = &PassView> {
        self.passes.iter().map(|entry| &entry.view)
    }

    /// The events, newest first.
    pub fn events(&self) -> impl Iterator<Item = EventView> {
        self.events.iter().map(|EventEntry { seq, count, event }| EventView {
            seq: *seq,
            at: event.at,
            pass: event.pass,
            subject: event.subject.to_string(),
            kind: event.kind.to_string(),
            text: event.text.to_string(),
            count: *count,
        })
    }

    /// Collects the stage changes of each slot in the last `RIBBON_LEN` passes.
    pub fn ribbons(&self) -> Ribbons {
        let shown = self.passes.iter().take(RIBBON_LEN).count();
        let mut changes: BTreeMap<LogicalNodeId, Vec<(usize, char)>> = BTreeMap::new();
        for (age, entry) in self.passes.iter().take(shown).enumerate() {
            for (slot, before) in &entry.before {
                changes.entry(slot.clone()).or_default().push((age, *before));
            }
        }
        Ribbons { shown, changes }
    }
}

/// The ribbon of each slot: one stage letter per recent pass.
pub struct Ribbons {
    shown: usize,
    changes: BTreeMap<LogicalNodeId, Vec<(usize, char)>>,
}

impl Ribbons {
    /// The number of letters in each ribbon.
    pub const fn passes(&self) -> usize {
        self.shown
    }

    /// The ribbon of `slot`, oldest pass first. `letter` is its current stage letter.
    pub fn of(&self, slot: &LogicalNodeId, letter: char) -> String {
        let changes = self.changes.get(slot).map(Vec::as_slice).unwrap_or_default();
        let mut changes = changes.iter().peekable();
        let mut letters: Vec<char> = Vec::with_capacity(self.shown);
        let mut present = letter;
        for age in 0..self.shown {
            letters.push(present);
            if let Some((_, before)) = changes.next_if(|(at, _)| *at == age) {
                present = *before;
            }
        }
        letters.into_iter().rev().collect()
    }
}

/// The letter for a slot's stage in tracks, ribbons and histograms.
pub fn letter(record: Option<&NodeRecord>) -> char {
    let Some(record) = record else { return NOTHING };
    if record.hold.is_some() || record.ambiguity.is_some() {
        return '?';
    }
    if record.deletion.is_some() {
        return 'X';
    }
    // A scheduled job rests like this between its runs, and any other slot between its nodes.
    if matches!(record.stage, NodeStage::Destroyed { failure: None, .. }) {
        return if record.policy.kind == GroupKind::Job { 'd' } else { NOTHING };
    }
    match record.stage.name() {
        StageName::New | StageName::LeaseRequested => 'N',
        StageName::LeaseCreated => 'L',
        StageName::EndpointKnown => 'E',
        StageName::BootstrapRunning | StageName::SwactorJoined => 'B',
        StageName::HandedOff => 'H',
        StageName::Dormant => 'd',
        StageName::Failed | StageName::Destroyed => 'F',
    }
}

#[cfg(test)]
mod tests {
    use reconciler_core::{id::PassNumber, time::Timestamp};

    use super::*;

    fn event(subject: u64, text: u64) -> EventWrite {
        let others = ["run", "group/web", "provider/web"].map(String::from);
        let other = others.into_iter().nth(usize::try_from(subject).unwrap());
        EventWrite {
            subject: other.unwrap_or(format!("web-{subject}")).parse().unwrap(),
            kind: "probe".into(),
            text: text.to_string().into(),
            at: Timestamp::default(),
            pass: PassNumber::default(),
        }
    }

    /// A simple reference implementation on journal rows.
    fn push_to_rows(rows: &mut Vec<EventRow>, event: EventWrite) {
        let EventWrite { subject, kind, text, at, pass } = event;
        let (subject, seq) = (subject.to_string(), rows.len() as u64 + 1);
        let newest = rows.iter_mut().rev().take(EVENTS).find(|row| row.subject == subject);
        if let Some(known) = newest.filter(|row| row.text == text) {
            known.count += 1;
        } else {
            let kind = kind.into();
            rows.push(EventRow { seq, first_at: at, at, pass, subject, kind, text, count: 1 });
        }
    }

    #[test]
    fn repeats_are_counted_as_in_the_journal_across_restarts() {
        for subjects in [1, 3, 150, 250, 2_000] {
            let (mut rows, mut history) = (Vec::new(), History::restore(&[]));
            for n in 0..3_000_u64 {
                let one = event((n * n + n / 5) % subjects, n % 7 / 3);
                push_to_rows(&mut rows, one.clone());
                history.push_event(one);
                if n % 1_000 == 950 {
                    history = History::restore(&rows);
                }
            }
            let shown = rows.iter().rev().take(EVENTS);
            let kept = shown.map(|it| (it.seq, it.subject.clone(), it.text.to_string(), it.count));
            assert!(
                history.events().map(|it| (it.seq, it.subject, it.text, it.count)).eq(kept),
                "{subjects}"
            );
        }
    }
}
