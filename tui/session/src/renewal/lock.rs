//! The lock that a command holds while it renews the driver. It tells other commands that the run
//! has a driver, although the run's lock is free for a moment.

use std::{
    fs::{File, TryLockError},
    io,
    os::unix::fs::OpenOptionsExt as _,
    path::PathBuf,
    time::Duration,
};

use checkpoint::local::paths::StatePaths;

const PAUSE: Duration = Duration::from_millis(25);

fn path(paths: &StatePaths) -> PathBuf {
    paths.dir().join("renew.lock")
}

/// Waits until no other command renews the driver. The lock lasts as long as the result.
pub(super) async fn take(paths: &StatePaths) -> io::Result<File> {
    let file = File::options().create(true).append(true).mode(0o600).open(path(paths))?;
    loop {
        match file.try_lock() {
            Ok(()) => return Ok(file),
            Err(TryLockError::WouldBlock) => tokio::time::sleep(PAUSE).await,
            Err(TryLockError::Error(error)) => return Err(error),
        }
    }
}

/// True while a command renews the driver.
pub fn is_held(paths: &StatePaths) -> bool {
    File::open(path(paths))
        .is_ok_and(|file| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)))
}

fn plan_path(paths: &StatePaths) -> PathBuf {
    paths.dir().join("plan.lock")
}

/// As long as the result lives, a unit's driver that starts waits for a plan. That keeps the plan
/// valid which this command is about to confirm.
pub fn announce_plan(paths: &StatePaths) -> io::Result<File> {
    let file = File::options().create(true).append(true).mode(0o600).open(plan_path(paths))?;
    file.lock_shared().map(|()| file)
}

/// True while a command has [announced](announce_plan) a plan.
pub fn is_plan_due(paths: &StatePaths) -> bool {
    File::open(plan_path(paths))
        .is_ok_and(|file| matches!(file.try_lock(), Err(TryLockError::WouldBlock)))
}
