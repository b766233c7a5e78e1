//! Parses durations, sizes and CPU counts.
//!
//! Fractions are parsed as digits, never as floats, so there is no rounding.

use std::time::Duration;

use jiff::{Span, SpanRelativeTo};
use reconciler_core::{cost::Money, time::Millis};

/// A parse error with a suggested fix.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BadQuantity {
    pub message: String,
    pub hint: String,
}

const DURATION_HINT: &str =
    "use a number and a unit, such as \"250ms\", \"10s\", \"1m 30s\", \"2h\"";
const SIZE_HINT: &str = "use a number and a unit, such as \"512M\", \"1.5G\" or \"10 GiB\"";
const CPUS_HINT: &str = "use a number with up to three decimals, such as 0.5, or \"500m\"";

pub(crate) const MIB: u64 = 1 << 20;

fn bad(message: impl Into<String>, hint: &str) -> BadQuantity {
    BadQuantity { message: message.into(), hint: hint.to_owned() }
}

/// A decimal number that is followed by a unit.
struct Number<'a> {
    /// The number without its decimal point.
    digits: u128,
    /// What `digits` must be divided by.
    divisor: u128,
    unit: &'a str,
}

impl<'a> Number<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let text = text.trim();
        let end = text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len());
        let (number, unit) = text.split_at(end);
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        let digits = format!("{whole}{fraction}").parse::<u64>().ok()?.into();
        let divisor = 10_u64.checked_pow(fraction.len().try_into().ok()?)?.into();
        Some(Self { digits, divisor, unit: unit.trim_start() })
    }
}

/// A comma is a decimal point in some countries and separates thousands in others.
fn no_comma(text: &str, hint: &str) -> Result<(), BadQuantity> {
    let is_between_digits =
        |[a, b, c]: &[u8; 3]| a.is_ascii_digit() && *b == b',' && c.is_ascii_digit();
    if text.as_bytes().array_windows().any(is_between_digits) {
        let message = format!("`{text}` is ambiguous: a comma may mark decimals or thousands");
        return Err(bad(message, hint));
    }
    Ok(())
}

/// Parses a duration, which must be a whole number of milliseconds.
pub(crate) fn duration(text: &str) -> Result<Millis, BadQuantity> {
    no_comma(text, DURATION_HINT)?;
    let malformed = || bad(format!("`{text}` is not a duration"), DURATION_HINT);
    let duration = parse_duration(text).ok_or_else(malformed)?;
    if duration.subsec_nanos() % 1_000_000 != 0 {
        return Err(bad(format!("`{text}` is not a whole number of milliseconds"), DURATION_HINT));
    }
    duration.as_millis().try_into().map(Millis::new).map_err(|_overflow| malformed())
}

/// Like [`duration`], but a number other than zero needs a unit.
pub(crate) fn duration_with_unit(text: &str) -> Result<Millis, BadQuantity> {
    let (length, text) = (duration(text)?, text.trim());
    if length == Millis::ZERO || text.contains(char::is_alphabetic) {
        return Ok(length);
    }
    let hint =
        format!("write \"{text}h\" for hours, \"{text}m\" for minutes or \"{text}s\" for seconds");
    Err(bad(format!("`{text}` has no unit"), &hint))
}

/// Formats a duration in the syntax that `duration` parses.
pub fn show(length: Millis) -> String {
    length.to_string()
}

/// Parses an amount in dollars.
pub fn money(text: &str) -> Result<Money, BadQuantity> {
    let hint = "use dollars, such as 2, 0.35 or \"$0.35\"";
    no_comma(text, hint)?;
    Money::parse(text).ok_or_else(|| bad(format!("`{text}` is not an amount of money"), hint))
}

/// Parses a size into bytes, rounding up. As in Docker, every unit is binary: `1g`, `1GB`, `1Gi`
/// and `1 GiB` are the same.
pub(crate) fn bytes(text: &str) -> Result<u64, BadQuantity> {
    no_comma(text, SIZE_HINT)?;
    let malformed = || bad(format!("`{text}` is not a size"), SIZE_HINT);
    let number = Number::parse(text).ok_or_else(malformed)?;
    let unit = number.unit.to_ascii_lowercase();
    if unit.is_empty() {
        let text = text.trim();
        let is_large = number.digits / number.divisor >= MIB.into();
        let hint =
            if is_large { format!("\"{text}B\"") } else { format!("\"{text}M\" or \"{text}G\"") };
        return Err(bad(
            format!("`{text}` is ambiguous: it has no unit"),
            &format!("write {hint}"),
        ));
    }
    let prefix = unit.strip_suffix('b').unwrap_or(&unit);
    let prefix = prefix.strip_suffix('i').filter(|rest| !rest.is_empty()).unwrap_or(prefix);
    let power = ["", "k", "m", "g", "t"].iter().position(|known| *known == prefix);
    let power =
        power.ok_or_else(|| bad(format!("`{}` is not a unit of size", number.unit), SIZE_HINT))?;
    let size = (number.digits << (10 * power)).div_ceil(number.divisor).try_into().ok();
    size.filter(|size| *size > 0).ok_or_else(|| bad(format!("`{text}` is out of range"), SIZE_HINT))
}

