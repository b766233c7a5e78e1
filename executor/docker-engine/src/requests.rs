//! Requests that several parts of the provider make.

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

use bollard::{
    Docker,
    models::{ContainerSummary, ImageInspect, ImageSummary},
    query_parameters::{KillContainerOptions, ListImagesOptions},
};

use super::Engine;
use crate::{
    container::{labels, listed::ListedContainer},
    error::EngineError,
};

/// The timeout of an inspection, which is slightly shorter than the dispatcher's.
const INSPECT_TIMEOUT: Duration = Duration::from_secs(25);

impl Engine {
    /// The deadline for an inspection that starts now.
    pub fn inspect_deadline() -> Instant {
        Instant::now() + INSPECT_TIMEOUT
    }

    /// Lists the containers with these labels, including stopped ones. Malformed entries are left
    /// out.
    pub async fn list<const N: usize>(
        &self,
        wanted: [(&str, String); N],
        limit: Instant,
    ) -> Result<Vec<ListedContainer>, EngineError> {
        let all = self.summaries(wanted, limit).await?;
        Ok(all.into_iter().filter_map(|one| ListedContainer::of(one).ok()).collect())
    }

    /// Like [`Self::list`], but returns the engine's entries as they are.
    pub async fn summaries<const N: usize>(
        &self,
        wanted: [(&str, String); N],
        limit: Instant,
    ) -> Result<Vec<ContainerSummary>, EngineError> {
        self.list_containers(&serde_json::json!(labels::filter(wanted)), limit).await
    }

    /// Sends SIGKILL to a container.
    pub async fn kill(&self, id: &str, limit: Instant) -> Result<(), EngineError> {
        let options = KillContainerOptions { signal: "KILL".to_owned() };
        let kill = |client: Docker| async move { client.kill_container(id, Some(options)).await };
        match self.call(limit, kill).await {
            // A 404 or 409 means that it is gone or has already exited.
            Err(error) if error.is_absence() || error.is_conflict() => Ok(()),
            result => result,
        }
    }

    /// Inspects an image by its name or id.
    pub async fn inspect_image(
        &self,
        image: &str,
        limit: Instant,
    ) -> Result<ImageInspect, EngineError> {
        self.call(limit, |client| async move { client.inspect_image(image).await }).await
    }

    /// Lists the images of `repository`, or all.
    pub async fn list_images(
        &self,
        repository: Option<&str>,
    ) -> Result<Vec<ImageSummary>, EngineError> {
        let filter = |name: &str| HashMap::from([("reference".to_owned(), vec![name.to_owned()])]);
        let options = ListImagesOptions { filters: repository.map(filter), ..Default::default() };
        let list = |client: Docker| async move { client.list_images(Some(options)).await };
        self.call(Self::inspect_deadline(), list).await
    }

    pub async fn is_podman(&self) -> Result<bool, EngineError> {
        let version = self.get("/version".to_owned(), Self::inspect_deadline()).await?;
        let mut components = version["Components"].as_array().into_iter().flatten();
        Ok(components.any(|one| one["Name"].as_str().is_some_and(|name| name.contains("Podman"))))
    }
}
