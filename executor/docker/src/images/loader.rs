//! Loads images that were built on another machine.

use std::{
    cmp::Reverse,
    time::{Duration, Instant},
};

use bollard::{
    Docker,
    models::ImageSummary,
    query_parameters::{ImportImageOptions, RemoveImageOptions},
};
use executor_docker_engine::{
    Engine,
    error::{EngineError, Problem},
};
use executor_plugin::{BoxFuture, ImageLoader};
use futures_util::{TryStreamExt as _, stream};
use reconciler_model::effect::EffectFailure;
use tokio::sync::mpsc;

use crate::context::DockerContext;

/// The number of images whose layers are compared. Each costs a request.
const COMPARED_MAX: usize = 64;
/// A load lasts as long as its upload.
const LOAD_TIMEOUT: Duration = Duration::from_hours(24);

impl ImageLoader for DockerContext {
    fn has<'a>(&'a self, image: &'a str) -> BoxFuture<'a, Result<bool, EffectFailure>> {
        Box::pin(async move {
            match self.engine.inspect_image(image, Engine::inspect_deadline()).await {
                Err(error) if error.is_absence() => Ok(false),
                // The containerd store accepts an archive without some layers. It lists that image, but
                // describes it without layers, or in a form that cannot be read.
                Ok(found) => Ok(found
                    .root_fs
                    .and_then(|root| root.layers)
                    .is_some_and(|layers| !layers.is_empty())),
                Err(error) if list(self, Some(image)).await?.is_empty() => Err(failure(error)),
                Err(_incomplete) => Ok(false),
            }
        })
    }

    fn layers(&self) -> BoxFuture<'_, Result<Vec<Vec<String>>, EffectFailure>> {
        Box::pin(async move {
            let (mut images, mut all) = (list(self, None).await?, Vec::new());
            images.sort_by_key(|image| Reverse(image.created));
            for image in images.iter().take(COMPARED_MAX) {
                let found = self.engine.inspect_image(&image.id, Engine::inspect_deadline()).await;
                all.extend(found.ok().and_then(|found| found.root_fs?.layers));
            }
            Ok(all)
        })
    }

    fn load(
        &self,
        mut archive: mpsc::Receiver<Vec<u8>>,
    ) -> BoxFuture<'_, Result<(), EffectFailure>> {
        let chunks = stream::poll_fn(move |cx| archive.poll_recv(cx).map(|it| it.map(Into::into)));
        let load = |client: Docker| async move {
            let options = ImportImageOptions { quiet: true, ..ImportImageOptions::default() };
            let steps = client.import_image(options, bollard::body_stream(chunks), None);
            steps.try_for_each(async |_| Ok(())).await
        };
        Box::pin(async move {
            self.engine.call(Instant::now() + LOAD_TIMEOUT, load).await.map_err(failure)
        })
    }

    fn untag_others<'a>(
        &'a self,
        repository: &'a str,
        keep: &'a [String],
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(async move {
            let names = list(self, Some(repository)).await?.into_iter().flat_map(|it| it.repo_tags);
            let is_ours = |name: &str| name.rsplit_once(':').is_some_and(|it| it.0 == repository);
            for name in names.filter(|name| is_ours(name) && !keep.contains(name)) {
                let options = Some(RemoveImageOptions::default());
                let remove =
                    |client: Docker| async move { client.remove_image(&name, options, None).await };
                // The engine refuses an image that has a container.
                drop(self.engine.call(Engine::inspect_deadline(), remove).await);
            }
            Ok(())
        })
    }
}

async fn list(
    provider: &DockerContext,
    repository: Option<&str>,
) -> Result<Vec<ImageSummary>, EffectFailure> {
    provider.engine.list_images(repository).await.map_err(failure)
}

fn failure(error: EngineError) -> EffectFailure {
    Problem::from(error).failure()
}
