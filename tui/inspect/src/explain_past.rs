//! `levelhead explain --at`: shows the state of a node at an earlier pass or time.

use driver_protocol::{EventView, Moment, PastView, Refusal, query};
use jiff::ZonedDateTime;
use reconciler_core::{
    id::{PassNumber, ResourceId},
    time::Timestamp,
};
use tui_session::{
    args::time::time,
    context::Context,
    output::{
        exit::{Exit, Failure, Outcome},
        print, style,
    },
};
use tui_text::node_status::event_text;

/// Parses the value of `--at`.
pub fn moment(text: &str) -> Result<Moment, String> {
    moment_before(text.trim(), &tui_session::remote_command::now())
}

fn moment_before(text: &str, now: &ZonedDateTime) -> Result<Moment, String> {
    if let Ok(pass) = text.parse() {
        let first = || "the first pass is 1".to_owned();
        return (pass > 0).then(|| Moment::Pass(PassNumber::new(pass))).ok_or_else(first);
    }
    let expected = "expected a pass such as 42, an age such as 10m, or a time such as 14:05 or \
                    2026-03-01T14:05:00Z";
    let time = time(text, now).ok_or(expected)?;
    if time > now.timestamp() {
        return Err(format!("{time} is in the future"));
    }
    Ok(Moment::Time(Timestamp::from_millis(u64::try_from(time.as_millisecond()).unwrap_or(0))))
}

/// Explains a node or every node of a group as it was at `moment`.
pub async fn run(context: &Context, subject: &str, moment: Moment, short: bool) -> Outcome {
    if subject.parse::<ResourceId>().is_ok() {
        let text = format!("--at explains nodes and groups, and `{subject}` is a resource");
        return Err(Failure::new(Exit::Invalid, text).hint("levelhead events"));
    }
    let views = context.query_history(query::ExplainPast::new(subject, moment)).await?;
    let views = views.map_err(|Refusal { message, hint, .. }| {
        let hint = hint.unwrap_or_else(|| "levelhead status".to_owned());
        Failure::new(Exit::Invalid, message).hint(hint)
    })?;
    if context.global.json {
        print::json(&views)?;
        return Ok(Exit::Done);
    }
    for view in &views {
        let pass = view.pass.map(|pass| format!(" (pass {pass})")).unwrap_or_default();
        print::message(format!("{} at {}{pass}: {}", view.slot, style::time(view.at), view.reason));
        if !short {
            details(view).iter().for_each(print::message);
        }
    }
    if let Some(from) = views.first().and_then(|view| view.history_from) {
        let from = style::time(from);
        print::note(format!("events before {from} were deleted, so older problems are not shown"));
    }
    Ok(Exit::Done)
}

fn details(view: &PastView) -> Vec<String> {
    let since = view.since.map(|at| format!(", since {}", style::time(at))).unwrap_or_default();
    let stage = view.stage.map(|stage| format!("  {:<13} {}{since}", "stage", stage.word()));
    let mut lines: Vec<_> = stage.into_iter().collect();
    let sections = [
        ("problem", view.problems.as_slice()),
        ("last failure", view.last_failure.as_slice()),
        ("last change", view.last_change.as_slice()),
        ("before", view.before.as_slice()),
        ("after", view.after.as_slice()),
    ];
    for (mut name, events) in sections {
        for event in events {
            lines.push(format!("  {:<13} {}", std::mem::take(&mut name), line(event, view.at)));
        }
    }
    lines
}

/// An event with its pass and its distance from the moment.
fn line(event: &EventView, at: Timestamp) -> String {
    let offset = if event.at > at {
        format!("+{}", style::length(event.at.since(at).get()))
    } else {
        format!("-{}", style::length(at.since(event.at).get()))
    };
    let group = if event.subject.starts_with("group/") { "group: " } else { "" };
    let repeats = if event.count > 1 { format!(" ({} times)", event.count) } else { String::new() };
    format!("{offset:<7} pass {:<4} {group}{}{repeats}", event.pass.get(), event_text(event))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passes_ages_clock_times_and_dates_are_understood() {
        let zone = jiff::tz::TimeZone::fixed(jiff::tz::offset(2));
        let now =
            "2026-03-01T12:00:00Z".parse::<jiff::Timestamp>().unwrap().to_zoned_datetime(zone);
        assert_eq!(moment_before("42", &now), Ok(Moment::Pass(PassNumber::new(42))));
        for (text, expected) in [
            ("10m", "2026-03-01T11:50:00Z"),
            ("1h30m ago", "2026-03-01T10:30:00Z"),
            ("9:05", "2026-03-01T07:05:00Z"),
            ("14:05:30", "2026-02-28T12:05:30Z"),
            ("11:05:00.25Z", "2026-03-01T11:05:00.25Z"),
            ("2026-02-03 04:05", "2026-02-03T02:05:00Z"),
            ("2026-02-03", "2026-02-02T22:00:00Z"),
            ("2026-02-03T04:05:06.789Z", "2026-02-03T04:05:06.789Z"),
        ] {
            assert_eq!(time(text, &now).unwrap().to_string(), expected, "{text}");
        }
        for text in ["", "0", "soon", "25:00", "09:05+01:00", "2027-01-01"] {
            assert!(moment_before(text, &now).is_err(), "{text}");
        }
    }
}
