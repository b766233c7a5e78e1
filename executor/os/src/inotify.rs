//! Reports changes of files through inotify, including a switched link anywhere in their paths.

use std::{
    ffi::{OsStr, OsString},
    fs, io,
    mem::MaybeUninit,
    os::{fd::AsFd, unix::ffi::OsStrExt as _},
    path::{Path, PathBuf},
    time::Duration,
};

use rustix::fs::{
    inotify,
    inotify::{CreateFlags, ReadFlags, WatchFlags},
};
use tokio::{net::unix::pipe, sync::watch};

/// Pause between two batches of events, because other files in the watched directories may change
/// very often.
const PAUSE: Duration = Duration::from_millis(20);
/// The most links that are followed in one path, as in the kernel.
const LINKS_MAX: usize = 40;

/// An inotify watch, and the directory entry that matters in it. The file's own watch has no entry.
type Watch = (i32, Option<OsString>);

pub(crate) async fn watch_files(
    mut paths: watch::Receiver<Vec<PathBuf>>,
    changed: impl Fn() -> bool,
) -> io::Result<()> {
    let inotify = inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)?;
    // An inotify descriptor can be polled and read like a pipe.
    let inotify = pipe::Receiver::from_owned_fd_unchecked(inotify)?;
    let mut watches = Vec::new();
    loop {
        let mut current = Vec::new();
        let wanted = paths.borrow_and_update().clone();
        for path in &wanted {
            current.extend(watch_path(&inotify, path)?);
        }
        for (old, _) in std::mem::replace(&mut watches, current) {
            if watches.iter().all(|(watch, _)| *watch != old) {
                // The kernel has already removed the watch of a deleted directory.
                inotify::remove_watch(&inotify, old).unwrap_or_default();
            }
        }
        if !changed() {
            return Ok(());
        }
        loop {
            tokio::select! {
                biased;
                readable = inotify.readable() => readable?,
                list = paths.changed() => match list {
                    Ok(()) => break,
                    Err(_closed) => return Ok(()),
                },
            }
            if drain(&inotify, &watches)? {
                break;
            }
            tokio::time::sleep(PAUSE).await;
        }
    }
}

/// Resolves `path` as the kernel would, and watches each directory before it looks up the next name
/// there.
fn watch_path(inotify: &impl AsFd, path: &Path) -> io::Result<Vec<Watch>> {
    let entry_changes =
        WatchFlags::CREATE | WatchFlags::DELETE | WatchFlags::MOVED_TO | WatchFlags::MOVED_FROM;
    let names = |path: &Path| path.iter().rev().map(OsStr::to_owned).collect::<Vec<_>>();
    let (mut dir, mut remaining) = (PathBuf::from("."), names(path));
    let (mut watches, mut links) = (Vec::new(), 0);
    while let Some(name) = remaining.pop() {
        let next = dir.join(&name);
        match inotify::add_watch(inotify, &dir, entry_changes) {
            Ok(watch) => watches.push((watch, Some(name))),
            // The user's limit of watches is reached.
            Err(rustix::io::Errno::NOSPC) => return Err(io::ErrorKind::QuotaExceeded.into()),
            // The directory is missing, and its parent reports when it appears; or it may only be
            // traversed.
            Err(_) => {}
        }
        match fs::read_link(&next) {
            Ok(target) if links < LINKS_MAX => {
                links += 1;
                remaining.extend(names(&target));
            }
            Ok(_) | Err(_) => dir = next,
        }
    }
    // Writes are watched on the file itself: those through a bind mount or a hard link do not reach
    // its directory.
    let file = inotify::add_watch(inotify, &dir, WatchFlags::CLOSE_WRITE | WatchFlags::MASK_ADD);
    watches.extend(file.map(|watch| (watch, None)));
    Ok(watches)
}

/// Reads all pending events, and returns true if one concerns the watched path.
fn drain(inotify: &pipe::Receiver, watches: &[Watch]) -> io::Result<bool> {
    let mut buffer = [MaybeUninit::uninit(); 4_096];
    let mut events = inotify::Reader::new(inotify, &mut buffer);
    let mut relevant = false;
    let ended = inotify.try_io::<()>(|| {
        loop {
            let event = events.next()?;
            let entry = event.file_name().map(|name| OsStr::from_bytes(name.to_bytes()));
            relevant |= event.events().contains(ReadFlags::QUEUE_OVERFLOW)
                || watches
                    .iter()
                    .any(|(watch, name)| *watch == event.wd() && name.as_deref() == entry);
        }
    });
    match ended {
        Err(error) if error.kind() != io::ErrorKind::WouldBlock => Err(error),
        Err(_) | Ok(()) => Ok(relevant),
    }
}
