//! The server's part in recovering a run from the copy of its journal, and in retiring an old server.

use std::{collections::BTreeMap, fs};

use checkpoint::sqlite::maintenance::verify;
use driver_config::delivered::SecretValues;
use executor_plugin::{
    atomic_file::{PRIVATE, if_found},
    journal_copy::CopyDir,
};
use reconciler_core::id::{Fence, Uuid};
use tui_session::{
    output::{
        exit::{Exit, Failure, chain},
        print,
    },
    visit::{LOST_STARTS_MAX, moved_path},
};
use tui_systemd::standing;

use super::{
    builds,
    home::Home,
    serve::{BACKUP, Server},
};
use crate::{
    error::{MoveError, Outcome, cannot},
    journal::{self, Place, Standing, read_json, write_json},
    messages::Retirement,
    wire::Call,
};

type Keys = BTreeMap<String, Vec<u8>>;

impl Server<'_> {
    pub(super) fn send_copy(&self, run: Uuid, call: &mut Call) -> Outcome {
        let copy = CopyDir::of(&self.hello.root.join("runs").join(run.to_string()));
        let keys: Keys = read_json(&copy.keys())?.unwrap_or_default();
        call.send(&keys)?;
        call.send_file(&copy.journal())
    }

    /// Makes a copy the run's journal. The hosts may have nodes that it does not know, so no driver
    /// starts before a person has confirmed a plan, which adopts them.
    pub(super) fn recover(&mut self, is_preview: bool, call: &mut Call) -> Outcome {
        let keys: Keys = call.receive()?;
        let backup = self.dir.join(BACKUP);
        call.receive_file(&backup, PRIVATE)?;
        let report =
            verify::backup(&backup).map_err(|error| Failure::new(Exit::Journal, chain(&error)))?;
        let copied = report.manifest.map(|manifest| manifest.fence);
        let seen = Fence::new(copied.unwrap_or_default().get().saturating_add(LOST_STARTS_MAX));
        if is_preview {
            return journal::install(&Home::preview(&self.dir), &keys, &backup, seen);
        }
        let _lock = self.home.lock_for_move(&self.dir)?;
        let state = self.home.state();
        if Standing::of(&state)?.is_home() {
            return Err(MoveError::StartedAtDestination.into());
        }
        journal::install(&state, &keys, &backup, seen)?;
        self.was_down = false;
        Ok(())
    }

    /// Ends the driver of a server that the run has left without a move.
    pub(super) fn retire(&mut self, successor: &Place, returned: Option<&Retirement>) -> Outcome {
        let _lock = self.home.lock()?;
        self.is_paused = false;
        if self.home.delivered()?.is_some() {
            let context = self.context()?;
            self.runtime.block_on(standing::retire(&context))?;
            if let Some(returned) = returned
                && let Err(failure) = self.remove_leftovers(&context, returned)
            {
                print::note(format!("warning: its nodes may still run: {}", failure.message));
            }
        }
        write_json(&moved_path(&self.home.state()), successor)?;
        builds::forget(&self.home)?;
        self.remove_run()?;
        if_found(fs::remove_dir_all(self.home.ssh()))
            .map_err(cannot("remove the run's SSH key"))?;
        Ok(())
    }

    /// Stops the run's proxies, removes its secrets and private keys, and sets its journal aside.
    pub(super) fn remove_run(&self) -> Outcome {
        let state = self.home.state();
        // Only the journal has the names of the keys.
        let keys =
            driver_documents::keys::of_driver(state.dir()).map_err(cannot("find the keys"))?;
        for name in keys.keys() {
            journal::remove(&state.dir().join(name))?;
        }
        self.runtime.block_on(journal::clear(&state))?;
        SecretValues::remove_from(&self.home.project()).map_err(cannot("remove the secrets"))
    }
}
