//! Recovers a driver whose server has returned from a snapshot, and reports the volumes that went back.
//!
//! 1. The driver finds a copy of its journal that has more than the journal does.
//! 2. It fetches that copy into the quarantine, and leaves a note of how far the disk went back.
//! 3. It closes the journal, installs the copy above the hosts' fence, and restarts.
//! 4. The next driver turns the note into a problem for each volume.
//!
//! After an interruption in the third step, the server has no journal, and `driver -d` recovers it as it
//! would a lost one.

use std::{collections::BTreeMap, fs, io, path::PathBuf};

use checkpoint::{
    local::paths::StatePaths, model::event::EventRow, read_journal, sqlite::maintenance::backup,
    sqlite::maintenance::verify,
};
use driver_config::{
    delivered::{self, SecretValues, VARIABLES},
    fingerprints::Fingerprints,
};
use driver_controller::options::Options;
use driver_event_loop::context::Context;
use driver_protocol::utc_second;
use driver_relocation::{
    peer::Peer,
    steps::{
        recovery::fence_of_hosts,
        reversion::{OwnJournal, Reverted, Survivor},
    },
};
use executor_plugin::journal_copy::{CopyDir, CopyInfo, EventMark};
use executor_util::atomic_file::{if_found, write_private};
use executor_volume::create_private_dir;
use reconciler_core::{
    backup::{RevertedMachine, reversions},
    id::ResourceId,
    observed::gateways::Machine,
    run_record::RunFact,
    time::Timestamp,
};
use serde::{Deserialize, Serialize};

use crate::{journal_files, replaced};

/// The number of events that are compared with a copy.
const EVENTS_COMPARED: u32 = 10_000;

/// The note that a driver leaves for the one that starts on the recovered journal.
#[derive(Serialize, Deserialize)]
struct Note {
    to: Timestamp,
    /// Says what was done, for the events.
    text: String,
}

fn note_path(paths: &StatePaths) -> PathBuf {
    paths.dir().join("reverted.json")
}

fn mark_of(event: &EventRow) -> EventMark {
    EventMark { number: event.seq, at: event.first_at }
}

pub(crate) fn last_event(paths: &StatePaths) -> io::Result<Option<EventMark>> {
    let events = read_journal(paths.dir()).and_then(|journal| journal.events(None, 1));
    Ok(events.map_err(io::Error::other)?.last().map(mark_of))
}

/// Returns `None` unless `copy` shows that this server's disk has gone back.
pub(crate) fn compare(options: &Options, copy: &CopyInfo) -> io::Result<Option<Reverted>> {
    let journal = read_journal(options.paths.dir()).map_err(io::Error::other)?;
    let owner = journal.owner().map_err(io::Error::other)?;
    let live = journal.shape().map_err(io::Error::other)?;
    let (Some(server), Some(owner), Some(live)) = (replaced::own_server(options), owner, live)
    else {
        return Ok(None);
    };

    let events = journal.events(None, EVENTS_COMPARED).map_err(io::Error::other)?;
    let restore = events.iter().rfind(|event| matches!(&*event.kind, "restored" | "set-aside"));
    let own = OwnJournal {
        server,
        fence: owner.fence,
        generation: live.shape.generation,
        changed_at: live.at,
        restored_at: restore.map(|event| event.at),
        events: events.iter().map(mark_of).collect(),
    };
    Ok(own.compare(copy))
}

/// A host's copy that has more than this server's journal.
pub struct NewerCopy {
    pub(crate) host: String,
    pub(crate) peer: Peer,
    pub(crate) info: CopyInfo,
    pub(crate) reverted: Reverted,
}

/// A journal that is ready to replace this server's.
pub struct Replacement {
    files: CopyDir,
    newest: CopyInfo,
}

/// Fetches the newest of `copies` that is sound. Call it while the run's lock is held.
pub async fn prepare(options: &Options, mut copies: Vec<NewerCopy>) -> io::Result<Replacement> {
    copies.sort_by_key(|copy| (copy.info.fence, copy.info.generation, copy.info.made_at));
    let newest = copies.last().ok_or(io::ErrorKind::NotFound)?;
    let paths = &options.paths;
    let now = (options.clock)();
    let dir = paths.quarantine().join(format!("reverted-{}", now.as_millis()));

    let mut fetched = None;
    for (position, copy) in copies.iter().rev().enumerate() {
        let files = CopyDir(dir.join(format!("copy-{position}")));
        create_private_dir(&files.0)?;
        copy.peer.fetch_copy(&files).await?;
        if verify::backup(&files.journal()).is_ok_and(|report| report.manifest.is_some()) {
            fetched = Some((copy, files));
            break;
        }
        tracing::warn!(host = copy.host, "the copy of the journal is damaged");
    }

    let (files, action) = match fetched {
        Some((NewerCopy { host, info, reverted, .. }, files))
            if reverted.continues_with == Survivor::Copy =>
        {
            let CopyInfo { generation, made_at, .. } = info;
            (
                files,
                format!(
                    "recovered change {generation} from the copy of {} on {host}",
                    utc_second(*made_at)
                ),
            )
        }
        _ => {
            let files = CopyDir(dir.join("own"));
            create_private_dir(&files.0)?;
            backup::make(paths.dir(), &files.journal(), now).map_err(io::Error::other)?;
            let kept = dir.display();
            (
                files,
                format!(
                    "kept its journal, because the hosts' copy is damaged or older than your last change; that copy is in {kept}"
                ),
            )
        }
    };

    let text = format!("the driver's server has returned from a snapshot, and {action}");
    tracing::warn!("{text}");
    write_private(&note_path(paths), &serde_json::to_vec(&Note { to: newest.reverted.to, text })?)?;
    Ok(Replacement { files, newest: newest.info.clone() })
}

