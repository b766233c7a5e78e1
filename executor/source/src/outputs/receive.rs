//! The end of a transfer that gets the files.

use std::{
    collections::BTreeSet,
    fs::{self, File, Permissions},
    io::{self, BufRead, BufReader, Write},
    os::unix::fs::PermissionsExt as _,
    path::{Component, Path, PathBuf},
};

use blake3::Hasher;
use executor_plugin::atomic_file::if_found;

use super::wire::{self, CHUNK, Entry, Header, Trailer, Version, Wanted, at};

/// The folder on a node for files that have not arrived whole.
const PARTIAL: &str = ".levelhead-partial";
/// The bytes after which the kernel is asked to begin writing, so that the last sync is short.
const WRITE_BEHIND: u64 = 16 << 20;

/// The sender's files, whether or not they had to be sent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Received {
    pub files: u64,
    pub bytes: u64,
    /// The files that were being written, or did not arrive intact.
    pub left_out: Vec<PathBuf>,
}

/// Creates `dir`, and adds the files that it lacks. One that exists is at least as new.
pub fn receive_missing(
    dir: &Path,
    from: &mut dyn BufRead,
    to: &mut dyn Write,
) -> io::Result<Received> {
    let (list, partial) = (read_list(from)?, dir.join(PARTIAL));
    let is_missing = |(path, _): &Entry| {
        let mut found = Path::new(path).ancestors().map(|part| dir.join(part).symlink_metadata());
        found.next().is_some_and(|own| own.is_err())
            && found.flatten().all(|folder| folder.is_dir())
    };
    let (received, arrived) = download(&list, is_missing, &partial, from, to)?;
    install(&arrived, &partial, dir, None).map(|()| received)
}

pub(super) fn read_list(from: &mut dyn BufRead) -> io::Result<Vec<Entry>> {
    let list: Vec<Entry> = wire::read(from)?;
    let mut seen = BTreeSet::new();
    for path in list.iter().map(|(path, _)| Path::new(path)) {
        let is_below = path.components().all(|part| matches!(part, Component::Normal(_)));
        if !is_below || path.file_name().is_none() || !seen.insert(path) {
            return Err(at(path)(io::Error::other("this is not a path within the outputs")));
        }
    }
    Ok(list)
}

/// The place of one version of a file until all have arrived.
fn staged(partial: &Path, entry: &Entry) -> PathBuf {
    partial.join(blake3::hash(&serde_json::to_vec(entry).unwrap_or_default()).to_string())
}

/// Gets the wanted files into `partial`. Also returns those that are intact.
pub(super) fn download(
    list: &[Entry],
    is_wanted: impl Fn(&Entry) -> bool,
    partial: &Path,
    from: &mut dyn BufRead,
    to: &mut dyn Write,
) -> io::Result<(Received, Vec<Entry>)> {
    fs::create_dir_all(partial).map_err(at(partial))?;
    let length = |entry| staged(partial, entry).metadata().map_or(0, |file| file.len());
    let wanted = list.iter().enumerate().filter(|(_, entry)| is_wanted(entry));
    let wanted: Vec<Wanted> = wanted.map(|(position, entry)| (position, length(entry))).collect();
    wire::write(to, &wanted)?;
    to.flush()?;
    let bytes = list.iter().map(|(_, version)| version.size).fold(0, u64::saturating_add);
    let mut received = Received { files: list.len() as u64, bytes, left_out: Vec::new() };
    let mut arrived = Vec::new();
    for (path, _) in wanted.iter().map(|(position, _)| &list[*position]) {
        if let Some((version, offset)) = wire::read::<Header>(from)? {
            let entry = (path.clone(), version);
            if download_file(&staged(partial, &entry), version, offset, from)
                .map_err(at(path.as_ref()))?
            {
                arrived.push(entry);
                continue;
            }
        }
        received.left_out.push(path.into());
    }
    Ok((received, arrived))
}

/// Returns false, and keeps nothing, if the hash differs.
fn download_file(
    path: &Path,
    version: Version,
    offset: u64,
    from: &mut dyn BufRead,
) -> io::Result<bool> {
    let mut file = File::options().create(true).read(true).append(true).open(path)?;
    file.set_len(offset.min(file.metadata()?.len()))?;
    let mut hash = Hasher::new();
    wire::copy(&mut BufReader::with_capacity(CHUNK, &file), &mut io::sink(), offset, &mut hash)?;
    let mut done = offset;
    while done < version.size {
        let length = WRITE_BEHIND.min(version.size - done);
        wire::copy(from, &mut file, length, &mut hash)?;
        rustix::fs::fadvise(&file, done, None, rustix::fs::Advice::DontNeed).unwrap_or_default();
        done += length;
    }
    if wire::read::<Trailer>(from)? != Some(hash.finalize().to_string()) {
        return fs::remove_file(path).map(|()| false);
    }
    if version.is_executable {
        let mode = file.metadata()?.permissions().mode();
        file.set_permissions(Permissions::from_mode(mode | ((mode & 0o444) >> 2)))?;
    }
    file.set_modified(version.modified).map(|()| true)
}

/// Moves the files from `partial` to `dir`, and what they replace to `previous`. The machine that
/// sent them may be destroyed next, so all is on disk afterwards.
pub(super) fn install(
    arrived: &[Entry],
    partial: &Path,
    dir: &Path,
    previous: Option<&Path>,
) -> io::Result<()> {
    arrived.iter().try_for_each(|entry| File::open(staged(partial, entry))?.sync_all())?;
    let mut folders = BTreeSet::new();
    for entry in arrived {
        let path = Path::new(&entry.0);
        make_room(dir, path, previous).map_err(at(path))?;
        fs::rename(staged(partial, entry), dir.join(path)).map_err(at(path))?;
        folders.extend(path.ancestors().skip(1).map(|folder| dir.join(folder)));
    }
    folders.iter().try_for_each(|folder| File::open(folder)?.sync_all())?;
    fs::remove_dir_all(partial)
}

/// Makes the folders of `path` below `dir`, without following a link, and clears its own place.
/// What is in the way goes to `previous`, or else is removed.
fn make_room(dir: &Path, path: &Path, previous: Option<&Path>) -> io::Result<()> {
    fs::create_dir_all(dir)?;
    let mut part = PathBuf::new();
    for name in path {
        part.push(name);
        let (full, is_last) = (dir.join(&part), part == path);
        match (if_found(full.symlink_metadata())?, previous) {
            (Some(found), _) if found.is_dir() && !is_last => continue,
            (Some(_), Some(previous)) => {
                make_room(previous, &part, None)?;
                fs::rename(&full, previous.join(&part))?;
            }
            (Some(found), None) if found.is_dir() => fs::remove_dir_all(&full)?,
            (Some(_), None) => fs::remove_file(&full)?,
            (None, _) => {}
        }
        if !is_last {
            fs::create_dir(&full)?;
        }
    }
    Ok(())
}
