//! Searches for offers, and hands each to one create.
//!
//! Searches have a daily quota, so the nodes of a group share one result.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use executor_plugin::offer::Offer;
use reconciler_model::cost::Money;
use serde_json::Value;
use tokio::sync::Mutex;

use super::{
    api::{Api, ApiError, Call, Kind},
    avoided::Avoided,
    wanted::{Wanted, money},
};

/// How long a result is used, and a taken offer is skipped.
const FRESH_FOR: Duration = Duration::from_mins(1);

/// An offer that is within a group's price.
#[derive(Clone, Debug)]
pub(super) struct Candidate {
    pub(super) id: u64,
    pub(super) machine: u64,
    /// The bid to make, for an interruptible machine.
    pub(super) bid: Option<Money>,
    pub(super) offer: Offer,
}

impl Candidate {
    /// Returns `None` for an offer that is too expensive or has no price.
    fn read(row: &Value, wanted: &Wanted) -> Option<Self> {
        let (id, machine) = (row["id"].as_u64()?, row["machine_id"].as_u64()?);
        let (mut price, mut bid) = (money(&row["dph_total"])?, None);
        if wanted.is_interruptible {
            let least = money(&row["min_bid"])?;
            let ours = Some(wanted.bid.unwrap_or(least)).filter(|ours| *ours >= least)?;
            let disk = money(&row["storage_total_cost"]).unwrap_or_default();
            price = price.max(Money::from_micros(ours.micros().saturating_add(disk.micros())));
            bid = Some(ours);
        }
        let number = |field: &str| row[field].as_f64().unwrap_or_default();
        let text = |field: &str| {
            row[field].as_str().unwrap_or_default().trim_matches([' ', ',']).to_owned()
        };
        let offer = Offer {
            id: id.to_string(),
            machine: machine.to_string(),
            price,
            gpu: text("gpu_name"),
            gpus: row["num_gpus"].as_u64().and_then(|it| it.try_into().ok()).unwrap_or_default(),
            gpu_memory_gb: (number("gpu_ram") / 1e3).floor(),
            cpus: number("cpu_cores_effective"),
            memory_gb: (number("cpu_ram") / 1e3).floor(),
            disk_gb: number("disk_space"),
            region: text("geolocation"),
            reliability: number("reliability2"),
            days: number("duration") / super::wanted::DAY,
            bandwidth: number("inet_down"),
            cuda: number("cuda_max_good"),
            traffic_price: money(&row["inet_down_cost"])
                .max(money(&row["inet_up_cost"]))
                .unwrap_or_default(),
            cluster: row["cluster_id"].as_u64(),
            avoided: None,
            non_exhaustive: (),
        };
        (price <= wanted.max_price).then_some(Self { id, machine, bid, offer })
    }
}

/// The offers for `wanted`, cheapest first.
pub(super) async fn search(api: &Api, wanted: &Wanted) -> Result<Vec<Candidate>, ApiError> {
    let found = api.call(Call::Search, &wanted.query).await.map_err(ApiError::before_sending)?;
    let rows = found["offers"].as_array();
    let rows = rows.ok_or_else(|| ApiError::new(Kind::Unsent, "Vast.ai sent no list of offers"))?;
    let mut offers: Vec<_> = rows.iter().filter_map(|row| Candidate::read(row, wanted)).collect();
    offers.sort_by_key(|it| it.offer.price);
    Ok(offers)
}

#[derive(Debug, Default)]
pub(super) struct Market(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    results: BTreeMap<String, Found>,
    /// When each offer turned out to be taken. Searches may still show it.
    taken: BTreeMap<u64, Instant>,
    /// The end of the time without searches, and the error that began it.
    quota: Option<(Instant, ApiError)>,
}

#[derive(Debug)]
struct Found {
    at: Instant,
    left: Vec<Candidate>,
    /// True if no offer of this result could be used, so that another search would not help.
    is_barren: bool,
}

impl Market {
    /// Removes and returns the cheapest offer for `wanted`.
    pub(super) async fn take(
        &self,
        api: &Api,
        wanted: &Wanted,
        avoided: &Avoided,
    ) -> Result<Candidate, ApiError> {
        let mut state = self.0.lock().await;
        let key = key(wanted);
        let avoided = avoided.read().await;
        let State { results, taken, quota } = &mut *state;
        taken.retain(|_, at| at.elapsed() < FRESH_FOR);
        quota.take_if(|(until, _)| *until <= Instant::now());
        let usable = |offer: &Candidate| {
            !taken.contains_key(&offer.id)
                && !avoided.contains_key(&offer.machine)
                && !wanted.faulty_machines.contains(&offer.machine)
        };
        let is_current = results.get(&key).is_some_and(|found| {
            found.at.elapsed() < FRESH_FOR && (found.is_barren || found.left.iter().any(usable))
        });
        if !is_current && quota.is_none() {
            match search(api, wanted).await {
                Ok(left) => {
                    let is_barren = !left.iter().any(usable);
                    results.insert(key.clone(), Found { at: Instant::now(), left, is_barren });
                }
                Err(error) => {
                    let Kind::SearchQuota(wait) = error.kind else { return Err(error) };
                    *quota = Some((Instant::now() + wait, error));
                }
            }
        }
        // Without searches, old offers are still worth a try.
        let left = results.get_mut(&key).map(|found| &mut found.left);
        let next = left.and_then(|left| Some(left.remove(left.iter().position(usable)?)));
        next.ok_or_else(|| quota.as_ref().map_or_else(|| no_offer(wanted), |it| it.1.clone()))
    }

