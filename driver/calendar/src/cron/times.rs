//! Turns cron patterns into times, with the system's time zone database.

use croner::{errors::CronError, parser::CronParser};
use driver_syntax::parse::quantity::BadQuantity;
use reconciler_core::{desired::Cron, time::Timestamp};

use super::spelling::{self, FIELDS};
use crate::windows::{Calendar, instant};

/// Every pattern that fires at all does so after this time, the start of the year 2000.
const LONG_AGO: Timestamp = Timestamp::from_millis(946_684_800_000);

pub(super) fn parse(pattern: &str) -> Result<croner::Cron, CronError> {
    let pattern = if pattern.eq_ignore_ascii_case("@midnight") { "@daily" } else { pattern };
    CronParser::new().parse(pattern)
}

/// The first firing after `after`. `None` if this machine does not know the time zone.
///
/// A fixed time that the clocks skip moves to the end of the gap, and of one that they repeat the
/// first counts.
pub fn next(cron: &Cron, after: Timestamp) -> Option<Timestamp> {
    if let Some(length) = spelling::interval(&cron.pattern) {
        // Counted from a fixed time, so that neither a deploy nor a new driver moves the firings.
        let next = after.as_millis().checked_add(1)?.checked_next_multiple_of(length * 1_000)?;
        return Some(Timestamp::from_millis(next));
    }
    let second = Timestamp::from_millis(after.as_millis() / 1_000 * 1_000);
    let from = instant(second)?.to_zoned_datetime(Calendar::zone(&cron.timezone)?);
    let next = parse(&cron.pattern).ok()?.find_next_occurrence(&from, false).ok()?;
    Some(Timestamp::from_millis(next.timestamp().as_millisecond().try_into().ok()?))
}

/// `at` in the time zone of `cron`, as `Sat 2027-03-27 02:30:00 CET`.
pub fn local(cron: &Cron, at: Timestamp) -> String {
    let zone = Calendar::zone(&cron.timezone).unwrap_or(jiff::tz::TimeZone::UTC);
    let local = instant(at).unwrap_or(jiff::Timestamp::MAX).to_zoned_datetime(zone);
    local.strftime("%a %Y-%m-%d %H:%M:%S %Z").to_string()
}

/// The name and text of the first field that is invalid by itself.
fn bad_field<'a>(fields: &[&'a str]) -> Option<(&'static str, &'a str)> {
    let alone = |at| {
        let all = fields.iter().enumerate().map(|(it, field)| if it == at { *field } else { "*" });
        all.collect::<Vec<_>>().join(" ")
    };
    let at = (0..fields.len()).find(|at| parse(&spelling::usual(&alone(*at))).is_err())?;
    Some((FIELDS.get(at + FIELDS.len() - fields.len())?.name, fields.get(at)?))
}

