//! The keys `entrypoint` and `healthcheck`, which use or replace what the image declares.

use driver_syntax::{
    diagnostics::diagnostic::Report,
    keys,
    parse::reader::{self, Section},
};
use executor_util::placeholder::find;
use reconciler_core::{
    desired::{Entrypoint, HealthCheck},
    time::Millis,
};
use toml::de::DeValue;

use super::values::{as_flag, items, report};
use crate::{
    boot::{self, Boot},
    values::credential,
};

/// The engine counts durations in nanoseconds, which a day is far from overflowing.
const DURATION_MAX: Millis = Millis::from_secs(86_400);

pub(super) fn entrypoint(boot: &Section<'_>, out: &mut Report) -> Option<Entrypoint> {
    let value = boot.raw("entrypoint")?;
    let is_empty = value.get_ref().as_array().is_some_and(|items| items.is_empty());
    Some(match as_flag(value) {
        Some(true) => Entrypoint::Image,
        Some(false) => Entrypoint::Ignored,
        None if is_empty => Entrypoint::Ignored,
        None => Entrypoint::Command(boot::owned(&boot::command_at("entrypoint", boot, out))),
    })
}

/// Checks the placeholders of both commands. Like hooks, they can use only what `boot` gives the node.
pub(crate) fn check_placeholders(group: &Section<'_>, boot: &Boot, out: &mut Report) {
    // Other readers report wrong types.
    let ignored = &mut Report::default();
    let table = group.sub_free("boot", "", ignored);
    let mut words = items(&table, "entrypoint", ignored);
    words.extend(items(&table.sub_free("healthcheck", "", ignored), "command", ignored));
    for word in words.into_iter().filter_map(|word| reader::text(word, "", ignored)) {
        boot.check_hook(&word, out);
        if find(word.value).any(|found| !found.doubled && found.address().is_some()) {
            let hint = "put it in a variable of `env`, and read that variable here";
            report(word.span, "an address placeholder cannot be used here", hint, out);
        }
    }
}

/// Reads `healthcheck`. `by_default` is true if the image's is used when the key is missing.
pub(super) fn check(boot: &Section<'_>, by_default: bool, out: &mut Report) -> Option<HealthCheck> {
    let mut check = HealthCheck::default();
    let Some(value) = boot.raw("healthcheck") else { return by_default.then_some(check) };
    if let Some(is_used) = as_flag(value) {
        return is_used.then_some(check);
    }
    if value.get_ref().as_str() == Some("none") {
        check.test = vec![HealthCheck::OFF.to_owned()];
        return Some(check);
    }
    if value.get_ref().as_table().is_none() {
        let hint = "use true, false, \"none\" or a table such as { command = [\"pg_isready\"] }";
        report(value.span(), "invalid value for `healthcheck`", hint, out);
        return None;
    }
    let table = Section::open(value, &keys::HEALTHCHECK, out);
    check.test = test(&table, out);
    check.interval = duration(&table, "interval", out);
    check.timeout = duration(&table, "timeout", out);
    check.start_period = duration(&table, "start_period", out);
    check.retries = table.whole("retries", 0..=1_000_000, out).map(|retries| retries.value);
    Some(check)
}

/// As in a Dockerfile, a string runs in the image's shell and a list runs directly.
fn test(table: &Section<'_>, out: &mut Report) -> Vec<String> {
    let Some(value) = table.raw("command") else { return Vec::new() };
    if let DeValue::String(_) = value.get_ref() {
        let Some(line) = table.text("command", out) else { return Vec::new() };
        credential::check(std::slice::from_ref(&line), out);
        if line.value.trim().is_empty() {
            report(line.span, "the command is empty", "remove it to use the image's", out);
        }
        return vec!["CMD-SHELL".to_owned(), line.value.to_owned()];
    }
    let mut argv = boot::owned(&boot::command(table, out));
    if !matches!(argv.first().map(String::as_str), Some("CMD" | "CMD-SHELL" | HealthCheck::OFF)) {
        argv.insert(0, "CMD".to_owned());
    }
    argv
}

fn duration(table: &Section<'_>, key: &str, out: &mut Report) -> Option<Millis> {
    let length = table.duration(key, out)?;
    if length.value > DURATION_MAX {
        report(length.span, &format!("`{key}` is too long"), "use at most \"24h\"", out);
    }
    Some(length.value)
}
