//! The volumes and the slot data of all hosts.

use std::{fmt, fs::File, io, sync::atomic::AtomicBool};

use executor_plugin::{BoxFuture, DataStore, ResourceCall, ResourceHandler, SlotData};
use executor_remote::{RemoteProvider, RestoreSource, VolumeCall};
use executor_volume::{
    ArchiveInfo, ArchivePlace, Contents, DatedArchive, HostPath, NotKept, RemoteRestore,
    RemoteVolumes, RestoreRequest, Restored, SavedCopy, Series, Signals, Volume, VolumeError,
    VolumeReport, VolumeUser,
};
use reconciler_model::{
    effect::EffectFailure,
    id::{Fence, LogicalNodeId, Uuid},
    observed::ProviderMetadata,
    resource::ResourceInspection,
};
use serde::de::DeserializeOwned;
use tokio::runtime::Handle;

use super::hosts::{Host, Hosts};

pub(super) struct Storage(pub(super) Hosts);

impl fmt::Debug for Storage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.0.iter().map(|host| &host.name)).finish()
    }
}

type Subject<'a> = (&'a Volume, Option<&'a LogicalNodeId>);

impl Storage {
    /// With `is_scratch`, a deletion also removes the run's directories from the hosts.
    pub(super) fn slot_data(self, run: Uuid, is_scratch: bool) -> impl DataStore {
        Data { hosts: self.0, run, is_scratch }
    }

    fn holder(&self, call: &ResourceCall) -> Result<&RemoteProvider, EffectFailure> {
        let site = call.record.spec.as_volume().and_then(|spec| spec.site.as_deref());
        self.0.named(site).map(|host| &host.remote)
    }

    fn host(&self, name: Option<&str>) -> Result<&RemoteProvider, VolumeError> {
        let host = self
            .0
            .named(name)
            .map_err(|failure| VolumeError::Invalid(failure.message.to_string()))?;
        Ok(&host.remote)
    }

    fn command<T: DeserializeOwned>(
        &self,
        subject: Subject<'_>,
        call: VolumeCall,
        input: Option<(File, &AtomicBool)>,
        output: Option<File>,
    ) -> Result<T, VolumeError> {
        let host = self.host(subject.0.spec.site.as_deref())?;
        let (input, output) =
            (input.map(|(file, cancelled)| (file.into(), cancelled)), output.map(Into::into));
        Handle::current().block_on(host.volume_command(subject, call, input, output))
    }
}

fn on_host(volume: &Volume, host: &str) -> Volume {
    Volume::new(volume.run, volume.name.clone(), volume.spec.on_host(host))
}

/// Makes the path of a snapshot on the host of `volume` one of the form `HOST:PATH`.
fn add_host(saved: &mut SavedCopy, volume: &Volume) {
    let host = volume.spec.site.as_deref().unwrap_or_default();
    saved.path = format!("{host}:{}", saved.path.display()).into();
}

impl RemoteVolumes for Storage {
    fn report(&self, volume: &Volume) -> Result<VolumeReport, VolumeError> {
        let mut report: VolumeReport =
            self.command((volume, None), VolumeCall::Report, None, None)?;
        report.location.insert_str(0, &format!("{}:", volume.spec.site.as_deref().unwrap_or("")));
        Ok(report)
    }

    fn users(&self, subject: Subject<'_>) -> Result<Vec<VolumeUser>, VolumeError> {
        self.command(subject, VolumeCall::Users, None, None)
    }

    fn save(
        &self,
        subject: Subject<'_>,
        target: &File,
        signals: &Signals,
    ) -> Result<Vec<NotKept>, VolumeError> {
        Handle::current().block_on(
            self.host(subject.0.spec.site.as_deref())?.save_volume(subject, target, signals),
        )
    }

    fn is_here(&self, volume: &Volume) -> bool {
        self.host(volume.spec.site.as_deref())
            .is_ok_and(|host| Handle::current().block_on(host.is_here(volume.run)))
    }

    fn save_on_host(
        &self,
        volume: &Volume,
        target: HostPath<'_>,
        signals: &Signals,
    ) -> Result<(), VolumeError> {
        let holder = self.host(volume.spec.site.as_deref())?;
        let keeper = self.host(Some(target.host))?;
        Handle::current().block_on(holder.relay_volume(volume, keeper, target, signals))
    }

