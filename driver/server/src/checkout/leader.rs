//! Finds the server whose driver leads a run in etcd.

use std::{
    collections::VecDeque,
    thread,
    time::{Duration, Instant},
};

use super::{Checkout, Kind, locate::Location, server::Server};
use crate::{
    error::{Outcome, RunError},
    failure::Exit,
    hosts,
    journal::{Place, Standing},
    messages::Role,
};

/// How long a change waits for a standby to take over. It is well above the default lease.
const TAKEOVER_MAX: Duration = Duration::from_secs(45);
const POLL_PERIOD: Duration = Duration::from_millis(250);

impl Checkout {
    /// The place of a server that `[driver]` names.
    pub(super) fn place_of(providers: &hosts::Providers, name: &str) -> Outcome<Place> {
        let target = hosts::named(providers, name)?;
        let options = hosts::options_for(providers, &target).unwrap_or_default();
        Ok(Place::Server { target, options })
    }

    /// The leader's server. If no driver leads, it is the first that can be reached, where a command
    /// then leads by itself.
    pub(super) fn find_leader(&self) -> Outcome<Server> {
        let last = Standing::of(&self.paths)?.moved_to;
        let mut places: VecDeque<Place> = last.into_iter().collect();
        for name in self.host.iter().chain(&self.standby) {
            places.push_back(Self::place_of(&self.providers, name)?);
        }
        let mut servers: Vec<Server> = Vec::new();
        let mut failure = None;
        while let Some(place) = places.pop_front() {
            if servers.iter().any(|server| place.is_server(&server.target)) {
                continue;
            }
            match self.go_to(&place) {
                Ok(Location::On(server)) if server.greeting.role == Role::Leader => {
                    return Ok(*server);
                }
                Ok(Location::On(server)) => {
                    // The file may no longer name the leader.
                    places.extend(server.greeting.drivers.iter().cloned());
                    servers.push(*server);
                }
                Ok(Location::Here) => {}
                // That server is up and may lead, but this installation has no binary for it.
                Err(refusal)
                    if refusal.exit == Exit::Refused && matches!(place, Place::Server { .. }) =>
                {
                    return Err(refusal);
                }
                Err(error) => failure = failure.or(Some(error)),
            }
        }
        if let Some(leader) = self.await_takeover(&mut servers)? {
            return Ok(servers.swap_remove(leader));
        }
        let with_run = servers.iter().position(|server| server.greeting.standing.is_home());
        let is_named = |server: &Server| server.greeting.standing.moved_to.is_none();
        let first = with_run.or_else(|| servers.iter().position(is_named)).unwrap_or_default();
        if servers.is_empty() {
            return Err(failure.unwrap_or_else(|| RunError::LocalDriver.into()));
        }
        Ok(servers.swap_remove(first))
    }

    /// Returns the position of the new leader. A command that reads does not wait.
    #[expect(clippy::disallowed_methods, reason = "this process has no event loop")]
    fn await_takeover(&self, servers: &mut [Server]) -> Outcome<Option<usize>> {
        let needs_leader = matches!(
            self.line.kind,
            Kind::Deploy { .. } | Kind::Console | Kind::Restart | Kind::Other
        );
        if !needs_leader || servers.iter().all(|server| server.greeting.role != Role::Standby) {
            return Ok(None);
        }
        self.front_end.note("waiting for a standby to take over");
        let deadline = Instant::now() + TAKEOVER_MAX;
        while Instant::now() < deadline {
            thread::sleep(POLL_PERIOD);
            for (position, server) in servers.iter_mut().enumerate() {
                server.greet()?;
                if server.greeting.role == Role::Leader {
                    return Ok(Some(position));
                }
            }
        }
        Ok(None)
    }
}
