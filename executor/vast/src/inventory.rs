//! Reads the account's instances. Callers share listings, because the service allows about one
//! page a second however many nodes there are.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use executor_util::mutex::locked;
use serde_json::{Value, json};

use super::{
    api::{Api, ApiError, Call, Kind},
    instance::Instance,
};

const PAGE_SIZE: u32 = 25;

/// All pages of one listing.
#[derive(Debug, Default)]
pub(super) struct Snapshot {
    pub(super) instances: BTreeMap<u64, Instance>,
    /// The number of instances in the account, as each page gave it.
    totals: Vec<Option<u64>>,
}

impl Snapshot {
    /// True if the pages held fewer instances than the service counted.
    pub(super) fn is_short(&self) -> bool {
        self.totals.iter().flatten().min().is_some_and(|least| self.count() < *least)
    }

    /// True if no instance can have slipped between two pages.
    pub(super) fn is_exact(&self) -> bool {
        let is_one_page = self.totals.len() == 1 && !self.is_short();
        is_one_page || self.totals.iter().all(|total| *total == Some(self.count()))
    }

    pub(super) fn labelled(&self, label: &str) -> Option<&Instance> {
        self.instances.values().find(|instance| instance.label == label)
    }

    fn count(&self) -> u64 {
        self.instances.len() as u64
    }
}

type Listed = Result<Arc<Snapshot>, ApiError>;

#[derive(Debug, Default)]
pub(super) struct Inventory {
    listing: tokio::sync::Mutex<()>,
    /// The start, the end and the result of the last listing.
    last: Mutex<Option<(Instant, Instant, Listed)>>,
}

impl Inventory {
    /// A listing that begins after this call.
    pub(super) async fn fresh(&self, api: &Api) -> Listed {
        let now = Instant::now();
        self.shared(api, |began, _| began >= now).await
    }

    /// A listing that ended at most `age` ago. It cannot prove an absence.
    pub(super) async fn recent(&self, api: &Api, age: Duration) -> Listed {
        let now = Instant::now();
        self.shared(api, |_, ended| now.saturating_duration_since(ended) <= age).await
    }

    /// The last listing, if it succeeded and ended at most `age` ago.
    pub(super) fn cached(&self, age: Duration) -> Option<Arc<Snapshot>> {
        let last = locked(&self.last);
        last.as_ref().filter(|(_, ended, _)| ended.elapsed() <= age)?.2.clone().ok()
    }

    async fn shared(&self, api: &Api, suits: impl Fn(Instant, Instant) -> bool) -> Listed {
        let known = || {
            let last = locked(&self.last);
            last.as_ref().filter(|(began, ended, _)| suits(*began, *ended)).map(|it| it.2.clone())
        };
        if let Some(Ok(snapshot)) = known() {
            return Ok(snapshot);
        }
        let (asked, _only_one) = (Instant::now(), self.listing.lock().await);
        // A failure is shared only with the callers that waited for it.
        let has_waited = locked(&self.last).as_ref().is_some_and(|(_, ended, _)| *ended >= asked);
        if let Some(listed) = known().filter(|listed| listed.is_ok() || has_waited) {
            return listed;
        }
        let began = Instant::now();
        let listed = list(api, json!({})).await.map(Arc::new);
        *locked(&self.last) = Some((began, Instant::now(), listed.clone()));
        listed
    }
}

/// Asks for the instance with `label`.
pub(super) async fn by_label(api: &Api, label: &str) -> Result<Option<Instance>, ApiError> {
    let found = list(api, json!({"label": {"eq": label}})).await?;
    match found.labelled(label) {
        None if found.is_short() => Err(malformed("leaves out instances")),
        instance => Ok(instance.cloned()),
    }
}

/// Asks for one instance. `None` means that the service says that it does not exist.
pub(super) async fn by_id(api: &Api, id: u64) -> Result<Option<Instance>, ApiError> {
    match api.call(Call::Read(id), &json!({"owner": "me"})).await {
        Ok(body) if body.get("instances") == Some(&Value::Null) => Ok(None),
        Ok(body) => {
            Instance::read(&body["instances"]).map(Some).ok_or_else(|| malformed("has no id"))
        }
        Err(ApiError { kind: Kind::Gone, .. }) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Reads every page. Any failure fails the whole listing.
async fn list(api: &Api, filters: Value) -> Result<Snapshot, ApiError> {
    let order = json!([{"col": "id", "dir": "asc"}]);
    let mut query = json!({"select_filters": filters, "order_by": order, "limit": PAGE_SIZE});
    let (mut snapshot, mut tokens) = (Snapshot::default(), BTreeSet::new());
    loop {
        let page = api.call(Call::List, &query).await.map_err(ApiError::before_sending)?;
        for row in page["instances"].as_array().ok_or_else(|| malformed("has no instances"))? {
            let instance =
                Instance::read(row).ok_or_else(|| malformed("has a row without an id"))?;
            snapshot.instances.insert(instance.id, instance);
        }
        snapshot.totals.push(page["total_instances"].as_u64());
        let token = &page["next_token"];
        if token.is_null() || token == "" {
            return Ok(snapshot);
        }
        if !tokens.insert(token.to_string()) {
            return Err(malformed("repeats a page"));
        }
        query["after_token"] = token.clone();
    }
}

fn malformed(problem: &str) -> ApiError {
    ApiError::new(Kind::Unsent, format!("the response of Vast.ai {problem}"))
}
