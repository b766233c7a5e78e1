//! The last passes and events, in bounded rings: what the ribbon and the lists of the console are made of.

use std::{collections::BTreeMap, sync::Arc};

use checkpoint::model::event::{EventRow, EventWrite};
use reconciler_core::{
    id::LogicalNodeId,
    observed::{NodeRecord, StageName},
};

use crate::{
    util::ring::Ring,
    view::{EventView, PassView},
};

/// Passes that a ribbon can show.
pub(crate) const RIBBON_LEN: usize = 32;
/// Passes that the list shows.
const PASSES: usize = 100;
/// Events that the list shows; older ones are in the journal.
const EVENTS: usize = 200;

/// The last passes.
type Passes = Ring<Arc<PassEntry>, PASSES>;
/// The last events.
type Events = Ring<EventEntry, EVENTS>;

/// The letter of a slot without a record.
const NOTHING: char = '.';

/// One pass and how it moved the slots.
#[derive(Debug)]
pub(crate) struct PassEntry {
    pub(crate) view: PassView,
    /// The letter of each slot that changed, before the pass.
    before: Vec<(LogicalNodeId, char)>,
}

/// One event, its place in the journal, and how often it came in a row. It is put into words for who looks.
#[derive(Clone, Debug)]
struct EventEntry {
    seq: u64,
    count: u64,
    event: EventWrite,
}

/// The last passes and events; cloning shares them.
#[derive(Clone, Debug, Default)]
pub(crate) struct History {
    passes: Passes,
    events: Events,
    next_event: u64,
}

impl History {
    /// Takes back the events that the journal shows, oldest first; one about nothing that can be named is not shown.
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

    /// Notes a pass.
    pub(crate) fn push_pass(&mut self, view: PassView, before: Vec<(LogicalNodeId, char)>) {
        self.passes.push(Arc::new(PassEntry { view, before }));
    }

    /// Notes an event; a repeat of the subject's newest one raises its count, as the journal does.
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

    /// Notes an event that is no repeat.
    pub(crate) fn push_new(&mut self, event: EventWrite) {
        self.events.push(EventEntry { seq: self.next_event, count: 1, event });
        self.next_event = self.next_event.saturating_add(1);
    }

    /// The passes, newest first.
    pub(crate) fn passes(&self) -> impl Iterator<Item = &PassView> {
        self.passes.iter().map(|entry| &entry.view)
    }

    /// The events, newest first.
    pub(crate) fn events(&self) -> impl Iterator<Item = EventView> {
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

    /// The ribbon of every slot whose letter changed in the passes shown; for the others it is one letter.
    pub(crate) fn ribbons(&self) -> Ribbons {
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

/// How each slot's letter moved in the last passes.
pub(crate) struct Ribbons {
    shown: usize,
    changes: BTreeMap<LogicalNodeId, Vec<(usize, char)>>,
}

impl Ribbons {
    /// How many letters a ribbon has.
    pub(crate) const fn len(&self) -> usize {
        self.shown
    }

    /// The ribbon of `slot` that is `letter` now, oldest pass first.
    pub(crate) fn of(&self, slot: &LogicalNodeId, letter: char) -> String {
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

/// The letter that stands for a slot in tracks, ribbons and histograms.
pub(crate) fn letter(record: Option<&NodeRecord>) -> char {
    let Some(record) = record else { return NOTHING };
    if record.hold.is_some() || record.ambiguity.is_some() {
        return '?';
    }
    if record.deletion.is_some() {
        return 'X';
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

    /// The plain way, over rows as the journal has them.
    fn plainly(rows: &mut Vec<EventRow>, event: EventWrite) {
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

    /// R202: repeats are counted where they stand, however many subjects there are and wherever a driver took over.
    #[test]
    fn a_repeat_of_what_is_shown_is_counted() {
        for subjects in [1, 3, 150, 250, 2_000] {
            let (mut rows, mut history) = (Vec::new(), History::restore(&[]));
            for n in 0..3_000_u64 {
                let one = event((n * n + n / 5) % subjects, n % 7 / 3);
                plainly(&mut rows, one.clone());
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