impl Replacement {
    /// Call it once the journal is closed.
    pub fn install(self, options: &Options) -> io::Result<()> {
        let keys = if_found(fs::read(self.files.keys()))?;
        let keys: BTreeMap<String, Vec<u8>> =
            keys.map_or(Ok(BTreeMap::new()), |keys| serde_json::from_slice(&keys))?;

        let seen = fence_of_hosts(self.newest.fence);
        journal_files::install(&options.paths, &keys, &self.files.journal(), seen)?;
        self.withdraw_outdated_values(options)
    }

    /// The copy has no secrets. A node that waits for one does less harm than one with a revoked key.
    fn withdraw_outdated_values(&self, options: &Options) -> io::Result<()> {
        let project = &options.base_dir;
        let state_dir = options.paths.dir();
        let live = read_journal(state_dir).and_then(|journal| journal.shape());
        let Some(live) = live.map_err(io::Error::other)? else { return Ok(()) };
        let values = live.shape.origin().releases.values.newest();
        let is_lost = |id: &Option<String>| {
            id.as_ref().is_some_and(|id| !delivered::set_path(project, id).exists())
        };

        if is_lost(&values.variables) {
            if_found(fs::rename(project.join(VARIABLES), self.files.0.join(VARIABLES)))?;
        }
        if is_lost(&values.secrets) {
            let current = Fingerprints::lost_in(state_dir)?.unwrap_or_default();
            let earlier = SecretValues::kept_in(project)?.unwrap_or_default();
            let mut kept = earlier.clone();
            kept.retain(|secret| {
                let value = earlier.value_of(secret);
                !value.is_some_and(|value| current.is_outdated(options.uuid, secret, value))
            });
            kept.keep_in(project)?;
        }

        // With that file, `driver -d` sends the secrets and the variables again.
        if !is_lost(&values.variables) && !is_lost(&values.secrets) {
            if_found(fs::remove_file(state_dir.join(Fingerprints::FILE)))?;
        }
        Ok(())
    }
}

/// Journals the note of the previous driver, if there is one.
pub(crate) fn record_own(cx: &mut Context) {
    let options = &cx.work.options;
    let Ok(note) = fs::read(note_path(&options.paths)) else { return };
    let Ok(Note { to, mut text }) = serde_json::from_slice(&note) else { return };
    if options.paths.dir().join(Fingerprints::FILE).exists() {
        text.push_str("; it lacks secrets or variables that were set since, so run `levelhead driver -d --env-file FILE` with your export");
    }

    let own = replaced::own_server(options);
    let mut hosts = replaced::hosts(options);
    hosts.retain(|_, (_, target)| Some(target.to_string()) == own);
    let local_providers = Some(options.machine_local());
    record(cx, &RevertedMachine { hosts: hosts.into_keys().collect(), local_providers, to }, &text);

    cx.journal.flush();
    if let Err(error) = fs::remove_file(note_path(&cx.work.options.paths)) {
        tracing::warn!(%error, "cannot remove the note of the server's return");
    }
}

/// Journals that another host has gone back to the copy that was made at `to`.
pub(crate) fn record_host(cx: &mut Context, machine: &Machine, to: Timestamp) {
    let Machine::Host(_, host) = machine else { return };
    let text = format!("host {host} has returned from a snapshot");
    record(cx, &RevertedMachine { hosts: vec![host.clone()], local_providers: None, to }, &text);
}

fn record(cx: &mut Context, machine: &RevertedMachine, text: &str) {
    for (volume, found) in reversions(cx.controller.cluster(), cx.controller.shape(), machine) {
        cx.controller.cluster.fold_run_record(RunFact::Reverted(volume, Some(found)));
    }

    let text = format!("{text}; its disk is from {} or later", utc_second(machine.to));
    let commit = cx.controller.record_event("host", &text, cx.now());
    cx.submit(commit);
    cx.work.has_new_condition = true;
}

/// A volume that was deleted needs no decision. The next commit stores that.
pub(crate) fn forget_deleted(cx: &mut Context) {
    let record = cx.controller.cluster().run_record().clone();
    for volume in record.reverted.keys() {
        let resource = cx.controller.cluster().resource(&ResourceId::volume(volume.clone()));
        if resource.is_none_or(|resource| resource.is_gone()) {
            cx.controller.cluster.fold_run_record(RunFact::Reverted(volume.clone(), None));
        }
    }
}
