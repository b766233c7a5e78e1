//! Reads an archive. Every reading checks the digest, and that no entry leads out of the volume.

use std::{
    cell::Cell,
    collections::{BTreeSet, HashMap},
    fs::File,
    io::{self, BufReader, Read, Seek as _},
    os::unix::ffi::OsStrExt as _,
    path::{Component, Path, PathBuf},
    sync::atomic::AtomicBool,
};

use executor_os::files::NewFile;
use executor_util::disk::LeavingReserve;
use reconciler_model::id::LogicalNodeId;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::{
    digest::{BUFFER, Digesting},
    item::{Item, Kind, Sink, invalid},
    manifest::{LENGTH, Manifest},
    tar_stream::read_tar,
};
use crate::{error::VolumeError, file_tree, losses::Losses, swap::Kept};

/// Receives an item of a slot, or with `None` of the volume.
type OnItem<'a> = &'a mut dyn FnMut(Option<&LogicalNodeId>, &Item, &mut dyn Read) -> io::Result<()>;

/// Starts the transfer of an archive from another machine. It can be called repeatedly.
pub type Reopen<'a> = &'a dyn Fn() -> io::Result<Box<dyn Read>>;

/// The result of reading a whole archive.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Contents {
    pub manifest: Manifest,
    /// The slots whose data it holds, if it is per-slot.
    pub slots: BTreeSet<LogicalNodeId>,
    /// The space that the selected files take when they are unpacked.
    pub disk_bytes: u64,
}

impl Contents {
    /// Verifies the archive at `path`. `slot` selects one copy of a per-slot archive.
    pub fn of(
        path: &Path,
        slot: Option<&LogicalNodeId>,
        cancelled: &AtomicBool,
    ) -> io::Result<Self> {
        Archive::at(path, cancelled)?.contents(slot)
    }
}

/// An archive, or a directory that a restore has kept.
pub(crate) struct Archive<'a> {
    body: Body<'a>,
    cancelled: &'a AtomicBool,
    pub(crate) manifest: Manifest,
    /// The slots whose data it holds. They are known once it is verified.
    pub(crate) slots: BTreeSet<LogicalNodeId>,
}

enum Body<'a> {
    File(File),
    Stream {
        /// The transfer that the manifest was read from, until it is used.
        first: Cell<Option<Box<dyn Read>>>,
        reopen: Reopen<'a>,
    },
    Directory {
        path: PathBuf,
        slot: Option<LogicalNodeId>,
    },
}

impl<'a> Archive<'a> {
    /// Opens and verifies the archive at `path`.
    pub(crate) fn open(path: &Path, cancelled: &'a AtomicBool) -> Result<Self, VolumeError> {
        Self::at(path, cancelled).and_then(Self::verified).map_err(|why| {
            VolumeError::Invalid(format!("cannot restore {}: {why}", path.display()))
        })
    }

    pub(super) fn verify(file: File, cancelled: &'a AtomicBool) -> io::Result<Self> {
        Self::of_file(file, cancelled)?.verified()
    }

    /// Reads only the manifest.
    pub(crate) fn at(path: &Path, cancelled: &'a AtomicBool) -> io::Result<Self> {
        if path.metadata()?.is_file() {
            return Self::of_file(File::open(path)?, cancelled);
        }

        // Opening a pipe would block, and it could be read only once.
        let Some(Kept { manifest, slot, .. }) = Kept::of(path) else {
            return Err(io::Error::other("it is not a regular file"));
        };
        let body = Body::Directory { path: path.to_owned(), slot };
        Ok(Self { body, cancelled, manifest, slots: BTreeSet::new() })
    }

    fn of_file(mut file: File, cancelled: &'a AtomicBool) -> io::Result<Self> {
        file.rewind()?;
        let manifest = Manifest::read(&mut file)?;
        Ok(Self { body: Body::File(file), cancelled, manifest, slots: BTreeSet::new() })
    }

    /// Reads only the manifest.
    pub(crate) fn streamed(reopen: Reopen<'a>, cancelled: &'a AtomicBool) -> io::Result<Self> {
        let mut rest = reopen()?;
        let manifest = Manifest::read(&mut rest)?;
        let body = Body::Stream { first: Cell::new(Some(rest)), reopen };
        Ok(Self { body, cancelled, manifest, slots: BTreeSet::new() })
    }

    /// Copies a streamed archive to a file without a name, on the disk of `neighbour`.
    pub(crate) fn spooled(self, neighbour: &Path) -> io::Result<Self> {
        if !matches!(self.body, Body::Stream { .. }) {
            return Ok(self);
        }

        let file = NewFile::beside(neighbour)?.file.try_clone()?;
        let entry = self.manifest.entry()?;
        io::copy(&mut entry.as_slice().chain(self.after_manifest()?), &mut LeavingReserve(&file))?;
        Ok(Self { body: Body::File(file), ..self })
    }

