//! The private network of a group with `together`, which Vast.ai calls an overlay.
//!
//! It is in one physical cluster, and deleting it destroys its instances.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Instant,
};

use executor_plugin::{BoxFuture, ResourceCall, ResourceHandler};
use reconciler_model::{
    effect::{EffectFailure, NodeRequest},
    id::{PlanHash, ResourceName, Uuid},
    observed::ProviderMetadata,
    resource::{ResourceInspection, ResourceRecord},
    tree::CollectTree as _,
};
use serde_json::{Value, json};
use tokio::sync::MutexGuard;

use super::{
    api::{ApiError, Call, Kind},
    machines::Machines,
    market,
    wanted::Wanted,
};

#[derive(Clone, Copy)]
struct Overlay {
    id: u64,
    cluster: u64,
    is_empty: bool,
}

/// Vast.ai allows only lower-case letters, digits and hyphens.
fn name_of(run: Uuid, network: &ResourceName) -> String {
    format!("levelhead-{}", PlanHash::of(format!("{run} {network}").as_bytes()).short())
}

fn metadata(name: String) -> ProviderMetadata {
    ProviderMetadata::new([(ResourceRecord::LOCATION.to_owned(), name)].into())
}

impl Machines {
    async fn overlay(&self, name: &str) -> Result<Option<Overlay>, ApiError> {
        let unclear = || ApiError::new(Kind::Unsent, "Vast.ai sent no list of private networks");
        let all =
            self.api.call(Call::Overlays, &Value::Null).await.map_err(ApiError::before_sending)?;
        let read = |row: &Value| {
            let (id, cluster) = (row["overlay_id"].as_u64()?, row["cluster_id"].as_u64()?);
            Some(Overlay { id, cluster, is_empty: row["instances"].as_array()?.is_empty() })
        };
        let found = all.as_array().ok_or_else(unclear)?.iter().find(|row| row["name"] == name);
        found.map(|row| read(row).ok_or_else(unclear)).transpose()
    }

    /// The clusters that have `count` machines for `wanted`, cheapest first.
    async fn clusters(&self, wanted: &Wanted, count: u32) -> Result<Vec<u64>, ApiError> {
        let avoided = self.avoided.read().await;
        let mut seen = BTreeSet::new();
        let mut prices: BTreeMap<u64, Vec<u64>> = BTreeMap::new();
        for found in market::search(&self.api, wanted).await? {
            let counts = !avoided.contains_key(&found.machine) && seen.insert(found.machine);
            if let Some(cluster) = found.offer.cluster.filter(|_| counts) {
                prices.entry(cluster).or_default().push(found.offer.price.micros());
            }
        }
        let total = |(cluster, prices): (u64, Vec<u64>)| {
            Some((prices.get(..count as usize)?.iter().sum::<u64>(), cluster))
        };
        let fitting: BTreeSet<_> = prices.into_iter().filter_map(total).collect_tree();
        Ok(fitting.into_iter().map(|(_, cluster)| cluster).collect())
    }

    /// Makes the overlay `name` one of a cluster with room for the group, and returns that cluster.
    /// `old` has no instance.
    async fn place(
        &self,
        name: &str,
        old: Option<Overlay>,
        wanted: &Wanted,
        count: u32,
    ) -> Result<u64, ApiError> {
        let fitting = self.clusters(wanted, count).await?;
        let Some(&cheapest) = fitting.first() else {
            let text = format!(
                "no cluster of Vast.ai has {count} matching machines for at most {} an hour each; \
                 `levelhead offers GROUP` lists the clusters",
                wanted.max_price
            );
            return Err(ApiError::new(Kind::NoOffer, text));
        };
        match old {
            Some(old) if fitting.contains(&old.cluster) => return Ok(old.cluster),
            Some(old) => {
                drop(self.api.call(Call::DeleteOverlay, &json!({"overlay_id": old.id})).await?);
            }
            None => {}
        }
        self.api.call(Call::CreateOverlay, &json!({"cluster_id": cheapest, "name": name})).await?;
        Ok(cheapest)
    }

