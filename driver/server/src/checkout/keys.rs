//! Adds the run's key to the hosts' `authorized_keys`, and removes it, with the person's own login.

use std::io;

use driver_relocation::keys::{
    KeyChanges,
    scripts::{ADD, REMOVE, REMOVE_COPY, RESTRICTIONS, comment, only_asking},
};
use executor_plugin::{ProviderOptions, expelled::TELL};
use executor_remote::link::{Link, Target};
use executor_util::task::SpawnBoxed as _;
use reconciler_core::{
    id::Uuid,
    run_record::{Expulsions, Presence},
};
use tokio::task::JoinSet;

use super::{Checkout, server::Server};
use crate::{
    error::Outcome,
    hosts::{self, Providers},
    messages::{Finished, Pinned, Request},
};

/// A choice among the keys that servers have had for a run.
#[derive(Clone, Copy)]
enum Keys<'a> {
    Only(&'a str),
    Except(&'a str),
    /// Like `Except`, but a lost server keeps its way to learn that it was replaced.
    Replaced(&'a str),
    All,
}

/// The state of a server at the end of a remote command.
#[derive(Clone, Copy)]
pub(super) struct Ending {
    pub(super) has_run: bool,
    /// True if the remote command has made its file that of the run.
    pub(super) is_committed: bool,
}

/// The hosts of a run, as the person reaches them.
pub(super) struct Fleet<'a> {
    pub(super) checkout: &'a Checkout,
    pub(super) providers: &'a Providers,
    pub(super) uuid: Uuid,
}

impl Fleet<'_> {
    /// Lets the server log in to `targets`. With `replaces`, their host keys are pinned again.
    pub(super) fn authorise(
        &self,
        server: &mut Server,
        targets: &[Target],
        replaces: bool,
    ) -> Outcome {
        if targets.is_empty() {
            return Ok(());
        }
        let warning = "cannot give the driver access to a host";
        let found = self.each(server.options(), targets, warning, |link: Link| async move {
            link.route().await
        })?;
        let (reached, routes): (Vec<_>, Vec<_>) = found.into_iter().unzip();
        self.checkout.warn_of_newer_copies(server, &reached)?;
        let Pinned { public_key } = server.ask(&Request::Pin { routes, replaces })?;
        let line = format!("{RESTRICTIONS} {public_key} {}", comment(self.uuid));
        let add = |link: Link| {
            let line = line.clone();
            async move { link.script(ADD, &[&line]).await }
        };
        let mut added = self.each(server.options(), &reached, warning, add)?;
        added.retain(|(_, output)| output.lines().any(|line| line == "levelhead-added"));
        if added.is_empty() {
            return Ok(());
        }
        let added: Vec<Target> = added.into_iter().map(|(target, _)| target).collect();
        // A recovery elsewhere may be the reason that the key was missing.
        if let Some(mut successor) = self.checkout.successor(server, &added, self.uuid)? {
            self.remove(server.options(), &added, Keys::Only(&public_key))?;
            return Err(self.checkout.refuse_superseded(server, &mut successor));
        }
        server.tell(&Request::Check(added))
    }

    /// Ends a remote command, and removes the keys and the copies of the journal that are no longer needed.
    pub(super) fn finish(&self, server: &mut Server) -> Outcome<Ending> {
        let Finished { has_run, is_committed, is_outdated, public_key, mut changes, expelled } =
            server.ask(&Request::Finish)?;
        self.checkout.is_outdated.set(is_outdated);
        let ending = Ending { has_run, is_committed };
        let has_lost = !server.greeting.lost.is_empty();
        if has_run
            && (is_committed
                || (has_lost && matches!(self.checkout.line.kind, super::Kind::StartDrivers)))
        {
            let unfinished = self.retire_old_servers(server, &changes.sweep)?;
            if has_lost && server.greeting.lost.is_empty() && !server.greeting.is_in_etcd {
                changes.sweep = hosts::targets(self.providers);
            }
            changes.sweep.retain(|host| !unfinished.contains(host));
            changes.revoke.retain(|host| !unfinished.contains(host));
        }
        if public_key.is_empty() || (changes.revoke.is_empty() && changes.sweep.is_empty()) {
            return Ok(ending);
        }
        let untold = self.stop_given_up(server.options(), &expelled, &changes.revoke)?;
        changes.revoke.retain(|host| !untold.contains(host));
        // Only `down` revokes the key on hosts of the file. A lost server may return after that too.
        let awaits_lost = !server.greeting.lost.is_empty()
            && hosts::targets(self.providers).iter().any(|host| changes.revoke.contains(host));
        if has_run && awaits_lost {
            self.remove(server.options(), &changes.revoke, Keys::Replaced(&public_key))?;
        }
        let revoked = if has_run && !awaits_lost { Keys::All } else { Keys::Only(&public_key) };
        let mut left = self.remove(server.options(), &changes.revoke, revoked)?;
        if has_run {
            left = self.remove_copies(server.options(), &left)?;
        }
        let others = if server.greeting.lost.is_empty() {
            Keys::Except(&public_key)
        } else {
            Keys::Replaced(&public_key)
        };
        let swept = self.remove(server.options(), &changes.sweep, others)?;
        // The server keeps the other hosts on record, for its driver or a later command.
        let done = KeyChanges { revoke: left, sweep: swept };
        server.tell(&Request::Changed(done))?;
        Ok(ending)
    }

    /// Has the expelled ones among `hosts` stop their nodes. Returns those on which that has failed.
    fn stop_given_up(
        &self,
        fallback: &ProviderOptions,
        expelled: &Expulsions,
        hosts: &[Target],
    ) -> Outcome<Vec<Target>> {
        let open = expelled.hosts.iter().filter(|host| host.presence != Presence::Stopped);
        let mut targets: Vec<Target> =
            open.filter_map(|host| host.address.as_ref()?.parse().ok()).collect();
        targets.retain(|target| hosts.contains(target));
        let tell = |link: Link| {
            let run = self.uuid.to_string();
            let list = serde_json::to_string(&expelled.notice());
            async move { link.script(TELL, &[&link.directory().await?, &run, &list?]).await }
        };
        let warning =
            "a lost host may still have nodes and the run's key; repeat `down` once it is back";
        let told = self.each(fallback, &targets, warning, tell)?;
        for (host, _output) in &told {
            self.checkout.front_end.note(&format!(
                "note: {host} is back, and the nodes that were given up there are stopped now"
            ));
        }
        targets.retain(|target| told.iter().all(|(done, _)| done != target));
        Ok(targets)
    }

    /// Retires the lost servers that have returned, and any among the hosts that are `unswept`.
    /// Returns those for which that has failed.
    fn retire_old_servers(&self, server: &mut Server, unswept: &[Target]) -> Outcome<Vec<Target>> {
        let mut hosts = Checkout::former_servers(server, self.providers);
        let lost = server.greeting.lost.iter().map(|lost| &lost.target);
        hosts.extend(self.checkout.hosts_at(&lost.chain(unswept).cloned().collect::<Vec<_>>()));
        let found = self.checkout.retire_predecessors(server, hosts, self)?;
        self.remove(server.options(), &found.unlisted, Keys::All)?;
        Ok(found.unfinished)
    }

    /// Returns the hosts on which that has succeeded.
    fn remove_copies(
        &self,
        fallback: &ProviderOptions,
        targets: &[Target],
    ) -> Outcome<Vec<Target>> {
        let remove = |link: Link| {
            let run = self.uuid.to_string();
            async move { link.script(REMOVE_COPY, &[&link.directory().await?, &run]).await }
        };
        let done =
            self.each(fallback, targets, "a copy of the journal may stay on a host", remove)?;
        Ok(done.into_iter().map(|(target, _output)| target).collect())
    }

    /// Removes the keys of all servers, for a run that has come to this machine. Returns false if
    /// that has failed on a host.
    pub(super) fn revoke_all(&self) -> Outcome<bool> {
        let targets = hosts::targets(self.providers);
        let reached = self.remove(&ProviderOptions::new(), &targets, Keys::All)?;
        Ok(self.remove_copies(&ProviderOptions::new(), &reached)?.len() == targets.len())
    }

    /// Returns the hosts on which that has succeeded.
    fn remove(
        &self,
        fallback: &ProviderOptions,
        targets: &[Target],
        keys: Keys<'_>,
    ) -> Outcome<Vec<Target>> {
        let (key, has_it) = match keys {
            Keys::Only(key) => (key, "1"),
            Keys::Except(key) | Keys::Replaced(key) => (key, "0"),
            Keys::All => ("no such key", "0"),
        };
        let run = |link: Link| {
            let comment = comment(self.uuid);
            let key = key.to_owned();
            let is_replaced = matches!(keys, Keys::Replaced(_));
            let run = self.uuid;
            async move {
                let options = if is_replaced {
                    only_asking(&link.directory().await?, run)
                } else {
                    String::new()
                };
                link.script(REMOVE, &[&comment, &key, has_it, &options]).await
            }
        };
        let warning =
            format!("a line `{}` may stay in a host's authorized_keys", comment(self.uuid));
        let done = self.each(fallback, targets, &warning, run)?;
        Ok(done.into_iter().map(|(target, _output)| target).collect())
    }

    /// Calls all `targets` at once, and warns about those that fail. Without any provider, the
    /// SSH options are `fallback`.
    fn each<T: Send + 'static, F: Future<Output = io::Result<T>> + Send + 'static>(
        &self,
        fallback: &ProviderOptions,
        targets: &[Target],
        warning: &str,
        call: impl Fn(Link) -> F,
    ) -> Outcome<Vec<(Target, T)>> {
        let mut results = self.checkout.block_on(async {
            let mut calls = JoinSet::new();
            for target in targets.iter().cloned() {
                let options = hosts::options_for(self.providers, &target);
                let options = options.as_ref().unwrap_or(fallback);
                if let Some(why) = self.checkout.why_unreachable(&target) {
                    calls.spawn_boxed(async move { (target, Err(io::Error::other(why))) });
                    continue;
                }
                let call = call(self.checkout.link(target.clone(), options));
                calls.spawn_boxed(async move { (target, call.await) });
            }
            calls.join_all().await
        })?;
        results.sort_by(|(one, _), (other, _)| one.cmp(other));
        let mut done = Vec::new();
        for (target, result) in results {
            match result {
                Ok(value) => done.push((target, value)),
                Err(error) => {
                    self.checkout.front_end.note(&format!("warning: {warning} ({error})"));
                }
            }
        }
        Ok(done)
    }
}
