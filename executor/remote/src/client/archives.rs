//! Copies a host's volume to a file here, or to another host.
//!
//! Files are written without yielding, so call these on a thread that may block.

use std::{
    fs::File,
    io::{self, Write as _},
    os::unix::fs::FileExt as _,
};

use executor_util::disk::LeavingReserve;
use executor_volume::{
    ArchiveInfo, DatedArchive, HostPath, NotKept, Series, Signals, Streamed, Volume, VolumeError,
};
use reconciler_model::id::{Fence, LogicalNodeId, Uuid};

use super::{
    host::RemoteProvider,
    session::{finish, result_of},
    volumes::{cancellation, other},
};
use crate::wire::{
    calls::{ArchiveCall, Call, Query, STREAMED, Stream, Supplies, VolumeCall, this_machine},
    peer::{Ends, Incoming},
    transfer::{self, next_chunk},
};

type Subject<'a> = (&'a Volume, Option<&'a LogicalNodeId>);

impl RemoteProvider {
    /// True if the host is this machine. One with a binary up to version 0.1.2 cannot tell.
    pub async fn is_here(&self, run: Uuid) -> bool {
        let machine = self.plain::<String>(run, Call::Query(Query::Machine)).await;
        machine.is_ok_and(|machine| this_machine().is_ok_and(|own| own == machine))
    }

    pub async fn save_volume(
        &self,
        subject: Subject<'_>,
        to: &File,
        signals: &Signals,
    ) -> Result<Vec<NotKept>, VolumeError> {
        // Two copies on one disk would need twice the room, and save no time.
        let call =
            if self.is_here(subject.0.run).await { VolumeCall::Stream } else { VolumeCall::Save };
        let write = async |chunk: &[u8]| LeavingReserve(to).write_all(chunk);
        let streamed = self.read_volume(subject, call, signals, write).await?;
        to.write_all_at(&streamed.header, 0)?;
        Ok(streamed.not_kept)
    }

    /// Passes an archive of `volume` on to `keeper`, which is the host of `target`.
    pub async fn relay_volume(
        &self,
        volume: &Volume,
        keeper: &Self,
        target: HostPath<'_>,
        signals: &Signals,
    ) -> Result<(), VolumeError> {
        let mut ends = keeper.begin_archive(target, ArchiveCall::Keep).await?;
        let is_same_host = volume.spec.site.as_deref() == Some(target.host);
        let call = if is_same_host { VolumeCall::Stream } else { VolumeCall::Save };
        let to = &ends.sender;
        let sending = async {
            let send = async |chunk: &[u8]| to.item((), chunk).await;
            let streamed = self.read_volume((volume, None), call, signals, send).await?;
            to.item((), &[]).await?;
            transfer::send(streamed.header.as_slice(), to).await?;
            std::future::pending().await
        };
        // The keeper may refuse before it has read the archive.
        tokio::select! {
            biased;
            kept = finish(&mut ends.receiver, |_, _| ()) => kept.map_err(|error| keeper.failed(error)),
            failed = sending => failed,
        }
    }

    /// Passes a volume, or one slot's copy, on to `target`, which writes it while it arrives.
    pub async fn send_volume(
        &self,
        (volume, slot): Subject<'_>,
        target: &Self,
        fence: Fence,
        signals: &Signals,
    ) -> Result<Vec<NotKept>, VolumeError> {
        let session =
            target.0.session(volume.run, None).await.map_err(|failure| other(&failure))?;
        target.0.claim(&session).await.map_err(|failure| other(&failure))?;
        let stream =
            Stream::Volume(Box::new(volume.clone()), slot.cloned(), VolumeCall::Receive(fence));
        let mut ends = target.begin(volume.run, stream).await?;
        let to = &ends.sender;
        let mut not_read = Vec::new();
        let sending = async {
            let mut header = Vec::new();
            if slot.is_some() || !volume.is_per_slot() {
                let send = async |chunk: &[u8]| to.item((), chunk).await;
                let streamed =
                    self.read_volume((volume, slot), VolumeCall::Stream, signals, send).await?;
                header = streamed.header;
                not_read = streamed.not_kept;
            }
            transfer::send(header.as_slice(), to).await?;
            std::future::pending::<Result<_, VolumeError>>().await
        };
        // The target may refuse before it has read everything.
        let received: Result<Vec<NotKept>, (String, String)> = tokio::select! {
            biased;
            received = finish(&mut ends.receiver, |_, _| ()) => received.map_err(|error| target.failed(error))?,
            failed = sending => failed?,
        };
        not_read.extend(received.map_err(VolumeError::from_parts)?);
        Ok(not_read)
    }

