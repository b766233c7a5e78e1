//! The restart budget and the retention limits in `status`.

use driver::{Offline, view::LimitsView};

use crate::cli::{output::exit::Failure, session::context::Context};

/// The run's limits: from its driver or, if none is running, from the journal.
pub(crate) async fn read(context: &Context) -> Result<LimitsView, Failure> {
    Ok(match context.query_driver(async |link| link.limits().await).await? {
        Some(limits) => limits?,
        None => Offline::limits(&context.paths)?,
    })
}

/// One line for each that the run sets.
pub(crate) fn remarks(limits: &LimitsView) -> impl Iterator<Item = String> {
    let budget = limits.restart_budget.as_ref().map(|budget| {
        let until = budget.blocked_until.map(crate::cli::output::style::time);
        let until = until.map(|time| format!("; no restart until {time}"));
        format!("restart budget: {budget}{}", until.unwrap_or_default())
    });
    let retention = limits.retention.map(|retention| {
        let keys: Vec<_> = retention.keys().iter().map(|(key, it)| format!("{key} {it}")).collect();
        format!("retention: {}", keys.join(", "))
    });
    budget.into_iter().chain(retention)
}
