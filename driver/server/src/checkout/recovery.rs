//! Brings the run of a lost server to the one that the file names.
//!
//! 1. The newest copy of the journal goes from a host to the new server, with a higher fence.
//! 2. `driver -d` starts the driver with the live release, or `up` deploys. Both adopt the nodes that the
//!    copy does not know.
//! 3. The hosts refuse the old server's fence, and its key can only ask whether it was replaced.
//!
//! After an interruption, the new server either has no journal or the whole copy, so `up` can be
//! repeated. An old server that returns is retired by the next `up` that reaches it, also if the file
//! no longer lists it. If that fails, the `up` after it continues.

use std::{ffi::OsString, path::PathBuf};

use checkpoint::local::paths::StatePaths;
use driver_controller::system_clock;
use driver_relocation::steps::{
    directory::Lineage,
    recovery::{self, Consent, Refusal, Step},
    retirement::{self, Rival},
};
use executor_remote::link::Target;
use reconciler_core::{id::Uuid, time::Millis};
use tracing::debug;

use super::{
    Checkout, Deploy, Kind, keys::Fleet, locate::Location, probe::FoundCopy, server::Server,
};
use crate::{
    error::{MoveError, Outcome, RunError},
    failure::Failure,
    front_end::Context,
    hosts::{self, Host, Providers},
    journal::{Place, Standing, read_json},
    messages::{LostServer, Request, Retirement},
};

/// How long each `up` looks for a lost server that the file no longer lists.
const SEARCH_TIME: Millis = Millis::from_secs(30 * 24 * 3_600);

/// The traces of a run whose server cannot be reached, or has no journal any more.
pub(super) struct Loss {
    /// The newest comes first.
    pub(super) copies: Vec<FoundCopy>,
    /// The hosts that could not be asked for theirs.
    pub(super) silent: Vec<Target>,
    /// The failure to reach the server.
    pub(super) unreachable: Option<Failure>,
}

impl Loss {
    /// A host other than the lost server that may have a newer copy. Two equal copies count as current.
    fn unheard(&self) -> Option<&Target> {
        let (newest, others) = self.copies.split_first()?;
        if others.iter().any(|other| other.info.made_at == newest.info.made_at) {
            return None;
        }
        self.silent.iter().find(|host| newest.info.server != Some(host.to_string()))
    }

    /// The failure of a command that does not recover the run.
    pub(super) fn into_failure(self) -> Failure {
        let Some(copy) = self.copies.first() else {
            return self.unreachable.unwrap_or_else(|| RunError::NoUsableCopy.into());
        };
        let mut failure = Failure::from(RunError::NotRecovered { host: copy.host.target.clone() });
        failure.details.extend(self.unreachable.map(|cause| cause.message));
        failure
    }
}

/// The file in a checkout's state directory with the UUID that the run has on its server.
pub(super) fn uuid_path(paths: &StatePaths) -> PathBuf {
    paths.dir().join("uuid-on-server.json")
}

/// The old servers that a command has found.
#[derive(Default)]
pub(super) struct Predecessors {
    /// Those that are retired now, and are no hosts of the run any more.
    pub(super) unlisted: Vec<Target>,
    /// Those that the next `up` tries again. Until then, each needs its own key to log in to itself.
    pub(super) unfinished: Vec<Target>,
}

/// True if `server` has noted `old` as lost, and still looks for it.
fn is_sought(server: &Server, old: &Target) -> bool {
    let now = system_clock()();
    server
        .greeting
        .lost
        .iter()
        .any(|lost| lost.target == *old && now.since(lost.since) < SEARCH_TIME)
}

/// Has `server` remember one that it replaces.
fn note_lost(server: &mut Server, target: Target, copy: Option<&FoundCopy>) -> Outcome {
    let servers = &mut server.greeting.lost;
    servers.retain(|known| known.target != target);
    servers.push(LostServer {
        target,
        since: system_clock()(),
        copied: copy.map(|copy| copy.info.generation),
    });
    let request = Request::SetLost(servers.clone());
    server.tell(&request)
}

