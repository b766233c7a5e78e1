//! Keeps locked images alive with tags of Levelhead's own.
//!
//! With the containerd image store, a rebuild under the same tag deletes the old image unless it
//! has another name. Each revision in use therefore has the tag
//! `levelhead-locked/RUN/PROVIDER:REVISION`.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Mutex,
    time::Instant,
};

use bollard::{
    Docker,
    query_parameters::{ListImagesOptions, RemoveImageOptions, TagImageOptions},
};
use executor_docker_engine::{Engine, error::Problem};
use executor_util::mutex::locked;
use reconciler_model::{
    id::{RevisionDigest, Uuid},
    tree::CollectTree as _,
};

use crate::context::DockerContext;

/// A shorter name, such as `db`, may begin an id by chance.
const ID_PREFIX_MIN: usize = 4;

/// Image ids by tag.
type Tags = BTreeMap<String, String>;

/// The tags that are wanted, and those that the engine has.
#[derive(Debug, Default)]
pub(crate) struct Pins {
    /// The run and its revisions in use; `None` until the driver reports them.
    in_use: Mutex<Option<(Uuid, BTreeSet<RevisionDigest>)>>,
    /// The result of the last successful update. The lock serializes updates.
    applied: tokio::sync::Mutex<Option<Tags>>,
}

impl Pins {
    pub(crate) fn want(&self, run: Uuid, in_use: BTreeSet<RevisionDigest>) {
        *locked(&self.in_use) = Some((run, in_use));
    }

    /// Adds and removes tags until they match the revisions in use. The next call retries what
    /// failed.
    pub(crate) async fn update(&self, provider: &DockerContext) {
        if let Err(problem) = self.try_update(provider).await {
            tracing::debug!(%problem, "cannot update the tags of locked images");
        }
    }

    async fn try_update(&self, provider: &DockerContext) -> Result<(), Problem> {
        let mut applied = self.applied.lock().await;
        let Some((run, in_use)) = locked(&self.in_use).clone() else { return Ok(()) };
        let Some(wanted) = tags(provider, &in_use)? else { return Ok(()) };
        if applied.as_ref() == Some(&wanted) {
            return Ok(());
        }
        *applied = None;
        let repo = format!("levelhead-locked/{run}/{}", repository_name(&provider.name));
        let (engine, limit) = (&provider.engine, Engine::inspect_deadline());
        for (tag, id) in &wanted {
            let options = TagImageOptions { repo: Some(repo.clone()), tag: Some(tag.clone()) };
            let add = |client: Docker| async move { client.tag_image(id, Some(options)).await };
            match engine.call(limit, add).await {
                Err(error) if !error.is_absence() => return Err(error.into()),
                Ok(()) | Err(_) => {}
            }
        }
        remove_others(engine, &repo, &wanted, limit).await?;
        *applied = Some(wanted);
        Ok(())
    }
}

/// The wanted tags; `None` if the provider has never locked an image, and so has no tags either.
fn tags(
    provider: &DockerContext,
    in_use: &BTreeSet<RevisionDigest>,
) -> Result<Option<Tags>, Problem> {
    let locks = provider.images.snapshot()?;
    let pin = |revision: &RevisionDigest| {
        let (name, id) = locks.get(&revision.to_string())?;
        // An image that is named by its id may have no other tag, and removing ours would then
        // delete it.
        let [name_hex, id_hex] = [name, id].map(|text| text.trim_start_matches("sha256:"));
        let is_named_by_id = name_hex.len() >= ID_PREFIX_MIN && id_hex.starts_with(name_hex);
        (!is_named_by_id).then(|| (revision.short(), id.clone()))
    };
    Ok((!locks.is_empty()).then(|| in_use.iter().filter_map(pin).collect_tree()))
}

/// Removes the tags of `repo` that are not wanted.
async fn remove_others(
    engine: &Engine,
    repo: &str,
    wanted: &Tags,
    limit: Instant,
) -> Result<(), Problem> {
    let filters = Some(HashMap::from([("reference".to_owned(), vec![repo.to_owned()])]));
    let options = ListImagesOptions { filters, ..ListImagesOptions::default() };
    let list = |client: Docker| async move { client.list_images(Some(options)).await };
    let names = engine.call(limit, list).await?.into_iter().flat_map(|image| image.repo_tags);
    // Podman puts a registry in front of the repository.
    let is_unwanted = |name: &String| {
        let parts = name.rsplit_once(':');
        parts.is_some_and(|(of, tag)| of.ends_with(repo) && !wanted.contains_key(tag))
    };
    let mut result = Ok(());
    for name in names.filter(is_unwanted).collect::<Vec<_>>() {
        let options = Some(RemoveImageOptions { noprune: true, ..RemoveImageOptions::default() });
        let remove =
            |client: Docker| async move { client.remove_image(&name, options, None).await };
        match engine.call(limit, remove).await {
            Err(error) if !error.is_absence() => result = Err(error.into()),
            Ok(_) | Err(_) => {}
        }
    }
    result
}

/// A repository name has no capitals, and underscores only in some places.
fn repository_name(provider: &str) -> String {
    let is_plain = !provider.contains(|c: char| c == '_' || c.is_ascii_uppercase());
    if is_plain { provider.to_owned() } else { format!("x.{}", hex::encode(provider)) }
}
