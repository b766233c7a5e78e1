//! The node's end of a restore, which gives a new attempt the state that it goes on from.
//!
//! On a machine that is not new, the folder may have other files. They move to `{data}/.levelhead/`: those
//! of another run to `earlier/N/`, and those that are not in the state to `displaced/`.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::{self, BufRead, Write},
    path::Path,
};

use executor_util::atomic_file::{if_found, write_private};
use reconciler_model::tree::CollectTree as _;
use serde::{Deserialize, Serialize};

use crate::{
    home::Run,
    names,
    receive::{Staging, is_in, make_room, read_listing, remove_empty_parents},
    scan::Scan,
    wire::{self, Item, at},
};

/// The first message of a restore.
#[derive(Serialize, Deserialize)]
pub(crate) struct Order {
    pub(crate) run: Run,
    /// True if the last fetch was from a run whose files this one must not find.
    pub(crate) follows_other_run: bool,
    pub(crate) keep: Keep,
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
        && last.is_none_or(|last| {
            [Keep::Always, Keep::IfLeftBy(last.attempt)].contains(&order.keep)
                || (!order.is_shared && has_progress_elsewhere(data, &dir, &items))
        });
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
    write_private(&marker, &serde_json::to_vec(&order.run)?)?;
    wire::write(to, &(keeps && had_files))?;
    to.flush()
}

/// True if the job has changed a few small files in `data` since the state `items`, such as a cursor. Those
/// would not go back with its outputs in `dir`, and it would then skip the work in between.
fn has_progress_elsewhere(data: &Path, dir: &Path, items: &[Item]) -> bool {
    const CURSOR_MAX: u64 = 1 << 20;
    let saved_at =
        items.iter().filter(|item| !names::is_log(item.path())).filter_map(Item::modified).max();
    let all = Scan::of(data).unwrap_or_default().found;
    let (inside, outside): (Vec<_>, Vec<_>) = all
        .iter()
        .map(|found| &found.item)
        .partition(|item| data.join(item.path()).starts_with(dir));
    let is_newer = |item: &&Item| {
        item.modified() > saved_at && item.path().extension().is_none_or(|end| end != "log")
    };
    inside.iter().any(is_newer)
        && (1..CURSOR_MAX).contains(&wire::bytes(outside.into_iter().filter(is_newer)))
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
