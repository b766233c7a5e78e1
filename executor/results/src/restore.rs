//! The node's end of a restore, which gives a new attempt the state that it goes on from.
//!
//! On a machine that is not new, the folder may have other files. They move to `{data}/.levelhead/`: those
//! of another run to `earlier/N/`, and those that are not in the state to `displaced/`.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::{self, BufRead, Write},
    path::Path,
    time::{Duration, SystemTime},
};

use executor_util::atomic_file::{if_found, write_private};
use reconciler_model::tree::CollectTree as _;
use serde::{Deserialize, Serialize};

use crate::{
    home::Run,
    names,
    receive::{Staging, is_in, make_room, read_listing, remove_empty_parents},
    scan::Scan,
    wire::{self, Item, Kind, at},
};

/// The kernel's clock for `ctime` may stand still for this long.
const CTIME_TICK: Duration = Duration::from_millis(11);
/// Only this many of the newest files and folders are worth that wait.
const SPACED_MAX: usize = 200;

/// The first message of a restore.
#[derive(Serialize, Deserialize)]
pub(crate) struct Order {
    pub(crate) run: Run,
    /// True if the last fetch was from a run whose files this one must not find.
    pub(crate) follows_other_run: bool,
    pub(crate) keep: Keep,
    /// Only the nodes of 0.1.4 read it.
    #[serde(default)]
    pub(crate) is_shared: bool,
}

/// When the files that the same run has left on the node are better than the state.
#[derive(PartialEq, Serialize, Deserialize)]
pub(crate) enum Keep {
    Always,
    /// This attempt went on after the state was fetched from it.
    IfLeftBy(String),
    Never,
}

/// Creates `folder` in `data`, and gives it the state that the driver sends.
pub fn restore(
    data: &Path,
    folder: &Path,
    from: &mut dyn BufRead,
    to: &mut dyn Write,
) -> io::Result<()> {
    let order: Order = wire::read(from)?;
    let items = read_listing(from)?.items;
    let dir = data.join(folder);
    let own = data.join(".levelhead");
    for needed in [&dir, &own] {
        fs::create_dir_all(needed).map_err(at(needed))?;
    }
    let marker = own.join("run.json");
    let last =
        if_found(fs::read(&marker))?.and_then(|json| serde_json::from_slice::<Run>(&json).ok());
    let is_foreign =
        last.as_ref().map_or(order.follows_other_run, |last| !order.run.continues(last));
    if is_foreign {
        set_aside(&dir, &own.join("earlier")).map_err(at(&dir))?;
    }
    // Without a marker, the files are from a person or from a release that wrote none.
    let keeps = !is_foreign
        && last
            .is_none_or(|last| [Keep::Always, Keep::IfLeftBy(last.attempt)].contains(&order.keep));
    let had_files = fs::read_dir(&dir)?.next().is_some();
    let displaced = own.join("displaced");
    if !keeps {
        displace_others(&dir, &items, &displaced)?;
    }
    let is_wanted =
        |item: &Item| if keeps { is_free(&dir, item.path()) } else { !is_in(&dir, item) };
    let wanted: BTreeMap<usize, &Item> =
        items.iter().enumerate().filter(|(_, item)| is_wanted(item)).collect_tree();
    let staging = Staging(dir.join(".levelhead-partial"));
    let arrived = staging.download(&wanted, &dir, from, to)?;
    if arrived.len() < wanted.len() {
        return Err(io::Error::other("the checkpoint changed while it was being sent"));
    }
    staging.sync(&arrived)?;
    staging.install(&arrived, &dir, Some(&displaced))?;
    if !keeps || !had_files {
        put_in_order_of_time(&dir, &items).map_err(at(&dir))?;
    }
    write_private(&marker, &serde_json::to_vec(&order.run)?)?;
    wire::write(to, &(keeps && had_files))?;
    to.flush()
}

/// Touches the files and folders from the oldest to the newest, since a trainer may look for its last save
/// by `mtime` or by `ctime`. A folder gets the time of its newest file.
#[expect(clippy::disallowed_methods, reason = "this runs in a process of its own")]
fn put_in_order_of_time(dir: &Path, items: &[Item]) -> io::Result<()> {
    let mut times: BTreeMap<&Path, SystemTime> = BTreeMap::new();
    let oldest = items.iter().filter_map(Item::modified).min().unwrap_or_else(SystemTime::now);
    for item in items {
        // Opening a link would touch its target.
        let is_link = matches!(item.kind, Kind::Link(_) | Kind::OutsideLink(_));
        let modified = item.modified().unwrap_or(oldest);
        for path in item.path().ancestors().skip(is_link.into()) {
            let time = times.entry(path).or_insert(modified);
            *time = modified.max(*time);
        }
    }

    let mut in_order: Vec<_> = times.into_iter().map(|(path, time)| (time, path)).collect();
    in_order.sort();
    let spaced_from = in_order.len().saturating_sub(SPACED_MAX);
    let mut previous = oldest;
    for (position, (time, path)) in in_order.into_iter().enumerate() {
        if position >= spaced_from && time > previous {
            std::thread::sleep(CTIME_TICK);
        }
        fs::File::open(dir.join(path))?.set_modified(time)?;
        previous = time;
    }
    Ok(())
}

/// True if `path` can be added to `dir` without replacing anything.
fn is_free(dir: &Path, path: &Path) -> bool {
    let mut found = path.ancestors().map(|part| dir.join(part).metadata());
    dir.join(path).symlink_metadata().is_err()
        && found.all(|part| part.is_err() || part.is_ok_and(|folder| folder.is_dir()))
}

/// Moves the content of `dir` to a new folder in `earlier`.
fn set_aside(dir: &Path, earlier: &Path) -> io::Result<()> {
    let mut names = (1..u32::MAX).map(|number| earlier.join(number.to_string()));
    let free = names.find(|name| !name.exists()).ok_or(io::ErrorKind::AlreadyExists)?;
    for entry in fs::read_dir(dir)? {
        let name = entry?.file_name();
        if !names::is_reserved(name.as_ref()) {
            fs::create_dir_all(&free)?;
            fs::rename(dir.join(&name), free.join(&name))?;
        }
    }
    Ok(())
}

/// Moves what `dir` has beyond `items` to `displaced`.
fn displace_others(dir: &Path, items: &[Item], displaced: &Path) -> io::Result<()> {
    let kept: BTreeSet<&Path> =
        items.iter().flat_map(|item| item.path().ancestors()).collect_tree();
    let mut others = Scan::of(dir)?.found;
    others.retain(|found| !kept.contains(found.item.path()));

    for path in others.iter().map(|found| found.item.path()) {
        make_room(displaced, path, None).map_err(at(displaced))?;
        fs::rename(dir.join(path), displaced.join(path)).map_err(at(path))?;
        remove_empty_parents(dir, path);
    }
    Ok(())
}
