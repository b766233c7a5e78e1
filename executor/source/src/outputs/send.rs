//! The end of a transfer that has the files.

use std::{
    collections::BTreeSet,
    fs::{self, File, Metadata},
    io::{self, BufRead, BufReader, BufWriter, Read as _, Write},
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use blake3::Hasher;
use executor_plugin::atomic_file::if_found;

use super::wire::{self, CHUNK, Entry, Header, Trailer, Version, Wanted, at};

/// Sends the files below `dir`. While the workload `runs`, those that it is writing are left out.
pub fn send_all(
    dir: &Path,
    runs: bool,
    from: &mut dyn BufRead,
    to: &mut dyn Write,
) -> io::Result<()> {
    let (mut files, mut folders) = (Vec::new(), vec![PathBuf::new()]);
    while let Some(folder) = folders.pop() {
        let full = dir.join(&folder);
        for entry in if_found(fs::read_dir(&full)).map_err(at(&full))?.into_iter().flatten() {
            let entry = entry?;
            let list = if entry.file_type()?.is_dir() { &mut folders } else { &mut files };
            list.push(folder.join(entry.file_name()));
        }
    }
    files.sort();
    send(dir, files, runs, from, to)
}

/// Sends those of `paths` that are files or links to files.
pub(super) fn send(
    dir: &Path,
    paths: Vec<PathBuf>,
    runs: bool,
    from: &mut dyn BufRead,
    to: &mut dyn Write,
) -> io::Result<()> {
    let (mut list, mut to) = (Vec::<Entry>::new(), BufWriter::new(to));
    for path in paths {
        let found = if_found(fs::metadata(dir.join(&path))).map_err(at(&path))?;
        list.extend(found.filter(Metadata::is_file).map(|it| (path.into(), Version::of(&it))));
    }
    wire::write(&mut to, &list)?;
    to.flush()?;
    let mut writers = runs.then(Writers::find);
    for (position, offset) in wire::read::<Vec<Wanted>>(from)? {
        let (path, listed) = list.get(position).ok_or(io::ErrorKind::InvalidData)?;
        let opened = File::open(dir.join(path)).and_then(|file| Ok((file.metadata()?, file)));
        let opened = if_found(opened).map_err(at(path.as_ref()))?;
        match opened.filter(|(facts, _)| !writers.as_mut().is_some_and(|it| it.have(facts))) {
            None => wire::write(&mut to, &Header::None)?,
            Some((facts, file)) => {
                let version = Version::of(&facts);
                let offset = if version == *listed { offset.min(version.size) } else { 0 };
                send_file(&file, version, offset, &mut to)?;
            }
        }
    }
    to.flush()
}

fn send_file(file: &File, version: Version, offset: u64, to: &mut dyn Write) -> io::Result<()> {
    wire::write(to, &Some((version, offset)))?;
    // A file that shrinks is filled up, and its trailer then withdraws it.
    let mut bytes = BufReader::with_capacity(CHUNK, file.chain(io::repeat(0)).take(version.size));
    let mut hash = Hasher::new();
    wire::copy(&mut bytes, &mut io::sink(), offset, &mut hash)?;
    wire::copy(&mut bytes, to, version.size - offset, &mut hash)?;
    let trailer: Trailer =
        (Version::of(&file.metadata()?) == version).then(|| hash.finalize().to_string());
    wire::write(to, &trailer)
}

/// The files that some process has open for writing. Half a checkpoint must not replace a whole one.
struct Writers {
    found_at: SystemTime,
    files: BTreeSet<(u64, u64)>,
}

impl Writers {
    /// The kernel dates files by a clock that lags by up to this much.
    const LAG: Duration = Duration::from_millis(20);

    fn find() -> Self {
        let list = |dir: PathBuf| fs::read_dir(dir).into_iter().flatten().flatten();
        let found_at = SystemTime::now() - Self::LAG;
        let links = list("/proc".into()).flat_map(|process| list(process.path().join("fd")));
        let writing = links.filter(|link| link.metadata().is_ok_and(|it| it.mode() & 0o200 != 0));
        let files = writing.filter_map(|link| fs::metadata(link.path()).ok());
        Self { found_at, files: files.map(|file| (file.dev(), file.ino())).collect() }
    }

    fn have(&mut self, file: &Metadata) -> bool {
        if (self.found_at..SystemTime::now()).contains(&Version::of(file).modified) {
            *self = Self::find();
        }
        self.files.contains(&(file.dev(), file.ino()))
    }
}
