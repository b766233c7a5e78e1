//! Finds the valid patterns that do not do what cron does, or what they seem to say.

use std::ops::Range;

use croner::parser::{CronParser, FixedTimeRule};
use driver_syntax::diagnostics::diagnostic::Diagnostic;
use jiff::tz::TimeZone;
use reconciler_core::desired::Cron;

use super::{
    spelling::{FIELDS, Field},
    times::parse,
};
use crate::windows::Calendar;

/// The coming changes of the clocks that are examined.
const CLOCK_CHANGES: usize = 4;

struct Surprise {
    /// The rest of a sentence about the schedule.
    effect: String,
    hint: String,
}

impl Surprise {
    fn new(effect: impl Into<String>, hint: impl Into<String>) -> Self {
        Self { effect: effect.into(), hint: hint.into() }
    }
}

/// The warnings about a valid schedule. `unused_zone` is this machine's zone, if the file names none.
pub fn warnings(cron: &Cron, unused_zone: Option<&str>, span: &Range<usize>) -> Vec<Diagnostic> {
    let mut found = Vec::from_iter(unused_zone.and_then(|zone| not_local(cron, zone)));
    let mut fields: Vec<_> = cron.pattern.split(' ').collect();
    let has_seconds = fields.len() == FIELDS.len();
    if !has_seconds {
        fields.insert(0, "0");
    }
    if let [second, minute, hour, day, month, weekday] = fields[..] {
        found.extend(either_day(day, weekday));
        found.extend(
            FIELDS.iter().zip(&fields).filter_map(|(field, text)| uneven_step(field, text)),
        );
        found.extend(burst(second, minute, hour));
        if month == "*" && ["29", "30", "31"].contains(&day) {
            let effect = format!("skips the months that have no day {day}");
            found.push(Surprise::new(effect, "write `L` for the last day of each month"));
        }
        if has_seconds && day == "?" && weekday.starts_with(|c: char| c.is_ascii_digit()) {
            let effect = "counts Monday as 1, while Quartz counts Sunday as 1";
            found.push(Surprise::new(effect, "write the name of the weekday, such as `mon`"));
        }
        if ![second, minute, hour].iter().any(|field| field.starts_with('*')) {
            found.extend(clock_change(cron));
        }
    }
    let warning = |Surprise { effect, hint }| {
        Diagnostic::new(span.clone(), format!("the schedule `{}` {effect}", cron.pattern))
            .hint(hint)
    };
    found.into_iter().map(warning).collect()
}

fn either_day(day: &str, weekday: &str) -> Option<Surprise> {
    let is_any = |field: &str| matches!(field.split(',').next(), Some("*" | "?"));
    if is_any(day) || is_any(weekday) || weekday.starts_with('+') {
        return None;
    }
    let unlike = if day.starts_with('*') || weekday.starts_with('*') {
        ", while cron needs both here"
    } else {
        ", not only when both do"
    };
    Some(Surprise::new(
        format!("runs when either the day or the weekday matches{unlike}"),
        format!("to need both, write the weekday as `+{weekday}`"),
    ))
}

/// A step starts again in each period, so `*/45` is not every 45 minutes.
fn uneven_step(field: &Field, text: &str) -> Option<Surprise> {
    let Field { name, first, last, period, .. } = *field;
    let (range, step) = text.split_once('/')?;
    let step: u32 = step.parse().ok().filter(|step| *step > 0)?;
    let (start, end): (u32, u32) = match range.split_once('-') {
        Some((start, end)) => (start.parse().ok()?, end.parse().ok()?),
        None if range == "*" => (first, last),
        None => return None,
    };
    let length = last - first + 1;
    let is_whole = end >= last && start < first + step;
    if step <= length && (!is_whole || length.is_multiple_of(step)) {
        return None;
    }
    let values = (start..=end).filter(|value| (value - start).is_multiple_of(step));
    let values = values.map(|value| value.to_string()).collect::<Vec<_>>().join(",");
    let interval = match name {
        "second" | "minute" | "hour" => {
            format!("write \"@every {step}{name:.1}\" for an even interval, or")
        }
        "month" => "write".to_owned(),
        _ => format!("write \"@every {}h\" for an even interval, or", step * 24),
    };
    Some(Surprise::new(
        format!("does not run every {step} {name}s, because `{text}` starts again each {period}"),
        format!("{interval} `{values}` to keep these times"),
    ))
}

