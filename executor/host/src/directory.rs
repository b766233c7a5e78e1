//! A provider's directory on a host, through which the servers of several connections coordinate.
//!
//! The server of a lost connection or a killed driver may still be performing an effect, or receive
//! one late. Three things keep it from interfering with its successor:
//!
//! - The fence refuses an older driver.
//! - The connection number refuses an older connection of the same driver.
//! - A file lock for each slot keeps the effects of two servers from overlapping. Within one server
//!   they may overlap, so that a stop can interrupt a hook.

use std::{
    collections::HashMap,
    fs::{self, DirBuilder, File},
    io,
    os::unix::fs::DirBuilderExt as _,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, OnceLock, PoisonError, Weak},
    time::{Duration, Instant},
};

use executor_remote::wire::calls::not_begun;
use executor_util::{atomic_file, lock_file};
use executor_volume::error::{cannot, if_found};
use reconciler_model::{
    effect::{EffectFailure, FailureClass},
    id::Fence,
};

const IDENTITY: &str = "identity";
const LOCKS: &str = "locks";
const FENCE: &str = "fence";
const CONNECTION: &str = "connection";
/// The delay between tries for a lock, which is contended only during a takeover.
const RETRY: Duration = Duration::from_millis(20);

/// Keeps other servers out until it is dropped.
pub(super) type Turn = Arc<File>;

pub(super) struct Directory {
    root: PathBuf,
    connection: (String, u64),
    /// The identity that this server has seen.
    identity: OnceLock<String>,
    turns: Mutex<HashMap<String, Weak<File>>>,
}

impl Directory {
    /// Creates nothing, but shuts out the client's earlier connections.
    pub(super) fn open(root: PathBuf, connection: (String, u64)) -> io::Result<Self> {
        let this = Self { root, connection, identity: OnceLock::new(), turns: Mutex::default() };
        // Releases up to 0.1.2 let other users in.
        let locks = this.root.join(LOCKS);
        if_found(lock_file::close_dir(&locks)).map_err(cannot("open", &locks))?;
        let (client, number) = &this.connection;
        if this.identity()?.is_some() && *number > 1 {
            let _writing = this.lock_records()?;
            if !this.is_superseded()? {
                this.write(CONNECTION, &format!("{client} {number}"))?;
            }
        }
        Ok(this)
    }

    pub(super) fn root(&self) -> &Path {
        &self.root
    }

    /// `None` before the first claim. Fails if the directory was deleted while this server ran.
    pub(super) fn identity(&self) -> io::Result<Option<&str>> {
        let found = self.read(IDENTITY)?;
        let known = found.as_ref().map_or_else(
            || self.identity.get(),
            |found| Some(self.identity.get_or_init(|| found.clone())),
        );
        if known != found.as_ref() {
            return Err(io::Error::other(format!("{} was deleted", self.root.display())));
        }
        Ok(known.map(String::as_str))
    }

    /// Creates the directory with a random identity, unless it exists.
    pub(super) fn claim(&self) -> io::Result<Option<&str>> {
        if self.identity()?.is_none() {
            // Nodes that run as another user have to pass through.
            let locks = self.root.join(LOCKS);
            let made = DirBuilder::new().recursive(true).mode(0o711).create(&locks);
            made.and_then(|()| lock_file::close_dir(&locks))
                .map_err(cannot("create", &self.root))?;
            let _writing = self.lock_records()?;
            if self.identity()?.is_none() {
                self.write(IDENTITY, &format!("{}\n", uuid::Uuid::new_v4()))?;
            }
        }
        self.identity()
    }

    /// Waits until an effect under `fence` on the things named `keys` may begin.
    pub(super) async fn enter(
        &self,
        keys: &[&str],
        fence: Fence,
        deadline: Instant,
    ) -> Result<Vec<Turn>, EffectFailure> {
        // The fence is raised first, so that an older server begins nothing while this one waits.
        self.admit(fence)?;
        let mut turns = Vec::new();
        for key in keys {
            turns.push(self.turn(key, deadline).await.map_err(unavailable)?);
        }
        self.admit(fence).map(|()| turns)
    }

    /// Records `fence`, or refuses it or this connection as outdated.
    pub(super) fn admit(&self, fence: Fence) -> Result<(), EffectFailure> {
        if self.is_superseded().map_err(unavailable)? {
            return Err(unavailable("a newer connection has replaced this one"));
        }
        self.compare(fence, self.raise(fence).map_err(unavailable)?)
    }

    /// Refuses an outdated `fence`, for work whose journal need not hold the run yet.
    pub(super) fn check(&self, fence: Fence) -> Result<(), EffectFailure> {
        self.compare(fence, read_fence(&self.root).map_err(unavailable)?)
    }

    fn compare(&self, fence: Fence, seen: Fence) -> Result<(), EffectFailure> {
        if fence >= seen {
            return Ok(());
        }
        let path = self.root.join(FENCE);
        let why = format!(
            "a newer driver has taken over (this is driver {fence}, the newest is {seen}); if the \
             run's state was lost instead, delete {} on the host",
            path.display()
        );
        Err(not_begun(FailureClass::Fenced, why))
    }

