//! Finds the machine that has the run's journal.
//!
//! That is usually the server which the file names. Otherwise the marks of earlier moves lead to
//! it, or one of the providers' hosts has it. If it is lost, they have copies.

use driver_relocation::steps::directory;
use executor_remote::link::Target;
use tracing::debug;

use super::{Checkout, Deploy, Kind, probe::Traces, recovery::Loss, server::Server};
use crate::{
    error::{Outcome, RunError},
    failure::Exit,
    hosts::{self, Host, Providers},
    journal::{self, Place, Standing},
    messages::Request,
    remote_command::moved_path,
};

/// A machine that has the run, or is to get it.
pub(super) enum Location {
    Here,
    On(Box<Server>),
}

/// The result of a search for the run.
pub(super) enum Found {
    Run(Location),
    /// The run has not been started.
    Nothing,
    Lost(Box<Loss>),
}

impl Location {
    pub(super) fn standing(&self, checkout: &Checkout) -> Outcome<Standing> {
        match self {
            Self::Here => Standing::of(&checkout.paths),
            Self::On(server) => Ok(server.greeting.standing.clone()),
        }
    }

    /// Brings [`Self::standing`] up to date.
    pub(super) fn refresh(&mut self) -> Outcome {
        match self {
            Self::Here => Ok(()),
            Self::On(server) => server.greet(),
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
        self.has_server(providers, host)?;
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
                let current = hosts::options_for(&self.providers, target);
                let mut options = current
                    .filter(|now| hosts::is_cluster(now) == hosts::is_cluster(last))
                    .unwrap_or(last.clone());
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

    pub(super) fn locate(&self) -> Outcome<Found> {
        let mut seen = Vec::new();
        // The failure to reach a server that has had the run.
        let mut unreachable = None;
        let mut follow = |start: Outcome<Location>| match start
            .and_then(|start| self.follow(start, &mut seen))
        {
            Err(failure) if failure.exit == Exit::Unavailable && self.host.is_some() => {
                unreachable.get_or_insert(failure);
                Ok(None)
            }
            followed => followed,
        };
        if let Some(host) = &self.host
            && self.has_server(&self.providers, host)?
        {
            let named = Location::On(Box::new(self.connect(&self.providers, host)?));
            if let Some(found) = follow(Ok(named))? {
                return Ok(Found::Run(found));
            }
        }
        let known = follow(Ok(Location::Here)).map_err(|mut failure| {
            let mark = moved_path(&self.paths);
            failure.details.push(format!("{} says where the run was last seen.", mark.display()));
            failure
        })?;
        if let Some(known) = known {
            return Ok(Found::Run(known));
        }
        let traces = self.probe(hosts::all(&self.providers))?;
        for place in self.servers_of(&traces) {
            if let Some(found) = follow(self.go_to(&place))? {
                return Ok(Found::Run(found));
            }
        }
        Ok(match (traces.copies.is_empty(), unreachable) {
            (true, None) => Found::Nothing,
            (_, unreachable) => Found::Lost(Box::new(Loss {
                copies: traces.copies,
                silent: traces.silent,
                unreachable,
            })),
        })
    }

    /// The servers that have had the run's driver, as far as `traces` show them.
    pub(super) fn servers_of(&self, traces: &Traces) -> Vec<Place> {
        let mut servers: Vec<Place> = traces.servers.iter().map(Host::place).collect();
        let named = traces.copies.first().and_then(|copy| copy.info.server.as_ref());
        if let Some(target) = named.and_then(|address| address.parse::<Target>().ok())
            && traces.servers.iter().all(|host| host.target != target)
        {
            let options = hosts::options_for(&self.providers, &target).unwrap_or_default();
            servers.push(Place::Server { target, options });
        }
        servers
    }

    /// Follows the marks from `start` to the current journal.
    fn follow(&self, start: Location, seen: &mut Vec<String>) -> Outcome<Option<Location>> {
        let mut locations = Vec::new();
        let mut chain = Vec::new();
        let mut next = Some(start);
        while let Some(location) = next.take() {
            let standing = location.standing(self)?;
            if let Some(place) = &standing.moved_to {
                if seen.contains(&location.id(self)) {
                    debug!(%place, "this mark has been followed already");
                    break;
                }
                seen.push(location.id(self));
                next = Some(self.follow_mark(&standing, place)?);
            }
            chain.push(standing.directory());
            locations.push(location);
        }
        Ok(directory::current(&chain).map(|position| locations.swap_remove(position)))
    }

    fn follow_mark(&self, from: &Standing, place: &Place) -> Outcome<Location> {
        debug!(%place, "following the mark of a move");
        let mut next = self.go_to(place)?;
        // This command may cancel the move, so the run must not arrive there afterwards.
        if let Location::On(server) = &mut next
            && from.has_run
            && matches!(
                self.line.kind,
                Kind::Deploy { how: Deploy::Ask { .. } | Deploy::Reviewed, .. }
            )
        {
            server.tell(&Request::Supersede)?;
            server.greet()?;
        }
        Ok(next)
    }
}
