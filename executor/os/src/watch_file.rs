//! Reports changes of files, including a switched link anywhere in their paths.

use std::{
    io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    time::Duration,
};

use tokio::{sync::watch, time::timeout};

/// How often the portable back end examines the files.
const PERIOD: Duration = Duration::from_millis(250);

/// Changes whenever a file is written or replaced.
#[derive(Clone, PartialEq, Eq)]
struct Version {
    inode: u64,
    len: u64,
    changed_at: (i64, i64),
}

impl Version {
    /// `None` for a file that is missing or out of reach.
    fn of(path: &Path) -> Option<Self> {
        let file = path.metadata().ok()?;
        let changed_at = (file.ctime(), file.ctime_nsec());
        Some(Self { inode: file.ino(), len: file.len(), changed_at })
    }
}

/// Calls `changed` whenever one of `paths` may have other content, until it returns false.
///
/// It is also called once a new list is being watched, so no earlier change is missed.
///
/// # Errors
/// Fails on Linux if inotify is not available.
pub async fn watch_files(
    mut paths: watch::Receiver<Vec<PathBuf>>,
    changed: impl Fn() -> bool,
) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    if !crate::backend::is_posix() {
        return crate::inotify::watch_files(paths, changed).await;
    }
    loop {
        let wanted = paths.borrow_and_update().clone();
        let versions = || wanted.iter().map(|path| Version::of(path)).collect::<Vec<_>>();
        let reported = versions();
        if !changed() {
            return Ok(());
        }
        let mut last = reported.clone();
        loop {
            match timeout(PERIOD, paths.changed()).await {
                Ok(Ok(())) => break,
                Ok(Err(_closed)) => return Ok(()),
                Err(_elapsed) => {}
            }
            // A file that is still changing may be half written.
            let current = versions();
            if current == last && current != reported {
                break;
            }
            last = current;
        }
    }
}
