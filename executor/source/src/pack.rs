//! The compressed forms in which a snapshot goes to another store: first its list, and then the
//! files that the other store [lacks](Store::missing).

use std::io::{self, Read, Write};

use flate2::{Compression, read::GzDecoder, write::GzEncoder};

use crate::{
    snapshot::Snapshot,
    store::{Store, absent},
};

/// Reports how many bytes have been written through it.
pub(crate) struct Counted<W, F> {
    pub(crate) to: W,
    pub(crate) done: u64,
    pub(crate) report: F,
}

impl<W: Write, F: FnMut(u64)> Write for Counted<W, F> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.to.write(bytes)?;
        self.done += written as u64;
        (self.report)(self.done);
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.to.flush()
    }
}

/// The fastest level, since a fast link would otherwise wait for it.
pub(crate) fn compressing<W: Write>(to: W) -> GzEncoder<W> {
    GzEncoder::new(to, Compression::fast())
}

/// The snapshot `id`, and its list for [`read_list`].
pub fn write_list(store: &Store, id: &str) -> io::Result<(Snapshot, Vec<u8>)> {
    let snapshot = store.read(id)?.ok_or_else(|| absent(id))?;
    let mut list = compressing(Vec::new());
    list.write_all(&snapshot.encode())?;
    Ok((snapshot, list.finish()?))
}

pub fn read_list(packed: &[u8]) -> io::Result<Snapshot> {
    let mut list = Vec::new();
    GzDecoder::new(packed).read_to_end(&mut list)?;
    Snapshot::decode(&list)
}

/// Writes the files at the positions `missing`. `report` gets the bytes done and their total.
pub fn write_files(
    store: &Store,
    (snapshot, missing): (&Snapshot, &[usize]),
    to: impl Write,
    report: impl Fn(u64, u64),
) -> io::Result<()> {
    let files = chosen(snapshot, missing);
    let total = files.iter().map(|(_, size)| size).sum();
    let mut out = Counted { to: compressing(to), done: 0, report: |done| report(done, total) };
    files.iter().try_for_each(|(hash, _)| store.copy_object(snapshot, hash, &mut out))?;
    out.to.finish()?.flush()
}

/// Stores what [`write_files`] wrote, and then the snapshot as `id`. After a break, the files that
/// arrived are not missing any more.
pub fn read_files(
    store: &Store,
    id: &str,
    (snapshot, missing): (&Snapshot, &[usize]),
    from: impl Read,
) -> io::Result<()> {
    let mut from = GzDecoder::new(from);
    let mut added = Vec::new();
    for (hash, size) in chosen(snapshot, missing) {
        if store.add_object((&mut from).take(size))?.0 != hash {
            return Err(io::Error::other("a file of the snapshot arrived damaged"));
        }
        added.push(hash.to_owned());
    }
    io::copy(&mut from, &mut io::sink())?;
    store.sync(&added)?;
    store.add_list(id, snapshot)
}

fn chosen<'a>(snapshot: &'a Snapshot, positions: &[usize]) -> Vec<(&'a str, u64)> {
    let files: Vec<_> = snapshot.files().collect();
    positions.iter().filter_map(|position| files.get(*position).copied()).collect()
}
