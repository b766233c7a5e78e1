//! The copy of the journal that a host keeps for a driver on another server.

use std::{
    collections::BTreeMap,
    fs,
    io::{self, Read},
    sync::Arc,
    time::{Duration, Instant},
};

use executor_plugin::{
    StageSink,
    journal_copy::{CopyDir, CopyInfo, CopyOutcome},
};
use executor_remote::wire::{
    calls::{CopyOffer, CopyReply, this_machine},
    code::{self, Parts},
    peer::{Receiver, Sender},
    transfer::{self, receive_json, send_json},
};
use executor_source::Store;
use executor_util::{
    atomic_file::{self, PRIVATE, if_found, write_private},
    task::spawn_blocking,
};
use executor_volume::{create_private_dir, error::cannot};
use reconciler_model::effect::FailureClass;

use super::providers::Host;

/// The lock that keeps the copy of an earlier connection from overtaking this one.
const LOCK: &str = ".journal-copy";
const LOCK_WAIT: Duration = Duration::from_secs(10);

fn copy_dir(host: &Host) -> CopyDir {
    let root = host.directory.root();
    CopyDir::of(root.parent().unwrap_or(root))
}

/// A damaged description counts as none, since no recovery could find its copy either.
fn stored_info(dir: &CopyDir) -> io::Result<Option<CopyInfo>> {
    let text = if_found(fs::read(dir.info()))?;
    Ok(text.and_then(|text| serde_json::from_slice(&text).ok()))
}

pub(super) async fn keep(
    host: &Host,
    offer: CopyOffer,
    to: &Sender,
    from: &mut Receiver,
) -> io::Result<()> {
    let fence = host.hold.admit(offer.info.fence)?;
    let turn = host.directory.enter(&[LOCK], fence, Instant::now() + LOCK_WAIT).await;

    // This comes before the fence, because the newer driver may be this one before its disk went back.
    let dir = copy_dir(host);
    let is_same_machine = this_machine()? == offer.machine;
    if let Some(stored) = stored_info(&dir)?
        && offer.replaces.as_ref() != Some(&stored)
        && !is_same_machine
    {
        return send_json(to, &CopyReply::Declined(CopyOutcome::HasOther(Box::new(stored)))).await;
    }

    let _turn = match turn {
        Ok(turn) => turn,
        Err(failure) if failure.class == FailureClass::Fenced => {
            return send_json(to, &CopyReply::Declined(CopyOutcome::Superseded)).await;
        }
        Err(failure) => return Err(io::Error::other(failure.message.to_string())),
    };
    if is_same_machine {
        return send_json(to, &CopyReply::Declined(CopyOutcome::SameMachine)).await;
    }

    create_private_dir(&dir.0).map_err(cannot("create", &dir.0))?;
    let store = Store::of(&dir.0);
    let missing: Vec<_> =
        offer.snapshots.iter().filter(|id| !store.has_list(id)).cloned().collect();
    send_json(to, &CopyReply::Wanted(missing)).await?;
    let added: Vec<String> = receive_json(from).await?;
    for id in &added {
        let received = code::receive_snapshot(to, from, &store, id, Parts::ListAndFiles).await;
        received.map_err(io::Error::other)?;
    }
    let keys: BTreeMap<String, Vec<u8>> = receive_json(from).await?;
    let journal = dir.journal();
    // The earlier backup stays until this one is whole.
    let replace = move |backup: &mut dyn Read| {
        atomic_file::replace(&journal, backup, PRIVATE).map_err(cannot("write", &journal))
    };
    transfer::receive_into(from, replace).await.map_err(io::Error::other)?;
    spawn_blocking(move || {
        write_private(&dir.keys(), &serde_json::to_vec(&keys)?)?;
        write_private(&dir.info(), &serde_json::to_vec(&offer.info)?)?;
        if added.is_empty() {
            return Ok(());
        }
        store.prune(|id| offer.snapshots.iter().any(|needed| needed == id))
    })
    .await?
}

/// Sends the snapshot `id`, if a node here has used it or the copy has it.
pub(super) async fn send_snapshot(
    host: &Host,
    id: &str,
    to: &Sender,
    from: &mut Receiver,
) -> io::Result<()> {
    let stores = [host.snapshots.clone(), Store::of(&copy_dir(host).0)];
    let found = stores.iter().find(|store| store.has(id));
    send_json(to, &found.is_some()).await?;
    let Some(store) = found else { return Ok(()) };
    let no_report: StageSink = Arc::new(|_stage| ());
    code::send_snapshot(to, from, store, id, &no_report).await.map_err(io::Error::other)
}
