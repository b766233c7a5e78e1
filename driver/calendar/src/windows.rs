//! Turns maintenance windows into times, with the system's time zone database.

use std::{fs, path::Path};

use driver_syntax::parse::quantity::BadQuantity;
use jiff::{
    Span,
    civil::{Date, Time},
    tz::TimeZone,
};
use reconciler_core::{
    desired::{ClusterShape, Disruptions, Maintenance, Schedule, Window},
    time::Timestamp,
};

/// The days around today on which windows are looked for. A window lasts at most a week. Two weeks
/// ahead include one without a change of the clocks.
const DAYS: std::ops::RangeInclusive<i32> = -8..=15;

/// The windows of a run around one moment.
pub struct Calendar<'a> {
    pub settings: &'a Maintenance,
    /// `None` if this machine does not know the zone. No window opens then.
    zone: Option<TimeZone>,
    pub schedule: Schedule<'a>,
}

impl<'a> Calendar<'a> {
    /// Looks up a time zone. UTC needs no database.
    pub(crate) fn zone(name: &str) -> Option<TimeZone> {
        if name.eq_ignore_ascii_case("utc") {
            return Some(TimeZone::UTC);
        }
        TimeZone::get(name).ok().filter(|zone| !zone.is_unknown())
    }

    /// The calendar of `shape`, if that has windows.
    pub fn of(shape: &'a ClusterShape, now: Timestamp) -> Option<Self> {
        Some(Self::new(shape.run_settings().maintenance.as_ref()?, now))
    }

    fn new(settings: &'a Maintenance, now: Timestamp) -> Self {
        let zone = Self::zone(&settings.timezone);
        let mut starts = Vec::new();
        if let Some((zone, now)) = zone.as_ref().zip(instant(now)) {
            let today = zone.to_datetime(now).date();
            for date in DAYS.filter_map(|days| today.checked_add(Span::new().days(days)).ok()) {
                let windows = settings.windows.iter();
                starts.extend(windows.filter_map(|it| Some((it, start(it, date, zone)?))));
            }
        }
        Self { settings, zone, schedule: Schedule::new(starts, now) }
    }

    /// `at` in the windows' time zone, as `Sat 2027-03-27 02:00 CET`.
    pub fn local(&self, at: Timestamp) -> String {
        let zone = self.zone.clone().unwrap_or(TimeZone::UTC);
        let local = instant(at).unwrap_or(jiff::Timestamp::MAX).to_zoned_datetime(zone);
        local.strftime("%a %Y-%m-%d %H:%M %Z").to_string()
    }

    /// Says when `kinds` are next allowed, as the rest of a sentence: "until ...".
    pub fn until(&self, kinds: &Disruptions) -> String {
        match self.schedule.first_allowing(kinds) {
            Some(at) => format!("until {}", self.local(at)),
            None if self.zone.is_none() => {
                format!("until the driver's machine has the time zone {}", self.settings.timezone)
            }
            None if kinds.len() > 1 => {
                "indefinitely, as no window allows these together".to_owned()
            }
            None => "indefinitely, as no window allows it".to_owned(),
        }
    }
}

/// The name of this machine's time zone, if it has one.
pub fn local_zone() -> Option<String> {
    let is_set = std::env::var_os("TZ").is_some();
    if !is_set && !Path::new("/etc/localtime").exists() {
        return Some("UTC".to_owned());
    }
    if let Some(name) = TimeZone::try_system().ok()?.iana_name() {
        return Some(name.to_owned());
    }
    if is_set {
        return None;
    }
    // `/etc/localtime` is a copy, and not a link that has the name.
    let name = fs::read_to_string("/etc/timezone").ok()?;
    Calendar::zone(name.trim())?.iana_name().map(str::to_owned)
}

/// Reads the name of a time zone, and returns its usual spelling. `local` becomes the name of this
/// machine's zone, so that a driver on another machine keeps the same times.
pub fn timezone(name: &str) -> Result<String, BadQuantity> {
    if name.eq_ignore_ascii_case("local") {
        return local_zone().ok_or_else(|| BadQuantity {
            message: "cannot find the name of this machine's time zone".to_owned(),
            hint: "write an IANA name such as \"Europe/Berlin\", here or in TZ".to_owned(),
        });
    }
    let zone = Calendar::zone(name).ok_or_else(|| BadQuantity {
        message: format!("unknown time zone `{name}`"),
        hint: "use an IANA name such as \"Europe/Berlin\", \"local\" or \"UTC\"; all but \"UTC\" \
               need the `tzdata` package"
            .to_owned(),
    })?;
    Ok(zone.iana_name().unwrap_or(name).to_owned())
}

pub(crate) fn instant(at: Timestamp) -> Option<jiff::Timestamp> {
    jiff::Timestamp::from_millisecond(at.as_millis().try_into().ok()?).ok()
}

