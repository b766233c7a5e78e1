//! Mounts declared volumes in the containers of a node.

use std::{
    io::{self, Read as _},
    sync::Arc,
};

use bollard::{
    Docker, body_full,
    models::{Mount, MountType, MountVolumeOptions},
    query_parameters::UploadToContainerOptions,
};
use executor_docker_engine::{Engine, container::node_data::normalized, error::Problem};
use executor_kit::volumes::{self, Mounted};
use executor_util::task::spawn_blocking;
use executor_volume::{
    Lock, VolumeError,
    archive::item::{BLOCK, Item},
};
use reconciler_model::{
    desired::VolumeAccess,
    effect::{Certainty, EffectFailure, NodeRequest},
    observed::LeaseFacts,
};

use super::{
    named::{engine_name, wait},
    transfer::{deadline, download},
};
use crate::{Storage, written};

/// The most that is read of a container's `/etc/passwd`.
const PASSWD_MAX: u64 = 1 << 20;

/// With `seed`, the engine fills an empty volume with the image's files at `path`.
pub(super) fn mount_of(volume: String, path: String, read_only: bool, seed: bool) -> Mount {
    Mount {
        typ: Some(MountType::VOLUME),
        source: Some(volume),
        target: Some(path),
        read_only: Some(read_only),
        volume_options: (!seed)
            .then(|| MountVolumeOptions { no_copy: Some(true), ..Default::default() }),
        ..Mount::default()
    }
}

/// Adds a node's volumes to `mounts`, in place of the provider's mounts at the same paths.
pub fn mount(
    storage: &Storage,
    request: &NodeRequest,
    is_node: bool,
    mut mounts: Vec<Mount>,
) -> Result<Vec<Mount>, Problem> {
    for (mount, volume) in storage.volumes.mounted(request.run, &request.spec)? {
        let Some(path) = mount.path else { continue };
        mounts.retain(|other| other.target.as_deref().is_none_or(|at| normalized(at) != path));
        // Seeding again for a hook would reset the owner of a volume that is still empty.
        mounts.push(mount_of(
            engine_name(volume.part(&request.slot)),
            path,
            mount.read_only,
            is_node,
        ));
    }
    Ok(mounts)
}

/// Checks that a node's volumes exist and are complete, since the engine would create a missing one
/// empty. No restore begins until the locks are dropped. `lease` is `None` before it is created.
pub async fn attach(
    storage: &Arc<Storage>,
    request: &NodeRequest,
    lease: Option<&LeaseFacts>,
) -> Result<Vec<Lock>, EffectFailure> {
    // None of the effect itself has happened.
    let failed = |error: VolumeError| EffectFailure {
        certainty: Certainty::Definite,
        ..Problem::from(error).failure()
    };
    let mounted = storage.volumes.mounted(request.run, &request.spec).map_err(failed)?;
    if mounted.is_empty() {
        return Ok(Vec::new());
    }
    let storage = Arc::clone(storage);
    let slot = request.slot.clone();
    let container = lease.map(|lease| lease.id.clone());
    let done = spawn_blocking(move || {
        let locks = volumes::attach(&storage.volumes.store, &mounted, &slot, container.is_none())?;
        for (mount, volume) in &mounted {
            match &container {
                None => written::before_create(&storage, volume, &slot)?,
                Some(_) if mount.read_only => {}
                Some(id) => written::before_start(&storage, volume, &slot, id.as_str())?,
            }
            if let (Some(id), Some(path)) = (&container, &mount.path) {
                written::image_files::refresh(&storage, volume, &slot, id.as_str(), path)?;
            }
        }
        container.map_or(Ok(()), |id| make_writable(&storage.engine, id.as_str(), &mounted))?;
        Ok(locks)
    });
    done.await.unwrap_or_else(|crash| Err(VolumeError::Io(crash.into()))).map_err(failed)
}

/// Gives the root of each writable volume to the container's user, if it is empty or belongs to
/// root. An external or adopted volume is left as it is.
fn make_writable(engine: &Engine, container: &str, mounted: &Mounted) -> io::Result<()> {
    // The start itself reports a container or a user that does not exist.
    let Ok(found) = wait(engine.inspect_container(container, Engine::inspect_deadline())) else {
        return Ok(());
    };
    let is_root = |user: &String| matches!(user.split(':').next(), Some("" | "root" | "0"));
    let user = found.config.and_then(|config| config.user).filter(|user| !is_root(user));
    let Some(owner) = user.and_then(|user| resolve(engine, container, &user)) else {
        return Ok(());
    };
    // Podman sets the owner itself, and reports every file as root's.
    if wait(engine.is_podman())? {
        return Ok(());
    }
    for (mount, volume) in mounted
        .iter()
        .filter(|(it, volume)| !it.read_only && !volume.spec.external && !volume.spec.adopt)
    {
        let is_shared = volume.spec.access == VolumeAccess::Shared;
        give(engine, container, mount.path.as_deref().unwrap_or_default(), owner, is_shared)?;
    }
    Ok(())
}

/// The ids of `USER[:GROUP]`. A group that is given by name counts as the user's own.
fn resolve(engine: &Engine, container: &str, user: &str) -> Option<(u32, u32)> {
    let (user, group) = user.split_once(':').unwrap_or((user, ""));
    let mut passwd = String::new();
    let mut read = |_: &Item, data: &mut dyn io::Read| {
        data.take(PASSWD_MAX).read_to_string(&mut passwd).map(drop)
    };
    // An image need not have the file.
    drop(download(engine, container, "/etc/passwd", &mut read, |_| ()));
    let account = passwd.lines().find_map(|line| match line.split(':').collect::<Vec<_>>()[..] {
        [name, _, uid, gid, ..] if name == user || uid == user => {
            uid.parse().ok().zip(gid.parse().ok())
        }
        _ => None,
    });
    let (uid, gid) = account.or_else(|| Some((user.parse().ok()?, 0)))?;
    Some((uid, group.parse().unwrap_or(gid)))
}

fn give(
    engine: &Engine,
    container: &str,
    path: &str,
    (uid, gid): (u32, u32),
    is_shared: bool,
) -> io::Result<()> {
    let mut first = Vec::new();
    let mut note = |item: &Item, _: &mut dyn io::Read| {
        first.push(item.clone());
        // Two entries show that it is not empty.
        if first.len() < 2 { Ok(()) } else { Err(io::ErrorKind::Other.into()) }
    };
    let listed = download(engine, container, path, &mut note, |_| ());
    let Some(root) = first.first() else { return listed };
    // Nodes that run as different users may write to a shared volume.
    let mode = if is_shared { root.mode | 0o777 } else { root.mode | 0o700 };
    let keeps_owner = root.uid != 0 && (first.len() > 1 || is_shared);
    let (uid, gid) = if keeps_owner || root.uid == uid { (root.uid, root.gid) } else { (uid, gid) };
    if (uid, mode) == (root.uid, root.mode) {
        return Ok(());
    }
    let mut header = Item { mode, uid, gid, ..root.clone() }.header();
    // The engine skips an entry named `.`, but applies one named `/` to the destination itself.
    header.as_old_mut().name[0] = b'/';
    header.set_cksum();
    let archive = [&header.as_bytes()[..], &[0; 2 * BLOCK]].concat();
    let options = Some(UploadToContainerOptions { path: path.to_owned(), ..Default::default() });
    let upload = |client: Docker| async move {
        client.upload_to_container(container, options, body_full(archive.into())).await
    };
    wait(engine.call(deadline(), upload))
}
