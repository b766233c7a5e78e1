//! Keeps the shared files current while a leader, a standby or a command runs.

use std::{
    io,
    path::Path,
    sync::{
        Arc,
        mpsc::{self, RecvTimeoutError},
    },
    thread,
    time::{Duration, Instant},
};

use checkpoint::etcd::{EtcdError, Leadership};
use executor_plugin::mirror::{self, Registration};

use super::files::{Shared, local};

/// How often a driver asks whether a command has changed a file, such as the tokens.
const NEWS_INTERVAL: Duration = Duration::from_millis(500);
/// How often a standby copies the leader's changes.
const STANDBY_INTERVAL: Duration = Duration::from_secs(2);
/// How often a leader looks for a change whose command died before it announced it.
const LEADER_INTERVAL: Duration = Duration::from_secs(30);

/// The files are shared until this is dropped.
#[must_use]
pub struct Sharing {
    _mirror: Option<Registration>,
    /// The thread that copies changes ends with this.
    _stop: Option<mpsc::Sender<()>>,
}

impl Shared {
    /// Downloads the files, and from then on stores each change as the leader.
    pub(crate) fn lead(&self, leadership: &Leadership) -> Result<Sharing, EtcdError> {
        let news = self.news()?;
        if news.is_none() {
            self.upload_present(leadership)?;
        }
        self.download()?;
        self.upload_keys(leadership)?;
        let stop = self.poll(news, LEADER_INTERVAL, |shared| shared.pull(true))?;
        Ok(Sharing { _mirror: Some(self.mirror(Some(leadership.clone()))), _stop: Some(stop) })
    }

    /// Keeps the files current for a standby. `refreshed` is called after each update.
    ///
    /// # Errors
    /// Fails if no thread can be started.
    pub fn follow(
        &self,
        mut refreshed: impl FnMut() + Send + 'static,
    ) -> Result<Sharing, EtcdError> {
        let update = move |shared: &Self| shared.refresh().map(|()| refreshed());
        Ok(Sharing { _mirror: None, _stop: Some(self.poll(None, STANDBY_INTERVAL, update)?) })
    }

    /// Updates the files for a command that changes some, such as `token add`, and stores its
    /// changes.
    ///
    /// # Errors
    /// Fails if the files cannot be downloaded.
    pub fn edit(&self) -> Result<Sharing, EtcdError> {
        self.refresh()?;
        Ok(Sharing { _mirror: Some(self.mirror(None)), _stop: None })
    }

    fn mirror(&self, leadership: Option<Leadership>) -> Registration {
        let shared = self.clone();
        let push = move |name: &Path, content: Option<&[u8]>| {
            let name = name.to_string_lossy();
            shared.push(leadership.as_ref(), &name, content).map_err(io::Error::other)
        };
        mirror::register(self.dir(), Arc::new(push))
    }

    /// Calls `update` on a thread after each announcement, and at least once in each `interval`.
    fn poll(
        &self,
        mut seen: Option<u64>,
        interval: Duration,
        mut update: impl FnMut(&Self) -> Result<(), EtcdError> + Send + 'static,
    ) -> Result<mpsc::Sender<()>, EtcdError> {
        let (shared, (stop, stopped)) = (self.clone(), mpsc::channel::<()>());
        let run = move || {
            let (mut updated, mut has_failed) = (Instant::now(), false);
            while stopped.recv_timeout(NEWS_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                let result = shared.news().and_then(|news| {
                    let is_wanted = stopped.try_recv() == Err(mpsc::TryRecvError::Empty);
                    if is_wanted && (news != seen || updated.elapsed() >= interval) {
                        update(&shared)?;
                        (seen, updated) = (news, Instant::now());
                    }
                    Ok(())
                });
                if let (Err(error), false) = (&result, has_failed) {
                    tracing::warn!(%error, "cannot update the files that the drivers share");
                }
                has_failed = result.is_err();
            }
        };
        let spawned = thread::Builder::new().name("shared-files".to_owned()).spawn(run);
        spawned.map(|_detached| stop).map_err(|error| local(self.dir(), error))
    }
}
