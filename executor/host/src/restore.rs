//! Restores a volume of this host while its archive arrives.

use std::{
    io::{self, Read},
    path::PathBuf,
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use executor_remote::wire::{
    calls::RestoreNote,
    peer::{Receiver, Sender},
    transfer::{self, Feed},
};
use executor_util::task::spawn_blocking;
use executor_volume::{ArchivePlace, RestoreRequest, Restored, Volume, VolumeError, VolumeStore};
use reconciler_model::id::LogicalNodeId;
use tokio::sync::mpsc;

use super::volumes::CancelOnDrop;

const PROGRESS_PERIOD: Duration = Duration::from_secs(1);

pub(super) struct Restore {
    pub(super) store: VolumeStore,
    pub(super) volume: Volume,
    pub(super) slot: Option<LogicalNodeId>,
    /// The archive, if this host has it.
    pub(super) path: Option<PathBuf>,
    pub(super) request: RestoreRequest,
}

impl Restore {
    pub(super) async fn run(
        self,
        to: &Sender,
        from: &mut Receiver,
    ) -> io::Result<Result<Restored, VolumeError>> {
        let cancel = CancelOnDrop(self.store.clone());
        let (asks, asked) = mpsc::channel(1);
        let mut restoring = spawn_blocking(move || self.restore(&asks));

        let ended = tokio::select! {
            done = &mut restoring => return Ok(done?),
            ended = receive_when_asked(asked, to, from) => ended,
            ended = report_progress(&cancel.0.signals.written, to) => ended,
        };
        if let Err(error) = ended {
            tracing::debug!(%error, "the transfer of an archive has ended early");
        }

        drop(cancel);
        Ok(restoring.await?)
    }

    fn restore(self, asks: &mpsc::Sender<Feed>) -> Result<Restored, VolumeError> {
        let Self { store, volume, slot, path, request } = self;
        if let Some(path) = path {
            let source = ArchivePlace { host: None, path };
            return store.restore_from(&volume, slot.as_ref(), &source, &request);
        }

        let reopen = || -> io::Result<Box<dyn Read>> {
            let (feed, reader) = transfer::pipe();
            asks.blocking_send(feed).map_err(|_closed| io::Error::other("interrupted"))?;
            Ok(Box::new(reader))
        };
        store.restore_streamed(&volume, slot.as_ref(), &reopen, &request)
    }
}

/// Returns only if the client cancels the restore, or a transfer fails.
async fn receive_when_asked(
    mut asked: mpsc::Receiver<Feed>,
    to: &Sender,
    from: &mut Receiver,
) -> io::Result<()> {
    loop {
        let feed = tokio::select! {
            Some(feed) = asked.recv() => feed,
            cancelled = from.next() => return cancelled.map(drop),
        };
        to.item(RestoreNote::Send, &[]).await?;
        feed.receive(from).await?;
    }
}

async fn report_progress(written: &AtomicU64, to: &Sender) -> io::Result<()> {
    loop {
        tokio::time::sleep(PROGRESS_PERIOD).await;
        to.item(RestoreNote::Written(written.load(Ordering::Relaxed)), &[]).await?;
    }
}