fn is_newer(rival: &mut Server, server: &mut Server) -> Outcome<bool> {
    let theirs: Lineage = rival.ask(&Request::GetLineage)?;
    Ok(theirs.supersedes(&server.ask(&Request::GetLineage)?))
}

fn retire(old: &mut Server, successor: &mut Server, is_listed: bool) -> Outcome {
    let own = old.target.clone();
    if !is_sought(successor, &own) {
        note_lost(successor, own.clone(), None)?;
    }
    let known = successor.ask(&Request::ListNodes(own.clone()))?;
    let retirement = Retirement { successor: successor.place(), own, is_listed, known };
    old.tell(&Request::RetireReturned(retirement))?;
    successor.greeting.lost.retain(|lost| lost.target != old.target);
    successor.tell(&Request::SetLost(successor.greeting.lost.clone()))
}

impl Checkout {
    /// Says what a recovery does, has the person confirm it, and gives `server` the newest copy.
    /// Returns false if there is none, so that the run continues with a new journal.
    pub(super) fn recover(&self, loss: &Loss, server: &mut Server, how: Deploy) -> Outcome<bool> {
        if loss.copies.is_empty() {
            let known = self.declared.or(read_json::<Uuid>(&uuid_path(&self.paths))?);
            server.greeting.new_uuid = known.ok_or(RunError::UnknownUuid)?;
        }
        self.describe_recovery(loss, &server.target);
        if let Some(host) = loss.unheard() {
            let doubt = RunError::UnheardCopy { host: host.clone() };
            // Only a person who has read the warning may take that risk.
            if matches!(self.line.kind, Kind::StartDrivers)
                || matches!(how, Deploy::Ask { is_confirmed: true })
            {
                return Err(doubt.into());
            }
            self.front_end.note(&format!("warning: {doubt}"));
        }
        let mut consent = match how {
            Deploy::Plan => Consent::Preview,
            Deploy::Reviewed => Consent::SavedPlan,
            Deploy::Ask { is_confirmed: true } => Consent::Given,
            Deploy::Ask { is_confirmed: false } => Consent::NotAsked,
        };
        let mut unnoted = self.lost_server(loss)?.filter(|old| *old != server.target);
        let mut tried = 0;
        loop {
            let observed = recovery::Observed {
                consent,
                destination: server.greeting.standing.directory(),
                lacks_note: unnoted.is_some(),
                copies: loss.copies.len(),
                tried,
            };
            match recovery::next_step(observed) {
                Step::Ask if self.front_end.confirm("Recover it?")? => consent = Consent::Given,
                Step::Ask => consent = Consent::Declined,
                Step::NoteLost => unnoted
                    .take()
                    .map_or(Ok(()), |old| note_lost(server, old, loss.copies.first()))?,
                step @ (Step::Install(position) | Step::Preview(position)) => {
                    let copy = &loss.copies[position];
                    let is_preview = matches!(step, Step::Preview(_));
                    if let Err(failure) = self.bring_copy(copy, server, is_preview) {
                        self.front_end.note(&format!(
                            "warning: cannot use the copy on {}: {}",
                            copy.host.target, failure.message
                        ));
                    }
                    tried += 1;
                    server.greet()?;
                }
                Step::Deploy => return Ok(true),
                Step::DeployWithoutJournal => return Ok(false),
                Step::Refuse(Refusal::SavedPlan) => return Err(MoveError::SavedPlan.into()),
                Step::Refuse(Refusal::NotConfirmed) => {
                    return Err(RunError::RecoveryNotConfirmed.into());
                }
                Step::Refuse(Refusal::NoUsableCopy) => return Err(RunError::NoUsableCopy.into()),
            }
        }
    }

