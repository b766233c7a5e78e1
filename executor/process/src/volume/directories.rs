//! The directories of volumes.
//!
//! A volume is `volumes/NAME` in the provider's directory, or the directory that its `name` gives. A
//! per-slot volume has a directory for each slot in that. Like slot data, a volume moves to a place
//! that other users can reach when a node with `boot.user` mounts it.

use std::{
    fs::{self, File, Permissions},
    io::{self, ErrorKind},
    os::unix::fs::{PermissionsExt as _, symlink},
    path::{Path, PathBuf},
    sync::Mutex,
};

use executor_kit::{fence_file::FenceFile, ledger::names_in};
use executor_plugin::ProviderEnv;
use executor_util::{atomic_file::write_private, mutex::locked};
use executor_volume::{
    Volume, VolumeUser,
    archive::item::{Item, Kind, Sink, Source},
    backend::{Directory, Found, Part, VolumeBackend},
    create_private_dir,
    error::{cannot, if_found},
    file_tree::{self, is_mount_point, remove_tree, staging},
    losses::Losses,
    pause::Writers,
};
use reconciler_model::{
    effect::EffectFailure,
    id::{Fence, LogicalNodeId},
};

use super::node;
use crate::{
    context::resolved,
    data::{create_shared_parents, is_empty, shared_dir},
    error::Problem,
};

/// The volumes of a process provider.
#[derive(Debug)]
pub(crate) struct Directories {
    pub(super) state_dir: PathBuf,
    base_dir: PathBuf,
    /// Held while a volume moves.
    moving: Mutex<()>,
}

impl Directories {
    pub(crate) fn new(env: &ProviderEnv) -> Self {
        let (state_dir, base_dir) = (resolved(&env.state_dir), resolved(&env.base_dir));
        Self { state_dir, base_dir, moving: Mutex::default() }
    }

    fn private(&self, volume: &Volume) -> PathBuf {
        self.state_dir.join("volumes").join(volume.name.as_str())
    }

    fn shared(&self, volume: &Volume) -> PathBuf {
        shared_dir(&self.state_dir, volume.run).join(format!("volume.{}", volume.name))
    }

    /// The file that records that this run has created the directory of the volume's `name`.
    fn claim(&self, volume: &Volume) -> PathBuf {
        self.private(volume).with_extension("name")
    }

    /// The file that records that the directory of an external volume was a mount point.
    fn disk_note(&self, volume: &Volume) -> PathBuf {
        self.private(volume).with_extension("disk")
    }

    fn was_disk(&self, volume: &Volume, name: &str) -> io::Result<bool> {
        Ok(if_found(fs::read_to_string(self.disk_note(volume)))?.is_some_and(|noted| noted == name))
    }

    pub(super) fn path(&self, part: Part<'_>) -> PathBuf {
        let mut path = match &part.volume.spec.name {
            Some(name) => self.base_dir.join(name).components().collect(),
            None => Some(self.shared(part.volume))
                .filter(|shared| shared.is_dir())
                .unwrap_or_else(|| self.private(part.volume)),
        };
        path.extend(part.slot.map(ToString::to_string));
        path
    }

    /// Moves a volume out of the state directory, which other users cannot enter.
    pub(super) fn expose(&self, volume: &Volume) -> Result<(), Problem> {
        let _moving = locked(&self.moving);
        let (from, to) = (self.private(volume), self.shared(volume));
        if self.path(volume.whole()) != from || from.is_symlink() || !from.is_dir() {
            return Ok(());
        }
        create_shared_parents(&to).map_err(Problem::io("create", &to))?;
        let moved = match fs::rename(&from, &to) {
            Err(error) if error.kind() == ErrorKind::CrossesDevices && is_empty(&from) => {
                create_dir(&to, volume.whole()).and_then(|()| fs::remove_dir(&from))
            }
            Err(error) if error.kind() == ErrorKind::CrossesDevices => {
                return Err(Problem::Invalid(format!(
                    "`boot.user` cannot reach {}; stop its nodes, run `mv -T {} {}` and apply again",
                    volume.whole(),
                    from.display(),
                    to.display()
                )));
            }
            moved => moved,
        };
        moved.and_then(|()| symlink(&to, &from)).map_err(Problem::io("move", &from))
    }
}

/// Creates the directory of a part. Each slot's user must be able to pass through to its own.
fn create_dir(path: &Path, part: Part<'_>) -> io::Result<()> {
    path.parent().map_or(Ok(()), fs::create_dir_all).map_err(cannot("create", path))?;
    create_private_dir(path)?;
    if part.volume.is_per_slot() && part.slot.is_none() {
        fs::set_permissions(path, Permissions::from_mode(0o711))?;
    }
    path.parent().map_or(Ok(()), |parent| File::open(parent)?.sync_all())
}

/// Notes a mount point, so that the volume counts as lost, not as empty, while its disk is missing.
fn claim_of(name: &str, dir: &Path) -> io::Result<String> {
    Ok(format!("{name}{}", if is_mount_point(dir)? { "\nmount point" } else { "" }))
}

impl VolumeBackend for Directories {
    fn admit(&self, fence: Fence) -> Result<(), EffectFailure> {
        create_private_dir(&self.state_dir)
            .map_err(|error| Problem::Volume(error.into()))
            .and_then(|()| Ok(FenceFile::new(&self.state_dir).admit(fence, true)?))
            .map_err(|problem| problem.definite())
    }

