//! The end of a transfer that has the files.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, BufRead, BufReader, BufWriter, Read as _, Seek as _, Write},
    path::PathBuf,
};

use blake3::Hasher;
use executor_util::atomic_file::if_found;

use crate::{
    scan::Writers,
    wire::{self, CHUNK, Header, Item, Listing, Trailer, Version, Wanted, at},
};

/// The files that are opened at the start, so that a trainer may delete them during a long transfer.
const OPEN_MAX: usize = 512;
/// Files up to this size are sent first, and in their newest version. Some change at every step.
const SMALL: u64 = 1 << 20;

/// `sources` has the place of each item. `writers` is `None` if no workload runs.
pub(crate) fn send(
    listing: &Listing,
    sources: &[PathBuf],
    writers: Option<Writers>,
    from: &mut dyn BufRead,
    to: &mut dyn Write,
) -> io::Result<()> {
    send_reporting(listing, sources, writers, &mut |_| (), from, to)
}

/// Like [`send`]. `report` gets the number of bytes that the receiver lacks.
pub(crate) fn send_reporting(
    listing: &Listing,
    sources: &[PathBuf],
    mut writers: Option<Writers>,
    report: &mut dyn FnMut(u64),
    from: &mut dyn BufRead,
    to: &mut dyn Write,
) -> io::Result<()> {
    let mut to = BufWriter::with_capacity(CHUNK / 4, to);
    wire::write(&mut to, listing)?;
    to.flush()?;
    let wanted: Vec<Wanted> = wire::read(from)?;
    let lacking = wanted
        .iter()
        .filter_map(|one| Some(listing.items.get(one.position)?.size().saturating_sub(one.offset)));
    report(lacking.sum());
    let open = |position: usize| {
        let path = sources.get(position).ok_or(io::ErrorKind::InvalidData)?;
        if_found(File::open(path)).map_err(at(path))
    };
    let mut opened = BTreeMap::new();
    for Wanted { position, .. } in wanted.iter().rev().take(OPEN_MAX) {
        opened.insert(*position, open(*position)?);
    }
    for wanted in &wanted {
        let item = listing.items.get(wanted.position).ok_or(io::ErrorKind::InvalidData)?;
        let file = opened.remove(&wanted.position).map_or_else(|| open(wanted.position), Ok)?;
        match file {
            Some(file) if is_sendable(&file, item, writers.as_mut())? => {
                send_file(&file, item, wanted, &mut to)?;
            }
            Some(_) | None => wire::write(&mut to, &None::<Header>)?,
        }
    }
    to.flush()
}

fn is_sendable(file: &File, item: &Item, writers: Option<&mut Writers>) -> io::Result<bool> {
    let facts = file.metadata()?;
    if item.version() == Some(Version::of(&facts)) || (item.is_log && facts.len() >= item.size()) {
        return Ok(true);
    }
    Ok(facts.len() <= SMALL && !writers.is_some_and(|writers| writers.have_now(&facts)))
}

fn send_file(mut file: &File, item: &Item, wanted: &Wanted, to: &mut dyn Write) -> io::Result<()> {
    let version = Version::of(&file.metadata()?);
    // A file that shrinks is filled up, and its trailer then withdraws it.
    let rest_of = |file, length| {
        BufReader::with_capacity(CHUNK, io::Read::chain(file, io::repeat(0)).take(length))
    };
    let mut offset = wanted.offset.min(version.size);
    let mut hash = Hasher::new();
    wire::copy(&mut rest_of(file, offset), &mut io::sink(), offset, &mut hash)?;
    if offset > 0 && hash.finalize().to_string() != wanted.hash {
        offset = 0;
        hash.reset();
        file.rewind()?;
    }
    wire::write(to, &Some(Header { version, offset }))?;
    let length = version.size - offset;
    wire::copy(&mut rest_of(file, length), to, length, &mut hash)?;
    let after = Version::of(&file.metadata()?);
    let is_intact = after == version || (item.is_log && after.size > version.size);
    let trailer: Trailer = is_intact.then(|| hash.finalize().to_string());
    wire::write(to, &trailer)
}
