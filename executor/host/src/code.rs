//! Receives snapshots and built images, and gets them ready for nodes.

use std::{
    io,
    sync::Arc,
    time::{Duration, Instant},
};

use executor_plugin::{
    ImageLoader, ImageRequest, ImageWant, Preparation, StageSink, permit::Permit,
};
use executor_remote::wire::{
    calls::not_begun,
    code::{self, Parts},
    peer::{Receiver, Sender},
};
use executor_source::{id_of, tree_of};
use executor_util::{boot_files::bundle_id, task::spawn_blocking};
use reconciler_model::{
    desired::NodeSpec,
    effect::{EffectFailure, FailureClass},
};

use super::providers::Host;

/// How long to wait for another server that unpacks the same files.
const UNPACK_WAIT: Duration = Duration::from_mins(10);

type Outcome<T = ()> = Result<T, EffectFailure>;

/// The host was reached, so this must not look like an outage.
fn failed(why: impl std::fmt::Display) -> EffectFailure {
    not_begun(FailureClass::Workload, why)
}

impl Host {
    /// True if a node with `spec` cannot be created before its code is sent.
    pub(super) async fn lacks_code(&self, spec: &NodeSpec) -> bool {
        let is_unpacked = tree_of(spec).is_some_and(|key| self.sources.is_ready(&key));
        if spec.source().is_some() && !is_unpacked {
            return id_of(spec).is_some_and(|id| !self.snapshots.has(&id));
        }
        let Some((image, loader)) = spec.unpushed_image().zip(self.loader().ok()) else {
            return false;
        };
        loader.has(image).await.is_ok_and(|has| !has)
    }

    /// Unpacks the `boot.files` of `spec` if their snapshot is here.
    pub(super) async fn unpack_files(&self, spec: &NodeSpec) -> io::Result<()> {
        let Some(id) = bundle_id(spec).filter(|id| !self.files.is_ready(id)) else { return Ok(()) };
        let (files, store) = (self.files.clone(), self.snapshots.clone());
        let unpack = move || {
            if !store.has(&id) {
                return Ok(());
            }
            files.ensure(
                &id,
                Instant::now() + UNPACK_WAIT,
                |_| (),
                |dir, _| store.check_out(&id, dir),
            )
        };
        spawn_blocking(unpack).await?
    }

    fn loader(&self) -> Outcome<&dyn ImageLoader> {
        let provider = self.runner(true).and_then(|runner| runner.provider()).map_err(failed)?;
        provider.abilities().image_loader.ok_or_else(|| failed("its engine cannot load images"))
    }
}

pub(super) async fn receive_snapshot(
    host: &Host,
    id: String,
    (sender, receiver): (&Sender, &mut Receiver),
) -> Outcome {
    if host.files.is_ready(&id) || host.snapshots.has(&id) {
        return Ok(());
    }
    sender.note(&()).map_err(failed)?;
    code::receive_snapshot(sender, receiver, &host.snapshots, &id, Parts::ListAndFiles)
        .await
        .map_err(|error| failed(format_args!("cannot store the snapshot: {error}")))
}

pub(super) async fn receive_image(
    host: &Host,
    image: &str,
    (sender, receiver): (&Sender, &mut Receiver),
) -> Outcome {
    code::receive_image(sender, receiver, host.loader()?, image).await.map_err(failed)
}

pub(super) async fn prepare(
    host: &Host,
    permit: &Permit,
    request: &Preparation,
    sender: &Sender,
) -> Outcome {
    let spec = &request.spec;
    if let Some(id) = bundle_id(spec) {
        host.files.note_release(&request.group, &id).map_err(failed)?;
        host.unpack_files(spec).await.map_err(failed)?;
    }
    let runner = host.runner_of(spec).map_err(failed)?;
    if let Some(image) = spec.unpushed_image() {
        // The lookup refuses an image that this machine cannot run.
        let lookup = ImageRequest {
            provider: spec.provider.clone(),
            revision: spec.revision(),
            image: ImageRequest::image_of(spec),
            want: ImageWant::Present,
            timeout: request.timeout,
        };
        let found = runner.provider().map_err(failed)?.image(&lookup).await;
        found.map_err(|failure| failed(failure.message))?;
        let repository = image.rsplit_once(':').map_or(image, |(repository, _)| repository);
        drop(host.loader()?.untag_others(repository, &request.images).await);
    } else if let Some(image) = &spec.shape.image {
        host.loader()?.has(image).await.map_err(|failure| {
            failed(format_args!("{}; a group with an image needs Docker there", failure.message))
        })?;
    } else if spec.source().is_some()
        && let Some(able) = runner.provider().map_err(failed)?.abilities().prepare
    {
        let sender = sender.clone();
        let report: StageSink = Arc::new(move |stage| drop(sender.note(&stage)));
        able.prepare(permit, request, &report).await?;
    }
    let (store, trees) = (host.snapshots.clone(), [host.files.clone(), host.sources.clone()]);
    // This reads the list of every snapshot, so the deploy does not wait for it.
    drop(spawn_blocking(move || {
        if let Err(error) = store.prune(|id| trees.iter().any(|trees| trees.has_snapshot(id))) {
            tracing::warn!(%error, "cannot remove old snapshots");
        }
    }));
    Ok(())
}
