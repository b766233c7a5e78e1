//! The `[retention]` table.

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys,
    parse::reader::Section,
};
use reconciler_core::desired::{Retention, RetentionLimit};

use crate::{provider::Providers, registry::ProviderRegistry};

/// A driver reads every event when it starts.
const ROWS_MAX: u32 = 1_000_000;
/// The least `log_max_bytes` that a provider takes.
const BYTES_MIN: u64 = 4 * 1_024;

pub(crate) fn read(root: &Section<'_>, out: &mut Report) -> Retention {
    let table = root.sub("retention", &keys::RETENTION, out);
    let mut retention = Retention::default();
    retention.events = limit(&table.sub("events", &keys::EVENTS, out), out);
    retention.operations = limit(&table.sub("operations", &keys::OPERATIONS, out), out);
    retention.logs = limit(&table.sub("logs", &keys::LOGS, out), out);
    retention.output = limit(&table.sub("output", &keys::OUTPUT, out), out);
    retention
}

/// The table's schema allows only one of `max_rows` and `max_size`.
fn limit(table: &Section<'_>, out: &mut Report) -> RetentionLimit {
    let mut limit = RetentionLimit::default();
    limit.max_age = table.period("max_age", out);
    let rows = table.whole("max_rows", 1..=ROWS_MAX, out).map(|rows| rows.value.into());
    limit.max_size = rows.or_else(|| bytes(table, out));
    limit
}

fn bytes(table: &Section<'_>, out: &mut Report) -> Option<u64> {
    let size = table.size("max_size", out)?;
    if size.value < BYTES_MIN {
        out.push(Diagnostic::new(size.span, "`max_size` is too small").hint("use at least \"4K\""));
        return None;
    }
    Some(size.value)
}

/// Makes `retention.output.max_size` the `log_max_bytes` of each provider that sets none.
pub fn limit_output(root: &Section<'_>, providers: &mut Providers, registry: &ProviderRegistry) {
    // `read` reports the errors.
    let Some(bytes) = read(root, &mut Report::default()).output.max_size else { return };
    for decl in providers.valid.values_mut() {
        if registry.get(&decl.kind).is_some_and(|factory| factory.limits_output()) {
            decl.options.entry("log_max_bytes".to_owned()).or_insert_with(|| bytes.into());
        }
    }
}
