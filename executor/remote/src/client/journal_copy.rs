//! Sends a host a copy of the journal, and fetches snapshots that the driver lacks.

use std::{fs::File, io, sync::Arc};

use executor_plugin::{
    StageSink,
    journal_copy::{CopyInfo, CopyOutcome, JournalCopy},
    permit::Permit,
};
use executor_source::Store;
use reconciler_model::{id::Uuid, redact::Redacted};

use super::{
    host::RemoteProvider,
    session::{finish, result_of},
    volumes::other,
};
use crate::wire::{
    calls::{Call, CopyOffer, CopyReply, Stream, Supplies, this_machine},
    code::{self, Parts},
    peer::Ends,
    transfer::{self, TransferError, receive_json, send_json},
};

impl RemoteProvider {
    /// Replaces the copy of the journal that this host keeps.
    pub async fn keep_journal(
        &self,
        permit: &Permit,
        copy: &JournalCopy,
        replaces: Option<CopyInfo>,
    ) -> Result<CopyOutcome, Redacted> {
        let host = &self.0;
        let session =
            host.session(copy.info.uuid, None).await.map_err(|failure| failure.message)?;
        host.claim(&session).await.map_err(|failure| failure.message)?;
        let sending = async {
            permit.check().map_err(io::Error::other)?;
            let offer = CopyOffer {
                info: copy.info.clone(),
                replaces,
                machine: this_machine()?,
                snapshots: copy.snapshots.clone(),
            };
            let call = Call::Stream(Stream::JournalCopy(Box::new(offer)));
            let mut ends = session.begin(call, Supplies::default())?;
            let sent = send_copy(&mut ends, &Store::of(&host.env.state_dir), copy).await;
            conclude(ends, sent).await
        };
        sending.await.map_err(|error| host.describe(&error))
    }

    /// Returns false if the host lacks the snapshot `id` too, or does not answer.
    pub async fn fetch_snapshot(&self, run: Uuid, id: &str) -> bool {
        self.try_to_fetch(run, id).await.unwrap_or_else(|error| {
            tracing::debug!(%error, id, host = self.0.name, "cannot fetch a snapshot");
            false
        })
    }

    async fn try_to_fetch(&self, run: Uuid, id: &str) -> io::Result<bool> {
        let session = self.0.session(run, None).await.map_err(|failure| other(&failure))?;
        let call = Call::Stream(Stream::FetchSnapshot(id.to_owned()));
        let mut ends = session.begin(call, Supplies::default())?;
        let store = Store::of(&self.0.env.state_dir);
        let received = async {
            let has_it: bool = receive_json(&mut ends.receiver).await?;
            if has_it {
                let parts = Parts::ListAndFiles;
                code::receive_snapshot(&ends.sender, &mut ends.receiver, &store, id, parts).await?;
            }
            Ok(has_it)
        };
        let received = received.await;
        conclude(ends, received).await
    }
}

async fn send_copy(
    ends: &mut Ends,
    store: &Store,
    copy: &JournalCopy,
) -> Result<CopyOutcome, TransferError> {
    let mut missing = match receive_json(&mut ends.receiver).await? {
        CopyReply::Wanted(missing) => missing,
        CopyReply::Declined(outcome) => return Ok(outcome),
    };
    missing.retain(|id| store.has_list(id));
    send_json(&ends.sender, &missing).await?;
    let no_report: StageSink = Arc::new(|_stage| ());
    for id in missing {
        code::send_snapshot(&ends.sender, &mut ends.receiver, store, &id, &no_report).await?;
    }
    send_json(&ends.sender, &copy.keys).await?;
    let mut backup = File::open(&copy.file).map_err(TransferError::Local)?;
    transfer::send_from(&ends.sender, move |out| io::copy(&mut backup, out).map(drop)).await?;
    Ok(CopyOutcome::Stored)
}

/// Waits for the host's result. Its failure says why an exchange broke off.
async fn conclude<T>(mut ends: Ends, exchanged: Result<T, TransferError>) -> io::Result<T> {
    if let Some(end) = ends.receiver.take_early_end() {
        result_of::<()>(end)?;
        return exchanged.map_err(io::Error::other);
    }
    let value = exchanged.map_err(io::Error::other)?;
    finish::<()>(&mut ends.receiver, |_, _| ()).await?;
    Ok(value)
}