    fn copy_to_host(
        &self,
        volume: &Volume,
        to: &str,
        fence: Fence,
        signals: &Signals,
    ) -> Result<Vec<NotKept>, VolumeError> {
        let source = self.host(volume.spec.site.as_deref())?;
        let target = self.host(Some(to))?;
        let report = self.report(volume)?;
        // The journal is from before this move, and the new host has the newer data.
        if report.moved_to.as_deref() == Some(to) {
            let moved = self.report(&on_host(volume, to))?;
            if moved.exists && !moved.incomplete && moved.moved_to.is_none() {
                return Ok(Vec::new());
            }
        }
        let mut slots = Vec::new();
        if volume.is_per_slot() {
            // On the new host, such a slot would look new and start empty.
            if let Some(slot) = report.lost_slots.first() {
                return Err(VolumeError::Missing(format!("{} is lost", volume.part(slot))));
            }
            if !report.exists {
                return Err(VolumeError::Missing(format!("{} is lost", volume.whole())));
            }
            slots = report.slots;
        }
        let mut not_kept = Vec::new();
        for slot in std::iter::once(None).chain(slots.iter().map(Some)) {
            let sending = source.send_volume((volume, slot), target, fence, signals);
            not_kept.extend(Handle::current().block_on(sending)?);
        }
        Ok(not_kept)
    }

    fn seal(&self, copy: &Volume, current: &str, fence: Fence) -> Result<(), VolumeError> {
        // The journal may be from before a move back, which has made this copy the volume again.
        if let Some(host) = self.report(&on_host(copy, current))?.moved_to {
            return Err(VolumeError::Invalid(format!("{} has moved on to {host}", copy.whole())));
        }
        let call = VolumeCall::Seal { current: current.to_owned(), fence };
        self.command((copy, None), call, None, None)
    }

    fn find_archive(&self, at: HostPath<'_>) -> Result<Option<ArchiveInfo>, VolumeError> {
        Handle::current().block_on(self.host(Some(at.host))?.find_archive(at))
    }

    fn newest_archive(
        &self,
        dir: HostPath<'_>,
        series: Series,
    ) -> Result<Option<DatedArchive>, VolumeError> {
        Handle::current().block_on(self.host(Some(dir.host))?.newest_archive(dir, series))
    }

    fn fetch_archive(&self, at: HostPath<'_>, to: &File) -> Result<(), VolumeError> {
        Handle::current().block_on(self.host(Some(at.host))?.fetch_archive(at, to))
    }

    fn delete_archive(&self, at: HostPath<'_>) -> Result<(), VolumeError> {
        Handle::current().block_on(self.host(Some(at.host))?.delete_archive(at))
    }

    fn streams_restores(&self, run: Uuid, host: Option<&str>) -> Result<bool, VolumeError> {
        Handle::current().block_on(self.host(host)?.streams_restores(run))
    }

    fn verify_archive(
        &self,
        at: HostPath<'_>,
        slot: Option<&LogicalNodeId>,
    ) -> Result<Contents, VolumeError> {
        Handle::current().block_on(self.host(Some(at.host))?.verify_archive(at, slot))
    }

    fn check_room(&self, subject: Subject<'_>, contents: &Contents) -> Result<(), VolumeError> {
        if !self.streams_restores(subject.0.run, subject.0.spec.site.as_deref())? {
            return Ok(());
        }
        self.command(subject, VolumeCall::CheckRoom(Box::new(contents.clone())), None, None)
    }

    fn restore_from(
        &self,
        (volume, slot): Subject<'_>,
        source: &ArchivePlace,
        request: &RestoreRequest,
        signals: &Signals,
    ) -> Result<Restored, VolumeError> {
        let holder = self.host(volume.spec.site.as_deref())?;
        let source = match source.on_host(volume.run) {
            None => RestoreSource::Here(&source.path),
            Some(at) if source.host == volume.spec.site => RestoreSource::Beside(at.path),
            Some(at) => RestoreSource::OtherHost(self.host(Some(at.host))?, at),
        };

        let restoring = holder.restore_volume((volume, slot), source, request, signals);
        let mut restored = Handle::current().block_on(restoring)?;
        if let Some(previous) = &mut restored.previous {
            add_host(previous, volume);
        }
        Ok(restored)
    }