    /// Call it before the driver may log in to `targets`, since it replaces their copies.
    pub(super) fn warn_of_newer_copies(&self, server: &Server, targets: &[Target]) -> Outcome {
        let Some(lost) = server.greeting.lost.last() else { return Ok(()) };
        let Some(used) = lost.copied else { return Ok(()) };
        if !is_sought(server, &lost.target) {
            return Ok(());
        }
        for FoundCopy { host, info } in self.probe(self.hosts_at(targets))?.copies {
            if info.server == Some(lost.target.to_string()) && info.generation > used {
                self.front_end.note(&format!(
                    "warning: {} has the journal up to change {}, but the run was recovered from change {used}; \
                     repeat the changes in between, and check whether that host has newer volumes",
                    host.target, info.generation
                ));
            }
        }
        Ok(())
    }

    /// For a backup that is restored on another server than the one at which this checkout last saw the run.
    pub(super) fn note_predecessor(&self, server: &mut Server) -> Outcome {
        match self.lost_server(&Loss {
            copies: Vec::new(),
            silent: Vec::new(),
            unreachable: None,
        })? {
            Some(old) if old != server.target && !server.greeting.standing.has_run => {
                note_lost(server, old, None)
            }
            Some(_) | None => Ok(()),
        }
    }

    fn lost_server(&self, loss: &Loss) -> Outcome<Option<Target>> {
        let named = loss.copies.first().and_then(|copy| copy.info.server.as_ref()?.parse().ok());
        let last_seen = match Standing::of(&self.paths)?.moved_to {
            Some(Place::Server { target, .. }) => Some(target),
            Some(Place::Machine { .. }) | None => None,
        };
        Ok(named.or(last_seen))
    }

    fn describe_recovery(&self, loss: &Loss, to: &Target) {
        if let Some(cause) = &loss.unreachable {
            self.front_end.note(&format!("warning: {}", cause.message));
        }
        let run = &self.run;
        let Some(FoundCopy { host, info }) = loss.copies.first() else {
            return self.front_end.note(&format!(
                "warning: no host has a copy of the journal, so `up` starts a new one for `{run}` on \
                 {to}; it adopts the nodes that still run, and the history is lost. With a backup, \
                 run `levelhead journal restore FILE` first"
            ));
        };
        let verb = if matches!(self.line.kind, Kind::StartDrivers) { "driver -d" } else { "up" };
        let age = self.front_end.length(system_clock()().since(info.made_at));
        self.front_end.note(&format!(
            "note: `{verb}` recovers `{run}` on {to} from the copy of its journal on {}, which has \
             change {} and was renewed {age} ago",
            host.target, info.generation
        ));
        let old = info.server.as_deref().unwrap_or("the old server");
        self.front_end
            .note(&format!("note: the nodes keep running, and the driver of {old} is locked out"));
        self.front_end.note(&format!(
            "note: snapshots of volumes, and scheduled backups without a `host`, stay on {old}"
        ));
    }

    fn bring_copy(&self, copy: &FoundCopy, to: &mut Server, is_preview: bool) -> Outcome {
        let Host { target, options, .. } = copy.host.clone();
        let mut from = Server::connect(self, target, options)?;
        let (keys, backup) = from.call(&Request::GetCopy(copy.info.uuid), |call| {
            Ok((call.receive_content()?, call.receive_content()?))
        })?;
        to.call(&Request::Recover { is_preview }, |call| {
            call.send_content(&keys)?;
            call.send_content(&backup)
        })
    }

    /// Ends the hold of the lost journal on the hosts, as `provider confirm --force` does.
    pub(super) fn free_hosts(
        &self,
        context: &Context,
        server: &mut Server,
        fleet: &Fleet<'_>,
    ) -> Outcome {
        for name in hosts::ssh_providers(fleet.providers) {
            let mut command = self.remote_command(server)?;
            let words = ["levelhead", "provider", "confirm", name.as_str(), "--force"];
            command.words = words.map(OsString::from).to_vec();
            Self::prepare(context, server, command, None, fleet)?;
            // If that has failed, the plan says which hosts are still held.
            let status = self.execute_silently(server)?;
            debug!(%status, provider = %name, "tried to free the hosts");
        }
        Ok(())
    }

    pub(super) fn hosts_at(&self, targets: &[Target]) -> Vec<Host> {
        let mut hosts = hosts::all(&self.providers);
        hosts.retain(|host| targets.contains(&host.target));
        hosts
    }

