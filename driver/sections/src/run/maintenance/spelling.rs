//! Parses days of the week, times of day and kinds of change.

use std::collections::BTreeSet;

use driver_syntax::{
    diagnostics::suggest::{listed, nearest},
    parse::quantity::BadQuantity,
};
use reconciler_core::desired::Disruption;

const DAYS: [&str; 7] =
    ["mondays", "tuesdays", "wednesdays", "thursdays", "fridays", "saturdays", "sundays"];

/// Parses days and ranges of days, separated by commas or spaces. Monday is 0.
pub(super) fn days(text: &str) -> Result<BTreeSet<u8>, BadQuantity> {
    let bad = || BadQuantity {
        message: format!("`{text}` is not a day of the week"),
        hint:
            "use names such as \"sat\" or \"Saturday\", a range such as \"mon-fri\", or \"daily\""
                .to_owned(),
    };
    let plain =
        text.to_lowercase().replace(" to ", "-").replace("..", "-").replace('\u{2013}', "-");
    let plain = plain.split('-').map(str::trim).collect::<Vec<_>>().join("-");
    let mut days = BTreeSet::new();
    for word in plain.split([',', ' ']).filter(|word| !word.is_empty()) {
        let (first, last) = range(word).ok_or_else(bad)?;
        // A range such as "fri-mon" continues into the next week.
        let last = if last < first { last + 7 } else { last };
        days.extend((first..=last).map(|day| day % 7));
    }
    if days.is_empty() { Err(bad()) } else { Ok(days) }
}

fn range(word: &str) -> Option<(u8, u8)> {
    let day = |name: &str| {
        let found = (0..).zip(DAYS).find(|(_, full)| name.len() >= 2 && full.starts_with(name));
        found.map(|(day, _)| day)
    };
    match word {
        "daily" | "*" => Some((0, 6)),
        "weekdays" => Some((0, 4)),
        "weekend" | "weekends" => Some((5, 6)),
        _ => {
            let (first, last) = word.split_once('-').unwrap_or((word, word));
            day(first).zip(day(last))
        }
    }
}

/// Parses a time of day into its hour and minute.
pub(super) fn time(text: &str) -> Result<(u8, u8), BadQuantity> {
    hour_and_minute(&text.trim().to_lowercase()).ok_or_else(|| BadQuantity {
        message: format!("`{text}` is not a time of day"),
        hint: "use hours and minutes from \"00:00\" to \"23:59\", or a time such as \"2am\""
            .to_owned(),
    })
}

fn hour_and_minute(text: &str) -> Option<(u8, u8)> {
    let mut halves = [("am", 0), ("pm", 12)].into_iter();
    let half = halves.find_map(|(suffix, add)| Some((text.strip_suffix(suffix)?, add)));
    let parts: Vec<&str> = half.map_or(text, |(rest, _)| rest.trim_end()).split(':').collect();
    let (hour, minute) = match parts.as_slice() {
        [hour] if half.is_some() => (*hour, "00"),
        [hour, minute] | [hour, minute, "00"] if minute.len() == 2 => (*hour, *minute),
        _ => return None,
    };
    let (hour, minute): (u8, u8) = (hour.parse().ok()?, minute.parse().ok()?);
    let hour = match half {
        Some((_, add)) => (1..=12).contains(&hour).then(|| hour % 12 + add)?,
        None => hour,
    };
    (hour < 24 && minute < 60).then_some((hour, minute))
}

/// Parses a kind of change. The names that guardrails use for the same actions work too.
pub(super) fn kind(text: &str) -> Result<Disruption, BadQuantity> {
    let name = match text {
        "replace" => "update",
        "destroy" => "remove",
        other => other,
    };
    Disruption::ALL.into_iter().find(|kind| kind.as_str().eq_ignore_ascii_case(name)).ok_or_else(
        || {
            let names = Disruption::ALL.map(Disruption::as_str);
            let hint = nearest(text, names).map_or_else(
                || format!("the kinds are {}; other changes need no window", listed(names)),
                |name| format!("did you mean `{name}`?"),
            );
            BadQuantity { message: format!("`{text}` is not a kind of change"), hint }
        },
    )
}

#[cfg(test)]
mod tests {
    use super::{days, time};

    #[test]
    fn days_have_many_spellings() {
        let cases: [(&str, &[u8]); 8] = [
            ("sat", &[5]),
            ("Saturday", &[5]),
            ("Tues, THURS", &[1, 3]),
            ("mon-fri", &[0, 1, 2, 3, 4]),
            ("Friday - Monday", &[0, 4, 5, 6]),
            ("sat sun", &[5, 6]),
            ("weekends", &[5, 6]),
            ("daily", &[0, 1, 2, 3, 4, 5, 6]),
        ];
        for (text, wanted) in cases {
            assert_eq!(Vec::from_iter(days(text).unwrap()), wanted, "{text}");
        }
        for text in ["", "s", "6", "mon-", "mon-tue-wed", "satruday"] {
            assert!(days(text).is_err(), "{text}");
        }
    }

    #[test]
    fn times_have_many_spellings() {
        for text in ["02:00", "2:00", "02:00:00", "2am", "2:00 AM"] {
            assert_eq!(time(text), Ok((2, 0)), "{text}");
        }
        assert_eq!([time("12am"), time("12:30pm")], [Ok((0, 0)), Ok((12, 30))]);
        for text in ["", "2", "2:0", "24:00", "02:60", "13pm", "0am", "02:00:30", "255pm"] {
            assert!(time(text).is_err(), "{text}");
        }
    }
}
