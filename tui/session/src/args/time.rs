//! Points in the past, as `--since` and `--at` take them.

use jiff::{ZonedDateTime, civil, tz::TimeZone};

/// Parses an age such as `10m`, a time with an offset, or a local date or time of day.
pub fn time(text: &str, now: &ZonedDateTime) -> Option<jiff::Timestamp> {
    // tidy: reads the user's argument
    // The parser of durations would read `09:30:00` as nine and a half hours.
    let age = Some(text.strip_suffix(" ago").unwrap_or(text)).filter(|age| !age.contains(':'));
    if let Some(age) = age.and_then(driver_config::parse_duration) {
        return Some(now.timestamp().checked_sub(age).unwrap_or(jiff::Timestamp::UNIX_EPOCH));
    }
    if let Ok(time) = text.parse() {
        return Some(time);
    }
    if let Ok(local) = text.parse::<civil::DateTime>() {
        return now.time_zone().to_timestamp(local).ok();
    }
    let (clock, now) = match text.strip_suffix('Z') {
        Some(clock) => (clock, now.with_time_zone(TimeZone::UTC)),
        None => (text, now.clone()),
    };
    // The parser would ignore an offset, and needs two digits for the hour.
    let (hour, rest) = clock.split_once(':').filter(|_| !clock.contains(['+', '-']))?;
    let today = now.with().time(format!("{hour:0>2}:{rest}").parse().ok()?).build().ok()?;
    Some(if today > now { today.yesterday().ok()? } else { today }.timestamp())
}