    fn location(&self, part: Part<'_>) -> String {
        self.path(part).display().to_string()
    }

    fn find(&self, part: Part<'_>) -> io::Result<Found> {
        let _moving = locked(&self.moving);
        let (path, spec) = (self.path(part), &part.volume.spec);
        match if_found(fs::metadata(&path)).map_err(cannot("read", &path))? {
            None => return Ok(Found::Absent),
            Some(facts) if !facts.is_dir() => return Ok(Found::Foreign),
            Some(_) => {}
        }
        let Some(name) = &spec.name else { return Ok(Found::Present) };
        if spec.external {
            let is_unmounted = self.was_disk(part.volume, name)?
                && !is_mount_point(&self.path(part.volume.whole()))?
                && is_empty(&path);
            return Ok(if is_unmounted { Found::Absent } else { Found::Present });
        }
        if let Some(claim) = if_found(fs::read_to_string(self.claim(part.volume)))?
            && (claim == *name || claim == claim_of(name, &self.path(part.volume.whole()))?)
        {
            return Ok(Found::Present);
        }
        // An empty directory, such as the mount point of a new disk, can be adopted.
        let is_unused = names_in(&path)?.iter().all(|name| name == "lost+found");
        Ok(if is_unused { Found::Absent } else { Found::Foreign })
    }

    fn note_disk(&self, volume: &Volume) -> io::Result<()> {
        let Some(name) = &volume.spec.name else { return Ok(()) };
        let _moving = locked(&self.moving);
        if !volume.spec.external
            || !is_mount_point(&self.path(volume.whole()))?
            || self.was_disk(volume, name)?
        {
            return Ok(());
        }
        create_private_dir(&self.state_dir.join("volumes"))?;
        write_private(&self.disk_note(volume), name.as_bytes())
    }

    fn slots(&self, volume: &Volume) -> io::Result<Vec<LogicalNodeId>> {
        if self.find(volume.whole())? != Found::Present {
            return Ok(Vec::new());
        }
        let names = names_in(&self.path(volume.whole()))?;
        let mut slots: Vec<_> = names.iter().filter_map(|name| name.parse().ok()).collect();
        slots.sort();
        Ok(slots)
    }

    fn create(&self, part: Part<'_>) -> io::Result<()> {
        let (volume, private) = (part.volume, self.private(part.volume));
        let volumes = self.state_dir.join("volumes");
        create_private_dir(&volumes)?;
        if fs::read_link(&private).is_ok_and(|to| to == self.shared(volume) && !to.exists()) {
            // It was lost after it moved.
            create_shared_parents(&self.shared(volume))?;
            create_dir(&self.shared(volume), volume.whole())?;
        }
        create_dir(&self.path(part), part)?;
        let Some(name) = volume.spec.name.as_ref().filter(|_| part.slot.is_none()) else {
            return Ok(());
        };
        let claim = claim_of(name, &self.path(part))?;
        write_private(&volumes.join(format!("{}.name", volume.name)), claim.as_bytes())
    }

    /// Of a link that the user made, only the link is deleted.
    fn delete(&self, part: Part<'_>) -> io::Result<()> {
        let path = self.path(part);
        remove_tree(&staging(&path))?;
        match remove_tree(&path) {
            // A mount point can only be emptied.
            Err(error) if error.kind() == ErrorKind::ResourceBusy && is_empty(&path) => {}
            removed => removed.map_err(cannot("delete", &path))?,
        }
        if part.slot.is_none() {
            if_found(fs::remove_file(self.claim(part.volume)))?;
            if path == self.shared(part.volume) {
                if_found(fs::remove_file(self.private(part.volume)))?;
                // It stays while the run has other data there.
                drop(path.parent().map(fs::remove_dir));
            }
        }
        Ok(())
    }

    fn disk(&self, part: Part<'_>) -> Option<PathBuf> {
        Some(self.path(part))
    }

    fn size(&self, part: Part<'_>) -> Option<u64> {
        let mut total = 0_u64;
        let mut add = |item: &Item, _: &mut dyn io::Read| {
            if let Kind::File(size) = item.kind {
                total = total.saturating_add(size);
            }
            Ok(())
        };
        file_tree::walk(&self.path(part), &mut add, &mut Losses::default()).ok().map(|()| total)
    }

    fn users(&self, part: Part<'_>) -> io::Result<Vec<VolumeUser>> {
        node::users(&self.state_dir, part).map_err(|it| io::Error::other(it.message().to_string()))
    }

    fn writers(&self) -> Option<&dyn Writers> {
        Some(self)
    }

    fn export(&self, part: Part<'_>, sink: Sink<'_>, losses: &mut Losses) -> io::Result<()> {
        file_tree::walk(&self.path(part), sink, losses)
    }

    fn directory(&self, part: Part<'_>) -> io::Result<Option<Directory>> {
        Ok(Some(Directory {
            path: self.path(part),
            is_replaceable: !part.volume.spec.external,
            keeps_neighbours: part.slot.is_none(),
        }))
    }

    fn overwrite(&self, part: Part<'_>, content: Source<'_>) -> io::Result<()> {
        file_tree::overwrite(&self.path(part), content)
    }
}