    pub(crate) fn verified(self) -> io::Result<Self> {
        let slots = self.contents(None)?.slots;
        Ok(Self { slots, ..self })
    }

    fn contents(&self, selected: Option<&LogicalNodeId>) -> io::Result<Contents> {
        let mut slots = BTreeSet::new();
        let mut disk_bytes = 0_u64;
        let mut is_empty = true;
        self.scan(&mut |slot, item, _| {
            slots.extend(slot.cloned());
            is_empty = false;
            if slot.is_none() || selected.is_none() || slot == selected {
                disk_bytes = disk_bytes.saturating_add(item.disk_bytes());
            }
            Ok(())
        })?;

        if is_empty {
            return Err(io::Error::other("it holds no volume"));
        }
        Ok(Contents { manifest: self.manifest.clone(), slots, disk_bytes })
    }

    /// Passes the items of `slot`, or with `None` of the volume, to `sink`. Damage may show only
    /// after the last of them.
    pub(crate) fn export(&self, slot: Option<&LogicalNodeId>, sink: Sink<'_>) -> io::Result<()> {
        self.scan(&mut |of, item, data| if of == slot { sink(item, data) } else { Ok(()) })
    }

    fn after_manifest(&self) -> io::Result<Box<dyn Read + '_>> {
        let mut whole: Box<dyn Read> = match &self.body {
            Body::File(file) => {
                let mut file = BufReader::with_capacity(BUFFER, file);
                file.rewind()?;
                Box::new(file)
            }
            Body::Stream { first, reopen } => match first.take() {
                Some(rest) => return Ok(rest),
                None => reopen()?,
            },
            Body::Directory { .. } => return Err(io::ErrorKind::IsADirectory.into()),
        };
        Manifest::read(&mut whole)?;
        Ok(whole)
    }

    fn scan(&self, on_item: OnItem<'_>) -> io::Result<()> {
        if let Body::Directory { path, slot } = &self.body {
            return self.scan_directory(path, slot.as_ref(), on_item);
        }

        let mut body = Digesting::new(self.after_manifest()?, self.cancelled);
        let mut seen = Seen::default();
        let mut caller_failed = false;
        let mut sink = |entry: &Item, data: &mut dyn Read| {
            let slot = slot_of(&entry.path, self.manifest.per_slot)?;
            let item = entry.below(&root_of(slot.as_ref()))?;
            seen.add(entry, item.path.as_os_str().is_empty())?;
            on_item(slot.as_ref(), &item, data).inspect_err(|_| caller_failed = true)
        };
        let read =
            read_tar(&mut body, &mut sink, |path| Err(invalid(path, "has an unsupported type")));
        if caller_failed {
            return read;
        }

        // Damage explains a malformed entry better than the entry does.
        io::copy(&mut body, &mut io::sink())?;
        if body.digest() != self.manifest.sha256 {
            return Err(io::Error::other("it is damaged: its content does not match its digest"));
        }
        read
    }

    /// A kept directory has no digest, but its counts show a deletion that was interrupted.
    fn scan_directory(
        &self,
        path: &Path,
        slot: Option<&LogicalNodeId>,
        on_item: OnItem<'_>,
    ) -> io::Result<()> {
        let mut found = Manifest { files: 0, bytes: 0, ..self.manifest.clone() };
        let mut sink = |item: &Item, data: &mut dyn Read| {
            found.count(item);
            on_item(slot, item, &mut Digesting::new(data, self.cancelled))
        };
        file_tree::walk(path, &mut sink, &mut Losses::default())?;

        if found != self.manifest {
            return Err(io::Error::other("it is damaged: its files have been changed"));
        }
        Ok(())
    }
}

/// Passes the items of an archive that arrives as a stream to `sink`. Its manifest comes last, so the
/// items are verified only once this has returned it.
pub(crate) fn read_stream(
    from: &mut dyn Read,
    cancelled: &AtomicBool,
    sink: Sink<'_>,
) -> io::Result<Manifest> {
    from.read_exact(&mut [0; LENGTH])?;
    let mut body = Digesting::new(&mut *from, cancelled);
    let mut seen = Seen::default();
    let mut check = |entry: &Item, data: &mut dyn Read| {
        let item = entry.below(&root_of(None))?;
        seen.add(entry, item.path.as_os_str().is_empty())?;
        sink(&item, data)
    };
    read_tar(&mut body, &mut check, |path| Err(invalid(path, "has an unsupported type")))?;
    let mut hasher = body.hasher;
    let mut rest = Vec::new();
    from.take(BUFFER as u64).read_to_end(&mut rest)?;
    let end_of_body = rest.len().checked_sub(LENGTH).ok_or(io::ErrorKind::UnexpectedEof)?;
    let (padding, mut entry) = rest.split_at(end_of_body);
    hasher.update(padding);
    let manifest = Manifest::read(&mut entry)?;
    if hex::encode(hasher.finish()) != manifest.sha256 {
        return Err(io::Error::other("the copy is damaged: it does not match its digest"));
    }
    Ok(manifest)
}

