//! Streams an archive to the host that restores it.

use std::{io, path::Path, sync::atomic::Ordering};

use executor_volume::{Contents, HostPath, RestoreRequest, Restored, Signals, Volume, VolumeError};
use reconciler_model::id::{LogicalNodeId, Uuid};
use tokio::{fs::File, sync::mpsc};

use super::{
    host::RemoteProvider,
    session::finish,
    volumes::{cancellation, other},
};
use crate::wire::{
    calls::{ArchiveCall, RestoreNote, Stream, VolumeCall},
    peer::{Sender, parse},
    transfer,
};

/// The archive of a restore.
#[derive(Clone, Copy)]
pub enum RestoreSource<'a> {
    /// A file of this machine.
    Here(&'a Path),
    /// A file of the volume's own host.
    Beside(&'a Path),
    OtherHost(&'a RemoteProvider, HostPath<'a>),
}

impl RestoreSource<'_> {
    async fn send(self, to: &Sender) -> Result<(), VolumeError> {
        match self {
            Self::Here(path) => Ok(transfer::send(File::open(path).await?, to).await?),
            Self::Beside(_) => Err(io::Error::other("the host has the archive itself").into()),
            Self::OtherHost(keeper, at) => {
                let mut ends = keeper.begin_archive(at, ArchiveCall::Fetch).await?;
                let from = &mut ends.receiver;
                while let Some(chunk) =
                    transfer::next_chunk(from).await.map_err(|error| keeper.failed(error))?
                {
                    to.item((), &chunk).await?;
                }
                Ok(to.item((), &[]).await?)
            }
        }
    }

    /// Sends the archive whenever the host asks for it.
    async fn serve(
        self,
        mut asked: mpsc::UnboundedReceiver<()>,
        to: &Sender,
    ) -> Result<(), VolumeError> {
        while asked.recv().await.is_some() {
            self.send(to).await?;
        }
        Ok(())
    }
}

impl RemoteProvider {
    pub async fn streams_restores(&self, run: Uuid) -> Result<bool, VolumeError> {
        let session = self.0.session(run, None).await.map_err(|failure| other(&failure))?;
        Ok(session.streams_restores)
    }

    pub async fn verify_archive(
        &self,
        at: HostPath<'_>,
        slot: Option<&LogicalNodeId>,
    ) -> Result<Contents, VolumeError> {
        let mut ends = self.begin_archive(at, ArchiveCall::Verify(slot.cloned())).await?;
        let verified: Result<Contents, String> =
            finish(&mut ends.receiver, |_, _| ()).await.map_err(|error| self.failed(error))?;
        verified.map_err(VolumeError::Invalid)
    }

    pub async fn restore_volume(
        &self,
        (volume, slot): (&Volume, Option<&LogicalNodeId>),
        source: RestoreSource<'_>,
        request: &RestoreRequest,
        signals: &Signals,
    ) -> Result<Restored, VolumeError> {
        let session = self.0.session(volume.run, None).await.map_err(|failure| other(&failure))?;
        self.0.claim(&session).await.map_err(|failure| other(&failure))?;

        let path = if let RestoreSource::Beside(path) = source { Some(path.into()) } else { None };
        let call = VolumeCall::RestoreFrom { path, request: request.clone() };
        let stream = Stream::Volume(Box::new(volume.clone()), slot.cloned(), call);
        let mut ends = self.begin(volume.run, stream).await?;

        let (asks, asked) = mpsc::unbounded_channel();
        let on_note = |note, _| match parse(note) {
            // The receiver is gone once the transfer has been broken off.
            Ok(RestoreNote::Send) => asks.send(()).unwrap_or_default(),
            Ok(RestoreNote::Written(bytes)) => signals.written.store(bytes, Ordering::Relaxed),
            Err(error) => tracing::debug!(%error, "a host has sent an unknown note"),
        };

        // Only the host knows whether the volume is as it was, so every case waits for its result.
        let mut unread = None;
        let to = &ends.sender;
        let sending = async {
            tokio::select! {
                served = source.serve(asked, to) => unread = served.err(),
                () = cancellation(&signals.cancelled) => {}
            }
            // If the connection is lost, the result says so.
            drop(transfer::break_off(to).await);
            std::future::pending().await
        };
        let result = tokio::select! {
            result = finish(&mut ends.receiver, on_note) => result,
            never = sending => never,
        };

        let result: Result<Restored, (String, String)> =
            result.map_err(|error| self.failed(error))?;
        result.map_err(|(kind, text)| match unread {
            Some(why) => VolumeError::from_parts((kind, format!("{why}: {text}"))),
            None => VolumeError::from_parts((kind, text)),
        })
    }
}
