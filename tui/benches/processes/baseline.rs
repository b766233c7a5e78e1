//! Baselines without Levelhead: plain process spawns and synced appends.

use std::{
    fs::File,
    io::{self, Write as _},
    path::Path,
    process::{Child, Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use rustix::{
    event::{PollFd, PollFlags, poll},
    process::{Pid, PidfdFlags, pidfd_open},
};

use crate::{
    report::median,
    stub::{Stamps, Stub},
};

/// The file in which the baseline's processes record their start.
const STAMPS: &str = "baseline-stamps";
const SYNCS: usize = 60;
const RESTARTS: usize = 40;
/// The time a process runs before it is killed.
const REST: Duration = Duration::from_millis(3);

fn plain(stub: &Stub, dir: &Path) -> Command {
    let mut command = Command::new(&stub.program);
    command.env_clear().env("STAMPS", dir.join(STAMPS));
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    command
}

fn end(children: Vec<Child>) -> io::Result<()> {
    for mut child in children {
        child.kill()?;
        child.wait()?;
    }
    Ok(())
}

/// Returns the milliseconds to spawn `n` processes in sequence, leaving all of them running.
pub(crate) fn spawns(stub: &Stub, dir: &Path, n: usize) -> io::Result<f64> {
    let stamps = Stamps(dir.join(STAMPS));
    let had = stamps.count()?;
    let begun = Instant::now();
    let children: Vec<Child> =
        (0..n).map(|_| plain(stub, dir).spawn()).collect::<io::Result<_>>()?;
    let taken = begun.elapsed().as_secs_f64() * 1e3;
    // Wait for all to start before killing them, or the cost would fall on the next case.
    stamps.wait_for(had + n)?;
    end(children)?;
    Ok(taken)
}

/// Returns the median milliseconds to kill a process, reap it and spawn another.
///
/// This is a lower bound for any supervisor. Levelhead's measurement ends later, when the new
/// process has recorded its start.
pub(crate) fn restart() -> io::Result<f64> {
    let sleeper = || {
        let mut command = Command::new("/bin/sleep");
        command.arg("1000");
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        command.spawn()
    };
    let mut all = Vec::with_capacity(RESTARTS);
    for _ in 0..RESTARTS {
        let mut child = sleeper()?;
        let fd = pidfd_open(Pid::from_child(&child), PidfdFlags::empty())?;
        thread::sleep(REST);
        let begun = Instant::now();
        child.kill()?;
        poll(&mut [PollFd::new(&fd, PollFlags::IN)], None)?;
        child.wait()?;
        let next = sleeper()?;
        all.push(begun.elapsed().as_secs_f64() * 1e3);
        end(vec![next])?;
    }
    Ok(median(all))
}

/// Returns the milliseconds of each of several synced appends.
pub(crate) fn syncs(dir: &Path) -> io::Result<Vec<f64>> {
    let mut file = File::create(dir.join("baseline-sync"))?;
    let mut once = || {
        let begun = Instant::now();
        file.write_all(&[0x5a; 256])?;
        file.sync_data()?;
        Ok(begun.elapsed().as_secs_f64() * 1e3)
    };
    (0..SYNCS).map(|_| once()).collect()
}

/// Formats the times of [`syncs`].
pub(crate) fn sync_text(dir: &Path) -> io::Result<String> {
    let mut all = syncs(dir)?;
    all.sort_by(f64::total_cmp);
    let at = |index: usize| all.get(index).copied().unwrap_or_default();
    Ok(format!("{:.2} / {:.2} / {:.2} ms min/median/max", at(0), at(SYNCS / 2), at(SYNCS - 1)))
}

/// Describes the file system that holds `dir`.
pub(crate) fn medium(dir: &Path) -> io::Result<&'static str> {
    const TMPFS: u64 = 0x0102_1994;
    let kind = rustix::fs::statfs(dir)?.f_type;
    Ok(if u64::try_from(kind).is_ok_and(|kind| kind == TMPFS) {
        "in memory, so sync times are not meaningful"
    } else {
        "on a disk"
    })
}
