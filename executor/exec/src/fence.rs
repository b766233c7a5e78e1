//! Keeps the program calls of an old driver and a new one from overlapping.
//!
//! Each effect holds a shared lock while its program runs, and raising the fence takes the lock
//! exclusively. A new driver's first effect therefore starts after the old driver's calls have
//! ended, and the old driver can start no more.

use std::{
    fs::{DirBuilder, File},
    io,
    os::unix::fs::{DirBuilderExt, OpenOptionsExt},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use executor_kit::fence_file::{FenceError, FenceFile, check_fence};
use reconciler_model::{
    effect::{Certainty, EffectFailure, FailureClass},
    id::Fence,
};
use rustix::fs::{FlockOperation, flock};

use super::call::failed;

/// The delay between tries for the lock, which is contended only during a takeover.
const RETRY: Duration = Duration::from_millis(10);

/// The fence file and the lock that protects it.
#[derive(Debug)]
pub(crate) struct FenceLock {
    fence: FenceFile,
    lock_path: PathBuf,
}

impl FenceLock {
    /// Creates `dir` if it is missing.
    pub(super) fn open(dir: &Path) -> io::Result<Self> {
        DirBuilder::new().recursive(true).mode(0o700).create(dir)?;
        Ok(Self { fence: FenceFile::new(dir), lock_path: dir.join("lock") })
    }

    /// Waits until an effect with the fence `given` may start. Keep the file open until it ends.
    pub(super) async fn enter(
        &self,
        given: Fence,
        deadline: Instant,
    ) -> Result<File, EffectFailure> {
        loop {
            if let Some(lock) = self.try_enter(given).map_err(|error| rejection(&error))? {
                return Ok(lock);
            }
            if Instant::now() >= deadline {
                let why = "a program call of the previous driver is still running";
                return Err(failed(Certainty::Definite, FailureClass::Unavailable, &why));
            }
            tokio::time::sleep(RETRY).await;
        }
    }

    /// Returns `None` if the lock is not available.
    fn try_enter(&self, given: Fence) -> Result<Option<File>, FenceError> {
        let io_error =
            |source| FenceError::Io { action: "lock", path: self.lock_path.clone(), source };
        let mut options = File::options();
        options.create(true).truncate(false).write(true).mode(0o600);
        let lock = options.open(&self.lock_path).map_err(io_error)?;
        let acquire = |operation| match flock(&lock, operation) {
            Ok(()) => Ok(true),
            Err(rustix::io::Errno::WOULDBLOCK | rustix::io::Errno::INTR) => Ok(false),
            Err(error) => Err(io_error(error.into())),
        };
        if !acquire(FlockOperation::NonBlockingLockShared)? {
            return Ok(None);
        }
        if self.fence.read()? < given {
            // Converting a lock releases it first, so the fence is read again after each change.
            if !acquire(FlockOperation::NonBlockingLockExclusive)? {
                return Ok(None);
            }
            if self.fence.read()? < given {
                self.fence.replace(given)?;
            }
            if !acquire(FlockOperation::NonBlockingLockShared)? {
                return Ok(None);
            }
        }
        check_fence(given, self.fence.read()?)?;
        Ok(Some(lock))
    }
}

fn rejection(error: &FenceError) -> EffectFailure {
    let class = match error {
        FenceError::Stale(_) => FailureClass::Fenced,
        FenceError::Corrupt(_) | FenceError::Io { .. } => FailureClass::Unavailable,
    };
    failed(Certainty::Definite, class, error)
}
