//! The server's part in recovering a run from the copy of its journal, and in retiring an old server.

use std::{collections::BTreeMap, fs};

use checkpoint::sqlite::maintenance::verify;
use driver_config::delivered::SecretValues;
use driver_relocation::steps::{
    recovery::fence_of_hosts,
    retirement::{self, Step},
};
use executor_plugin::journal_copy::CopyDir;
use executor_util::atomic_file::{PRIVATE, if_found};
use reconciler_core::id::Uuid;

use super::{
    builds,
    home::Home,
    serve::{BACKUP, Server},
};
use crate::{
    error::{MoveError, Outcome, cannot},
    failure::{Exit, Failure, chain},
    front_end::Control,
    journal::{self, Place, Standing, read_json, write_json},
    messages::Retirement,
    remote_command::moved_path,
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

    /// Makes a copy the run's journal. No driver starts before the file has come too.
    pub(super) fn recover(&mut self, is_preview: bool, call: &mut Call) -> Outcome {
        let keys: Keys = call.receive()?;
        let backup = self.dir.join(BACKUP);
        call.receive_file(&backup, PRIVATE)?;
        let report =
            verify::backup(&backup).map_err(|error| Failure::new(Exit::Journal, chain(&error)))?;
        let copied = report.manifest.map(|manifest| manifest.fence);
        let seen = fence_of_hosts(copied.unwrap_or_default());
        if is_preview {
            return journal::install(&Home::preview(&self.dir), &keys, &backup, seen);
        }
        let _lock = self.home.lock_for_move(&self.dir)?;
        let state = self.home.state();
        if Standing::of(&state)?.is_home() {
            return Err(MoveError::StartedAtDestination.into());
        }
        self.forget_logins()?;
        journal::install(&state, &keys, &backup, seen)?;
        self.was_down = false;
        Ok(())
    }

    /// Ends the driver of a server that the run has left without a move.
    pub(super) fn retire(&mut self, successor: &Place, returned: Option<&Retirement>) -> Outcome {
        let _lock = self.home.lock()?;
        self.is_paused = false;
        let state = self.home.state();
        let has_file = self.home.delivered()?.is_some();
        let mut may_have_driver = has_file;
        let mut leftovers = if has_file { returned } else { None };
        let mut may_have_secrets = true;
        loop {
            let observed = retirement::Observed {
                may_have_driver,
                names_successor: Standing::of(&state)?.moved_to.as_ref() == Some(successor),
                may_have_nodes: leftovers.is_some(),
                may_have_secrets,
                has_journal: journal::has_journal(&state),
            };
            match retirement::next_step(observed) {
                Step::StopDriver => {
                    self.runtime.block_on(self.context()?.control(Control::Retire))?;
                    builds::forget(&self.home)?;
                    may_have_driver = false;
                }
                Step::Mark => write_json(&moved_path(&state), successor)?,
                Step::RemoveNodes => {
                    if let Some(returned) = leftovers.take() {
                        self.remove_leftovers(&self.context()?, returned)?;
                    }
                }
                Step::RemoveSecrets => {
                    if let Some(path) = super::variables::rescue(&self.home)? {
                        self.front_end.note(&format!(
                            "warning: {} on {} keeps the values of `env set` that only that server had",
                            path.display(),
                            journal::host_name()
                        ));
                    }
                    self.remove_secrets()?;
                    if_found(fs::remove_dir_all(self.home.ssh()))
                        .map_err(cannot("remove the run's SSH key"))?;
                    may_have_secrets = false;
                }
                Step::SetAside => self.runtime.block_on(journal::clear(&state))?,
                Step::Done => return Ok(()),
            }
        }
    }

    /// Removes the run's secrets and private keys.
    pub(super) fn remove_secrets(&self) -> Outcome {
        let state = self.home.state();
        // Only the journal has the names of the keys.
        let keys =
            driver_documents::keys::of_driver(state.dir()).map_err(cannot("find the keys"))?;
        for name in keys.keys() {
            journal::remove(&state.dir().join(name))?;
        }
        journal::remove(&state.dir().join(executor_secret::HISTORY_FILE))?;
        super::variables::remove(&self.home)?;
        SecretValues::remove_from(&self.home.project()).map_err(cannot("remove the secrets"))
    }
}
