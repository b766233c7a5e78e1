//! `levelhead orphans list`.

use driver_client::Offline;
use driver_protocol::{Dollars, OrphanDetails, OrphansView, query};
use tui_session::{
    context::Context,
    output::{
        cost_text,
        exit::{Exit, Outcome},
        print, style,
        table::table,
    },
};

pub(super) async fn run(context: &Context) -> Outcome {
    let view = context.query(query::Orphans).await?;
    if context.global.json {
        print::json(&view)?;
    } else if !view.orphans.is_empty() {
        let heading = "NODE PROVIDER LEASE AGE PRICE/H COST ADOPTABLE";
        table(heading, view.orphans.iter().map(row)).into_iter().for_each(print::line);
        if view.orphans.iter().any(|one| one.not_adoptable.is_none()) {
            print::note(format!("to keep them: {}", context.command("orphans adopt --all")));
        }
        print::note(format!("to remove them: {}", context.command("orphans destroy --all")));
    } else if view.unlisted.is_empty() {
        print::note("the run has no orphans");
    }
    for why in &view.unlisted {
        print::note(format!("warning: the list may be incomplete: {why}"));
    }
    unenforced(context, &view).into_iter().for_each(print::note);
    Ok(Exit::Done)
}

/// The warning for a budget without a driver. It counts the listed orphans, which the journal may
/// not know yet.
fn unenforced(context: &Context, view: &OrphansView) -> Option<String> {
    if context.is_supervised().ok()? {
        return None;
    }
    let mut cost = Offline::cost(&context.paths).ok()??;
    let listed: f64 = view.orphans.iter().filter_map(|one| one.price_per_hour).map(f64::from).sum();
    let known = f64::from(cost.orphans_per_hour);
    let orphans = if view.unlisted.is_empty() { listed } else { listed.max(known) };
    cost.per_hour = (f64::from(cost.per_hour) - known + orphans).into();
    cost_text::unenforced(&cost, &context.command("driver -d"))
}

fn row(one: &OrphanDetails) -> Vec<String> {
    let money =
        |amount: Option<Dollars>| amount.map_or_else(|| "-".to_owned(), |it| it.to_string());
    // Without a time of creation, the age and the cost are lower bounds.
    let least = if one.created_at.is_some() { "" } else { ">" };
    vec![
        one.orphan.slot.to_string(),
        one.orphan.provider.to_string(),
        one.orphan.lease.clone(),
        format!("{least}{}", style::length(one.age_ms / 1000 * 1000)),
        money(one.price_per_hour),
        format!("{}{}", one.cost.map_or("", |_| least), money(one.cost)),
        one.not_adoptable.as_ref().map_or_else(|| "yes".to_owned(), |why| format!("no: {why}")),
    ]
}