    fn snapshots(&self, volume: &Volume) -> Result<Vec<SavedCopy>, VolumeError> {
        if !self.streams_restores(volume.run, volume.spec.site.as_deref())? {
            return Ok(Vec::new());
        }

        let mut all: Vec<SavedCopy> =
            self.command((volume, None), VolumeCall::Snapshots, None, None)?;
        for saved in &mut all {
            add_host(saved, volume);
        }
        Ok(all)
    }

    fn delete_snapshot(&self, volume: &Volume, at: &ArchivePlace) -> Result<(), VolumeError> {
        let there = on_host(volume, at.host.as_deref().unwrap_or_default());
        self.command((&there, None), VolumeCall::DeleteSnapshot(at.path.clone()), None, None)
    }

    fn restore(
        &self,
        subject: Subject<'_>,
        source: File,
        previous: File,
        cancelled: &AtomicBool,
    ) -> Result<RemoteRestore, VolumeError> {
        self.command(subject, VolumeCall::Restore, Some((source, cancelled)), Some(previous))
    }
}

impl ResourceHandler for Storage {
    fn ensure<'a>(
        &'a self,
        call: &'a ResourceCall,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>> {
        Box::pin(async move {
            let site = call.record.spec.as_volume().and_then(|spec| spec.site.as_deref());
            let host = self.0.named(site)?;
            host.remote.ensure(call).await.map_err(|failure| EffectFailure {
                message: on(host, failure.message.as_str()).into(),
                ..failure
            })
        })
    }

    fn inspect<'a>(&'a self, call: &'a ResourceCall) -> BoxFuture<'a, ResourceInspection> {
        Box::pin(async move {
            match self.holder(call) {
                Ok(host) => host.inspect(&as_on_host(call)).await,
                Err(failure) => ResourceInspection::Unknown(failure.message),
            }
        })
    }

    fn is_empty<'a>(&'a self, call: &'a ResourceCall) -> BoxFuture<'a, bool> {
        Box::pin(async move {
            let Some(spec) = call.record.spec.as_volume() else { return false };
            let Ok(host) = self.holder(call) else { return false };

            let volume = Volume::new(call.run, call.record.id.name.clone(), spec.clone());
            let report = host.volume_command((&volume, None), VolumeCall::Report, None, None).await;
            report.is_ok_and(|report: VolumeReport| report.size == Some(0))
        })
    }

    fn remove<'a>(&'a self, call: &'a ResourceCall) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(async move { self.holder(call)?.remove(&as_on_host(call)).await })
    }
}

/// A host has the copy that a move has left under the name of its volume.
fn as_on_host(call: &ResourceCall) -> ResourceCall {
    let mut own = call.clone();
    if let Some(name) = call.record.spec.as_volume().and_then(|volume| volume.copy_of.clone()) {
        own.record.id.name = name;
    }
    own
}

/// Slot data, whose ids and locations start with the name of the host.
struct Data {
    hosts: Hosts,
    run: Uuid,
    is_scratch: bool,
}

fn on(host: &Host, text: &str) -> String {
    format!("host {}, {text}", host.name)
}

impl DataStore for Data {
    fn list(&self) -> BoxFuture<'_, io::Result<Vec<SlotData>>> {
        Box::pin(async move {
            let (run, mut all) = (self.run, Vec::new());
            let list = |host: Host| async move { host.remote.list_data(run).await };
            for (host, found) in self.hosts.each(list).await {
                for one in found.ok_or_else(|| io::Error::other(on(host, "the call crashed")))?? {
                    let (id, location) = (on(host, &one.id), on(host, &one.location));
                    all.push(SlotData { id, location, ..one });
                }
            }
            all.sort_by(|a, b| a.slot.cmp(&b.slot));
            Ok(all)
        })
    }

    fn delete<'a>(&'a self, data: &'a [SlotData]) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async move {
            for host in self.hosts.iter() {
                let strip = |text: &str| Some(text.strip_prefix(&on(host, ""))?.to_owned());
                let own = data.iter().filter_map(|one| {
                    let (id, location) = (strip(&one.id)?, strip(&one.location)?);
                    Some(SlotData { id, location, ..one.clone() })
                });
                let own: Vec<_> = own.collect();
                if !own.is_empty() {
                    host.remote.delete_data(self.run, own).await?;
                }
                if self.is_scratch {
                    host.remote.wipe(self.run).await?;
                }
            }
            Ok(())
        })
    }
}
