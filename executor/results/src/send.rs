//! The end of a transfer that has the files.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, BufRead, BufReader, BufWriter, Read as _, Seek as _, Write},
    path::{Path, PathBuf},
};

use blake3::Hasher;
use executor_util::{atomic_file::if_found, disk::Room};

use crate::wire::{self, CHUNK, Header, Listing, Trailer, Unsettled, Version, Wanted, at};

/// The files that are opened at the start, so that a trainer may delete them during a long transfer.
const OPEN_MAX: usize = 512;

/// `sources` has the place of each item. While a workload runs, `scratch` is a folder for a copy of them.
pub(crate) fn send(
    listing: &Listing,
    sources: &[PathBuf],
    scratch: Option<&Path>,
    from: &mut dyn BufRead,
    to: &mut dyn Write,
) -> io::Result<()> {
    send_reporting(listing, sources, scratch, &mut |_| (), from, to)
}

/// Like [`send`]. `report` gets the number of bytes that the receiver lacks.
pub(crate) fn send_reporting(
    listing: &Listing,
    sources: &[PathBuf],
    scratch: Option<&Path>,
    report: &mut dyn FnMut(u64),
    from: &mut dyn BufRead,
    to: &mut dyn Write,
) -> io::Result<()> {
    let mut to = BufWriter::with_capacity(CHUNK / 4, to);
    wire::write(&mut to, listing)?;
    to.flush()?;

    let wanted: Vec<Wanted> = wire::read(from)?;
    if wanted.iter().any(|one| one.position >= sources.len()) {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let size_of = |one: &Wanted| listing.items[one.position].size();
    report(wanted.iter().map(|one| size_of(one).saturating_sub(one.offset)).sum());

    let open = |one: &Wanted| {
        let path = &sources[one.position];
        if_found(File::open(path)).map_err(at(path))
    };
    let mut opened = BTreeMap::new();
    for one in wanted.iter().rev().take(OPEN_MAX) {
        opened.insert(one.position, open(one)?);
    }
    let mut send_each = |files: &[Wanted], to: &mut dyn Write| {
        for one in files {
            match opened.remove(&one.position).map_or_else(|| open(one), Ok)? {
                Some(file) => send_file(&file, listing, one, to)?,
                None => wire::write(to, &None::<Header>)?,
            }
        }
        to.flush()
    };

    // The next save may come long before a slow link has carried this one. So the files are read at the
    // speed of the disk first, into a file without a name.
    let mut rest = wanted.as_slice();
    if let Some(dir) = scratch
        && let Ok(mut spool) = tempfile::tempfile_in(dir)
    {
        let copied;
        (copied, rest) = wanted.split_at(count_with_room(dir, wanted.iter().map(size_of)));
        send_each(copied, &mut BufWriter::with_capacity(CHUNK, &spool))?;
        spool.rewind()?;
        io::copy(&mut BufReader::with_capacity(CHUNK, spool), &mut to)?;
    }
    send_each(rest, &mut to)
}

/// The number of files whose copies fit into `dir`, and leave as much room for the job's next save.
fn count_with_room(dir: &Path, sizes: impl Iterator<Item = u64>) -> usize {
    let mut left = Room::at(dir).map_or(0, |room| room.free.saturating_sub(room.reserve) / 2);
    let fits = |size: &u64| {
        let fits = *size <= left;
        left = left.saturating_sub(*size);
        fits
    };
    sizes.take_while(fits).count()
}

/// Sends the listed version of a file, or a later one that has only grown. Any other is of a newer save
/// than the files beside it.
fn send_file(
    file: &File,
    listing: &Listing,
    wanted: &Wanted,
    to: &mut dyn Write,
) -> io::Result<()> {
    let item = &listing.items[wanted.position];
    let version = Version::of(&file.metadata()?);

    let mut offset = wanted.offset.min(version.size);
    let mut hash = hash_of_start(file, offset)?;
    if offset > 0 && hash.finalize().to_string() != wanted.hash {
        offset = 0;
        hash = hash_of_start(file, 0)?;
    }

    let was_open =
        matches!(listing.unsettled.get(&wanted.position), Some(Unsettled::Open | Unsettled::Busy));
    let has_grown = version.size >= item.size() && (offset > 0 || was_open);
    if item.version() != Some(version) && !has_grown {
        return wire::write(to, &None::<Header>);
    }

    wire::write(to, &Some(Header { version, offset }))?;
    copy_part(file, version.size - offset, to, &mut hash)?;

    let after = Version::of(&file.metadata()?);
    let is_intact = after == version
        || (after.size > version.size
            && hash_of_start(file, version.size)?.finalize() == hash.finalize());
    let trailer: Trailer = is_intact.then(|| hash.finalize().to_string());
    wire::write(to, &trailer)
}

/// Leaves the file's position after those bytes.
fn hash_of_start(mut file: &File, length: u64) -> io::Result<Hasher> {
    let mut hash = Hasher::new();
    file.rewind()?;
    copy_part(file, length, &mut io::sink(), &mut hash)?;
    Ok(hash)
}

/// A file that shrinks is filled up, and its trailer then withdraws it.
fn copy_part(file: &File, length: u64, to: &mut dyn Write, hash: &mut Hasher) -> io::Result<()> {
    let padded = file.chain(io::repeat(0)).take(length);
    wire::copy(&mut BufReader::with_capacity(CHUNK, padded), to, length, hash)
}
