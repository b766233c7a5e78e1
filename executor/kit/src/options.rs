//! Reads a provider's options, and collects every problem instead of stopping at the first.

use std::{ops::RangeInclusive, time::Duration};

use executor_plugin::{BuildError, OptionProblem, ProviderOptions};
use reconciler_model::tree::CollectTree as _;
use serde_json::Value;

/// A smaller log file could not hold the last lines that are shown for a failure.
const LOG_BYTES_MIN: u64 = 4 * 1024;

/// Reads typed values from one provider's options.
///
/// A missing option reads as `None`, false or empty. So does an invalid one, which is also
/// reported.
pub struct OptionReader<'a> {
    pub options: &'a ProviderOptions,
    problems: Vec<OptionProblem>,
}

impl<'a> OptionReader<'a> {
    pub fn new(options: &'a ProviderOptions) -> Self {
        Self { options, problems: Vec::new() }
    }

    /// Reports a problem with `key`.
    pub fn report(&mut self, key: &str, message: impl Into<String>, hint: &str) {
        let hint = Some(hint.to_owned());
        self.problems.push(OptionProblem { key: key.to_owned(), message: message.into(), hint });
    }

    /// Reads `key` with `parse`, and reports that it must be `expected` if that fails.
    pub fn value<T>(
        &mut self,
        key: &str,
        expected: &str,
        hint: &str,
        parse: impl FnOnce(&'a Value) -> Option<T>,
    ) -> Option<T> {
        let parsed = parse(self.options.get(key)?);
        if parsed.is_none() {
            self.report(key, format!("must be {expected}"), hint);
        }
        parsed
    }

    /// Reads `gpus`, the devices that nodes may get.
    pub fn gpus(&mut self) -> Option<Vec<u32>> {
        let hint = "for example, gpus = [0, 1]; `nvidia-smi -L` shows the indices";
        self.value("gpus", "a list of device indices", hint, gpu_list)
    }

    pub fn flag(&mut self, key: &str) -> bool {
        let hint = "write true or false without quotes";
        self.value(key, "true or false", hint, Value::as_bool).unwrap_or(false)
    }

    pub fn integer(&mut self, key: &str, range: RangeInclusive<u64>, hint: &str) -> Option<u64> {
        let expected = format!("an integer from {} to {}", range.start(), range.end());
        self.value(key, &expected, hint, |value| value.as_u64().filter(|n| range.contains(n)))
    }

    /// Reads the time between listings, which the loader has converted to milliseconds.
    pub fn list_interval(&mut self) -> Option<Duration> {
        let hint = "for example, list_interval = \"5s\"";
        self.value("list_interval", "a duration from 100ms to 1h", hint, |value| {
            let millis = value.as_str()?.strip_suffix("ms")?.parse().ok()?;
            (100..=3_600_000).contains(&millis).then(|| Duration::from_millis(millis))
        })
    }

    /// Reads a duration of up to a day, which the loader has converted to milliseconds.
    pub fn duration(&mut self, key: &str, hint: &str) -> Option<Duration> {
        self.value(key, "a duration from 100ms to 24h", hint, |value| {
            let millis = value.as_str()?.strip_suffix("ms")?.parse().ok()?;
            (100..=86_400_000).contains(&millis).then(|| Duration::from_millis(millis))
        })
    }

    /// Reads the size at which a log file is rotated.
    pub fn log_max_bytes(&mut self) -> Option<u64> {
        let expected = format!("a number of bytes, at least {LOG_BYTES_MIN}");
        self.value("log_max_bytes", &expected, "for example, log_max_bytes = 10485760", |value| {
            value.as_u64().filter(|bytes| *bytes >= LOG_BYTES_MIN)
        })
    }

    /// Reports each key whose `option_name` is not among `known`, and returns all problems.
    pub fn finish(mut self, known: &[&str], option_name: fn(&str) -> &str) -> Vec<OptionProblem> {
        for key in self.options.keys().filter(|key| !known.contains(&option_name(key))) {
            self.report(key, "unknown option", &format!("known options are {}", known.join(", ")));
        }
        self.problems
    }
}

impl<'a> OptionReader<'a> {
    /// Reads a non-empty string without control characters.
    pub fn text(&mut self, key: &str, hint: &str) -> Option<String> {
        self.value(key, "a non-empty string on one line", hint, plain_text)
    }

    /// Reads a list of such strings.
    pub fn texts(&mut self, key: &str, hint: &str) -> Vec<String> {
        let parse = |value: &Value| value.as_array()?.iter().map(plain_text).collect();
        self.value(key, "a list of strings", hint, parse).unwrap_or_default()
    }

    pub fn tables(&mut self, key: &str, hint: &str) -> Vec<&'a serde_json::Map<String, Value>> {
        let parse = |value: &'a Value| value.as_array()?.iter().map(Value::as_object).collect();
        self.value(key, "a list of tables", hint, parse).unwrap_or_default()
    }

    /// The members of the table `name`, each with its full dotted key and its value.
    pub fn members(&self, name: &str) -> std::collections::BTreeMap<&'a str, (&'a str, &'a Value)> {
        let member = |(key, value): (&'a String, &'a Value)| {
            let member = key.strip_prefix(name)?.strip_prefix('.')?;
            Some((member, (key.as_str(), value)))
        };
        self.options.iter().filter_map(member).collect_tree()
    }
}

fn plain_text(value: &Value) -> Option<String> {
    value.as_str().filter(|text| is_plain(text)).map(String::from)
}

/// True if `text` is not empty and has no control characters.
pub fn is_plain(text: &str) -> bool {
    !text.is_empty() && !text.chars().any(char::is_control)
}

/// Returns the options that were read, or one error that lists all their problems.
pub fn reject_invalid<T>((options, problems): (T, Vec<OptionProblem>)) -> Result<T, BuildError> {
    if problems.is_empty() {
        return Ok(options);
    }
    let lines = problems.iter().map(|problem| format!("{}: {}", problem.key, problem.message));
    Err(BuildError::Options(lines.collect::<Vec<_>>().join("; ")))
}

/// Reads a list of device indices.
pub fn gpu_list(value: &Value) -> Option<Vec<u32>> {
    value.as_array()?.iter().map(|index| index.as_u64()?.try_into().ok()).collect()
}