/// Parses a memory or disk size into MiB, rounding up.
pub fn mebibytes(text: &str) -> Result<u64, BadQuantity> {
    let size = bytes(text)?;
    if size < MIB {
        return Err(bad(format!("`{text}` is less than 1 MiB"), SIZE_HINT));
    }
    Ok(size.div_ceil(MIB))
}

/// Parses a CPU count into thousandths: `2`, `0.5` or `500m`.
pub fn millicpus(text: &str) -> Result<u32, BadQuantity> {
    no_comma(text, CPUS_HINT)?;
    let malformed = || bad(format!("`{text}` is not a valid CPU count"), CPUS_HINT);
    let number = Number::parse(text).ok_or_else(malformed)?;
    let millis = match number.unit {
        "" => number.digits * 1_000,
        "m" => number.digits,
        _ => return Err(malformed()),
    };
    if millis % number.divisor != 0 {
        return Err(bad(format!("`{text}` is not a whole number of thousandths"), CPUS_HINT));
    }
    let millis = (millis / number.divisor).try_into().ok().filter(|millis| *millis > 0);
    millis.ok_or_else(|| bad(format!("CPU count `{text}` is out of range"), CPUS_HINT))
}

/// Parses a duration such as `250ms`, `1.5s`, `1m 30s` or `2d`. The largest unit comes first, and a
/// day is 24 hours. A number alone counts seconds.
///
/// Returns `None` if `text` is not a duration, is negative, or counts months or years.
pub fn parse_duration(text: &str) -> Option<Duration> {
    let text = text.trim();
    let unit =
        if text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.') { "s" } else { "" };
    let span: Span = format!("{text}{unit}").parse().ok()?;
    span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_read_unit_by_unit() {
        let table = [
            ("250ms", 250),
            ("30", 30_000),
            ("10s", 10_000),
            ("1m 30s", 90_000),
            ("2h", 7_200_000),
        ];
        for (text, ms) in table {
            assert_eq!(duration(text).map(Millis::get), Ok(ms), "{text}");
        }
        for (text, ms) in [(" 1 d 90m ", 91_800_000), ("1.5s", 1_500), ("2min", 120_000)] {
            assert_eq!(duration(text).map(Millis::get), Ok(ms), "{text}");
        }
        assert_eq!(duration("1h2m3s4ms").map(Millis::get), Ok(3_723_004));
        for text in ["", ".", "s", "10 parsecs", "1s 1s", "1s 1m", "-1s", "1us", "1mo", "9e9s"] {
            assert!(duration(text).is_err(), "{text}");
        }
        assert!(duration("99999999999999999d").is_err());
    }

    #[test]
    fn formatted_durations_parse_back() {
        for ms in [0, 1, 999, 1_000, 90_000, 3_723_004, 90_061_001] {
            assert_eq!(duration(&show(Millis::new(ms))), Ok(Millis::new(ms)));
        }
    }

    #[test]
    fn every_unit_of_size_is_binary() {
        for text in ["512M", "512MB", "512m", "512mb", "512Mi", "512 MiB", "0.5g", "524288k"] {
            assert_eq!(mebibytes(text), Ok(512), "{text}");
        }
        for (text, size) in [("1g", 1_024), ("1Gi", 1_024), ("1.5 GiB", 1_536), ("0.1G", 103)] {
            assert_eq!(mebibytes(text), Ok(size), "{text}");
        }
        for text in ["", "MiB", "0 MiB", "5k", "1iB", "1.2.3G", "-1G", "18446744073709551615 TiB"] {
            assert!(mebibytes(text).is_err(), "{text}");
        }
    }

    #[test]
    fn an_ambiguous_value_names_the_cause() {
        assert_eq!(mebibytes("512").unwrap_err().hint, "write \"512M\" or \"512G\"");
        assert_eq!(mebibytes("536870912").unwrap_err().hint, "write \"536870912B\"");
        assert_eq!(mebibytes("536870912B"), Ok(512));
        for error in [mebibytes("1,5G").err(), millicpus("0,5").err(), duration("1,500s").err()] {
            assert!(error.unwrap().message.contains("a comma"));
        }
    }

    #[test]
    fn cpu_counts_are_whole_thousandths() {
        for (text, millis) in
            [("0.5", 500), (".5", 500), ("500m", 500), ("2", 2_000), ("1.1250", 1_125)]
        {
            assert_eq!(millicpus(text), Ok(millis), "{text}");
        }
        for text in ["", "0", "0.0", "1.0001", "0.5m", "500M", "-1", "1e3", "5000000"] {
            assert!(millicpus(text).is_err(), "{text}");
        }
    }
}
