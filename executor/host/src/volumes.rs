//! Declared volumes on a host: directories for processes, and the engine's volumes for containers.

use std::{
    io,
    path::PathBuf,
    time::{Duration, Instant},
};

use executor_plugin::{ResourceCall, ResourceHandler};
use executor_remote::wire::{
    calls::{ResourceStep, STREAMED, VolumeCall},
    frame::Refusal,
    peer::{Receiver, Sender},
    transfer,
};
use executor_util::{disk::has_ample_room, task::spawn_blocking};
use executor_volume::{
    ArchivePlace, NotKept, RemoteRestore, Volume, VolumeError, VolumeStore, create_private_dir,
};
use reconciler_model::{
    effect::EffectFailure,
    id::{Fence, LogicalNodeId, ResourceKind, RunName},
    observed::ProviderMetadata,
    resource::{ResourceInspection, ResourceRecord},
};
use serde_json::Value;
use tokio::fs::File;

use super::{
    directory::unavailable,
    effects::reply,
    hold::on_host,
    providers::{Host, Runner},
    restore::Restore,
};

const INSPECT_TIMEOUT: Duration = Duration::from_secs(30);

fn store(runner: &Runner) -> io::Result<VolumeStore> {
    let store = runner.factory.volume_store(&runner.options, &runner.env);
    store.map_err(io::Error::other)?.ok_or_else(|| io::Error::other("it has no volumes"))
}

async fn blocking<T: Send + 'static>(job: impl FnOnce() -> T + Send + 'static) -> io::Result<T> {
    Ok(spawn_blocking(job).await?)
}

/// The provider that has `volume`, or else the one that its users need.
async fn holder<'h>(host: &'h Host, volume: &Volume) -> io::Result<&'h Runner> {
    let mut runners: Vec<_> = host.in_use().collect();
    if volume.spec.for_containers {
        runners.reverse();
    }
    for runner in runners {
        let (store, volume) = (store(runner)?, volume.clone());
        if blocking(move || store.exists(&volume)).await?? {
            return Ok(runner);
        }
    }
    host.runner(volume.spec.for_containers)
}

async fn holder_of<'h>(host: &'h Host, record: &ResourceRecord) -> io::Result<&'h Runner> {
    let spec = record.spec.as_volume().ok_or_else(|| io::Error::other("it is not a volume"))?;
    holder(host, &Volume::new(host.hello.run, record.id.name.clone(), spec.clone())).await
}

fn handler(runner: &Runner) -> io::Result<&dyn ResourceHandler> {
    let handler = runner.provider()?.resource_handler(ResourceKind::Volume);
    handler.ok_or_else(|| io::Error::other("it has no volumes"))
}

pub(super) async fn inspect(
    host: &Host,
    record: ResourceRecord,
    run_name: RunName,
) -> io::Result<ResourceInspection> {
    let (runner, deadline) = (holder_of(host, &record).await?, Instant::now() + INSPECT_TIMEOUT);
    let call = ResourceCall::new((host.hello.run, run_name), record, Fence::default(), deadline);
    Ok(handler(runner)?.inspect(&call).await)
}

/// Creates or removes a volume.
pub(super) async fn step(
    host: &Host,
    step: ResourceStep,
) -> Result<ProviderMetadata, EffectFailure> {
    let (key, deadline) = (step.record.id.to_string(), Instant::now() + step.timeout);
    let fence = host.hold.admit(step.fence).map_err(unavailable)?;
    let _turn = host.directory.enter(&[&key], fence, deadline).await?;
    let runner = holder_of(host, &step.record).await.map_err(unavailable)?;
    host.begin_to_use(runner).await.map_err(unavailable)?;
    let handler = handler(runner).map_err(unavailable)?;
    let call = ResourceCall::new((host.hello.run, step.run_name), step.record, fence, deadline);
    if step.removes {
        return handler.remove(&call).await.map(|()| ProviderMetadata::default());
    }
    let mut handle = handler.ensure(&call).await?;
    let location = handle.get(ResourceRecord::LOCATION).unwrap_or_default();
    let location = format!("{}:{location}", host.hello.host);
    host.stamp(&mut handle, &[(ResourceRecord::LOCATION, &location)]);
    Ok(handle)
}

/// A file that is deleted when the call ends.
struct Scratch(PathBuf);

impl Drop for Scratch {
    fn drop(&mut self) {
        // The call may have failed before the file was created.
        drop(std::fs::remove_file(&self.0));
    }
}

/// Ends a copy, or makes a restore undo its work, if its client has left.
pub(super) struct CancelOnDrop(pub(super) VolumeStore);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.cancel();
    }
}

fn check_fence(host: &Host, fence: Fence) -> io::Result<()> {
    if host.directory.check(on_host(fence, host.hold.base()?)).is_err() {
        return Err(io::Error::other("another driver has taken over"));
    }
    Ok(())
}

