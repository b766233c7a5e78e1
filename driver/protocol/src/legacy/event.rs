//! Reads the journal rows of earlier releases.

use checkpoint::model::event::{EventData, EventDetails, EventRow};
use reconciler_core::{
    desired::ProbeKind,
    hold::HoldCode,
    id::GroupId,
    observed::{EventKind, ProbeVerdict, StageName},
    redact::{Redacted, without_brackets},
};

/// The data of an event: the stored fields, or else what its text says.
pub fn event_data(details: &EventDetails, event: &EventRow) -> Option<EventData> {
    details.of(event).cloned().or_else(|| parse(&event.kind, event.text.as_str()))
}

fn parse(kind: &str, text: &str) -> Option<EventData> {
    if let Some((number, rest)) =
        text.strip_prefix("attempt ").and_then(|rest| rest.split_once(' '))
    {
        if number.ends_with(':') {
            return parse(kind, rest).map(|data| EventData::Second(Box::new(data)));
        }
        if kind == "stage" {
            return Some(EventData::Promoted);
        }
    }
    match kind {
        "stage" => Some(stage(text)),
        "hold" => hold(text),
        "probe" => probe(text),
        "orphan" => orphan(text),
        _ => None,
    }
}

/// `FROM -> TO`, a sentence that ends with the first stage, `completed`, or a word for a removal.
fn stage(text: &str) -> EventData {
    let named = |name| StageName::ALL.into_iter().find(|stage| stage.as_str() == name);
    match text.rsplit(' ').next().and_then(named) {
        Some(to) => EventData::Stage { from: text.split(' ').next().and_then(named), to },
        None if text == "completed" => EventData::Completed,
        None => EventData::Removed,
    }
}

/// The stages in the released view of an event, which has only its text, after any `attempt N: `.
pub fn stage_change(event: &crate::EventView) -> Option<(&str, Option<StageName>, StageName)> {
    let (attempt, text) = event.text.split_at(event.text.find(": ").map_or(0, |at| at + 2));
    let EventData::Stage { from, to } = stage(text) else { return None };
    (event.kind == "stage").then_some((attempt, from, to))
}

fn hold(text: &str) -> Option<EventData> {
    if text.starts_with("no longer") || text.starts_with("released by") {
        return Some(EventData::Released);
    }
    let rest = text.strip_prefix("on hold (").or_else(|| text.strip_prefix("held, "))?;
    hold_code(rest).map(EventData::Held)
}

/// The hold code that `text` starts with.
pub(super) fn hold_code(text: &str) -> Option<HoldCode> {
    let word = text.split([':', ')', ' ']).next()?;
    HoldCode::ALL.into_iter().find(|code| code.as_str() == word)
}

/// `the KIND probe ...`. Only a failure has a message.
fn probe(text: &str) -> Option<EventData> {
    let name = text.split(' ').nth(1)?;
    let kind = ProbeKind::ALL.into_iter().find(|kind| kind.as_str() == name)?;
    let verdict = if text.contains(": ") {
        ProbeVerdict::Failing
    } else if text.contains(" pass") {
        ProbeVerdict::Passing
    } else {
        ProbeVerdict::Unproven
    };
    Some(EventData::Probe { kind, verdict })
}

fn orphan(text: &str) -> Option<EventData> {
    let event = EventKind::read_orphan(text)?;
    if let EventKind::OrphanGone(provider, lease) = event {
        return Some(EventData::OrphanGone {
            provider,
            lease: without_brackets(&lease).to_owned(),
        });
    }
    let EventKind::Orphan(provider, held) = event else { return None };
    let placed = held.split_once(" (").and_then(|(id, rest)| Some((id, rest.strip_suffix(')')?)));
    let (lease, place) = placed.map_or((&*held, None), |(id, place)| (id, Some(place.to_owned())));
    Some(EventData::Orphan { provider, lease: without_brackets(lease).to_owned(), place })
}

/// The failed update of `group`, which release 0.1 recorded only in the `who` of a shape's row.
pub fn failed_update(who: &str, group: &GroupId) -> Option<Redacted> {
    let (_, rest) = who.split_once(&format!(" in {group} the update "))?;
    let why = rest.split_once("; in ").map_or(rest, |(own, _)| own);
    Some(Redacted::new(&format!("the update {why}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_of_both_releases_are_read() {
        let (new, dormant) = (StageName::New, StageName::Dormant);
        let created = EventData::Stage { from: None, to: new };
        let held = EventData::Held(HoldCode::CrashLoop);
        let probe = |verdict| EventData::Probe { kind: ProbeKind::Liveness, verdict };
        let (provider, lease) = (|| "p".parse().unwrap(), || "l-1".to_owned());
        let place = Some("pid 7".to_owned());
        let cases = [
            ("stage", ["begins as new", "created in stage new"], created.clone()),
            ("stage", ["new -> dormant"; 2], EventData::Stage { from: Some(new), to: dormant }),
            ("stage", ["completed"; 2], EventData::Completed),
            ("stage", ["gone", "removed"], EventData::Removed),
            (
                "stage",
                ["attempt 2: begins as new", "attempt 2: created in stage new"],
                EventData::Second(Box::new(created)),
            ),
            (
                "stage",
                ["attempt 2 takes the place of attempt 1", "attempt 2 replaced attempt 1"],
                EventData::Promoted,
            ),
            ("hold", ["held, restart.crash-loop: x", "on hold (restart.crash-loop): x"], held),
            (
                "hold",
                ["no longer held (effect.refused)", "released by an operator: x"],
                EventData::Released,
            ),
            (
                "probe",
                ["the liveness probe fails: no pass", "the liveness probe is failing: x"],
                probe(ProbeVerdict::Failing),
            ),
            (
                "probe",
                ["the liveness probe passes", "the liveness probe is passing"],
                probe(ProbeVerdict::Passing),
            ),
            (
                "orphan",
                [
                    "p holds l-1 (pid 7), which no record accounts for; left alone",
                    "p lease l-1 (pid 7) is an orphan that no node record tracks; leaving it alone",
                ],
                EventData::Orphan { provider: provider(), lease: lease(), place },
            ),
            (
                "orphan",
                ["p holds l-1 as an orphan no more", "p lease l-1 is no longer an orphan"],
                EventData::OrphanGone { provider: provider(), lease: lease() },
            ),
        ];
        for (kind, texts, data) in cases {
            for text in texts {
                assert_eq!(parse(kind, text).as_ref(), Some(&data), "{text}");
            }
        }
        assert_eq!(parse("failure", "failed: new -> dormant"), None);
    }
}