    /// The servers that `server` has replaced lately, and that `providers` no longer list.
    pub(super) fn former_servers(server: &Server, providers: &Providers) -> Vec<Host> {
        let listed = hosts::targets(providers);
        let recent = server.greeting.lost.iter().filter(|lost| is_sought(server, &lost.target));
        let unlisted = recent.filter(|lost| !listed.contains(&lost.target));
        unlisted.map(|lost| Host::former(providers, &lost.target)).collect()
    }

    /// The other servers among `hosts` that have a journal of the run.
    fn rivals(&self, server: &Server, hosts: Vec<Host>, uuid: Uuid) -> Outcome<Vec<Server>> {
        let mut rivals = Vec::new();
        for place in self.servers_of(&self.probe(hosts)?) {
            if place.is_server(&server.target) {
                continue;
            }
            match self.go_to(&place) {
                Ok(Location::On(other)) => {
                    let greeting = &other.greeting;
                    if greeting.id != server.greeting.id
                        && greeting.standing.has_run
                        && !greeting.is_in_etcd
                        && greeting.live.as_ref().is_some_and(|live| live.uuid == uuid)
                    {
                        rivals.push(*other);
                    }
                }
                Ok(Location::Here) => {}
                Err(failure) => debug!(error = failure.message, %place, "cannot ask an old server"),
            }
        }
        Ok(rivals)
    }

    /// The server on which the run of `server` was recovered, if `targets` know of one.
    pub(super) fn successor(
        &self,
        server: &mut Server,
        targets: &[Target],
        uuid: Uuid,
    ) -> Outcome<Option<Server>> {
        if !server.greeting.standing.is_home() || server.greeting.is_in_etcd {
            return Ok(None);
        }
        for mut rival in self.rivals(server, self.hosts_at(targets), uuid)? {
            if rival.greeting.standing.is_home() && is_newer(&mut rival, server)? {
                return Ok(Some(rival));
            }
        }
        Ok(None)
    }

    /// Refuses to go on with `server`, which has returned after the run was recovered on `successor`.
    /// `up` retires it, and then starts again.
    pub(super) fn refuse_superseded(&self, server: &mut Server, successor: &mut Server) -> Failure {
        let error = RunError::Superseded {
            server: server.target.clone(),
            successor: successor.target.clone(),
        };
        if matches!(self.line.kind, Kind::Deploy { how: Deploy::Ask { .. }, .. }) {
            if let Err(failure) = retire(server, successor, true) {
                return failure;
            }
            self.front_end.note(&format!("note: {error}, and was set aside"));
            self.has_retired_server.set(true);
        }
        error.into()
    }

    /// Stops the drivers of old servers among `hosts`, which have returned with their journals.
    pub(super) fn retire_predecessors(
        &self,
        server: &mut Server,
        hosts: Vec<Host>,
        fleet: &Fleet<'_>,
    ) -> Outcome<Predecessors> {
        let listed = hosts::targets(fleet.providers);
        let mut found = Predecessors::default();
        for mut rival in self.rivals(server, hosts, fleet.uuid)? {
            let old = rival.target.clone();
            let observed = Rival {
                directory: rival.greeting.standing.directory(),
                is_noted: is_sought(server, &old),
                is_newer: is_newer(&mut rival, server)?,
            };
            if !retirement::is_due(observed) {
                continue;
            }
            let is_listed = listed.iter().any(|host| host.host() == old.host());
            if let Err(failure) = retire(&mut rival, server, is_listed) {
                self.front_end.note(&format!(
                    "warning: the old server {old} is not retired yet ({}); the next `up` tries again",
                    failure.message
                ));
                found.unfinished.push(old);
                continue;
            }
            if !is_listed {
                found.unlisted.push(old.clone());
            }
            self.front_end.note(&format!(
                "note: {old} has returned; its old driver and the nodes that only that knew are stopped"
            ));
            self.front_end.note(&format!(
                "note: volumes on {old} are as it left them, and may be newer than their backups"
            ));
        }
        Ok(found)
    }
}