    /// Waits until no other server has an effect on `key` in progress.
    pub(super) async fn turn(&self, key: &str, deadline: Instant) -> io::Result<Turn> {
        loop {
            if let Some(turn) = self.try_turn(key)? {
                return Ok(turn);
            }
            if Instant::now() >= deadline {
                return Err(io::Error::other("a step from an earlier connection is still running"));
            }
            tokio::time::sleep(RETRY).await;
        }
    }

    fn try_turn(&self, key: &str) -> io::Result<Option<Turn>> {
        let mut turns = self.turns.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(turn) = turns.get(key).and_then(Weak::upgrade) {
            return Ok(Some(turn));
        }
        let Some(file) = self.try_lock(key)?.map(Arc::new) else { return Ok(None) };
        turns.insert(key.to_owned(), Arc::downgrade(&file));
        Ok(Some(file))
    }

    fn is_superseded(&self) -> io::Result<bool> {
        let ((ours, own), latest) = (&self.connection, self.read(CONNECTION)?);
        let latest = latest.as_deref().and_then(|text| text.split_once(' '));
        Ok(latest.is_some_and(|(client, number)| {
            client == ours && number.parse().is_ok_and(|number: u64| number > *own)
        }))
    }

    /// Returns the previous fence.
    fn raise(&self, fence: Fence) -> io::Result<Fence> {
        let seen = read_fence(&self.root)?;
        if fence <= seen {
            return Ok(seen);
        }
        let _writing = self.lock_records()?;
        let seen = read_fence(&self.root)?;
        if fence > seen {
            self.write(FENCE, &fence.to_string())?;
        }
        Ok(seen)
    }

    #[expect(clippy::disallowed_methods, reason = "another server holds it for one small write")]
    fn lock_records(&self) -> io::Result<File> {
        loop {
            if let Some(file) = self.try_lock(".records")? {
                return Ok(file);
            }
            std::thread::sleep(RETRY);
        }
    }

    fn try_lock(&self, name: &str) -> io::Result<Option<File>> {
        let path = self.root.join(LOCKS).join(name);
        lock_file::try_lock(&path).map_err(cannot("open", &path))
    }

    fn read(&self, name: &str) -> io::Result<Option<String>> {
        let path = self.root.join(name);
        let text = if_found(fs::read_to_string(&path)).map_err(cannot("read", &path))?;
        Ok(text.map(|text| text.trim().to_owned()))
    }

    /// Replaces a record durably. The caller holds the lock on the records.
    fn write(&self, name: &str, text: &str) -> io::Result<()> {
        let path = self.root.join(name);
        atomic_file::replace(&path, text.as_bytes(), atomic_file::PRIVATE)
            .map_err(cannot("write", &path))
    }
}

/// The highest fence that the directory `root` has seen.
pub(super) fn read_fence(root: &Path) -> io::Result<Fence> {
    let path = root.join(FENCE);
    let text = if_found(fs::read_to_string(&path)).map_err(cannot("read", &path))?;
    let number = text.map_or(Ok(0), |text| text.trim().parse());
    number
        .map(Fence::new)
        .map_err(|_corrupt| io::Error::other(format!("{} is not a number", path.display())))
}

pub(super) fn unavailable(why: impl std::fmt::Display) -> EffectFailure {
    not_begun(FailureClass::Unavailable, why)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[tokio::test]
    async fn locks_are_closed_to_other_users_also_after_an_earlier_release() {
        let home = tempfile::tempdir().unwrap();
        let locks = home.path().join(LOCKS);
        for _new_then_released in 0..2 {
            let directory = Directory::open(home.path().to_owned(), ("a".to_owned(), 1)).unwrap();
            directory.claim().unwrap();
            directory.enter(&["web-0"], Fence::new(1), Instant::now()).await.unwrap();
            for (path, released) in [(locks.clone(), 0o711), (locks.join("web-0"), 0o644)] {
                assert_eq!(path.metadata().unwrap().permissions().mode() & 0o077, 0, "{path:?}");
                fs::set_permissions(path, fs::Permissions::from_mode(released)).unwrap();
            }
        }
    }

    #[tokio::test]
    async fn an_old_server_finishes_its_effect_first_and_begins_no_other() {
        let home = tempfile::tempdir().unwrap();
        let open = |client: &str, number| {
            Directory::open(home.path().join("run"), (client.to_owned(), number)).unwrap()
        };
        let (one, two, now) = (Fence::new(1), Fence::new(2), Instant::now());
        let first = open("a", 1);
        assert_eq!(first.identity().unwrap(), None);
        first.claim().unwrap();
        let begun = first.enter(&["web-0"], one, now).await.unwrap();
        drop(first.enter(&["web-0"], one, now).await.unwrap());

        let second = open("a", 2);
        assert_eq!(second.identity().unwrap(), first.identity().unwrap());
        assert!(first.enter(&["web-1"], one, now).await.is_err());
        assert!(second.enter(&["web-0"], one, now).await.is_err());
        second.enter(&["web-1"], one, now).await.unwrap();
        drop(begun);
        second.enter(&["web-0"], one, now + Duration::from_secs(10)).await.unwrap();

        open("b", 1).enter(&["web-0"], two, now + Duration::from_secs(10)).await.unwrap();
        assert_eq!(second.admit(one).unwrap_err().class, FailureClass::Fenced);
        fs::remove_dir_all(second.root()).unwrap();
        assert!(second.identity().is_err() && second.claim().is_err());
    }
}
