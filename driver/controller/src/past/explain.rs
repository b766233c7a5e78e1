//! Reads the journal and builds the views of `explain --at`.

use std::collections::BTreeMap;

use checkpoint::{
    local::paths::StatePaths,
    model::event::{EventData, EventDetails, EventRow},
    read_journal,
    store::OpenError,
};
use driver_protocol::{
    EventView, Moment, PastView, RefusalKind, legacy, refusal::refuse, released,
};
use reconciler_core::{id::LogicalNodeId, observed::NodeRecord, tree::CollectTree as _};

use super::{replay::Attempt, timeline::Timeline};
use crate::restore::event_view;

/// The number of events to show before the moment, and after it.
const CONTEXT: (usize, usize) = (8, 4);

/// Describes a slot, or every slot of a group, as it was at `moment`. It only reads the journal, so
/// it works with or without a driver.
///
/// # Errors
/// Refuses an unknown subject, and a moment that the history does not cover. Fails if the journal
/// cannot be read.
pub fn explain_past(
    paths: &StatePaths,
    subject: &str,
    moment: Moment,
) -> Result<Vec<PastView>, released::Refusal> {
    let read = || -> Result<_, OpenError> {
        let mut reader = read_journal(paths.dir())?;
        let records = reader.recovered()?.records;
        let (passes, events) = (reader.passes(u32::MAX)?, reader.events(Some(0), u32::MAX)?);
        Ok((records, passes, events, reader.event_details(0)?))
    };
    let (records, passes, events, details) = read().map_err(|error| {
        if matches!(error, OpenError::Missing { .. }) {
            refuse(RefusalKind::Invalid, "the run has no history yet")
        } else {
            refuse(RefusalKind::Journal, error.to_string())
        }
    })?;
    let past = events.iter().filter_map(|row| Some((row.subject.parse().ok()?, None)));
    let mut slots: BTreeMap<LogicalNodeId, _> =
        past.chain(records.iter().map(|record| (record.slot.clone(), Some(record)))).collect_tree();
    slots.retain(|slot, _| slot.group.as_str() == subject || slot.to_string() == subject);
    if slots.is_empty() {
        let text = format!("the journal's history has no node or group `{subject}`");
        return Err(refuse(RefusalKind::Invalid, text).into());
    }
    let timeline = Timeline::new(events, &passes, moment)?;
    let views: Vec<_> =
        slots.into_iter().map(|(slot, record)| view(&timeline, &details, slot, record)).collect();
    if !timeline.is_covered() && views.iter().all(|view| view.stage.is_none()) {
        return Err(timeline.too_old().into());
    }
    Ok(views)
}

/// The state after those of `events` that change it.
fn replay<'a>(details: &EventDetails, events: impl Iterator<Item = &'a EventRow>) -> Attempt<'a> {
    Attempt::after(events.filter_map(|event| Some((event, legacy::event_data(details, event)?))))
}

fn view(
    timeline: &Timeline,
    details: &EventDetails,
    slot: LogicalNodeId,
    record: Option<&NodeRecord>,
) -> PastView {
    let (name, group) = (slot.to_string(), format!("group/{}", slot.group));
    let (before, after) = timeline.split(|row| row.subject == name || row.subject == group);
    let own = before.iter().copied().filter(|row| row.subject == name);
    let mut state = replay(details, own.clone());
    let mut unknown = "it did not exist yet";
    if state.describe().is_none() && timeline.horizon().is_some() {
        // The event that began its stage is deleted. The record or the next change still has it.
        let next = after.iter().find(|row| row.subject == name && row.kind == "stage");
        let next = next.filter(|_| timeline.is_covered());
        let next = next.and_then(|next| legacy::event_data(details, next));
        let left = if let Some(EventData::Stage { from, .. }) = next { from } else { None };
        match record.filter(|record| record.since <= timeline.at) {
            Some(record) => state.adopt(record, timeline.at),
            None => state.stage = left,
        }
        unknown = if matches!(next, Some(EventData::Stage { .. } | EventData::Completed)) {
            "it did not exist"
        } else {
            "the journal's history no longer has its state"
        };
    }
    let group_hold =
        replay(details, before.iter().copied().filter(|row| row.subject == group)).hold;
    let held = match (state.hold, group_hold) {
        (Some(_), _) => "; it was on hold",
        (None, Some(_)) => "; its group was on hold",
        (None, None) => "",
    };
    let problems = state.hold.into_iter().chain(group_hold).chain(state.failing.values().copied());
    // An event that was repeated later is shown with its first occurrence.
    let shown = |row: &EventRow| -> EventView {
        let view = event_view(row);
        if row.at > timeline.at { EventView { at: row.first_at, ..view } } else { view }
    };
    PastView {
        slot,
        at: timeline.at,
        pass: timeline.pass,
        stage: state.stage,
        since: state.since,
        reason: format!("{}{held}", state.describe().unwrap_or(unknown)),
        problems: problems.map(shown).collect(),
        last_failure: own.rev().find(|row| row.kind == "failure").map(shown),
        last_change: timeline.split(|row| row.kind == "shape").0.pop().map(shown),
        before: before.iter().rev().take(CONTEXT.0).rev().copied().map(shown).collect(),
        after: after.iter().take(CONTEXT.1).copied().map(shown).collect(),
        history_from: timeline.horizon().map(|first| first.first_at),
        non_exhaustive: (),
    }
}
