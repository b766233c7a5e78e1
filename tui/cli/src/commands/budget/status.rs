//! `levelhead budget status`: the cost of each group, and the state of the limits.

use driver_protocol::{CostView, Dollars};
use driver_runtime::Offline;
use reconciler_core::time::Millis;
use tui_session::{
    context::Context,
    output::{
        cost_text,
        exit::{Exit, Failure, Outcome},
        print,
    },
};

use crate::commands::inspect::status_text::table;

/// The run's cost: from its driver or, if none is running, from the journal.
pub(crate) async fn read(context: &Context) -> Result<Option<CostView>, Failure> {
    let mut cost = match context.query_driver(async |link| link.cost().await).await? {
        Some(cost) => cost?,
        None => Offline::cost(&context.paths)?,
    };
    if let Some(next) = cost.as_mut().and_then(|cost| cost.next.as_mut()) {
        *next = context.command(next);
    }
    Ok(cost)
}

pub(super) async fn run(context: &Context) -> Outcome {
    let cost = read(context).await?;
    if context.global.json {
        print::json(&serde_json::json!({ "cost": cost }))?;
    } else if let Some(cost) = cost {
        lines(&cost).into_iter().for_each(print::line);
    } else {
        print::line("the run has no prices, no budget and no ttl");
    }
    Ok(Exit::Done)
}

fn lines(cost: &CostView) -> Vec<String> {
    let row = |name: &str, amounts: [Dollars; 2], ttl: Option<u64>| {
        let ttl = ttl.map_or_else(|| "-".to_owned(), |ms| Millis::new(ms).to_string());
        vec![name.to_owned(), amounts[0].to_string(), amounts[1].to_string(), ttl]
    };
    let groups =
        cost.groups.iter().map(|it| row(it.group.as_str(), [it.per_hour, it.spent], it.ttl_ms));
    let orphans = [cost.orphans_per_hour, cost.orphans_spent];
    let orphans = orphans.iter().any(|it| !it.is_zero()).then(|| row("(orphans)", orphans, None));
    let rows: Vec<_> = groups.chain(orphans).collect();
    let mut lines = Vec::new();
    if !rows.is_empty() {
        lines = table("GROUP >HOURLY >SPENT TTL", rows.into_iter());
    }
    let remarks = cost_text::remarks(cost);
    lines.extend((!lines.is_empty() && !remarks.is_empty()).then(String::new));
    lines.extend(remarks);
    lines
}
