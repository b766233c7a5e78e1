//! The volumes, the slot data and the images of a host.

use std::{
    io,
    path::PathBuf,
    sync::atomic::{AtomicBool, Ordering},
    time::{Duration, Instant},
};

use executor_plugin::{AccessError, BoxFuture, ResourceCall, ResourceHandler, SlotData};
use executor_volume::{Volume, VolumeError};
use reconciler_model::{
    effect::EffectFailure,
    id::{LogicalNodeId, Uuid},
    image::StoredImage,
    observed::{ProviderMetadata, conditions::Disk},
    resource::ResourceInspection,
};
use serde::de::DeserializeOwned;
use tokio::fs::File;

use super::{
    host::RemoteProvider,
    session::{finish, result_of},
};
use crate::wire::{
    calls::{Call, Query, ResourceStep, Stream, Supplies, VolumeCall},
    peer::{Incoming, Sender},
    transfer,
};

const CANCEL_POLL: Duration = Duration::from_millis(20);

impl RemoteProvider {
    async fn step(
        &self,
        call: &ResourceCall,
        removes: bool,
    ) -> Result<ProviderMetadata, EffectFailure> {
        let session = self.0.session(call.run, Some(&call.record.handle)).await?;
        self.0.claim(&session).await?;
        let ResourceCall { record, run_name, fence, deadline, .. } = call.clone();
        let timeout = deadline.saturating_duration_since(Instant::now());
        let step = Box::new(ResourceStep { record, run_name, removes, fence, timeout });
        let done = session.call(Call::Resource(step), Supplies::default()).await;
        done.map_err(|error| self.0.failure(error))?
    }

    pub(super) async fn plain<T: DeserializeOwned>(&self, run: Uuid, call: Call) -> io::Result<T> {
        let session = self.0.session(run, None).await.map_err(|it| other(&it))?;
        let done = session.call(call, Supplies::default()).await;
        done.map_err(|error| other(&self.0.failure(error)))
    }

    /// `None` unless the host is connected and answers.
    pub(crate) async fn query_now<T: serde::de::DeserializeOwned>(
        &self,
        run: Uuid,
        query: Query,
    ) -> Option<T> {
        let answer = self.plain(run, Call::Query(query)).await;
        answer.inspect_err(|error| tracing::debug!(%error, "a host does not answer")).ok()
    }

    pub async fn disks(&self, run: Uuid, paths: Vec<PathBuf>) -> Option<Vec<Disk>> {
        self.query_now(run, Query::Disks(paths)).await
    }

    pub async fn list_data(&self, run: Uuid) -> io::Result<Vec<SlotData>> {
        self.plain(run, Call::Query(Query::ListData)).await
    }

    pub async fn delete_data(&self, run: Uuid, data: Vec<SlotData>) -> io::Result<()> {
        self.plain(run, Call::DeleteData(data)).await
    }

    pub async fn list_images(
        &self,
        run: Uuid,
    ) -> io::Result<Vec<Result<StoredImage, AccessError>>> {
        self.plain(run, Call::Query(Query::ListImages)).await
    }

    pub async fn remove_image(
        &self,
        run: Uuid,
        image: StoredImage,
    ) -> io::Result<Result<(), AccessError>> {
        self.plain(run, Call::RemoveImage(Box::new(image))).await
    }

    /// Deletes everything that the provider has stored on the host for `run`.
    pub async fn wipe(&self, run: Uuid) -> io::Result<()> {
        self.plain(run, Call::Wipe).await
    }

    /// Runs a volume command on the host. It sends the archive `input`, and writes to `output` the
    /// archive that the host returns, if any. The flag of `input` cancels the command.
    pub async fn volume_command<T: DeserializeOwned>(
        &self,
        (volume, slot): (&Volume, Option<&LogicalNodeId>),
        call: VolumeCall,
        input: Option<(File, &AtomicBool)>,
        output: Option<File>,
    ) -> Result<T, VolumeError> {
        let session = self.0.session(volume.run, None).await.map_err(|it| other(&it))?;
        if input.is_some() {
            self.0.claim(&session).await.map_err(|it| other(&it))?;
        }
        let stream = Stream::Volume(Box::new(volume.clone()), slot.cloned(), call);
        let work = async {
            let mut ends = session.begin(Call::Stream(stream), Supplies::default())?;
            let (sender, receiver) = (&ends.sender, &mut ends.receiver);
            let sending = async {
                if let Some((input, cancelled)) = input {
                    send_archive(input, cancelled, sender).await?;
                }
                std::future::pending().await
            };
            // The host may refuse before it has read the archive.
            let first = tokio::select! {
                first = receiver.next() => first,
                failed = sending => failed,
            };
            match (first?, output) {
                (Incoming::End(end), _) => return Ok(result_of(end)?),
                (Incoming::Item(..), Some(output)) => transfer::receive(receiver, output).await?,
                (Incoming::Item(..), None) => {}
            }
            Ok::<Result<T, (String, String)>, io::Error>(finish(receiver, |_, _| ()).await?)
        };
        let done = work.await.map_err(|error| other(&self.0.unsent(&error)))?;
        done.map_err(VolumeError::from_parts)
    }
}

pub(super) async fn cancellation(cancelled: &AtomicBool) {
    while !cancelled.load(Ordering::Relaxed) {
        tokio::time::sleep(CANCEL_POLL).await;
    }
}

/// Sends an archive, and then one more item if the command is cancelled.
async fn send_archive(archive: File, cancelled: &AtomicBool, to: &Sender) -> io::Result<()> {
    tokio::select! {
        sent = transfer::send(archive, to) => sent?,
        () = cancellation(cancelled) => {
            return Err(io::Error::other("interrupted; the volume is as it was before"));
        }
    }
    cancellation(cancelled).await;
    to.item((), &[]).await
}

pub(super) fn other(failure: &EffectFailure) -> io::Error {
    io::Error::other(failure.message.to_string())
}

impl ResourceHandler for RemoteProvider {
    fn ensure<'a>(
        &'a self,
        call: &'a ResourceCall,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>> {
        Box::pin(self.step(call, false))
    }

    fn inspect<'a>(&'a self, call: &'a ResourceCall) -> BoxFuture<'a, ResourceInspection> {
        let inspect = async {
            let session = self.0.session(call.run, Some(&call.record.handle)).await?;
            let query = Query::InspectVolume(Box::new(call.record.clone()), call.run_name.clone());
            let found = session.call(Call::Query(query), Supplies::default()).await;
            found.map_err(|error| self.0.failure(error))
        };
        Box::pin(async move {
            inspect.await.unwrap_or_else(|failure| ResourceInspection::Unknown(failure.message))
        })
    }

    fn remove<'a>(&'a self, call: &'a ResourceCall) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(async move { self.step(call, true).await.map(drop) })
    }
}
