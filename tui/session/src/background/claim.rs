//! Allows one driver in each state directory of a run in etcd. The run's lock does not, because a
//! standby does not hold it.

use std::{
    fs::{File, TryLockError},
    io::{self, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::PathBuf,
    time::Duration,
};

use checkpoint::local::paths::StatePaths;

use crate::output::exit::{Exit, Failure};

/// [`holder`] takes the lock for a moment, so one attempt is not enough.
const TRIES: u32 = 20;
const PAUSE: Duration = Duration::from_millis(10);

fn path(paths: &StatePaths) -> PathBuf {
    paths.dir().join("driver.lock")
}

/// Locks out other drivers for as long as the result is kept.
pub async fn take(paths: &StatePaths) -> Result<File, Failure> {
    let failed = |error| Failure::internal("cannot lock the state directory", &error);
    let opened = File::options().create(true).append(true).mode(0o600).open(path(paths));
    let mut file = opened.map_err(failed)?;
    for _ in 0..TRIES {
        match file.try_lock() {
            Ok(()) => {
                // The process ID is only for messages, so a full disk must not stop the driver.
                drop(file.set_len(0).and_then(|()| write!(file, "{}", std::process::id())));
                return Ok(file);
            }
            Err(TryLockError::WouldBlock) => tokio::time::sleep(PAUSE).await,
            Err(TryLockError::Error(error)) => return Err(failed(error)),
        }
    }
    let holder = holder(paths).unwrap_or_else(|| "a driver".to_owned());
    let text = format!("this machine already has {holder}; nothing was changed");
    Err(Failure::new(Exit::Refused, text).hint("use that driver, or stop it first"))
}

/// Describes the driver that has the lock, as in `a driver (process 7)`.
pub fn holder(paths: &StatePaths) -> Option<String> {
    let file = File::open(path(paths)).ok()?;
    matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)).then(|| {
        let pid = io::read_to_string(&file).ok().and_then(|text| text.parse::<u32>().ok());
        pid.map_or_else(|| "a driver".to_owned(), |pid| format!("a driver (process {pid})"))
    })
}
