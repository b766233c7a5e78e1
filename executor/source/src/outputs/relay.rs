//! Copies the results of all slots from the driver's server to a person's machine.
//!
//! For each slot the server sends its name and run, its files, and then its notes. The copy is a [`Home`]
//! too, so only changes travel, and the results of another run are set aside.

use std::{
    collections::BTreeMap,
    fs,
    io::{self, BufRead, Write},
    path::Path,
};

use executor_util::atomic_file::if_found;
use reconciler_model::{id::LogicalNodeId, tree::CollectTree as _};
use serde::{Deserialize, Serialize};

use super::{
    home::{FetchOptions, Home, Received, Run},
    receive::{Staging, is_in, read_listing},
    saves::send_all,
    state::Moment,
    wire::{self, Item, at},
};

#[derive(Serialize, Deserialize)]
struct Next {
    slot: LogicalNodeId,
    run: String,
}

fn only_id(id: String) -> Run {
    Run { code: id.clone(), id, attempt: String::new(), resumes: false }
}

/// Sends the results in `folder`.
pub fn pass_on(folder: &Path, from: &mut dyn BufRead, to: &mut dyn Write) -> io::Result<()> {
    let own = folder.join(".levelhead");
    for entry in if_found(fs::read_dir(&own)).map_err(at(&own))?.into_iter().flatten() {
        let name = entry?.file_name().to_string_lossy().into_owned();
        let Ok(slot) = name.parse() else { continue };
        // Its lock keeps the driver from changing the files meanwhile.
        let home = Home::open(folder, &name, only_id(String::new()))?;
        let dir = folder.join(&name);
        if home.owner().is_empty() || !dir.exists() {
            continue;
        }
        wire::write(to, &Some(Next { slot, run: home.owner().to_owned() }))?;
        send_all(&dir, None, from, to)?;
        send_all(&home.notes()?, None, from, to)?;
    }
    wire::write(to, &None::<Next>)?;
    to.flush()
}

/// Receives results into `folder`, and returns those of each slot. The groups in `mirrored` have `mirror`.
pub fn take_over(
    folder: &Path,
    mirrored: &[&str],
    from: &mut dyn BufRead,
    to: &mut dyn Write,
) -> io::Result<BTreeMap<String, Received>> {
    let mut all = BTreeMap::new();
    while let Some(Next { slot, run }) = wire::read(from)? {
        let mut home = Home::open(folder, &slot.to_string(), only_id(run))?;
        let mirror = mirrored.contains(&slot.group.as_str());
        let received = home.fetch(FetchOptions { moment: Moment::Completed, mirror }, from, to)?;
        if let Some(file) = &received.failed {
            return Err(at(file)(io::Error::other("it changed during the transfer")));
        }
        let notes = home.notes()?;
        let items = read_listing(from)?.items;
        let is_new = |(_, item): &(usize, &Item)| item.version().is_some() && !is_in(&notes, item);
        let staging = Staging(notes.join("partial"));
        let arrived = staging.download(
            &items.iter().enumerate().filter(is_new).collect_tree(),
            &notes,
            from,
            to,
        )?;
        staging.install(&arrived, &notes, None)?;
        all.insert(slot.to_string(), received);
    }
    Ok(all)
}
