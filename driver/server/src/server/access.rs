//! A command's part in adding the run's SSH key to hosts, and in revoking it.

use std::{io, os::unix::fs::FileTypeExt as _, path::Path};

use driver_controller::system_clock;
use driver_relocation::{
    keys::{Access, KeyChanges, Revocation},
    steps::revocation::{Actor, Step},
};
use executor_plugin::ProviderEnv;
use executor_remote::link::{Link, Route, SshOptions, Target};
use executor_secret::Secrets;
use executor_util::{atomic_file::if_found, task::SpawnBoxed as _};
use reconciler_core::run_record::Expulsions;
use tracing::debug;

use super::{project::COMMITTED, serve::Server};
use crate::{
    error::{Outcome, ServerError, cannot},
    hosts::{self, Host},
    journal::{self, Standing, read_json, write_json},
    messages::{Finished, Pinned},
};

/// In a command's directory: the hosts that it needs the run's key for.
const PINNED: &str = "hosts.json";

/// The checkout's progress in revoking the key at the end of its command.
pub(super) enum Cleanup {
    NotBegun,
    Revoking(Vec<Target>),
    Done,
}

impl Server<'_> {
    /// The caller holds the lock of the home if `action` changes the record.
    fn with_access<T>(&self, action: impl FnOnce(&mut Access) -> io::Result<T>) -> Outcome<T> {
        let result = Access::read(self.home.ssh()).and_then(|mut access| action(&mut access));
        result.map_err(cannot(format!("use the record of hosts in {}", self.home.ssh().display())))
    }

    pub(super) fn pin(&mut self, routes: Vec<Route>, replaces: bool) -> Outcome<Pinned> {
        let _lock = self.home.lock()?;
        let targets: Vec<_> = routes.iter().map(|route| &route.target).collect();
        write_json(&self.dir.join(PINNED), &targets)?;
        self.with_access(|access| Ok(access.ensure_key()))?.map_err(ServerError::CreateKey)?;
        if self.with_access(|access| access.pin(routes, replaces))? {
            self.note_new_access()?;
        }
        self.with_access(|access| Ok(Pinned { public_key: access.public_key() }))
    }

    pub(super) fn drop_key(&self) -> Outcome {
        let _lock = self.home.lock()?;
        self.with_access(Access::drop_key)
    }

    /// A server that was replaced once has a key that the hosts restrict, and may have connections with it.
    pub(super) fn forget_logins(&self) -> Outcome {
        let entries =
            |dir| std::fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
        for path in entries(self.home.state().providers()).flat_map(|dir| entries(dir.join("ssh")))
        {
            if path.metadata().is_ok_and(|found| found.file_type().is_socket()) {
                if_found(std::fs::remove_file(path)).map_err(cannot("close an SSH connection"))?;
            }
        }
        self.with_access(Access::drop_key)
    }

    pub(super) fn finish(&mut self) -> Outcome<Finished> {
        self.settle()?;
        let has_run = Standing::of(&self.home.state())?.is_home();
        let is_committed = self.dir.join(COMMITTED).exists();
        let is_active = self.is_active()?;
        let actor = if is_active && has_run && is_committed {
            Actor::Deploy
        } else if is_active || self.hello.only_reads {
            Actor::OtherCommand
        } else {
            Actor::CommandWithoutDriver
        };
        let wanted = self.wanted_hosts(is_active)?;
        let mut changes = KeyChanges::default();
        if actor == Actor::Deploy {
            changes.sweep = self.with_access(|access| Ok(access.unswept(&wanted)))?;
        }
        // A command with nothing to revoke should not wait for the lock.
        let now = system_clock()();
        let due = self.with_access(|access| {
            Ok([Step::Revoke, Step::GiveUp].map(|step| access.due(step, actor, &wanted, now)))
        })?;
        if due.iter().any(|hosts| !hosts.is_empty()) {
            changes.revoke = self.begin_revoking(actor)?;
        }
        self.key_cleanup = Cleanup::Revoking(changes.revoke.clone());
        let public_key = self.with_access(|access| Ok(access.public_key()))?;
        let is_outdated = self.dir.join(super::variables::OUTDATED).exists();
        let expelled = if has_run && !is_active && !changes.revoke.is_empty() {
            journal::expelled(&self.home.state())
        } else {
            Expulsions::default()
        };
        Ok(Finished { has_run, is_committed, is_outdated, public_key, changes, expelled })
    }

    fn is_active(&self) -> Outcome<bool> {
        let state = self.home.state();
        Ok(Standing::of(&state)?.has_run && !journal::is_down(&state))
    }

    fn wanted_hosts(&self, is_active: bool) -> Outcome<Vec<Target>> {
        let mut wanted = self.hosts_of_other_commands()?;
        if is_active || self.is_driven() {
            wanted.extend(self.hosts_of_file()?);
        }
        Ok(wanted)
    }

    fn hosts_of_other_commands(&self) -> Outcome<Vec<Target>> {
        let mut all = Vec::new();
        for other in self.home.other_commands(&self.dir) {
            all.extend(read_json::<Vec<Target>>(&other.join(PINNED))?.unwrap_or_default());
        }
        Ok(all)
    }

    /// Records the revocations that are due, and returns their hosts.
    fn begin_revoking(&self, actor: Actor) -> Outcome<Vec<Target>> {
        let _lock = self.home.lock()?;
        let wanted = self.wanted_hosts(self.is_active()?)?;
        let now = system_clock()();
        self.with_access(|access| {
            let gone = access.due(Step::GiveUp, actor, &wanted, now);
            for host in &gone {
                self.front_end.note(&format!(
                    "warning: giving up on revoking the run's key on {host}; if that host still \
                     exists, remove this run's line `levelhead-UUID` from its ~/.ssh/authorized_keys"
                ));
            }
            let due = access.due(Step::Revoke, actor, &wanted, now);
            // A full disk must not keep the key on a host, which stays on record in any case.
            if let Err(error) = access.forget(&gone).and_then(|()| access.begin_revoking(&due, now)) {
                debug!(%error, "cannot record the start of a revocation");
            }
            Ok(due)
        })
    }

    pub(super) fn note_changes(&mut self, mut done: KeyChanges) -> Outcome {
        self.key_cleanup = Cleanup::Done;
        let _lock = self.home.lock()?;
        // Another command may have added the key again meanwhile.
        let needed = self.hosts_of_other_commands()?;
        done.revoke.retain(|target| !needed.contains(target));
        self.with_access(|access| access.note(&done).and_then(|()| access.drop_unneeded_key()))
    }

    /// Revokes the key in place of a checkout that has gone before doing so, as a killed `plan` has.
    pub(super) fn finish_key_cleanup(&mut self) -> Outcome {
        let hosts = match &self.key_cleanup {
            Cleanup::NotBegun => self.finish()?.changes.revoke,
            Cleanup::Revoking(hosts) => hosts.clone(),
            Cleanup::Done => Vec::new(),
        };
        if hosts.is_empty() {
            return Ok(());
        }
        let Some(file) = self.newest_file()? else { return Ok(()) };
        let removes_copy = Standing::of(&self.home.state())?.is_home();
        for host in hosts {
            let Some(options) = hosts::options_for(&file.startup.providers, &host) else {
                continue;
            };
            let home = self.home.dir.clone();
            let revocation = Revocation { home, run: file.shape.uuid, host, options, removes_copy };
            if let Err(error) = self.runtime.block_on(revocation.finish_for_command(&self.dir)) {
                debug!(%error, host = %revocation.host, "a revocation stays on record");
            }
        }
        self.note_changes(KeyChanges::default())
    }
}

/// Logs in to `hosts` as the driver will. `scratch` is a directory for the connections.
pub(super) async fn check(hosts: Vec<Host>, scratch: &Path) -> Outcome {
    let state_dir = scratch.to_owned();
    let base_dir = scratch.to_owned();
    let env = ProviderEnv { state_dir, base_dir, secrets: Secrets::default() };
    let mut logins = tokio::task::JoinSet::new();
    for Host { target, options, .. } in hosts {
        let link = Link::new(target.clone(), &SshOptions::of(&options), &env);
        logins.spawn_boxed(async move {
            let result = link.script("exit 0", &[]).await;
            link.discard().await;
            result.map(drop).map_err(|error| login_error(target, error).into())
        });
    }
    logins.join_all().await.into_iter().collect()
}

fn login_error(host: Target, error: io::Error) -> ServerError {
    if error.kind() == io::ErrorKind::PermissionDenied {
        ServerError::KeyRefused { host }
    } else {
        ServerError::HostUnreachable(error)
    }
}
