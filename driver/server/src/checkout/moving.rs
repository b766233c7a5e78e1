//! Moves a run's driver between this machine and a server, or between two servers.

use std::path::Path;

use driver_relocation::steps::moving::{self, Arrival, Backup, Cleanup, Refusal, Step};
use executor_remote::wire::code::Parts;
use executor_source::Store;
use executor_util::atomic_file::PRIVATE;
use executor_volume::create_private_dir;

use super::{Checkout, delivery::send_code, keys::Fleet, locate::Location, server::Server};
use crate::{
    code,
    error::{MoveError, Outcome, cannot},
    failure::Failure,
    front_end::{Context, Purpose},
    journal::{self, Place},
    messages::{Parcel, Request},
    remote_command::moved_path,
};

impl Checkout {
    pub(super) fn local_run(&self) -> Outcome<Context> {
        self.front_end.open_quietly(Purpose::Manage)
    }

    /// Checks that the run can move, and has the person confirm that.
    pub(super) fn confirm_move(
        &self,
        from: &mut Location,
        to: &Location,
        is_confirmed: bool,
    ) -> Outcome {
        match from {
            Location::Here => journal::check_may_leave(&self.local_run()?)?,
            Location::On(server) => server.tell(&Request::MayLeave)?,
        }
        self.describe_move(from, to)?;
        if is_confirmed || self.front_end.confirm("Move it?")? {
            return Ok(());
        }
        Err(MoveError::NotConfirmed.into())
    }

    pub(super) fn describe_move(&self, from: &mut Location, to: &Location) -> Outcome {
        let archives: Vec<String> = match from {
            Location::Here => journal::archives(&self.local_run()?),
            Location::On(server) => server.ask(&Request::ListArchives)?,
        };
        let name = |location: &Location| match location {
            Location::Here => "this machine".to_owned(),
            Location::On(server) => server.target.to_string(),
        };
        let run = &self.run;
        let from = name(from);
        let to = name(to);
        self.front_end.note(&format!(
            "note: `up` moves the driver of `{run}` from {from} to {to}; its nodes keep running"
        ));
        if !archives.is_empty() {
            self.front_end.note(&format!(
                "warning: these stay on {from}; copy them before you give that machine up:"
            ));
        }
        for archive in archives {
            self.front_end.note(&format!("  {archive}"));
        }
        Ok(())
    }

    /// Takes the journal, the private keys and the snapshots to `to`, which must be prepared.
    pub(super) fn transfer(&self, from: &mut Location, to: &mut Location) -> Outcome {
        let failed = cannot("use the state directory");
        create_private_dir(self.paths.dir()).map_err(&failed)?;
        let scratch = tempfile::tempdir_in(self.paths.dir()).map_err(failed)?;
        let file = scratch.path().join("journal.db");
        let mut parcel = Parcel::default();
        let mut backup = Backup::NotMade;
        loop {
            let source = from.standing(self)?.directory();
            let destination = to.standing(self)?.directory();
            match moving::next_step(moving::Observed { source, destination, backup }) {
                Step::Unmark => self.stay(from)?,
                Step::Leave => {
                    parcel = self.leave(from, to.place(self), &file)?;
                    backup = Backup::Held;
                    from.refresh()?;
                }
                Step::Arrive => {
                    self.arrive(to, from.place(self), &parcel, &file)?;
                    backup = Backup::Delivered;
                    to.refresh()?;
                }
                Step::Done => return Ok(()),
                Step::Refuse(Refusal::Occupied) => {
                    return Err(MoveError::StartedAtDestination.into());
                }
                Step::Refuse(Refusal::TakenOver) => return Err(MoveError::Superseded.into()),
            }
        }
    }

    fn leave(&self, from: &mut Location, goal: Place, backup: &Path) -> Outcome<Parcel> {
        let Location::On(server) = from else {
            return self.block_on(journal::leave(&self.local_run()?, &goal, backup))?;
        };
        let parcel = server.call(&Request::Leave(goal), |call| {
            let parcel: Parcel = call.receive()?;
            call.receive_file(backup, PRIVATE)?;
            Ok(parcel)
        })?;
        let store = Store::of(self.paths.dir());
        let request = Request::GetCode { ids: parcel.snapshots.clone() };
        server.call(&request, |call| code::receive(call, &store, Parts::ListAndFiles))?;
        Ok(parcel)
    }

    fn arrive(&self, to: &mut Location, origin: Place, parcel: &Parcel, backup: &Path) -> Outcome {
        let Location::On(server) = to else {
            return journal::arrive(&self.paths, &origin, parcel, backup);
        };
        let store = Store::of(self.paths.dir());
        send_code(&*self.front_end, server, &store, &parcel.snapshots)?;
        server.call(&Request::Arrive(origin), |call| {
            call.send(parcel)?;
            call.send_file(backup)
        })
    }

    /// Clears the machine that the run has left. A server loses its key for the hosts.
    pub(super) fn clear(&self, left: &mut Location, fleet: &Fleet<'_>) -> Outcome {
        match left {
            Location::Here if moved_path(&self.paths).exists() => {
                self.block_on(journal::clear(&self.paths))?
            }
            Location::Here => Ok(()),
            Location::On(server) => {
                server.tell(&Request::Left)?;
                fleet.finish(server).map(drop)
            }
        }
    }

    /// Clears the machine that the run has come to `server` from, unless that is done.
    pub(super) fn finish_move(&self, server: &mut Server, fleet: &Fleet<'_>) -> Outcome {
        let Some(place) = server.greeting.came_from.take() else { return Ok(()) };
        self.clean_up(&place, fleet, || server.tell(&Request::Settled))
    }

    /// Like [`Self::finish_move`], for a run that has come to this machine.
    pub(super) fn finish_move_here(&self, fleet: &Fleet<'_>) -> Outcome {
        let path = journal::came_from_path(&self.paths);
        // The destination of a cancelled move has a key too.
        let Some(place) = journal::read_json(&path)? else { return fleet.revoke_all().map(drop) };
        self.clean_up(&place, fleet, || {
            // With the note, the next `up` tries again.
            if fleet.revoke_all()? { journal::remove(&path) } else { Ok(()) }
        })
    }

    /// `forget` removes the note that the run has come from `source`.
    fn clean_up(
        &self,
        source: &Place,
        fleet: &Fleet<'_>,
        mut forget: impl FnMut() -> Outcome,
    ) -> Outcome {
        let mut arrival = Arrival { names_source: true, has_tried_source: false };
        loop {
            match moving::next_cleanup(arrival) {
                Cleanup::ClearSource => {
                    self.try_to_clear(source, fleet);
                    arrival.has_tried_source = true;
                }
                Cleanup::ForgetSource => {
                    forget()?;
                    arrival.names_source = false;
                }
                Cleanup::Done => return Ok(()),
            }
        }
    }

    fn try_to_clear(&self, place: &Place, fleet: &Fleet<'_>) {
        let cleared = self.go_to(place).and_then(|mut left| self.clear(&mut left, fleet));
        if let Err(Failure { message, .. }) = cleared {
            self.front_end
                .note(&format!("warning: {place} may still run proxies of the run ({message})"));
        }
    }

    /// Cancels a move that was interrupted before the run arrived.
    pub(super) fn stay(&self, location: &mut Location) -> Outcome {
        if location.standing(self)?.moved_to.is_none() {
            return Ok(());
        }
        match location {
            Location::Here => journal::remove(&moved_path(&self.paths)),
            Location::On(server) => server.tell(&Request::Stay).and_then(|()| server.greet()),
        }
    }
}