    /// Confines `wanted` to the cluster of the node's overlay, if it has one. Returns its name, and
    /// a lock that keeps it in that cluster.
    pub(super) async fn overlay_for(
        &self,
        request: &NodeRequest,
        wanted: &mut Wanted,
    ) -> Result<Option<(String, MutexGuard<'_, BTreeMap<String, Instant>>)>, ApiError> {
        let network =
            request.spec.network_attachments().pop().filter(|_| request.spec.is_together());
        let Some(name) = network.map(|it| name_of(request.run, &it.name)) else { return Ok(None) };
        let (ordered, group) = (self.overlays.lock().await, &request.slot.group);
        let found = self.overlay(&name).await?;
        // A new instance may not be listed with its overlay yet.
        let is_used = found.is_some_and(|it| !it.is_empty)
            || ordered.get(&name).is_some_and(|at| at.elapsed() < self.options.visibility)
            || self.inventory.fresh(&self.api).await?.instances.values().any(|instance| {
                instance.owner(request.run).is_some_and(|(slot, _)| slot.group == *group)
            });
        let shape = self.resources.get().and_then(executor_plugin::ResourceDirectory::live_shape);
        let count = shape.and_then(|shape| Some(shape.group(group)?.count)).unwrap_or(1);
        let cluster = match found {
            Some(overlay) if is_used => overlay.cluster,
            unused => self.place(&name, unused, wanted, count).await?,
        };
        wanted.query["cluster_id"] = json!({"eq": cluster});
        Ok(Some((name, ordered)))
    }

    async fn ensure_overlay(&self, call: &ResourceCall) -> Result<ProviderMetadata, ApiError> {
        self.admit(call.fence)?;
        let (name, _alone) = (name_of(call.run, &call.record.id.name), self.overlays.lock().await);
        if self.overlay(&name).await?.is_none() {
            let shape =
                self.resources.get().and_then(executor_plugin::ResourceDirectory::live_shape);
            let group = shape.and_then(|shape| {
                shape
                    .groups()
                    .find(|group| group.spec.resources().contains(&call.record.id))
                    .cloned()
            });
            let group =
                group.ok_or_else(|| ApiError::new(Kind::Invalid, "no group uses this network"))?;
            self.place(&name, None, &Wanted::of(&group.spec)?, group.count).await?;
        }
        Ok(metadata(name))
    }

    async fn remove_overlay(&self, call: &ResourceCall) -> Result<(), ApiError> {
        self.admit(call.fence)?;
        let (name, _alone) = (name_of(call.run, &call.record.id.name), self.overlays.lock().await);
        match self.overlay(&name).await? {
            None => Ok(()),
            Some(Overlay { is_empty: false, .. }) => Err(ApiError::new(
                Kind::Unsent,
                format!("the private network {name} still has instances"),
            )),
            Some(Overlay { id, .. }) => {
                self.api.call(Call::DeleteOverlay, &json!({"overlay_id": id})).await.map(drop)
            }
        }
    }
}

impl ResourceHandler for Machines {
    fn ensure<'a>(
        &'a self,
        call: &'a ResourceCall,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>> {
        Box::pin(async move { Ok(self.ensure_overlay(call).await?) })
    }

    fn inspect<'a>(&'a self, call: &'a ResourceCall) -> BoxFuture<'a, ResourceInspection> {
        Box::pin(async move {
            let name = name_of(call.run, &call.record.id.name);
            match self.overlay(&name).await {
                Ok(Some(_)) => ResourceInspection::Present,
                Ok(None) => ResourceInspection::Absent,
                Err(error) => ResourceInspection::Unknown(error.message),
            }
        })
    }

    fn remove<'a>(&'a self, call: &'a ResourceCall) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(async move { Ok(self.remove_overlay(call).await?) })
    }
}
