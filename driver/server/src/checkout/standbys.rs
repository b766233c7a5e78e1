//! Installs, updates and retires the standbys of a run in etcd.
//!
//! The code and the new secrets of a deploy reach them first, because the leader may be lost in the
//! middle of it. All other files are copied from the leader once the deploy is confirmed. A standby
//! that cannot be reached gets a warning, and `status` then says what it lacks.

use std::collections::BTreeSet;

use executor_source::Store;
use reconciler_core::{
    desired::{ClusterShape, NodeSpec},
    tree::CollectTree as _,
};

use super::{
    Checkout,
    delivery::{send_code, send_image, send_inputs},
    keys::Fleet,
    locate::Location,
    server::Server,
};
use crate::{
    code,
    error::{Outcome, RunError},
    front_end::Context,
    hosts,
    journal::Place,
    messages::{Forecast, NamedFile, Request, WantedFiles},
};

/// The servers that have a driver of the run, or are to get one, apart from the command's own.
pub(super) struct Standbys<'a> {
    checkout: &'a Checkout,
    /// The servers that the file names, if the command applies a file with etcd.
    declared: Option<Vec<Place>>,
    /// The servers of the last `up`.
    recorded: Vec<Place>,
    was_down: bool,
    connected: Vec<Server>,
    /// Those that cannot be reached.
    skipped: Vec<Place>,
    /// True if one of them is the command's own server, under another address.
    has_alias: bool,
}

impl<'a> Standbys<'a> {
    /// Those that `leader` knows of. Nothing is connected yet.
    pub(super) fn of(checkout: &'a Checkout, leader: &Server) -> Self {
        Self {
            checkout,
            declared: None,
            recorded: leader.greeting.drivers.clone(),
            was_down: leader.greeting.is_down,
            connected: Vec::new(),
            skipped: Vec::new(),
            has_alias: false,
        }
    }

    /// Adds those of the file, and checks that they can stand by for `leader`.
    pub(super) fn declare(&mut self, context: &Context, leader: &Server) -> Outcome {
        let mut places = Vec::new();
        if context.is_in_etcd()
            && let Some(file) = context.resolved()
        {
            for name in file.driver.host.iter().chain(&file.driver.standby) {
                places.push(Checkout::place_of(&context.loaded().providers, name)?);
            }
        }
        self.connect(&places, leader);
        // The journal and the providers' settings name files by their absolute paths.
        let project = &leader.greeting.project;
        if let Some(other) = self.connected.iter().find(|other| other.greeting.project != *project)
        {
            return Err(RunError::OtherDirectory {
                leader: leader.target.clone(),
                leader_dir: project.clone(),
                standby: other.target.clone(),
                standby_dir: other.greeting.project.clone(),
            }
            .into());
        }
        self.declared = Some(places);
        Ok(())
    }

    fn connect(&mut self, places: &[Place], leader: &Server) {
        for place in places {
            if self.connected.iter().chain([leader]).any(|known| place.is_server(&known.target)) {
                continue;
            }
            match self.checkout.go_to(place) {
                Ok(Location::On(server)) if server.greeting.id != leader.greeting.id => {
                    self.connected.push(*server);
                }
                Ok(Location::On(_)) => self.has_alias = true,
                Ok(Location::Here) => {}
                Err(failure) if !self.skipped.contains(place) => {
                    self.checkout.front_end.note(&format!(
                        "warning: skipping the standby on {place} ({})",
                        failure.message
                    ));
                    self.skipped.push(place.clone());
                }
                Err(_reported) => {}
            }
        }
    }

    /// Sends `request` to the standbys of the last `up`.
    pub(super) fn tell_all(&mut self, leader: &Server, request: &Request) {
        let recorded = self.recorded.clone();
        self.connect(&recorded, leader);
        self.each(&recorded, |standby| standby.tell(request));
    }

    /// Runs `step` on those of `places` that are connected. Returns the number that have succeeded.
    fn each(&mut self, places: &[Place], mut step: impl FnMut(&mut Server) -> Outcome) -> usize {
        let mut succeeded = 0;
        for standby in &mut self.connected {
            if places.iter().any(|place| place.is_server(&standby.target)) {
                match step(standby) {
                    Ok(()) => succeeded += 1,
                    Err(failure) => self.checkout.front_end.note(&format!(
                        "warning: the standby on {} is not up to date: {}",
                        standby.target, failure.message
                    )),
                }
            }
        }
        succeeded
    }