/// Checks that a pattern is valid and fires. Returns its usual spelling.
pub fn pattern(text: &str) -> Result<String, BadQuantity> {
    let fields: Vec<_> = text.split_whitespace().collect();
    let pattern = fields.join(" ");
    let invalid = |why: &dyn std::fmt::Display| BadQuantity {
        message: format!("invalid schedule `{pattern}`: {why}"),
        hint: "write minute, hour, day, month and weekday, such as \"30 2 * * *\", with the \
               seconds in front if you need them; or \"@hourly\", \"@daily\", \"@weekly\", \
               \"@monthly\", \"@yearly\" or \"@every 5m\""
            .to_owned(),
    };
    if fields.first().is_some_and(|word| word.eq_ignore_ascii_case(spelling::EVERY)) {
        let why = "the interval must be whole seconds, from 1s to 366 days";
        return spelling::interval(&pattern).map(|_| pattern.clone()).ok_or_else(|| invalid(&why));
    }
    let pattern = spelling::usual(&pattern);
    match (fields.len(), pattern.starts_with('@')) {
        (_, true) => parse(&pattern).map_err(|_any| invalid(&"this name is not supported"))?,
        (5 | 6, false) => parse(&pattern).map_err(|error| match bad_field(&fields) {
            Some((name, field)) => invalid(&format_args!("`{field}` is not a valid {name}")),
            None => invalid(&error),
        })?,
        (_, false) => return Err(invalid(&"it needs five or six fields")),
    };
    if next(&Cron::new(&pattern, Cron::UTC), LONG_AGO).is_none() {
        return Err(BadQuantity {
            message: format!("the schedule `{pattern}` never fires"),
            hint: "choose a day that the month has; `L` is its last day".to_owned(),
        });
    }
    Ok(pattern)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first `N` firings in Berlin after `from`, in local time.
    fn firings<const N: usize>(pattern: &str, from: &str) -> [String; N] {
        let (cron, from) = (Cron::new(pattern, "Europe/Berlin"), from.parse::<jiff::Timestamp>());
        let mut at = Timestamp::from_millis(from.unwrap().as_millisecond().try_into().unwrap());
        std::array::from_fn(|_| {
            at = next(&cron, at).unwrap();
            local(&cron, at)
        })
    }

    #[test]
    fn a_skipped_time_fires_at_the_end_of_the_gap() {
        let expected = ["Sun 2027-03-28 03:00:00 CEST", "Mon 2027-03-29 02:30:00 CEST"];
        assert_eq!(firings("30 2 * * *", "2027-03-27T12:00Z"), expected);
    }

    #[test]
    fn a_repeated_time_fires_once() {
        let expected = ["Sun 2027-10-31 02:30:00 CEST", "Mon 2027-11-01 02:30:00 CET"];
        assert_eq!(firings("30 2 * * *", "2027-10-30T12:00Z"), expected);
        // A driver that made the firing up during the repeated hour must not fire it again.
        assert_eq!(firings("30 2 * * *", "2027-10-31T02:10+01"), [expected[1]]);
    }

    #[test]
    fn an_interval_goes_on_through_a_repeated_hour() {
        let expected = ["02:30:00 CEST", "02:00:00 CET", "02:30:00 CET", "03:00:00 CET"];
        let expected = expected.map(|time| format!("Sun 2027-10-31 {time}"));
        assert_eq!(firings("*/30 * * * *", "2027-10-31T02:10+02"), expected);
    }

    #[test]
    fn firings_are_on_whole_seconds() {
        let expected = ["Mon 2027-01-04 01:00:02 CET", "Mon 2027-01-04 01:00:04 CET"];
        assert_eq!(firings("*/2 * * * * *", "2027-01-04T00:00:00.750Z"), expected);
    }

    #[test]
    fn every_keeps_its_interval_across_hours_and_clock_changes() {
        let expected = ["02:45:00 CEST", "02:30:00 CET", "03:15:00 CET"];
        let expected = expected.map(|time| format!("Sun 2027-10-31 {time}"));
        assert_eq!(firings("@every 45m", "2027-10-31T00:00Z"), expected);
        assert!(pattern("@every 1h30m").is_ok());
        for text in ["@every", "@every 0s", "@every 1500ms", "@every soon", "@every 9999h"] {
            assert!(pattern(text).is_err(), "{text}");
        }
    }

    #[test]
    fn other_spellings_become_the_usual_ones() {
        for (text, usual) in [
            ("0/15 * * * Monday-friday", "*/15 * * * mon-fri"),
            ("0 5/20 1 1/1 january,sept tues,sunday#2", "0 5-59/20 1 * jan,sep tue,sun#2"),
            ("0 0 2/10 * monday/2", "0 0 2-31/10 * mon-6/2"),
            ("0 0 * JUL FRIL", "0 0 * JUL FRIL"),
        ] {
            assert_eq!(pattern(text).ok().as_deref(), Some(usual));
        }
        for text in ["0 0 * * mondy", "60/5 * * * *", "0/0 * * * *"] {
            assert!(pattern(text).is_err(), "{text}");
        }
    }

    #[test]
    fn usual_spellings_are_accepted() {
        for text in ["@daily", "@midnight", "0 9 * * mon-fri", "0 0 29 2 *", "0 0 L * *"] {
            assert_eq!(pattern(text).ok().as_deref(), Some(text));
        }
        assert_eq!(pattern(" 0  3 * * 7 ").ok().as_deref(), Some("0 3 * * 7"));
    }
}
