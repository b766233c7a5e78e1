//! The `[maintenance]` table and its windows.

use std::ops::RangeInclusive;

use driver_calendar::timezone;
use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys,
    parse::{
        quantity::BadQuantity,
        reader::{At, Section, quantity, wrong_type},
    },
};
use reconciler_core::{
    desired::{Disruption, Maintenance, Window},
    tree::CollectTree as _,
};
use toml::{Spanned, de::DeValue};

use super::spelling;

/// From a minute to a week, in milliseconds.
const LENGTH: RangeInclusive<u64> = 60_000..=7 * 86_400_000;
const WINDOWS_MAX: usize = 64;

pub(crate) fn read(root: &Section<'_>, out: &mut Report) -> Option<Maintenance> {
    let table = Section::open(root.raw("maintenance")?, &keys::MAINTENANCE, out);
    table.require("timezone", "add an IANA name, such as timezone = \"Europe/Berlin\"", out);
    table.require("window", "add a [[maintenance.window]] with `days`, `at` and `length`", out);
    let zone = table.text("timezone", out).and_then(|name| quantity(name, timezone, out));
    let value = table.raw("window")?;
    let DeValue::Array(items) = value.get_ref() else {
        let wrong = wrong_type(value, "an array of tables");
        out.push(wrong.hint("start each window with [[maintenance.window]]"));
        return None;
    };
    if !(1..=WINDOWS_MAX).contains(&items.len()) {
        let message = format!("[maintenance] has {} windows", items.len());
        let hint = format!("declare from 1 to {WINDOWS_MAX}, or remove [maintenance]");
        out.push(Diagnostic::new(value.span(), message).hint(hint));
    }
    let mut maintenance = Maintenance::default();
    maintenance.windows = items.iter().filter_map(|item| window(item, out)).collect();
    maintenance.timezone = zone?.value;
    Some(maintenance)
}

fn window(value: &Spanned<DeValue<'_>>, out: &mut Report) -> Option<Window> {
    let table = Section::open(value, &keys::WINDOW, out);
    table.require("at", "add the time at which the window opens, such as at = \"02:00\"", out);
    table.require("length", "add how long the window is open, such as length = \"2h\"", out);
    let mut window = Window::default();
    window.days = match list(&table, "days", spelling::days, out) {
        Some(days) => days.into_iter().flatten().collect_tree(),
        None => (0..7).collect_tree(),
    };
    let allow = list(&table, "allow", spelling::kind, out);
    window.allow = allow.unwrap_or_else(|| Disruption::ALL.into()).into_iter().collect_tree();
    let (at, length) = (time(&table, out), table.duration("length", out)?);
    if !LENGTH.contains(&length.value.get()) {
        let message = format!("a window cannot be open for {}", length.value);
        out.push(Diagnostic::new(length.span, message).hint("use a length from \"1m\" to \"7d\""));
    }
    (window.at, window.length) = (at?.value, length.value);
    Some(window)
}

/// Reads `at`, which may also be a TOML time.
fn time(table: &Section<'_>, out: &mut Report) -> Option<At<(u8, u8)>> {
    let value = table.raw("at")?;
    if let DeValue::Datetime(time) = value.get_ref() {
        return quantity(At { value: &time.to_string(), span: value.span() }, spelling::time, out);
    }
    table.quantity("at", "a time such as \"02:00\"", spelling::time, out)
}

/// Reads one string or an array of them. Returns `None` if the key is missing.
fn list<T>(
    table: &Section<'_>,
    key: &str,
    parse: fn(&str) -> Result<T, BadQuantity>,
    out: &mut Report,
) -> Option<Vec<T>> {
    let value = table.raw(key)?;
    let texts = if matches!(value.get_ref(), DeValue::String(_)) {
        vec![table.text(key, out)?]
    } else {
        table.texts(key, out)?.value
    };
    if matches!(value.get_ref(), DeValue::Array(items) if items.is_empty()) {
        let hint = format!("name at least one, or remove `{key}` to mean all");
        out.push(Diagnostic::new(value.span(), format!("`{key}` is empty")).hint(hint));
    }
    Some(texts.into_iter().filter_map(|text| Some(quantity(text, parse, out)?.value)).collect())
}
