//! `levelhead offers`: lists the machines for rent that match a group.

use std::collections::{BTreeMap, BTreeSet};

use driver_protocol::Dollars;
use executor_plugin::offer::Offer;
use reconciler_core::cost::Money;
use reconciler_core::desired::RunNodeGroupSpec;
use serde_json::{Value, json};
use tui_session::{
    args::flags::FileFlag,
    context::Context,
    output::{
        escape,
        exit::{Exit, Failure, Outcome},
        print,
    },
};

const HEADINGS: [&str; 15] = [
    "OFFER",
    "MACHINE",
    "PRICE/H",
    "GPUS",
    "GPU MEM",
    "CUDA",
    "CPUS",
    "MEMORY",
    "DISK",
    "RELIABILITY",
    "DAYS",
    "MBIT/S",
    "PRICE/GB",
    "CLUSTER",
    "REGION",
];

#[derive(Debug, clap::Args)]
pub struct Offers {
    /// A group that runs on rented machines, or is to migrate to them.
    #[arg(value_name = "GROUP")]
    group: String,
    /// Show at most this many offers.
    #[arg(long, value_name = "N", default_value_t = 20, value_parser = clap::value_parser!(u16).range(1..))]
    limit: u16,
    #[command(flatten)]
    pub file: FileFlag,
}

pub async fn run(context: &Context, args: &Offers) -> Outcome {
    let shape = &context.loaded.shape;
    let Some(group) = shape.groups().find(|group| group.group.as_str() == args.group) else {
        let known: Vec<_> = shape.groups().map(|group| group.group.as_str()).collect();
        let failure = Failure::new(Exit::Invalid, format!("there is no group `{}`", args.group));
        return Err(failure.hint(format!("the groups are: {}", known.join(", "))));
    };
    let offers = search(context, group).await?;
    let shown = &offers[..offers.len().min(args.limit.into())];
    if context.global.json {
        let offers: Vec<_> = shown.iter().map(as_json).collect();
        print::json(&json!({"group": group.group, "offers": offers}))?;
    } else if offers.is_empty() {
        let has = |name| group.spec.provider_settings("vast").any(|(key, _)| key == name);
        print::note(format!("no offer matches group `{}`; things to try:", group.group));
        let advice = [
            has("gpu").then_some("leave out `vast.gpu`, so that this command lists the models"),
            has("region")
                .then_some("leave out `vast.region`, which takes countries such as \"DE\""),
            Some("raise `vast.max_price`"),
            Some("lower `vast.cuda`, whose default is the version of the image"),
            Some("ask for fewer `gpus`, or less `memory` or `disk`"),
        ];
        advice.into_iter().flatten().for_each(|line| print::note(format!("  {line}")));
    } else {
        table(shown);
        if group.spec.is_together() {
            clusters(&offers, group.count as usize).for_each(print::line);
        }
        if shown.len() < offers.len() {
            print::note(format!("{} of {} offers; --limit shows more", shown.len(), offers.len()));
        }
    }
    Ok(Exit::Done)
}

/// Asks the first provider that has offers: one of the group's own, or one that it can migrate to.
async fn search(context: &Context, group: &RunNodeGroupSpec) -> Result<Vec<Offer>, Failure> {
    let placement = &context.loaded.shape.run_settings().placement;
    let own = placement.providers_of(&group.group, &group.spec);
    for name in own.iter().chain(context.loaded.providers.keys()) {
        if let Some(found) = tui_change::offers::search(context, name, &group.spec).await {
            let failed = |why| format!("cannot list the offers of provider `{name}`: {why}");
            return found.map_err(|why| Failure::new(Exit::Unavailable, failed(why)));
        }
    }
    let text = format!("no provider of group `{}` has machines for rent", group.group);
    Err(Failure::new(Exit::Invalid, text).hint("give the group a provider with `kind = \"vast\"`"))
}

/// Says of each cluster whether it has `count` machines. `offers` has the cheapest first.
fn clusters(offers: &[Offer], count: usize) -> impl Iterator<Item = String> {
    let (mut prices, mut seen) = (BTreeMap::<u64, Vec<Money>>::new(), BTreeSet::new());
    for offer in offers.iter().filter(|it| it.avoided.is_none() && seen.insert(&it.machine)) {
        offer.cluster.into_iter().for_each(|it| prices.entry(it).or_default().push(offer.price));
    }
    prices.into_iter().map(move |(cluster, prices)| {
        let total = prices.get(..count).map(|cheapest| cheapest.iter().copied().sum::<Money>());
        let verdict = total
            .map_or_else(|| format!("too few for {count}"), |it| format!("fits {count} at {it}/h"));
        format!("cluster {cluster}: {} machine(s), {verdict}", prices.len())
    })
}

fn as_json(offer: &Offer) -> Value {
    json!({
        "id": offer.id, "machine": offer.machine,
        "price_per_hour": Dollars::from(offer.price),
        "gpu": offer.gpu, "gpus": offer.gpus, "gpu_memory_gb": offer.gpu_memory_gb,
        "cpus": offer.cpus, "memory_gb": offer.memory_gb, "disk_gb": offer.disk_gb,
        "reliability": offer.reliability, "days": offer.days,
        "bandwidth": offer.bandwidth, "cuda": offer.cuda,
        "traffic_price": Dollars::from(offer.traffic_price),
        "cluster": offer.cluster,
        "region": offer.region, "avoided": offer.avoided,
    })
}

fn cells(offer: &Offer) -> [String; 15] {
    let size = |gb: f64| format!("{gb:.0} GB");
    [
        offer.id.clone(),
        offer.machine.clone(),
        offer.price.to_string(),
        format!("{} x {}", offer.gpus, offer.gpu),
        size(offer.gpu_memory_gb),
        format!("{:.1}", offer.cuda),
        format!("{:.0}", offer.cpus),
        size(offer.memory_gb),
        size(offer.disk_gb),
        format!("{:.3}", offer.reliability),
        format!("{:.0}", offer.days.floor()),
        format!("{:.0}", offer.bandwidth),
        offer.traffic_price.to_string(),
        offer.cluster.map_or_else(|| "-".to_owned(), |cluster| cluster.to_string()),
        offer.region.clone(),
    ]
    .map(|cell| escape::line(&cell).into_owned())
}

fn table(offers: &[Offer]) {
    let rows = offers.iter().map(|offer| (cells(offer), offer.avoided.as_deref()));
    let rows: Vec<_> = [(HEADINGS.map(String::from), None)].into_iter().chain(rows).collect();
    let width = |at: usize| rows.iter().map(|(row, _)| row[at].chars().count()).max().unwrap_or(0);
    let widths: Vec<_> = (0..HEADINGS.len()).map(width).collect();
    for (row, avoided) in &rows {
        let padded = row.iter().zip(&widths).map(|(cell, width)| format!("{cell:<width$}"));
        let note = avoided.map(|why| format!("avoided: {}", escape::line(why)));
        print::line(padded.chain(note).collect::<Vec<_>>().join("  ").trim_end());
    }
}