/// Runs a volume command. An item before an archive announces it.
pub(super) async fn serve(
    host: &Host,
    volume: Volume,
    slot: Option<LogicalNodeId>,
    call: VolumeCall,
    sender: &Sender,
    receiver: &mut Receiver,
) -> Result<Value, Refusal> {
    let runner = holder(host, &volume).await?;
    let (store, dir) = (store(runner)?, host.directory.root().join("transfers"));
    let scratch = Scratch(dir.join(format!("{}.{}.tar", volume.name, std::process::id())));
    let (path, archive) = (scratch.0.clone(), scratch.0.clone());
    let send = async |path| {
        let file = File::open(path).await?;
        sender.item((), &[]).await?;
        transfer::send(file, sender).await
    };
    // The scratch file moves to the thread, which goes on if the call is cancelled.
    match call {
        VolumeCall::Report => reply(blocking(move || store.report(&volume)).await?.map_err(flat)),
        VolumeCall::Users => {
            reply(blocking(move || store.users(&volume, slot.as_ref())).await?.map_err(flat))
        }
        VolumeCall::Stream => stream(store, volume, slot, sender).await,
        VolumeCall::Save => {
            let _cancel = CancelOnDrop(store.clone());
            let own = (store.clone(), volume.clone(), slot.clone());
            let staged = blocking(move || {
                let (store, volume, slot) = own;
                stage(&store, &volume, slot.as_ref(), &scratch)
            });
            match staged.await? {
                Ok(None) => stream(store, volume, slot, sender).await,
                Ok(Some((file, not_kept))) => {
                    sender.item((), &[]).await?;
                    transfer::send(File::from(file), sender).await?;
                    reply(Ok::<_, ()>(not_kept))
                }
                Err(error) => reply(Err::<(), _>(flat(error))),
            }
        }
        VolumeCall::Receive(fence) => {
            check_fence(host, fence)?;
            host.begin_to_use(runner).await?;
            receive(store, volume, slot, receiver).await
        }
        VolumeCall::Seal { current, fence } => {
            check_fence(host, fence)?;
            reply(blocking(move || store.seal(&volume, &current)).await?.map_err(flat))
        }
        VolumeCall::CheckRoom(contents) => {
            let check = move || store.check_room(&volume, slot.as_ref(), &contents);
            reply(blocking(check).await?.map_err(flat))
        }
        VolumeCall::Snapshots => {
            reply(blocking(move || store.snapshots_beside(&volume)).await?.map_err(flat))
        }
        VolumeCall::DeleteSnapshot(path) => {
            let at = ArchivePlace { host: None, path };
            reply(blocking(move || store.delete_snapshot(&volume, &at)).await?.map_err(flat))
        }
        VolumeCall::RestoreFrom { path, request } => {
            host.begin_to_use(runner).await?;
            let path = path.as_deref().map(super::archives::in_home).transpose()?;
            let restore = Restore { store, volume, slot, path, request };
            reply(restore.run(sender, receiver).await?.map_err(flat))
        }
        VolumeCall::Restore => {
            host.begin_to_use(runner).await?;
            create_private_dir(&dir)?;
            transfer::receive(receiver, File::create(archive).await?).await?;
            let cancel = CancelOnDrop(store.clone());
            let restore = move || (store.restore(&volume, slot.as_ref(), &path), scratch);
            let mut restoring = std::pin::pin!(blocking(restore));
            let (restored, _) = tokio::select! {
                done = &mut restoring => done?,
                _cancelled = receiver.next() => {
                    drop(cancel);
                    restoring.await?
                }
            };
            if let Some(previous) = restored.as_ref().ok().and_then(|it| it.previous.as_ref()) {
                send(previous.path.clone()).await?;
            }
            reply(restored.map(RemoteRestore::from).map_err(flat))
        }
    }
}

/// Writes an archive to this disk, so that stopped nodes need not wait for the network. Returns `None` if
/// there is no room for it. The file is open, and so outlives `scratch`.
fn stage(
    store: &VolumeStore,
    volume: &Volume,
    slot: Option<&LogicalNodeId>,
    scratch: &Scratch,
) -> Result<Option<(std::fs::File, Vec<NotKept>)>, VolumeError> {
    let Scratch(path) = scratch;
    let dir = path.parent().unwrap_or(path);
    if create_private_dir(dir).is_err()
        || !has_ample_room(dir, store.report(volume)?.size.unwrap_or(0))
    {
        return Ok(None);
    }
    match store.save(volume, slot, path) {
        Ok(saved) => Ok(Some((std::fs::File::open(path)?, saved.not_kept))),
        Err(VolumeError::Io(error)) if error.kind() == io::ErrorKind::StorageFull => Ok(None),
        Err(error) => Err(error),
    }
}

/// Sends an archive while the volume is read.
async fn stream(
    store: VolumeStore,
    volume: Volume,
    slot: Option<LogicalNodeId>,
    sender: &Sender,
) -> Result<Value, Refusal> {
    // Until the first byte is sent, no failed write shows that the client has left.
    let _cancel = CancelOnDrop(store.clone());
    sender.item(STREAMED, &[]).await?;
    let (done, result) = tokio::sync::oneshot::channel();
    // A failure is the call's result, which keeps its kind and its text.
    let write = move |to: &mut dyn io::Write| {
        drop(done.send(store.stream(&volume, slot.as_ref(), to)));
        Ok(())
    };
    transfer::send_from(sender, write).await.map_err(io::Error::other)?;
    let result = result.await.map_err(io::Error::other)?;
    let header = result.as_ref().map(|streamed| streamed.header.as_slice()).unwrap_or_default();
    transfer::send(header, sender).await?;
    reply(result.map(|streamed| streamed.not_kept).map_err(flat))
}

/// Writes a volume while it arrives.
async fn receive(
    store: VolumeStore,
    volume: Volume,
    slot: Option<LogicalNodeId>,
    receiver: &mut Receiver,
) -> Result<Value, Refusal> {
    let (done, mut result) = tokio::sync::oneshot::channel();
    let read = move |from: &mut dyn io::Read| {
        drop(done.send(store.receive(&volume, slot.as_ref(), from)));
        Ok(())
    };
    // A failure must not wait for the rest of the data.
    let result = tokio::select! {
        result = &mut result => result,
        streamed = transfer::receive_into(receiver, read) => {
            streamed.map_err(io::Error::other)?;
            result.await
        }
    };
    reply(result.map_err(io::Error::other)?.map_err(flat))
}

#[expect(clippy::needless_pass_by_value, reason = "it is passed to `map_err`")]
fn flat(error: VolumeError) -> (String, String) {
    error.to_parts()
}
