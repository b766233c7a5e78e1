//! The spellings of other schedulers: `monday`, `0/15` and `@every 5m`.

use driver_syntax::parse::quantity::parse_duration;

pub(super) const EVERY: &str = "@every";
const INTERVAL_MAX: u64 = 366 * 86_400;

/// One field of a pattern.
pub(super) struct Field {
    pub(super) name: &'static str,
    pub(super) first: u32,
    pub(super) last: u32,
    /// The period after which its values start again.
    pub(super) period: &'static str,
    words: &'static str,
}

const MONTHS: &str =
    "january february march april may june july august september october november december";
const WEEKDAYS: &str = "sunday monday tuesday wednesday thursday friday saturday";

pub(super) static FIELDS: [Field; 6] = [
    Field { name: "second", first: 0, last: 59, period: "minute", words: "" },
    Field { name: "minute", first: 0, last: 59, period: "hour", words: "" },
    Field { name: "hour", first: 0, last: 23, period: "day", words: "" },
    Field { name: "day", first: 1, last: 31, period: "month", words: "" },
    Field { name: "month", first: 1, last: 12, period: "year", words: MONTHS },
    Field { name: "weekday", first: 0, last: 6, period: "week", words: WEEKDAYS },
];

/// The seconds between the firings of a valid `@every`.
pub(super) fn interval(pattern: &str) -> Option<u64> {
    let (_, length) =
        pattern.split_once(' ').filter(|(word, _)| word.eq_ignore_ascii_case(EVERY))?;
    let length = parse_duration(length).filter(|length| length.subsec_nanos() == 0)?;
    Some(length.as_secs()).filter(|seconds| (1..=INTERVAL_MAX).contains(seconds))
}

/// Rewrites long names and steps without a range, so that a driver of any release reads the pattern.
pub(super) fn usual(pattern: &str) -> String {
    let written: Vec<_> = pattern.split(' ').collect();
    if !matches!(written.len(), 5 | 6) {
        return pattern.to_owned();
    }
    let fields = FIELDS.iter().skip(FIELDS.len() - written.len()).zip(written);
    let fields = fields.map(|(field, text)| {
        let items = text.split(',').map(|item| field.with_range(&field.with_short_names(item)));
        items.collect::<Vec<_>>().join(",")
    });
    fields.collect::<Vec<_>>().join(" ")
}

impl Field {
    fn with_short_names(&self, item: &str) -> String {
        let is_other = |c: char| !c.is_ascii_alphabetic();
        let shortened = item.split_inclusive(is_other).map(|part| {
            let word = part.trim_end_matches(is_other).to_ascii_lowercase();
            if word.len() > 3 && self.words.split(' ').any(|name| name.starts_with(&word)) {
                [&word[..3], &part[word.len()..]].concat()
            } else {
                part.to_owned()
            }
        });
        shortened.collect()
    }

    fn with_range(&self, item: &str) -> String {
        let Some((start, step)) = item.split_once('/') else { return item.to_owned() };
        if start.is_empty() || start.contains(['*', '?', '-']) {
            item.to_owned()
        } else if start.parse() != Ok(self.first) {
            format!("{start}-{}/{step}", self.last)
        } else if step == "1" {
            "*".to_owned()
        } else {
            format!("*/{step}")
        }
    }
}
