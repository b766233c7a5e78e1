//! Removes a server's key from a host, by logging in with that key a last time.

use std::{
    fs::{File, TryLockError},
    io,
    path::{Path, PathBuf},
    time::Duration,
};

use executor_plugin::{ProviderEnv, ProviderOptions, permit::Permit};
use executor_remote::link::{Link, SshOptions, Target};
use executor_secret::Secrets;
use executor_util::task::spawn_blocking;
use reconciler_core::{id::Uuid, time::Timestamp};
use tokio::time::{sleep, timeout};

use super::{
    access::{Access, DIR},
    scripts::{REMOVE, REMOVE_COPY, comment},
};
use crate::steps::revocation::{Actor, Pending, Step};

/// Commands wait while a revocation has the lock, so a host that hangs must not keep it.
const TIME_MAX: Duration = Duration::from_secs(30);
const LOCK_POLL: Duration = Duration::from_millis(50);

#[derive(Clone, PartialEq, Eq)]
pub struct Revocation {
    /// The run's directory on this server.
    pub home: PathBuf,
    pub run: Uuid,
    pub host: Target,
    /// The options of a provider that logs in with the key.
    pub options: ProviderOptions,
    /// False on a server that does not have the run, for which the host's copy of the journal may
    /// be the last one.
    pub removes_copy: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Revoked {
    Now,
    /// A command has revoked the key meanwhile, or needs the host again.
    NotNeeded,
}

impl Revocation {
    /// Those that commands have left to a driver, whose providers have the options `providers`.
    pub fn left_to_driver(
        home: &Path,
        run: Uuid,
        providers: &[&ProviderOptions],
        now: Timestamp,
    ) -> io::Result<Vec<(Self, Pending)>> {
        let access = Access::read(home.join(DIR))?;
        let with_hosts = providers.iter().find(|options| Target::listed(options).next().is_some());
        let (Some(&options), true) = (with_hosts, access.has_key()) else { return Ok(Vec::new()) };
        let listed = providers.iter().flat_map(|options| Target::listed(options));
        let wanted: Vec<Target> = listed.map(|(_name, target)| target).collect();
        let mut all = Vec::new();
        for host in access.due(Step::Revoke, Actor::Driver, &wanted, now) {
            let Some(pending) = access.pending(&host) else { continue };
            let home = home.to_owned();
            all.push((
                Self { home, run, host, options: options.clone(), removes_copy: true },
                pending,
            ));
        }
        Ok(all)
    }

    /// Revokes the key for a driver. `scratch` is a directory for the connection.
    pub async fn perform(&self, permit: &Permit, scratch: &Path) -> io::Result<Revoked> {
        self.connect_and_remove(Some(permit), scratch).await
    }

    /// Revokes it for a command whose checkout is gone. Its run may never have had a journal.
    pub async fn finish_for_command(&self, scratch: &Path) -> io::Result<Revoked> {
        self.connect_and_remove(None, scratch).await
    }

    async fn connect_and_remove(
        &self,
        permit: Option<&Permit>,
        scratch: &Path,
    ) -> io::Result<Revoked> {
        let env = ProviderEnv {
            state_dir: scratch.to_owned(),
            base_dir: scratch.to_owned(),
            secrets: Secrets::default(),
        };
        let link = Link::new(self.host.clone(), &SshOptions::of(&self.options), &env);
        let removed = timeout(TIME_MAX, self.remove(&link, permit)).await;
        link.discard().await;
        removed?
    }

    async fn remove(&self, link: &Link, permit: Option<&Permit>) -> io::Result<Revoked> {
        // The login comes before the lock, since the host is probably down.
        let root = link.directory().await?;
        let lock = self.lock().await?;
        let mut access = Access::read(self.home.join(DIR))?;
        if access.pending(&self.host).is_none() {
            return Ok(Revoked::NotNeeded);
        }
        let key = access.public_key();
        if key.is_empty() {
            return Err(io::Error::other("cannot read the run's public key"));
        }
        permit.map_or(Ok(()), Permit::check).map_err(io::Error::other)?;
        // The key goes last, because a retry needs it.
        if self.removes_copy {
            link.script(REMOVE_COPY, &[&root, &self.run.to_string()]).await?;
        }
        link.script(REMOVE, &[&comment(self.run), &key, "1"]).await?;
        let host = self.host.clone();
        let recording = spawn_blocking(move || {
            let recorded = access.forget(&[host]);
            // The write goes on after a cancellation, so it owns the lock.
            drop(lock);
            recorded
        });
        recording.await?.map(|()| Revoked::Now)
    }

    /// Keeps a command from adding the key again meanwhile.
    async fn lock(&self) -> io::Result<File> {
        let dir = File::open(&self.home)?;
        loop {
            match dir.try_lock() {
                Ok(()) => return Ok(dir),
                Err(TryLockError::WouldBlock) => sleep(LOCK_POLL).await,
                Err(TryLockError::Error(error)) => return Err(error),
            }
        }
    }
}
