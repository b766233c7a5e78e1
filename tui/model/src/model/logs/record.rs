//! Reads a log line that is a JSON object as a time, a level and a message.

use ratatui::style::{Color, Style};
use reconciler_core::time::Timestamp;
use serde_json::{Map, Value};
use tui_kit::style::ansi::Styled;

const TIME_KEYS: &[&str] = &["time", "timestamp", "ts", "@timestamp", "@t"];
const LEVEL_KEYS: &[&str] = &["level", "severity", "levelname", "lvl", "log.level", "@l"];
const MESSAGE_KEYS: &[&str] = &["message", "msg", "event", "@m"];
/// A longer line is not parsed.
const BYTES_MAX: usize = 64 << 10;
/// The years 2001 to 2286 in milliseconds. No number is a time in this range in two units.
const PLAUSIBLE: std::ops::Range<u64> = 1_000_000_000_000..10_000_000_000_000;

#[derive(Clone, Debug)]
pub(super) struct Record {
    pub(super) at: Option<Timestamp>,
    /// The level, the message, and the other fields as `key=value`.
    pub(super) content: Styled,
}

impl Record {
    /// `None` unless `line` is an object with a message.
    pub(super) fn parse(line: &str) -> Option<Self> {
        if !line.starts_with('{') || line.len() > BYTES_MAX {
            return None;
        }
        let mut fields: Map<String, Value> = serde_json::from_str(line).ok()?;
        let text = |value: &Value| value.as_str().map(str::to_owned);
        // Rust's `tracing` nests the message.
        let message = take(&mut fields, MESSAGE_KEYS, text)
            .or_else(|| take(fields.get_mut("fields")?.as_object_mut()?, MESSAGE_KEYS, text))?;
        let at = take(&mut fields, TIME_KEYS, time);
        let mut content = Styled::default();
        if let Some(level) = take(&mut fields, LEVEL_KEYS, level) {
            content.append(style_of(&level), &format!("{level:5} "));
        }
        content.append(Style::new(), message.trim_end());
        fields.retain(|_, value| value.as_object().is_none_or(|nested| !nested.is_empty()));
        for (key, value) in &fields {
            let word =
                text(value).filter(|word| !word.is_empty() && !word.contains(char::is_whitespace));
            let value = word.unwrap_or_else(|| value.to_string());
            content.append(Style::new().fg(Color::DarkGray), &format!(" {key}={value}"));
        }
        Some(Self { at, content })
    }
}

/// Removes the first of `keys` whose value `read` accepts.
fn take<T>(
    fields: &mut Map<String, Value>,
    keys: &[&str],
    read: impl Fn(&Value) -> Option<T>,
) -> Option<T> {
    let (key, found) = keys.iter().find_map(|key| Some((*key, read(fields.get(*key)?)?)))?;
    fields.remove(key);
    Some(found)
}

/// Reads RFC 3339, or a Unix time in any unit from seconds to nanoseconds.
fn time(value: &Value) -> Option<Timestamp> {
    if let Some(text) = value.as_str() {
        let millis = text.parse::<jiff::Timestamp>().ok()?.as_millisecond();
        return millis.try_into().ok().map(Timestamp::from_millis);
    }
    let whole = std::time::Duration::try_from_secs_f64(value.as_f64()?).ok()?.as_secs();
    let units = [whole.saturating_mul(1_000), whole, whole / 1_000, whole / 1_000_000];
    units.into_iter().find(|millis| PLAUSIBLE.contains(millis)).map(Timestamp::from_millis)
}

/// Reads a name, or a number of pino and Bunyan.
fn level(value: &Value) -> Option<String> {
    let name = match value.as_u64() {
        Some(10) => "trace",
        Some(20) => "debug",
        Some(30) => "info",
        Some(40) => "warn",
        Some(50) => "error",
        Some(60) => "fatal",
        _ => value.as_str()?,
    };
    Some(name.to_uppercase())
}

fn style_of(level: &str) -> Style {
    Style::new().fg(match level {
        "ERROR" | "ERR" | "FATAL" | "CRITICAL" | "PANIC" => Color::Red,
        "WARN" | "WARNING" => Color::Yellow,
        "DEBUG" | "TRACE" => Color::DarkGray,
        _ => Color::Cyan,
    })
}

#[cfg(test)]
mod tests {
    use super::{Record, Style};

    #[test]
    fn common_formats_give_time_level_and_message() {
        for (line, text) in [
            (
                r#"{"time":"2027-01-15T09:00:00+01:00","level":"info","msg":"up","port":80}"#,
                "INFO  up port=80",
            ),
            (
                r#"{"time":1800000000000,"level":50,"msg":"down","why":"no disk"}"#,
                r#"ERROR down why="no disk""#,
            ),
            (r#"{"ts":1800000000.25,"event":"tick"}"#, "tick"),
            (
                r#"{"timestamp":1800000000000000000,"level":"WARN","fields":{"message":"slow"}}"#,
                "WARN  slow",
            ),
        ] {
            let record = Record::parse(line).unwrap();
            assert_eq!(
                (record.at.unwrap().as_millis(), record.content.text()),
                (1_800_000_000_000, text)
            );
        }
    }

    #[test]
    fn other_lines_and_fields_are_kept_as_they_are() {
        for line in ["plain", "{", r#"{"loss":0.3}"#, r#"{"msg":7}"#, r#"{"msg":"a"} b"#] {
            assert!(Record::parse(line).is_none(), "{line}");
        }
        let record = Record::parse(r#"{"msg":"step","level":3,"time":0.4}"#).unwrap();
        assert_eq!((record.at, record.content.text()), (None, "step level=3 time=0.4"));
    }

    #[test]
    fn escaped_control_characters_stay_text() {
        let record =
            Record::parse(r#"{"msg":"a\u001b[31mb\nc\u202e","\u0007k":"\u009bv"}"#).unwrap();
        assert_eq!(record.content.text(), "a[31mb c k=v");
        assert_eq!(record.content.style_at(5), Style::new());
    }
}
