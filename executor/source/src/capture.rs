//! Reads the files of a listing into a snapshot.

use std::{
    collections::BTreeMap,
    fs::{self, File, Metadata},
    io,
    os::unix::{ffi::OsStrExt as _, fs::MetadataExt as _},
    path::Path,
    time::SystemTime,
};

use executor_util::{atomic_file, boot_files};
use executor_volume::create_private_dir;
use reconciler_model::desired::NodeSpec;

use crate::{
    files::{copy_hashing, short_hash, unreadable},
    scan::{self, Listing},
    snapshot::{Entry, Name, Snapshot},
    store::{Store, absent},
};

/// A file that changed within this many seconds may change again without a new time.
const SETTLED: i64 = 2;

/// Whether the content is kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Writes nothing.
    Compare,
    /// Only remembers the hashes, so that the next comparison is fast.
    Index,
    Keep,
}

/// The hashes of a working copy's files, by [`stamp`].
type Index = BTreeMap<String, String>;

impl Store {
    /// The snapshot of `listing`. Files that have not changed since the last one are not read.
    pub fn capture(&self, listing: &Listing, mode: Mode) -> io::Result<Snapshot> {
        let _writing = (mode != Mode::Compare).then(|| self.begin_writing()).transpose()?;
        let snapshot = self.read_files(listing, mode)?;
        if mode == Mode::Keep {
            self.add_list(&snapshot.id(), &snapshot)?;
        }
        Ok(snapshot)
    }

    /// Makes sure that the store has the snapshot of `spec`. The working copy in `base` can supply
    /// only `boot.files`, and only while it has the content that the spec names.
    pub fn provide(&self, spec: &NodeSpec, base: &Path) -> io::Result<()> {
        let Some(id) = crate::snapshot::id_of(spec).filter(|id| !self.has(id)) else {
            return Ok(());
        };
        if spec.source().is_some() {
            return Err(absent(&id));
        }
        let _writing = self.begin_writing()?;
        let listing = scan::listed(base, spec.files().map(|(path, _)| path))?;
        let snapshot = self.read_files(&listing, Mode::Keep)?;
        for (path, digest) in spec.files() {
            if boot_files::digest(base, path)?.0 != digest {
                let text = format!("{path} has changed since it was planned");
                return Err(io::Error::other(text + "; run `levelhead up` again"));
            }
        }
        self.add_list(&id, &snapshot)
    }

    /// Like [`Self::provide`], from the archive in which an earlier version kept `boot.files`.
    pub fn import(&self, spec: &NodeSpec, archive: File) -> io::Result<()> {
        let _writing = self.begin_writing()?;
        let unpacked = tempfile::tempdir_in(&self.dir)?;
        tar::Archive::new(archive).unpack(unpacked.path())?;
        self.provide(spec, unpacked.path())
    }

    fn read_files(&self, listing: &Listing, mode: Mode) -> io::Result<Snapshot> {
        let indexes = self.dir.join("index");
        let name = [listing.root.as_os_str().as_bytes(), &[u8::from(listing.keeps_modes)]].concat();
        let index = indexes.join(short_hash(name));
        let known = fs::read(&index).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
        let (known, mut next): (Index, Index) = (known.unwrap_or_default(), Index::new());
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs().cast_signed();
        let (mut snapshot, mut added) = (Snapshot::default(), Vec::new());
        for (path, found) in &listing.entries {
            let (full, at) = (listing.root.join(path), unreadable(path));
            let plain = if found.mode() & 0o100 == 0 { 0o644 } else { 0o755 };
            let bits = if listing.keeps_modes { found.mode() & 0o777 } else { plain };
            let entry = if found.is_symlink() {
                Entry::Link { target: Name::of(&fs::read_link(&full).map_err(at)?) }
            } else if found.is_file() {
                let open = || File::open(&full).map_err(&at);
                let (mut hash, mut size) = match known.get(&stamp(found)) {
                    Some(hash) => (hash.clone(), found.len()),
                    None => copy_hashing(open()?, io::sink()).map_err(&at)?,
                };
                if mode == Mode::Keep && !self.has_object(&hash, size) {
                    (hash, size) = self.add_object(open()?)?;
                    added.push(hash.clone());
                }
                if found.ctime() < now - SETTLED {
                    next.insert(stamp(found), hash.clone());
                }
                Entry::File { mode: bits, size, hash }
            } else {
                Entry::Dir { mode: bits }
            };
            snapshot.entries.push((Name::of(path), entry));
        }
        self.sync(&added)?;
        if mode != Mode::Compare && next != known {
            create_private_dir(&indexes)?;
            atomic_file::replace(
                &index,
                serde_json::to_vec(&next)?.as_slice(),
                atomic_file::PRIVATE,
            )?;
        }
        Ok(snapshot)
    }
}

/// Changes whenever the file does. No program can set the time of the last change.
fn stamp(file: &Metadata) -> String {
    let times = [file.mtime(), file.mtime_nsec(), file.ctime(), file.ctime_nsec()];
    format!("{} {} {} {times:?}", file.dev(), file.ino(), file.len())
}