/// `* 3 * * *` is usually meant to run once. A range, such as `* 9-17`, is meant as it is.
fn burst(second: &str, minute: &str, hour: &str) -> Option<Surprise> {
    let is_points = |field: &str| {
        !["*", "*/1"].contains(&field) && (field.contains('/') || !field.contains('-'))
    };
    let Field { name, period, .. } = if second == "*" && is_points(minute) {
        &FIELDS[0]
    } else if minute == "*" && is_points(hour) {
        &FIELDS[1]
    } else {
        return None;
    };
    Some(Surprise::new(
        format!("runs 60 times in each {period} that matches"),
        format!("write the {name} as `0` to run once, or as `0-59` to keep these times"),
    ))
}

/// When the clocks change, cron runs each listed time once. Here only a single time is treated so.
fn clock_change(cron: &Cron) -> Option<Surprise> {
    let zone = Calendar::zone(&cron.timezone)?;
    let ours = parse(&cron.pattern).ok()?;
    let parser = CronParser::builder().fixed_time_rule(FixedTimeRule::All).build();
    let classic = parser.parse(&cron.pattern).ok()?;
    for change in zone.following(jiff::Timestamp::now()).take(CLOCK_CHANGES) {
        let before = jiff::Timestamp::from_second(change.timestamp().as_second() - 1).ok()?;
        let before = before.to_zoned_datetime(zone.clone());
        let next = |pattern: &croner::Cron| pattern.find_next_occurrence(&before, false).ok();
        if next(&ours) != next(&classic) {
            return Some(Surprise::new(
                "skips or repeats a run when the clocks change, which cron does not",
                "avoid the hour in which they change, or set `timezone = \"UTC\"`",
            ));
        }
    }
    None
}

fn not_local(cron: &Cron, name: &str) -> Option<Surprise> {
    let zone = Calendar::zone(name)?;
    let pattern = parse(&cron.pattern).ok()?;
    if pattern.pattern.hours.values().len() == 24 {
        return None;
    }
    let now = jiff::Timestamp::now();
    let is_utc =
        zone.to_offset(now) == TimeZone::UTC.to_offset(now) && zone.following(now).next().is_none();
    (!is_utc).then(|| {
        Surprise::new(
            format!("is in UTC, while cron would use this machine's zone, {name}"),
            "add `timezone = \"local\"`, or `timezone = \"UTC\"` to keep these times",
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn messages(pattern: &str, unused_zone: Option<&str>) -> Vec<String> {
        assert!(crate::cron::pattern(pattern).is_ok(), "{pattern}");
        let found = warnings(&Cron::new(pattern, "Europe/Berlin"), unused_zone, &(0..0));
        found.iter().map(|warning| warning.message.to_string()).collect()
    }

    #[test]
    fn each_surprise_gets_one_warning() {
        for (pattern, words) in [
            ("0 0 1-7 * */7", "cron needs both"),
            ("0 0 */1 * mon", "cron needs both"),
            ("0 0 13 * 5", "not only when both"),
            ("*/45 * * * *", "every 45 minutes"),
            ("*/90 * * * *", "every 90 minutes"),
            ("0 1-23/5 * * mon", "every 5 hours"),
            ("0 0 */14 * *", "every 14 days"),
            ("* */2 * * *", "60 times in each hour"),
            ("* 5 * * * *", "60 times in each minute"),
            ("0 0 31 * *", "no day 31"),
            ("0 0 12 ? * 2", "Quartz"),
            ("30 2,14 * * *", "clocks change"),
        ] {
            let found = messages(pattern, None);
            assert!(matches!(&found[..], [one] if one.contains(words)), "{pattern}: {found:?}");
        }
        assert_eq!(messages("@daily", Some("Europe/London")).len(), 1);
    }

    #[test]
    fn plain_patterns_and_the_suggested_ones_get_none() {
        let patterns = "* * * * *|30 2 * * *|*/15 9-17 * * mon-fri|0 9-17/5 * * *|0 0 1-7 * +*/7|\
            0,45 * * * *|0-59 4 * * *|0 0 L * *|30 6,18 * * *|*/10 * * * * *|@daily|@every 45m";
        for pattern in patterns.split('|') {
            assert_eq!(messages(pattern, Some("Etc/UTC")), [""; 0], "{pattern}");
        }
        assert!(messages("*/5 * * * *", Some("Asia/Tokyo")).is_empty());
    }
}
