//! Sends a data set to a machine, which keeps one copy for all of its runs and trials.

use std::{
    collections::BTreeMap,
    fs,
    io::{self, BufRead, Write},
    path::{Path, PathBuf},
    time::SystemTime,
};

use executor_util::{
    atomic_file::{if_found, write_private},
    lock_file,
};
use reconciler_model::tree::CollectTree as _;

use crate::{
    receive::{Staging, is_in, read_listing, remove_empty_parents},
    scan::Scan,
    send::send_reporting,
    wire::{Item, Kind, Listing, at, by_path},
};

/// The most links to other folders on the way to one file. It ends a loop.
const LINKS_MAX: u32 = 8;

/// The folder of all copies.
pub const INPUTS: &str = ".inputs";

/// Exists once a copy has arrived whole.
const COMPLETE: &str = "complete";

/// Adds the items of `dir` under the name `name`. The machine lacks the targets of links, so they are followed.
fn list(dir: &Path, name: &Path, links: u32, items: &mut Vec<Item>) -> io::Result<()> {
    if links > LINKS_MAX {
        return Err(at(dir)(io::ErrorKind::TooManyLinks.into()));
    }
    for found in Scan::of(dir)?.found {
        let path = name.join(found.item.path());
        match found.item.kind {
            Kind::OutsideLink(target) => list(target.as_ref(), &path, links + 1, items)?,
            Kind::Link(target) => items.push(Item::new(path, Kind::Link(name.join(target).into()))),
            kind @ (Kind::File(_) | Kind::EmptyFolder) => items.push(Item::new(path, kind)),
        }
    }
    Ok(())
}

/// Sends the folder or the file `path`. `report` gets the number of bytes that the machine lacks.
pub fn send_input(
    path: &Path,
    report: &mut dyn FnMut(u64),
    from: &mut dyn BufRead,
    to: &mut dyn Write,
) -> io::Result<()> {
    let name = Path::new(path.file_name().ok_or(io::ErrorKind::InvalidInput)?);
    let parent = path.with_file_name("");
    let mut items = Vec::new();
    if path.metadata().map_err(at(path))?.is_dir() {
        items.push(Item::new(name, Kind::EmptyFolder));
        list(path, name, 0, &mut items)?;
    } else {
        let mut scan = Scan::default();
        scan.add(&parent, name)?;
        items.extend(scan.found.into_iter().map(|found| found.item));
    }
    let sources: Vec<_> = items.iter().map(|item| parent.join(item.path())).collect();
    let listing = Listing { items, unsettled: BTreeMap::new(), now: SystemTime::now() };
    send_reporting(&listing, &sources, None, report, from, to)
}

/// Brings the copy of the input `id` in `cache` up to date, and returns its path. Files that a job has
/// added to it stay.
pub fn receive_input(
    cache: &Path,
    id: &str,
    from: &mut dyn BufRead,
    to: &mut dyn Write,
) -> io::Result<PathBuf> {
    let own = place_of(cache, id);
    let dir = own.join("files");
    fs::create_dir_all(&dir).map_err(at(&dir))?;
    let lock = lock_file::open(&own.join("lock"))?;
    lock.lock()?;
    let items = read_listing(from)?.items;
    let list = own.join("files.json");
    let earlier: Vec<Item> =
        serde_json::from_slice(&if_found(fs::read(&list))?.unwrap_or_default()).unwrap_or_default();
    let listed = by_path(&items);
    let wanted: BTreeMap<_, _> =
        items.iter().enumerate().filter(|(_, item)| !is_in(&dir, item)).collect_tree();
    let staging = Staging(own.join("partial"));
    let arrived = staging.download(&wanted, &dir, from, to)?;
    staging.sync(&arrived)?;
    // Until here, an interruption leaves the earlier copy whole.
    for old in earlier
        .iter()
        .filter(|old| old.kind != Kind::EmptyFolder && !listed.contains_key(old.path()))
    {
        if_found(fs::remove_file(dir.join(old.path()))).map_err(at(old.path()))?;
        remove_empty_parents(&dir, old.path());
    }
    write_private(&list, &serde_json::to_vec(&items)?)?;

    staging.install(&arrived, &dir, None)?;
    if arrived.len() < wanted.len() {
        return Err(io::Error::other(format!("the input {id} changed while it was being sent")));
    }
    fs::write(own.join(COMPLETE), "")?;
    Ok(dir.join(items.first().ok_or(io::ErrorKind::InvalidData)?.path()))
}

fn place_of(cache: &Path, id: &str) -> PathBuf {
    cache.join(INPUTS).join(&blake3::hash(id.as_bytes()).to_string()[..16])
}

/// The input that the file in `base` names as `from`. On a driver's server, that is the checkout's copy.
pub fn input_path(base: &Path, from: &str) -> PathBuf {
    let own = place_of(base, from);
    match Path::new(from).file_name() {
        Some(name) if own.join(COMPLETE).exists() => own.join("files").join(name),
        Some(_) | None => crate::folder(base, from),
    }
}