/// The directory in an archive that holds the items of `slot`, or with `None` of the volume.
pub(super) fn root_of(slot: Option<&LogicalNodeId>) -> PathBuf {
    slot.map_or_else(|| "data".into(), |slot| format!("slots/{slot}").into())
}

fn slot_of(path: &Path, per_slot: bool) -> io::Result<Option<LogicalNodeId>> {
    let slot = || path.iter().nth(1)?.to_str()?.parse().ok();
    per_slot.then(|| slot().ok_or_else(|| invalid(path, "is outside the volume"))).transpose()
}

/// Whether each entry so far is a directory, by a digest of its path, which takes less memory.
#[derive(Default)]
struct Seen(HashMap<[u8; 16], bool>);

impl Seen {
    /// Accepts an entry only directly below a directory of the archive, and only once. It can then
    /// never be reached through a link.
    fn add(&mut self, entry: &Item, is_root: bool) -> io::Result<()> {
        let (path, is_directory) = (&entry.path, entry.kind == Kind::Directory);
        let is_plain = path.components().all(|part| matches!(part, Component::Normal(_)));
        let parent = path.parent().and_then(|parent| self.0.get(&key(parent)));
        let is_inside = if is_root { is_directory } else { parent == Some(&true) };
        if !is_plain || !is_inside {
            return Err(invalid(path, "is outside the volume"));
        }
        if let Kind::HardLink(target) = &entry.kind
            && self.0.get(&key(target)) != Some(&false)
        {
            return Err(invalid(path, "links to a file outside the volume"));
        }
        self.0
            .insert(key(path), is_directory)
            .map_or(Ok(()), |_| Err(invalid(path, "appears twice")))
    }
}

pub(crate) fn key(path: &Path) -> [u8; 16] {
    let digest = Sha256::digest(path.components().collect::<PathBuf>().as_os_str().as_bytes());
    std::array::from_fn(|index| digest[index])
}

#[cfg(test)]
mod tests {
    use reconciler_model::{desired::VolumeSpec, id::Uuid};

    use super::*;
    use crate::Volume;

    /// Verifies an archive with a correct digest and these entries: type, name and link target.
    fn verify(entries: &[(u8, &str, &str)]) -> Result<(), String> {
        let mut tar = tar::Builder::new(Vec::new());
        for (kind, name, link) in [(b'5', "data", "")].iter().chain(entries) {
            let mut header = tar::Header::new_gnu();
            header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
            header.set_link_name_literal(link).unwrap();
            header.set_entry_type(tar::EntryType::new(*kind));
            header.set_size(0);
            header.set_mode(0o700);
            header.set_uid(0);
            header.set_gid(0);
            header.set_cksum();
            tar.append(&header, io::empty()).unwrap();
        }
        let body = tar.into_inner().unwrap();
        let spec = VolumeSpec::new("process".parse().unwrap());
        let volume = Volume::new(Uuid::from_bytes([1; 16]), "data".parse().unwrap(), spec);
        let mut manifest = Manifest::new(&volume, true, false);
        manifest.sha256 = hex::encode(Sha256::digest(&body));
        let mut file = tempfile::tempfile().unwrap();
        io::Write::write_all(&mut file, &[manifest.entry().unwrap(), body].concat()).unwrap();
        Archive::verify(file, &AtomicBool::new(false)).map(drop).map_err(|error| error.to_string())
    }

    #[test]
    fn entries_that_lead_out_of_the_volume_are_refused() {
        let link = (b'2', "data/link", "/outside");
        assert_eq!(verify(&[link, (b'0', "data/a", ""), (b'1', "data/b", "data/a")]), Ok(()));
        let rows: [(&[_], &str); 9] = [
            (&[(b'0', "/outside/file", "")], "is outside the volume"),
            (&[(b'0', "other/file", "")], "is outside the volume"),
            (&[(b'5', "data/..", "")], "is outside the volume"),
            (&[(b'0', "data/../file", "")], "is outside the volume"),
            (&[link, (b'0', "data/link/file", "")], "is outside the volume"),
            (&[link, (b'5', "data/./link/", "")], "appears twice"),
            (&[(b'1', "data/a", "/outside/file")], "is outside the volume"),
            (&[link, (b'1', "data/a", "data/link/file")], "links to a file outside"),
            (&[(b'4', "data/disk", "")], "has an unsupported type"),
        ];
        for (entries, why) in rows {
            assert!(verify(entries).unwrap_err().contains(why), "{entries:?}");
        }
    }
}