    /// Returns an offer for which no create took effect.
    pub(super) async fn put_back(&self, wanted: &Wanted, offer: Candidate) {
        if let Some(found) = self.0.lock().await.results.get_mut(&key(wanted)) {
            found.left.insert(0, offer);
        }
    }

    pub(super) async fn note_taken(&self, offer: &Candidate) {
        self.0.lock().await.taken.insert(offer.id, Instant::now());
    }
}

fn key(wanted: &Wanted) -> String {
    format!("{} {:?}", wanted.query, wanted.bid)
}

fn no_offer(wanted: &Wanted) -> ApiError {
    let gpu = wanted.query.get("gpu_name").map_or("", |_| "check the name in `vast.gpu`, ");
    let other =
        if wanted.faulty_machines.is_empty() { "" } else { " on which the job has not crashed," };
    let text = format!(
        "Vast.ai has no matching machine{other} for at most {} an hour; {gpu}raise `vast.max_price`, or ask for less",
        wanted.max_price
    );
    ApiError::new(Kind::NoOffer, text)
}

#[cfg(test)]
mod tests {
    use executor_secret::Secrets;
    use executor_testing::spec_for;
    use serde_json::json;

    use super::*;

    fn wanted(table: &Value) -> Wanted {
        Wanted::of(&spec_for("vast", table)).unwrap()
    }

    fn cents(amount: u64) -> Money {
        Money::from_micros(amount * 10_000)
    }

    #[test]
    fn an_offer_needs_a_price_within_the_limit() {
        let wanted = wanted(&json!({"max_price": 0.5}));
        let mut row = json!({
            "id": 1, "machine_id": 2, "dph_total": 0.5, "gpu_name": "RTX 4090", "num_gpus": 2,
            "geolocation": ", DE", "gpu_ram": null,
        });
        let Candidate { bid, offer, .. } = Candidate::read(&row, &wanted).unwrap();
        assert_eq!((bid, offer.price, offer.gpus), (None, cents(50), 2));
        assert_eq!((&*offer.gpu, &*offer.region), ("RTX 4090", "DE"));
        for price in [json!(0.500_001), json!(-1), json!("0.1"), Value::Null] {
            row["dph_total"] = price;
            assert!(Candidate::read(&row, &wanted).is_none(), "{row}");
        }
    }

    #[test]
    fn a_bid_and_the_disk_together_stay_within_the_limit() {
        let row = json!({"id": 1, "machine_id": 2, "dph_total": 0.22, "min_bid": 0.2, "storage_total_cost": 0.05});
        let terms = |table| {
            Candidate::read(&row, &wanted(&table)).map(|found| (found.bid, found.offer.price))
        };
        let bidding =
            |bid: f64| terms(json!({"max_price": 0.5, "interruptible": true, "bid": bid}));
        assert_eq!(
            terms(json!({"max_price": 0.5, "interruptible": true})),
            Some((Some(cents(20)), cents(25)))
        );
        assert_eq!(bidding(0.45), Some((Some(cents(45)), cents(50))));
        assert_eq!((bidding(0.46), bidding(0.19)), (None, None));
    }

    #[tokio::test]
    async fn without_quota_each_usable_old_offer_is_handed_out_once() {
        let dir = tempfile::tempdir().unwrap();
        // Without a key, no request can be sent.
        let (url, key_file) =
            ("https://vast.invalid".parse().unwrap(), "file:none".parse().unwrap());
        let api = Api::new(url, key_file, Secrets::new(dir.path().to_owned()));
        let (market, avoided) = (Market::default(), Avoided::new(dir.path()));
        let wanted = wanted(&json!({"max_price": 1}));
        let offer = |id: u64| {
            Candidate::read(&json!({"id": id, "machine_id": id, "dph_total": 0.1}), &wanted)
                .unwrap()
        };
        let found =
            Found { at: Instant::now(), left: (1..=4).map(offer).collect(), is_barren: false };
        let no_quota = ApiError::new(Kind::SearchQuota(Duration::from_hours(1)), "no quota");
        *market.0.lock().await = State {
            results: [(key(&wanted), found)].into(),
            quota: Some((Instant::now() + Duration::from_hours(1), no_quota.clone())),
            ..State::default()
        };
        avoided.add(1, "it did not boot");
        market.note_taken(&offer(2)).await;

        let take = async || {
            market
                .take(&api, &wanted, &avoided)
                .await
                .map(|taken| taken.id)
                .map_err(|error| error.kind)
        };
        assert_eq!(take().await, Ok(3));
        market.put_back(&wanted, offer(3)).await;
        assert_eq!([take().await, take().await, take().await], [Ok(3), Ok(4), Err(no_quota.kind)]);
    }
}
