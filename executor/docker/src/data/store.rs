//! Lists and deletes the slot volumes of one run.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
};

use bollard::{Docker, query_parameters::ListVolumesOptions};
use executor_kit::ledger::DataSet;
use executor_plugin::{BoxFuture, DataStore, SlotData};
use reconciler_core::id::{LogicalNodeId, Uuid};

use super::release::{anonymous_volumes, remove_volume};
use crate::{
    context::DockerContext,
    error::EngineError,
    lease::labels::{self, Identity, Role},
};

/// The slot volumes of `run` on one engine.
#[derive(Debug)]
pub(crate) struct Store {
    pub(crate) provider: DockerContext,
    pub(crate) run: Uuid,
}

/// Volumes by slot and name, with their set; no set for a volume in use.
type Found = BTreeMap<(LogicalNodeId, String), Option<DataSet>>;

impl DataStore for Store {
    fn list(&self) -> BoxFuture<'_, io::Result<Vec<SlotData>>> {
        Box::pin(async {
            self.provider.data.ledgers.flush().await;
            let mut found = self.adopted().await?;
            found.extend(self.labelled().await.map_err(io::Error::other)?);
            found.extend(self.in_use().await.map_err(io::Error::other)?);
            let describe = |((slot, name), set): ((_, String), Option<DataSet>)| {
                let current = self.provider.data.ledgers.read(&slot)?.current;
                let (in_use, set_aside) = (set.is_none(), set.is_some_and(|set| set != current));
                let location = format!("volume {name}");
                Ok(SlotData { in_use, set_aside, ..SlotData::new(slot, name, location) })
            };
            found.into_iter().map(describe).collect()
        })
    }

    fn delete<'a>(&'a self, data: &'a [SlotData]) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async move {
            for one in data {
                let removed =
                    remove_volume(&self.provider, &one.id, DockerContext::inspect_deadline()).await;
                removed.map_err(|error| io::Error::other(format!("{}: {error}", one.location)))?;
            }
            let staying: BTreeSet<_> = self.list().await?.into_iter().map(|one| one.slot).collect();
            for emptied in data.iter().filter(|one| !staying.contains(&one.slot)) {
                self.provider.data.ledgers.remove_async(&emptied.slot).await?;
            }
            Ok(())
        })
    }
}

impl Store {
    /// The volumes that this provider created.
    async fn labelled(&self) -> Result<Found, EngineError> {
        let filters = Some(labels::filter([(labels::RUN, self.run.to_string())]));
        let list = |client: Docker| async move {
            client.list_volumes(Some(ListVolumesOptions { filters })).await
        };
        let volumes =
            self.provider.engine.call(DockerContext::inspect_deadline(), list).await?.volumes;
        let found = volumes.into_iter().flatten().filter_map(|volume| {
            let (slot, set) = DataSet::parse(volume.labels.get(labels::DATA)?)?;
            Some(((slot, volume.name), Some(set)))
        });
        Ok(found.collect())
    }

    /// The anonymous volumes that containers of release 0.1 left. They have no labels.
    async fn adopted(&self) -> io::Result<Found> {
        let ledgers = &self.provider.data.ledgers;
        let mut found = Found::new();
        for slot in ledgers.slots()? {
            for (set, volumes) in ledgers.read(&slot)?.adopted {
                for name in volumes.into_values() {
                    if self.exists(&name).await.map_err(io::Error::other)? {
                        found.insert((slot.clone(), name), Some(set));
                    }
                }
            }
        }
        Ok(found)
    }

    async fn exists(&self, name: &str) -> Result<bool, EngineError> {
        let inspect = |client: Docker| async move { client.inspect_volume(name).await };
        match self.provider.engine.call(DockerContext::inspect_deadline(), inspect).await {
            Err(error) if error.is_absence() => Ok(false),
            found => found.map(|_| true),
        }
    }

    /// The volumes that the run's nodes mount.
    async fn in_use(&self) -> Result<Found, EngineError> {
        let provider = &self.provider;
        let listed = provider
            .list([(labels::RUN, self.run.to_string())], DockerContext::inspect_deadline())
            .await?;
        let mut found = Found::new();
        for node in listed.iter().filter(|one| one.is(Role::Node) && one.is_named_by_us()) {
            let Ok(identity) = Identity::read(&node.labels) else { continue };
            let volumes = match &identity.data {
                Some(data) => data.volumes.clone(),
                None => {
                    anonymous_volumes(
                        provider,
                        &node.id,
                        &identity,
                        DockerContext::inspect_deadline(),
                    )
                    .await?
                }
            };
            found.extend(volumes.into_values().map(|name| ((identity.slot.clone(), name), None)));
        }
        Ok(found)
    }
}
