//! Finds the machine that has the run's journal.
//!
//! That is usually the server which the file names. Otherwise the marks of earlier moves lead to
//! it, or one of the providers' hosts has it.

use executor_remote::link::Link;
use tracing::debug;
use tui_session::visit::moved_path;

use super::{Checkout, Deploy, Kind, server::Server};
use crate::{
    error::{Outcome, RunError},
    hosts::{self, Host, Providers},
    journal::{self, Place, Standing},
    messages::Request,
};

/// Prints a line if the directory `$1` has a journal of the run `$2`, or a mark.
const PROBE: &str = "cd; s=\"${1#\"~/\"}/drivers/$2/state\"; \
    if test -e \"$s/journal.db\" || test -e \"$s/moved.json\"; then echo; echo levelhead-has-run; fi";

/// A machine that has the run, or is to get it.
pub(super) enum Location {
    Here,
    On(Box<Server>),
}

impl Location {
    pub(super) fn standing(&self, checkout: &Checkout) -> Outcome<Standing> {
        match self {
            Self::Here => Standing::of(&checkout.paths),
            Self::On(server) => Ok(server.greeting.standing.clone()),
        }
    }

    pub(super) fn place(&self, checkout: &Checkout) -> Place {
        match self {
            Self::Here => {
                let name =
                    format!("{}:{}", super::command::person(), checkout.paths.dir().display());
                Place::Machine { id: self.id(checkout), name }
            }
            Self::On(server) => server.place(),
        }
    }

    pub(super) fn id(&self, checkout: &Checkout) -> String {
        match self {
            Self::Here => journal::id(checkout.paths.dir()),
            Self::On(server) => server.greeting.id.clone(),
        }
    }
}

impl Checkout {
    /// Connects to the server that `host` means among `providers`.
    pub(super) fn connect(&self, providers: &Providers, host: &str) -> Outcome<Server> {
        let target = hosts::named(providers, host)?;
        let options = hosts::options_for(providers, &target).unwrap_or_default();
        Server::connect(self, target, options).map_err(|mut failure| {
            if let Some(name) = hosts::similar(providers, host) {
                let advice =
                    format!("No provider has this host; did you mean `host = \"{name}\"`?");
                failure.details.push(advice);
            }
            failure
        })
    }

    /// Connects to a place that a mark names.
    pub(super) fn go_to(&self, place: &Place) -> Outcome<Location> {
        match place {
            Place::Server { target, options: last } => {
                let mut options =
                    hosts::options_for(&self.providers, target).unwrap_or(last.clone());
                if let Some(dir) = last.get("remote_dir") {
                    options.insert("remote_dir".to_owned(), dir.clone());
                }
                Ok(Location::On(Box::new(Server::connect(self, target.clone(), options)?)))
            }
            Place::Machine { id, .. } if *id == Location::Here.id(self) => Ok(Location::Here),
            Place::Machine { name, .. } => {
                Err(RunError::OnOtherMachine { machine: name.clone() }.into())
            }
        }
    }

    /// Returns `None` if the run has not been started.
    pub(super) fn locate(&self) -> Outcome<Option<Location>> {
        let mut seen = Vec::new();
        if let Some(host) = &self.host {
            let named = Location::On(Box::new(self.connect(&self.providers, host)?));
            if let Some(found) = self.follow(named, &mut seen)? {
                return Ok(Some(found));
            }
        }
        let known = self.follow(Location::Here, &mut seen).map_err(|mut failure| {
            let mark = moved_path(&self.paths);
            failure.details.push(format!("{} says where the run was last seen.", mark.display()));
            failure
        })?;
        if known.is_some() {
            return Ok(known);
        }
        for Host { target, options, .. } in self.hosts_with_the_run()? {
            let server = Location::On(Box::new(Server::connect(self, target, options)?));
            if let Some(found) = self.follow(server, &mut seen)? {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    /// Follows the marks from `start`. A run that has not arrived is still where it was to leave.
    fn follow(&self, start: Location, seen: &mut Vec<String>) -> Outcome<Option<Location>> {
        let Standing { has_run, moved_to, fence } = start.standing(self)?;
        let Some(place) = moved_to else { return Ok(has_run.then_some(start)) };
        if seen.contains(&start.id(self)) {
            debug!(%place, "this mark has been followed already");
            return Ok(None);
        }
        seen.push(start.id(self));
        debug!(%place, "following the mark of a move");
        let mut next = self.go_to(&place)?;
        // This command may cancel the move, so the run must not arrive there afterwards.
        if let Location::On(server) = &mut next
            && has_run
            && matches!(
                self.line.kind,
                Kind::Deploy { how: Deploy::Ask { .. } | Deploy::Reviewed, .. }
            )
        {
            server.tell(&Request::Supersede)?;
            server.greet()?;
        }
        let Some(later) = self.follow(next, seen)? else { return Ok(has_run.then_some(start)) };
        // That may be the journal of an earlier move, which could not be cleared.
        let theirs = later.standing(self)?;
        Ok(Some(if has_run && !theirs.is_home() && theirs.fence < fence { start } else { later }))
    }

    /// The hosts that have had the run's driver. One that cannot be reached is left out; the hosts
    /// still admit no second journal.
    fn hosts_with_the_run(&self) -> Outcome<Vec<Host>> {
        self.block_on(async {
            let mut probes = tokio::task::JoinSet::new();
            for host in hosts::all(&self.providers) {
                let link = self.link(host.target.clone(), &host.options);
                probes.spawn(probe(host, link, self.run.to_string()));
            }
            probes.join_all().await.into_iter().flatten().collect()
        })
    }
}

/// Returns `host` if it has a journal of `run`, or a mark.
async fn probe(host: Host, link: Link, run: String) -> Option<Host> {
    let root = host.options.get("remote_dir").and_then(serde_json::Value::as_str);
    match link.script(PROBE, &[root.unwrap_or(".levelhead"), &run]).await {
        Ok(output) if output.lines().any(|line| line == "levelhead-has-run") => Some(host),
        Ok(_) => None,
        Err(error) => {
            debug!(%error, host = %host.target, "cannot ask a host for the run");
            None
        }
    }
}
