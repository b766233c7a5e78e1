//! Pages of events, and the cursors that resume them.
//!
//! A cursor names the last event that was returned, the run, and a digest of that event. The digest
//! leaves out the count, time and pass, which change when an event repeats.

use checkpoint::{
    model::event::EventRow,
    store::{OpenError, ReadStore},
};
use driver_protocol::{EventsView, Refusal, RefusalKind, refusal::refuse};
use reconciler_core::id::{PlanHash, Uuid};

use crate::restore::event_view;

pub const START: &str = "start";
const END: &str = "end";

/// Where a page of events begins.
#[derive(Clone, Debug)]
pub enum Cursor {
    /// So that it ends with the newest event.
    Newest,
    /// At the oldest event that is kept.
    Start,
    /// After the newest event.
    End,
    /// After the event `seq`. The cursors of release 0.1 have no digest.
    After { seq: u64, digest: Option<String> },
}

impl Cursor {
    pub fn parse(text: &str, run: Uuid) -> Result<Self, Refusal> {
        let after = |seq, of: &str, digest: Option<&str>| {
            let seq = u64::from_str_radix(seq, 16).ok().filter(|_| of == run_tag(run))?;
            Some(Self::After { seq, digest: digest.map(str::to_owned) })
        };
        let parsed = match text.split('-').collect::<Vec<_>>()[..] {
            [START] => Some(Self::Start),
            [END] => Some(Self::End),
            [seq, of] => after(seq, of, None),
            [seq, of, digest] if digest.len() == 12 => after(seq, of, Some(digest)),
            _ => None,
        };
        parsed.ok_or_else(|| Refusal {
            hint: Some(
                "pass the `cursor` of an earlier response unchanged, `start` or `end`".to_owned(),
            ),
            ..refuse(RefusalKind::Invalid, "the cursor does not belong to this run")
        })
    }

    /// Reads up to `limit` events, and checks that they continue what the cursor's holder has seen.
    pub fn page(
        &self,
        reader: &dyn ReadStore,
        limit: u32,
        run: Uuid,
    ) -> Result<EventsView, OpenError> {
        // Read this first, so that an event written between the two queries is never counted as
        // missing.
        let newest = reader.events(None, 1)?.pop();
        let mut rows = match self {
            Self::Newest => reader.events(None, limit)?,
            Self::Start => reader.events(Some(0), limit.saturating_add(1))?,
            Self::End => Vec::new(),
            // One query reads the cursor's own event, the page, and the event after it.
            Self::After { seq, .. } => {
                reader.events(Some(seq.saturating_sub(1)), limit.saturating_add(2))?
            }
        };
        let is_own = |row: &EventRow| matches!(self, Self::After { seq, .. } if row.seq == *seq);
        let own = rows.first().is_some_and(is_own).then(|| rows.remove(0));
        let limit = usize::try_from(limit).unwrap_or(usize::MAX);
        let more = rows.len() > limit;
        rows.truncate(limit);
        let last = rows.last().or(own.as_ref()).or(newest.as_ref());
        let end = last.map_or(0, |row| row.seq);
        // Sequence numbers are contiguous, so a hole is a row that was deleted.
        let missing = |after: u64| end.saturating_sub(after).saturating_sub(rows.len() as u64);
        let before = |row: &EventRow| row.seq.saturating_sub(1);
        let first = rows.first().map_or(end, before);
        let gap = match self {
            // A partial page starts at the first event, unless that was pruned.
            Self::Newest => gaps((rows.len() < limit).then_some(first), missing(first)),
            Self::Start | Self::End => gaps(None, missing(first)),
            Self::After { seq, .. } if *seq > end => {
                Some("the cursor is ahead of the journal, which may have been restored".to_owned())
            }
            Self::After { seq, digest: known } => match (&own, known) {
                (Some(row), Some(known)) if digest(row) != *known => Some(format!(
                    "event {seq} has changed since the cursor was made; the journal may have been restored"
                )),
                (Some(_), _) => gaps(None, missing(*seq)),
                (None, None) => gaps(Some(first.saturating_sub(*seq)), missing(first)),
                (None, Some(_)) => {
                    gaps(Some(first.saturating_sub(*seq)), missing(first)).or_else(|| {
                        Some(format!("event {seq}, at which the cursor was made, is missing"))
                    })
                }
            },
        };
        let cursor = last.map_or_else(
            || format!("0-{}", run_tag(run)),
            |row| format!("{:x}-{}-{}", row.seq, run_tag(run), digest(row)),
        );
        Ok(EventsView { events: rows.iter().map(event_view).collect(), cursor, more, gap })
    }
}

/// Describes the events that were `pruned` before a page, and the `holes` within it.
fn gaps(pruned: Option<u64>, holes: u64) -> Option<String> {
    let pruned = pruned.filter(|n| *n > 0).map(|n| format!("{n} older events have been pruned"));
    let holes = (holes > 0).then(|| format!("{holes} events are missing between others"));
    pruned.into_iter().chain(holes).reduce(|first, second| format!("{first}; {second}"))
}

fn digest(EventRow { seq, first_at, subject, kind, text, .. }: &EventRow) -> String {
    let content = format!("{seq}\n{}\n{subject}\n{kind}\n{text}", first_at.as_millis());
    PlanHash::of(content.as_bytes()).short()
}

/// The part of a cursor that identifies the run.
fn run_tag(run: Uuid) -> String {
    run.to_string().chars().take(8).collect()
}