    pub async fn find_archive(&self, at: HostPath<'_>) -> Result<Option<ArchiveInfo>, VolumeError> {
        let mut ends = self.begin_archive(at, ArchiveCall::Find).await?;
        finish(&mut ends.receiver, |_, _| ()).await.map_err(|error| self.failed(error))
    }

    pub async fn newest_archive(
        &self,
        dir: HostPath<'_>,
        series: Series,
    ) -> Result<Option<DatedArchive>, VolumeError> {
        let mut ends = self.begin_archive(dir, ArchiveCall::Newest(series)).await?;
        finish(&mut ends.receiver, |_, _| ()).await.map_err(|error| self.failed(error))
    }

    pub async fn fetch_archive(&self, at: HostPath<'_>, to: &File) -> Result<(), VolumeError> {
        let mut ends = self.begin_archive(at, ArchiveCall::Fetch).await?;
        while let Some(chunk) =
            next_chunk(&mut ends.receiver).await.map_err(|error| self.failed(error))?
        {
            LeavingReserve(to).write_all(&chunk)?;
        }
        Ok(())
    }

    /// Reads a file of the host, or its first 64 MiB.
    pub async fn read_file(
        &self,
        run: Uuid,
        path: &std::path::Path,
    ) -> Result<Vec<u8>, VolumeError> {
        let mut ends =
            self.begin(run, Stream::Archive(path.to_owned(), ArchiveCall::Fetch)).await?;
        let mut content = Vec::new();
        while content.len() < 64 << 20
            && let Some(chunk) =
                next_chunk(&mut ends.receiver).await.map_err(|error| self.failed(error))?
        {
            content.extend_from_slice(&chunk);
        }
        Ok(content)
    }

    pub async fn delete_archive(&self, at: HostPath<'_>) -> Result<(), VolumeError> {
        let mut ends = self.begin_archive(at, ArchiveCall::Delete).await?;
        finish(&mut ends.receiver, |_, _| ()).await.map_err(|error| self.failed(error))
    }

    async fn read_volume(
        &self,
        (volume, slot): Subject<'_>,
        call: VolumeCall,
        signals: &Signals,
        write: impl AsyncFn(&[u8]) -> io::Result<()>,
    ) -> Result<Streamed, VolumeError> {
        let failed = |error| self.failed::<io::Error>(error);
        let read = async {
            let stream = Stream::Volume(Box::new(volume.clone()), slot.cloned(), call);
            let mut ends = self.begin(volume.run, stream).await?;
            let from = &mut ends.receiver;
            let mut header = Vec::new();
            let result: Result<Result<_, (String, String)>, _> =
                match from.next().await.map_err(failed)? {
                    Incoming::End(end) => result_of(end),
                    Incoming::Item(form, _) => {
                        if form != STREAMED {
                            signals.read.notify_one();
                        }
                        while let Some(chunk) = next_chunk(from).await.map_err(failed)? {
                            write(&chunk).await?;
                        }
                        if form == STREAMED {
                            transfer::receive(from, &mut header).await.map_err(failed)?;
                            signals.read.notify_one();
                        }
                        finish(from, |_, _| ()).await
                    }
                };
            let not_kept =
                result.map_err(|error| self.failed(error))?.map_err(VolumeError::from_parts)?;
            Ok(Streamed { header, not_kept })
        };
        tokio::select! {
            read = read => read,
            () = cancellation(&signals.cancelled) => Err(io::Error::other("interrupted").into()),
        }
    }

    pub(super) async fn begin_archive(
        &self,
        at: HostPath<'_>,
        call: ArchiveCall,
    ) -> Result<Ends, VolumeError> {
        self.begin(at.run, Stream::Archive(at.path.to_owned(), call)).await
    }

    pub(super) async fn begin(&self, run: Uuid, stream: Stream) -> Result<Ends, VolumeError> {
        let session = self.0.session(run, None).await.map_err(|failure| other(&failure))?;
        session.begin(Call::Stream(stream), Supplies::default()).map_err(|error| self.failed(error))
    }

    /// Adds the host's name.
    pub(super) fn failed<E: Into<io::Error>>(&self, error: E) -> VolumeError {
        other(&self.0.unsent(&error.into())).into()
    }
}