    /// Gets them ready for the deploy of `release`, which is prepared on `leader`.
    pub(super) fn prepare(
        &mut self,
        leader: &mut Server,
        release: Option<&ClusterShape>,
    ) -> Outcome {
        let declared = self.declared.clone().unwrap_or_default();
        if declared.is_empty() && self.recorded.is_empty() {
            return Ok(());
        }
        let Forecast { restarts_driver, sets } = leader.ask(&Request::Foresee)?;
        let sets = Request::PutSets(sets);
        let store = Store::of(self.checkout.paths.dir());
        let new = || release.into_iter().flat_map(ClusterShape::groups).map(|group| &*group.spec);
        let ids = code::snapshots(new().chain(leader.greeting.live.iter().flat_map(code::specs)));
        let images: BTreeSet<&str> = new().filter_map(NodeSpec::unpushed_image).collect_tree();
        let front_end = &*self.checkout.front_end;
        let base = self.checkout.file.with_file_name("");
        self.each(&declared, |standby| {
            send_code(front_end, standby, &store, &ids)?;
            images.iter().try_for_each(|image| send_image(front_end, standby, &store, image))?;
            standby.tell(&sets)?;
            release.map_or(Ok(()), |shape| send_inputs(front_end, standby, &base, shape))
        });
        if restarts_driver {
            self.tell_all(leader, &Request::Pause);
        }
        Ok(())
    }

    /// Call it after the command, and before the leader of a run that is down stops. Otherwise a
    /// standby would take over.
    pub(super) fn retire_if_down(&mut self, leader: &mut Server) -> Outcome {
        if self.recorded.len() < 2 || self.was_down {
            return Ok(());
        }
        leader.greet()?;
        if leader.greeting.is_down {
            self.tell_all(leader, &Request::Retire(leader.place()));
        }
        Ok(())
    }

    /// Call it last. `is_committed` is true if the leader has taken the checkout's file.
    pub(super) fn update(
        &mut self,
        leader: &mut Server,
        fleet: &Fleet<'_>,
        is_committed: bool,
    ) -> Outcome {
        let wanted = match &self.declared {
            Some(declared) if is_committed => declared.clone(),
            // A command other than `up` may have started the run again, or changed its variables.
            Some(_) | None if self.was_down || self.checkout.line.sets_variables => {
                self.recorded.clone()
            }
            Some(_) | None => return Ok(()),
        };
        if wanted.is_empty() && self.recorded.is_empty() {
            return Ok(());
        }
        leader.greet()?;
        if leader.greeting.is_down {
            return Ok(());
        }
        self.retire_others(&wanted, leader, fleet)?;
        leader.tell(&Request::SetDrivers(wanted.clone()))?;
        self.connect(&wanted, leader);
        let files: Vec<NamedFile> = leader.ask(&Request::ListShared)?;
        let ready = self.each(&wanted, |standby| {
            standby.send_host_binaries(fleet.checkout)?;
            copy_files(leader, standby, &files)
        });
        if ready > 0 {
            self.checkout.front_end.note(&format!(
                "note: {ready} standby driver(s) have the file, the code and the secrets"
            ));
        }
        self.retire_leader(&wanted, leader, ready)
    }

    /// Retires the standbys that the file no longer names.
    fn retire_others(
        &mut self,
        wanted: &[Place],
        leader: &mut Server,
        fleet: &Fleet<'_>,
    ) -> Outcome {
        let mut former = self.recorded.clone();
        former.retain(|place| {
            !place.is_server(&leader.target)
                && wanted.iter().all(|kept| !kept.is_same_server(place))
        });
        self.connect(&former, leader);
        let request = Request::Retire(leader.place());
        if self.each(&former, |standby| standby.tell(&request)) == former.len() {
            return Ok(());
        }
        self.checkout.front_end.note(
            "warning: a former standby keeps the run's secrets and its access to etcd; the run's SSH \
             key is replaced",
        );
        leader.tell(&Request::DropKey)?;
        fleet.authorise(leader, &hosts::targets(fleet.providers), false)?;
        fleet.finish(leader).map(drop)
    }

    /// Stops the driver of a leader that the file no longer names, so that a standby takes over.
    fn retire_leader(&self, wanted: &[Place], leader: &mut Server, ready: usize) -> Outcome {
        let Some(first) = wanted.first() else { return Ok(()) };
        if self.has_alias || wanted.iter().any(|place| place.is_server(&leader.target)) {
            return Ok(());
        }
        if ready == 0 {
            self.checkout.front_end.note(&format!(
                "warning: the driver stays on {}, because no server of the file can take over",
                leader.target
            ));
            return leader.tell(&Request::SetDrivers([wanted, &[leader.place()]].concat()));
        }
        self.checkout
            .front_end
            .note(&format!("note: stopping the driver on {}; a standby takes over", leader.target));
        leader.tell(&Request::Retire(first.clone()))
    }
}

fn copy_files(leader: &mut Server, standby: &mut Server, files: &[NamedFile]) -> Outcome {
    standby.call(&Request::StandBy(files.to_vec()), |call| {
        let WantedFiles { positions } = call.receive()?;
        for file in positions.into_iter().filter_map(|position| files.get(position)) {
            let request = Request::GetShared(file.path.clone());
            call.send_content(&leader.call(&request, crate::wire::Call::receive_content)?)?;
        }
        Ok(())
    })
}