/// When `window` opens on `date`, if it does. A time that the clocks skip moves forward by the gap,
/// and of a time that they repeat the first counts.
fn start(window: &Window, date: Date, zone: &TimeZone) -> Option<Timestamp> {
    window.days.get(&date.weekday().to_monday_zero_offset().unsigned_abs())?;
    let time = Time::new(window.at.0.try_into().ok()?, window.at.1.try_into().ok()?, 0, 0).ok()?;
    let start = zone.to_timestamp(date.to_datetime(time)).ok()?;
    Some(Timestamp::from_millis(start.as_millisecond().try_into().ok()?))
}

#[cfg(test)]
mod tests {
    use reconciler_core::{
        desired::{Disruption, Disruptions, Maintenance, Window},
        time::{Millis, Timestamp},
    };

    use super::Calendar;

    fn at(text: &str) -> Timestamp {
        let time: jiff::Timestamp = text.parse().unwrap();
        Timestamp::from_millis(time.as_millisecond().try_into().unwrap())
    }

    fn weekly(zone: &str, day: u8, time: (u8, u8), minutes: u64) -> Maintenance {
        let (mut settings, mut window) = (Maintenance::default(), Window::default());
        (window.days, window.at) = ([day].into(), time);
        (window.length, window.allow) = (Millis::from_secs(minutes * 60), update());
        (settings.timezone, settings.windows) = (zone.to_owned(), vec![window]);
        settings
    }

    fn update() -> Disruptions {
        [Disruption::Update].into()
    }

    /// Checks both edges of an opening to the millisecond, and when the next one starts.
    #[track_caller]
    fn assert_open(settings: &Maintenance, [start, end, next]: [&str; 3]) {
        let first = |now| Calendar::new(settings, now).schedule.first_allowing(&update());
        let just_before = |time: Timestamp| Timestamp::from_millis(time.as_millis() - 1);
        let (start, end) = (at(start), at(end));
        assert_eq!([first(just_before(start)), first(start)], [Some(start); 2]);
        assert_eq!(first(just_before(end)), Some(just_before(end)));
        assert_eq!(first(end), Some(at(next)));
    }

    #[test]
    fn a_window_crosses_midnight_and_the_end_of_the_week() {
        let times = ["2027-01-10T23:00+09", "2027-01-11T02:00+09", "2027-01-17T23:00+09"];
        assert_open(&weekly("Asia/Tokyo", 6, (23, 0), 180), times);
        let times = ["2027-01-04T00:00Z", "2027-01-10T23:59Z", "2027-01-11T00:00Z"];
        assert_open(&weekly("UTC", 0, (0, 0), 7 * 1_440 - 1), times);
    }

    #[test]
    fn a_skipped_start_moves_forward_and_keeps_its_length() {
        let times = ["2027-03-28T03:30+02", "2027-03-28T04:00+02", "2027-04-04T02:30+02"];
        assert_open(&weekly("Europe/Berlin", 6, (2, 30), 30), times);
    }

    #[test]
    fn a_repeated_start_opens_once() {
        let times = ["2027-11-07T01:15-04", "2027-11-07T01:45-04", "2027-11-14T01:15-05"];
        assert_open(&weekly("America/New_York", 6, (1, 15), 30), times);
    }

    #[test]
    fn the_length_is_elapsed_time_when_the_clocks_change() {
        let settings = weekly("Europe/Berlin", 6, (1, 0), 180);
        assert_open(
            &settings,
            ["2027-03-28T01:00+01", "2027-03-28T05:00+02", "2027-04-04T01:00+02"],
        );
        assert_open(
            &settings,
            ["2027-10-31T01:00+02", "2027-10-31T03:00+01", "2027-11-07T01:00+01"],
        );
    }

    #[test]
    fn a_change_of_two_kinds_waits_until_both_are_allowed() {
        let (mut settings, mut second) =
            (weekly("UTC", 0, (1, 0), 120), weekly("UTC", 0, (2, 0), 120));
        second.windows[0].allow = [Disruption::Remove].into();
        settings.windows.extend(second.windows);
        let calendar = Calendar::new(&settings, at("2027-01-04T01:30Z"));
        let both = [Disruption::Update, Disruption::Remove].into();
        assert_eq!(calendar.until(&both), "until Mon 2027-01-04 02:00 UTC");
        assert_eq!(calendar.schedule.first_allowing(&[Disruption::Stop].into()), None);
    }

    #[test]
    fn no_window_opens_in_an_unknown_zone() {
        let settings = weekly("Mars/Olympus", 0, (0, 0), 7 * 1_440);
        let calendar = Calendar::new(&settings, at("2027-01-04T01:30Z"));
        assert!(calendar.until(&update()).ends_with("has the time zone Mars/Olympus"));
    }
}
