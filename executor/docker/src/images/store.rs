//! Lists the run's images with everything that uses them, and removes one.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Instant,
};

use bollard::{
    Docker,
    models::{ContainerSummary, ImageSummary},
    query_parameters::RemoveImageOptions,
};
use executor_docker_engine::{Engine, error::Problem};
use executor_kit::registry::reference::Reference;
use executor_plugin::{AccessError, BoxFuture, ImageStore};
use reconciler_model::{
    id::Uuid,
    image::{ImageOrigin, StoredImage},
    tree::CollectTree as _,
};

use super::pulled::{Record, Stock};
use crate::context::DockerContext;

impl ImageStore for DockerContext {
    fn images(&self, _run: Uuid) -> BoxFuture<'_, Vec<Result<StoredImage, AccessError>>> {
        Box::pin(async move {
            match Survey::take(self, Engine::inspect_deadline()).await {
                Ok(survey) => survey.iter().flat_map(Survey::images).map(Ok).collect(),
                Err(problem) => vec![Err(AccessError::failed(problem))],
            }
        })
    }

    fn remove_image<'a>(
        &'a self,
        _run: Uuid,
        image: &'a StoredImage,
    ) -> BoxFuture<'a, Result<(), AccessError>> {
        Box::pin(async move { remove(self, image).await.map_err(AccessError::failed) })
    }
}

/// The engine's images and containers, and what the provider has recorded about them.
struct Survey {
    stock: Stock,
    containers: Vec<ContainerSummary>,
    records: Vec<Record>,
    /// The name and the id of each locked image, by revision.
    locks: BTreeMap<String, (String, String)>,
}

impl Survey {
    /// `None` if the provider has never used an image, and so needs no engine.
    async fn take(provider: &DockerContext, limit: Instant) -> Result<Option<Self>, Problem> {
        let (mut records, locks) = (provider.images.pulled.read()?, provider.images.snapshot()?);
        if records.is_empty() && locks.is_empty() {
            return Ok(None);
        }
        let stock = Stock::read(&provider.engine, limit).await?;
        records.retain(|record| record.engine == stock.engine);
        let containers = provider.engine.list_containers(&serde_json::json!({}), limit).await?;
        Ok(Some(Self { stock, containers, records, locks }))
    }

    fn images(&self) -> impl Iterator<Item = StoredImage> {
        self.stock.images.iter().filter_map(|found| self.describe(found))
    }

    /// `None` if the run has nothing to do with the image.
    fn describe(&self, found: &ImageSummary) -> Option<StoredImage> {
        let leads_here = |name: &&str| names_of(found).any(|it| is_same(name, it));
        let recorded = |id: Option<&str>| -> Vec<&str> {
            let records = self.records.iter().filter(|it| it.id.as_deref() == id);
            records.map(|it| it.image.as_str()).collect()
        };
        let pulled = recorded(Some(&found.id));
        let begun: Vec<_> = recorded(None).into_iter().filter(leads_here).collect();
        let locks: Vec<_> = self.locks.iter().filter(|(_, (_, id))| *id == found.id).collect();
        let mut image = StoredImage::default();
        image.origin = match (pulled.is_empty(), begun.is_empty()) {
            (false, _) => ImageOrigin::Pulled,
            (true, false) => ImageOrigin::Unknown,
            (true, true) if locks.is_empty() => return None,
            (true, true) => ImageOrigin::Other,
        };
        let locked = locks.iter().map(|(_, (name, _))| name.as_str());
        let used = locked.chain(pulled.iter().copied()).chain(begun);
        let mut names: BTreeSet<&str> = used.filter(leads_here).collect_tree();
        if names.is_empty() {
            names.extend(names_of(found).filter(|name| name.contains('@') && !is_pin(name)));
        }
        image.names = names.into_iter().map(str::to_owned).collect();
        image.id = Some(found.id.clone());
        image.bytes = u64::try_from(found.size).ok();
        image.revisions = locks.iter().filter_map(|(revision, _)| revision.parse().ok()).collect();
        image.references = self.references(found, &pulled);
        Some(image)
    }

    /// Everything that uses the image, except for the names that the run's pulls gave it.
    fn references(&self, found: &ImageSummary, pulled: &[&str]) -> Vec<String> {
        let is_from_pull = |name: &str| {
            let is_digest = name.contains('@');
            pulled.iter().any(|it| is_same(it, name) || (is_digest && is_same_repository(it, name)))
        };
        let tags = names_of(found).filter(|name| !is_from_pull(name));
        let containers =
            self.containers.iter().filter(|it| it.image_id.as_ref() == Some(&found.id));
        let containers = containers.map(|it| {
            let name = it.names.iter().flatten().chain(&it.id).next();
            format!("container {}", name.map_or("", |name| name.trim_start_matches('/')))
        });
        let children = self.stock.images.iter().filter(|it| it.parent_id == found.id);
        let children = children.map(|it| format!("image {:.19}", it.id));
        let all = containers.chain(children).chain(tags.map(|name| format!("tag {name}")));
        all.collect_tree::<BTreeSet<_>>().into_iter().collect()
    }
}

/// The tags and digests of an image.
fn names_of(image: &ImageSummary) -> impl Iterator<Item = &str> {
    let all = image.repo_tags.iter().chain(&image.repo_digests);
    all.map(String::as_str).filter(|name| !name.starts_with("<none>"))
}

fn is_pin(name: &str) -> bool {
    name.contains("levelhead-locked/")
}

fn is_same_repository(a: &str, b: &str) -> bool {
    let (a, b) = (Reference::parse(a), Reference::parse(b));
    a.host == b.host && a.repository == b.repository
}

/// True if both spell the same tag or the same digest.
fn is_same(a: &str, b: &str) -> bool {
    let (one, other) = (Reference::parse(a), Reference::parse(b));
    is_same_repository(a, b)
        && one.digest == other.digest
        && (one.digest.is_some() || one.tag == other.tag)
}

async fn remove(provider: &DockerContext, image: &StoredImage) -> Result<(), Problem> {
    let (engine, images) = (&provider.engine, &provider.images);
    let mut has_pruned = images.pruning.lock().await;
    let limit = Engine::inspect_deadline();
    let changed = || Problem::Invalid("it has changed or is in use since it was listed".to_owned());
    let survey = Survey::take(provider, limit).await?.ok_or_else(changed)?;
    let found = survey.stock.images.iter().find(|it| Some(&it.id) == image.id.as_ref());
    let is_free = |it: &&ImageSummary| {
        survey.describe(it).as_ref() == Some(image) && image.kept(&[]).is_none()
    };
    let found = found.filter(is_free).ok_or_else(changed)?;
    *has_pruned = true;
    // A revision that returns later must pull again.
    for (revision, _) in survey.locks.iter().filter(|(_, (_, id))| *id == found.id) {
        images.unlock(revision).await?;
    }
    // The engine refuses to remove an id that has a container or a second tag. One tag therefore
    // stays until then, so that a tag which is added meanwhile saves the image.
    let names: Vec<String> = found.repo_tags.iter().skip(1).chain([&found.id]).cloned().collect();
    for name in names {
        let options = Some(RemoveImageOptions { noprune: true, ..RemoveImageOptions::default() });
        let call = |client: Docker| async move { client.remove_image(&name, options, None).await };
        engine.call(limit, call).await?;
    }
    images.pulled.forget(&survey.stock.engine, &found.id).await
}
