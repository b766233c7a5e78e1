//! `levelhead budget status`: the cost of each group, and the state of the limits.

use driver_protocol::{CostView, Dollars, query};
use reconciler_core::time::Millis;
use tui_session::{
    context::Context,
    output::{
        cost_text,
        exit::{Exit, Outcome},
        print,
        table::table,
    },
};

pub(super) async fn run(context: &Context) -> Outcome {
    let cost = context.query(query::Cost).await?.map(|cost| context.hints.cost(cost));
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
