//! The images on the engines of all hosts. Each host records its own pulls.

use std::time::Duration;

use executor_kit::image_locks::Locks;
use executor_plugin::AccessError;
use reconciler_model::{id::Uuid, image::StoredImage};

use super::hosts::{Host, Hosts};

/// A silent host must not hide the images of the others.
const LIST_TIMEOUT: Duration = Duration::from_secs(15);

type Listed = Vec<Result<StoredImage, AccessError>>;

pub(super) async fn list(hosts: &Hosts, locks: &Locks, run: Uuid) -> Listed {
    let pinned = match locks.pinned() {
        Ok(pinned) => pinned,
        Err(failure) => return vec![Err(AccessError::Failed(failure.message))],
    };
    let ask = |host: Host| async move {
        tokio::time::timeout(LIST_TIMEOUT, host.remote.list_images(run)).await.ok()
    };
    let mut all = Vec::new();
    for (host, found) in hosts.each(ask).await {
        let failed = |why: &dyn std::fmt::Display| {
            AccessError::failed(format_args!("host {}: {why}", host.name))
        };
        let place = |mut image: StoredImage| {
            // The host has no lock for a revision that has not run there yet.
            let locked = pinned.iter().filter(|(_, name)| image.names.contains(name));
            image.revisions.extend(locked.map(|(revision, _)| *revision));
            image.revisions.sort();
            image.revisions.dedup();
            image.site = Some(host.name.to_string());
            image
        };
        match found.flatten() {
            Some(Ok(found)) => {
                all.extend(found.into_iter().map(|it| it.map(place).map_err(|why| failed(&why))));
            }
            Some(Err(error)) => all.push(Err(AccessError::failed(error))),
            None => all.push(Err(failed(&"it did not respond in time"))),
        }
    }
    all
}

pub(super) async fn remove(
    hosts: &Hosts,
    run: Uuid,
    image: &StoredImage,
) -> Result<(), AccessError> {
    let host = hosts.named(image.site.as_deref()).map_err(|it| AccessError::Failed(it.message))?;
    host.remote.remove_image(run, image.clone()).await.map_err(AccessError::failed)?
}
