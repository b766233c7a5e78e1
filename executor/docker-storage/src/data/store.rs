//! Lists and deletes the slot volumes of one run, and the files that its containers wrote.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::Arc,
};

use bollard::{Docker, query_parameters::ListVolumesOptions};
use executor_docker_engine::{
    Engine,
    container::{
        labels,
        labels::{Identity, Role},
    },
    error::{EngineError, Problem},
};
use executor_kit::ledger::DataSet;
use executor_plugin::{BoxFuture, DataStore, ReleaseContent, SlotData};
use executor_util::atomic_file::if_found;
use reconciler_model::{
    id::{LogicalNodeId, Uuid},
    release::BUILT_REGISTRY,
    tree::CollectTree as _,
};

use super::release::{anonymous_volumes, remove_volume};
use crate::{Storage, written::Archives};

/// The slot volumes of `run` on one engine.
#[derive(Debug)]
pub struct Store {
    pub storage: Arc<Storage>,
    pub run: Uuid,
}

/// Volumes by slot and name, with their set; no set for a volume in use.
type Found = BTreeMap<(LogicalNodeId, String), Option<DataSet>>;

impl DataStore for Store {
    fn list(&self) -> BoxFuture<'_, io::Result<Vec<SlotData>>> {
        Box::pin(async {
            self.storage.data.ledgers.flush().await;
            let mut found = self.adopted().await?;
            found.extend(self.labelled().await.map_err(io::Error::other)?);
            let nodes = self.nodes().await.map_err(io::Error::other)?;
            found.extend(self.in_use(&nodes).await.map_err(io::Error::other)?);
            let describe = |((slot, name), set): ((_, String), Option<DataSet>)| {
                let current = self.storage.data.ledgers.read(&slot)?.current;
                let (in_use, set_aside) = (set.is_none(), set.is_some_and(|set| set != current));
                let location = format!("volume {name}");
                Ok(SlotData { in_use, set_aside, ..SlotData::new(slot, name, location) })
            };
            let mut all = found.into_iter().map(describe).collect::<io::Result<Vec<_>>>()?;
            let own = nodes.into_values().filter(|node| node.provider == self.storage.name);
            all.extend(self.archives().as_data(own.map(|node| node.slot).min())?);
            all.extend(self.built_images().await?);
            all.sort_by(|one, other| one.slot.cmp(&other.slot));
            Ok(all)
        })
    }

    fn delete<'a>(&'a self, data: &'a [SlotData]) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async move {
            for one in data {
                if let Some(dir) = self.archives().dir_of(one) {
                    if_found(tokio::fs::remove_dir_all(dir).await)?;
                    continue;
                }
                if one.releases.is_some() && one.id.starts_with(&self.repository()) {
                    self.remove_image(one.id.clone()).await?;
                    continue;
                }
                let removed =
                    remove_volume(&self.storage, &one.id, Engine::inspect_deadline()).await;
                removed.map_err(|error| io::Error::other(format!("{}: {error}", one.location)))?;
            }
            let rest = self.list().await?.into_iter().filter(|one| one.releases.is_none());
            let staying: BTreeSet<_> = rest.map(|one| one.slot).collect_tree();
            for emptied in data.iter().filter(|one| !staying.contains(&one.slot)) {
                self.storage.data.ledgers.remove_async(&emptied.slot).await?;
            }
            Ok(())
        })
    }
}

impl Store {
    fn repository(&self) -> String {
        format!("{BUILT_REGISTRY}{}", self.run)
    }

    /// The images that `up` has built for the run.
    async fn built_images(&self) -> io::Result<Vec<SlotData>> {
        let repository = self.repository();
        let images = self.storage.engine.list_images(Some(&repository)).await;
        let images =
            images.map_err(|error| io::Error::other(Problem::from(error).message().to_string()))?;
        let names = images.into_iter().flat_map(|image| image.repo_tags);
        // They belong to no slot.
        let slot: LogicalNodeId = "images-0".parse().map_err(io::Error::other)?;
        let own = names.filter(|name| name.starts_with(&repository)).map(|name| {
            let location = format!("image {name}");
            SlotData {
                releases: Some(ReleaseContent::Code),
                ..SlotData::new(slot.clone(), name, location)
            }
        });
        Ok(own.collect())
    }

    async fn remove_image(&self, name: String) -> io::Result<()> {
        // Another provider on this engine may have removed it already.
        if self.built_images().await?.iter().all(|image| image.id != name) {
            return Ok(());
        }
        let remove = |client: bollard::Docker| async move {
            client
                .remove_image(&name, None::<bollard::query_parameters::RemoveImageOptions>, None)
                .await
        };
        self.storage
            .engine
            .call(Engine::inspect_deadline(), remove)
            .await
            .map(drop)
            .map_err(io::Error::other)
    }

    fn archives(&self) -> Archives {
        Archives::new(&self.storage.env.state_dir)
    }

    /// The volumes that this provider created.
    async fn labelled(&self) -> Result<Found, EngineError> {
        let filters = Some(labels::filter([(labels::RUN, self.run.to_string())]));
        let list = |client: Docker| async move {
            client.list_volumes(Some(ListVolumesOptions { filters })).await
        };
        let volumes = self.storage.engine.call(Engine::inspect_deadline(), list).await?.volumes;
        let found = volumes.into_iter().flatten().filter_map(|volume| {
            let (slot, set) = DataSet::parse(volume.labels.get(labels::DATA)?)?;
            Some(((slot, volume.name), Some(set)))
        });
        Ok(found.collect_tree())
    }

    /// The anonymous volumes that containers of release 0.1 left. They have no labels.
    async fn adopted(&self) -> io::Result<Found> {
        let ledgers = &self.storage.data.ledgers;
        let mut found = Found::new();
        for slot in ledgers.slots()? {
            for (set, volumes) in ledgers.read(&slot)?.adopted {
                for name in volumes.into_values() {
                    if volume_exists(&self.storage, &name).await.map_err(io::Error::other)? {
                        found.insert((slot.clone(), name), Some(set));
                    }
                }
            }
        }
        Ok(found)
    }

    /// The containers of the run's nodes, by id.
    async fn nodes(&self) -> Result<BTreeMap<String, Identity>, EngineError> {
        let run = [(labels::RUN, self.run.to_string())];
        let mut nodes = BTreeMap::new();
        for one in self.storage.engine.list(run, Engine::inspect_deadline()).await? {
            if one.is(Role::Node)
                && one.is_named_by_us()
                && let Ok(identity) = Identity::read(&one.labels)
            {
                nodes.insert(one.id, identity);
            }
        }
        Ok(nodes)
    }

    /// The volumes that `nodes` mount.
    async fn in_use(&self, nodes: &BTreeMap<String, Identity>) -> Result<Found, EngineError> {
        let storage = &self.storage;
        let mut found = Found::new();
        for (id, identity) in nodes {
            let volumes = match &identity.data {
                Some(data) => data.volumes.clone(),
                None => {
                    anonymous_volumes(storage, id, identity, Engine::inspect_deadline()).await?
                }
            };
            found.extend(volumes.into_values().map(|name| ((identity.slot.clone(), name), None)));
        }
        Ok(found)
    }
}

pub(crate) async fn volume_exists(storage: &Storage, name: &str) -> Result<bool, EngineError> {
    let inspect = |client: Docker| async move { client.inspect_volume(name).await };
    match storage.engine.call(Engine::inspect_deadline(), inspect).await {
        Err(error) if error.is_absence() => Ok(false),
        found => found.map(|_| true),
    }
}
