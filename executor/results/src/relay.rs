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
use reconciler_model::{id::LogicalNodeId, time::Timestamp, tree::CollectTree as _};
use serde::{Deserialize, Serialize};

use crate::{
    fetch::{FetchOptions, Received},
    home::{Home, Run},
    judge::Moment,
    receive::{Staging, is_in, read_listing},
    saves::send_all,
    wire::{self, Item, at},
};

#[derive(Serialize, Deserialize)]
struct Next {
    slot: LogicalNodeId,
    run: String,
    /// True for a run that the server has set aside.
    #[serde(default)]
    is_earlier: bool,
}

fn only_id(id: String) -> Run {
    Run { code: id.clone(), id, attempt: String::new(), resumes: true }
}

/// Sends the results in `folder`.
pub fn pass_on(folder: &Path, from: &mut dyn BufRead, to: &mut dyn Write) -> io::Result<()> {
    let own = folder.join(".levelhead");
    for entry in if_found(fs::read_dir(&own)).map_err(at(&own))?.into_iter().flatten() {
        let name = entry?.file_name().to_string_lossy().into_owned();
        let Ok(slot) = name.parse::<LogicalNodeId>() else { continue };
        // Its lock keeps the driver from changing the files meanwhile.
        let home = Home::open(folder, &name, only_id(String::new()))?;
        let dir = folder.join(&name);
        for (number, run) in home.earlier_runs()? {
            let run = if run.is_empty() { number.to_string() } else { run };
            wire::write(to, &Some(Next { slot: slot.clone(), run, is_earlier: true }))?;
            let earlier = dir.with_extension(number.to_string());
            send_all(&earlier, None, from, to)?;
            send_all(&earlier.join(".levelhead"), None, from, to)?;
        }
        if home.owner().is_empty() || !dir.exists() {
            continue;
        }
        wire::write(to, &Some(Next { slot, run: home.owner().to_owned(), is_earlier: false }))?;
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
    while let Some(next) = wire::read::<Option<Next>>(from)? {
        let name = name_here(folder, &next)?;
        let Next { slot, run, .. } = next;
        let mut home = Home::open(folder, &name, only_id(run))?;
        let mirror = mirrored.contains(&slot.group.as_str());
        let received = home.fetch(
            FetchOptions { moment: Moment::Completed, mirror, keep: 1, round: Timestamp::ZERO },
            from,
            to,
        )?;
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
        all.insert(name, received);
    }
    Ok(all)
}

/// The name of the folder for `next` on this machine.
fn name_here(folder: &Path, next: &Next) -> io::Result<String> {
    let slot = next.slot.to_string();
    if !next.is_earlier {
        return Ok(slot);
    }
    let mut home = Home::open(folder, &slot, only_id(next.run.clone()))?;
    if home.is_ours() {
        home.set_aside()?;
    }
    let known = home.earlier_runs()?.into_iter().find(|(_, run)| *run == next.run);
    let number = match known {
        Some((number, _)) => number.to_string(),
        None => home.free_number()?,
    };
    Ok(format!("{slot}.{number}"))
}
