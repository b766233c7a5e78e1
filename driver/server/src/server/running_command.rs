//! The process that runs a person's command line on the server.

use std::{
    collections::BTreeMap,
    env,
    fs::{self, File},
    io::{self, Write as _},
    path::{Path, PathBuf},
};

use checkpoint::local::{make_dir, paths::StatePaths};
use driver_config::run_variables::Listed;
use driver_controller::Options;
use rustix::process::{Pid, Signal, kill_process};
use tracing::debug;

use super::{
    builds,
    home::{Home, is_locked},
    project, secrets,
    variables::{self, EXPORTED, OUTDATED, VariablesChange, VariablesRequest},
};
use crate::{
    error::{MoveError, Outcome, ServerError, cannot},
    failure::{Exit, Failure, chain},
    journal::{self, live_shape, read_json, write_json},
    remote_command::{NewSets, RemoteCommand, moved_path},
};

/// The file of a command's directory with its [`RemoteCommand`].
pub(super) const COMMAND_FILE: &str = "visit.json";
/// Exists once `env` has stored sets.
pub(super) const HAS_SETS: &str = "has-sets";
/// Has the process ID of the command, and is locked while that runs.
const PID: &str = "pid";

/// The command that this process runs.
pub struct RunningCommand {
    dir: PathBuf,
    home: Home,
    _locked_pid: File,
}

impl RunningCommand {
    /// Begins the command that is prepared in `dir`.
    pub fn enter(dir: &Path) -> Outcome<(Self, RemoteCommand)> {
        let command: RemoteCommand =
            read_json(&dir.join(COMMAND_FILE))?.ok_or(ServerError::CommandEnded)?;
        let home = Home::of_command(dir);
        let begin = || {
            let mut pid = File::create(dir.join(PID))?;
            write!(pid, "{}", std::process::id())?;
            pid.lock()?;
            fs::create_dir_all(home.project())?;
            env::set_current_dir(home.project()).map(|()| pid)
        };
        let pid = begin().map_err(cannot(format!("use {}", dir.display())))?;
        if Home::preview(dir).dir().exists() {
            executor_remote::tunnel::leave_tunnels_alone();
        }
        Ok((Self { dir: dir.to_owned(), home, _locked_pid: pid }, command))
    }

    pub fn state(&self) -> StatePaths {
        self.home.state_for(&self.dir)
    }

    pub fn cluster_file(&self) -> PathBuf {
        self.home.file()
    }

    /// Gives the images that the command has brought their names back.
    pub fn restore_images(&self) {
        super::images::restore(&self.dir);
    }

    pub fn variables(&self) -> Outcome<Vec<Listed>> {
        variables::list(&self.home)
    }

    /// For each value of `env set`, the groups that have one of their own instead.
    pub fn shadowed_variables(&self) -> Outcome<BTreeMap<String, Vec<String>>> {
        variables::shadowed(&self.home)
    }

    /// Warnings about the stored values that nodes do not get.
    pub fn unused_variables(&self) -> Outcome<Vec<String>> {
        variables::warn_of_unused(&self.home)
    }

    /// The variables of `env set` that are in no env file, and that nobody has exported.
    pub fn unexported_variables(&self) -> Outcome<Vec<String>> {
        variables::unexported(&self.home)
    }

    /// Gives `write` an env file with all variables. Returns a warning if some are still being tried.
    pub fn export_variables(&self, write: impl FnOnce(&str) -> Outcome) -> Outcome<Option<String>> {
        let (text, digests) = variables::export(&self.home)?;
        write(&text)?;
        write_json(&self.dir.join(EXPORTED), &digests)?;
        variables::warn_of_unfinished(&self.home)
    }

    pub fn prepare_variables(&self, request: &VariablesRequest) -> Outcome<VariablesChange> {
        journal::remove(&self.dir.join(OUTDATED))?;
        variables::prepare(&self.home, request)
    }

    /// True if the run's variables have changed since `sets` were made. The checkout then starts again.
    pub fn is_outdated(&self, sets: &NewSets) -> Outcome<bool> {
        let live = live_shape(self.state().dir());
        let newest = live.and_then(|live| live.origin().releases.values.newest().variables.clone());
        let is_outdated =
            newest != sets.based_on && newest.is_none_or(|id| !sets.contents.contains_key(&id));
        if is_outdated {
            write_json(&self.dir.join(OUTDATED), &true)?;
        }
        Ok(is_outdated)
    }

    /// The state directories of all runs that this login has on the server.
    pub fn all_runs(&self) -> Outcome<Vec<PathBuf>> {
        let failed = cannot("list the runs");
        let mut dirs = Vec::new();
        for entry in fs::read_dir(self.home.dir.with_file_name("")).map_err(&failed)? {
            let state = Home { dir: entry.map_err(&failed)?.path() }.state();
            if journal::has_journal(&state) && !moved_path(&state).exists() {
                dirs.push(state.dir().to_owned());
            }
        }
        Ok(dirs)
    }

    /// Describes the code, images and secrets that [`Self::purge`] deletes.
    pub fn purgeable(&self) -> Vec<String> {
        super::purge::list(&self.home)
    }

    pub fn purge(&self) -> Outcome {
        let _lock = self.home.lock()?;
        super::purge::remove(&self.home)
    }

    /// Keeps other commands from changing the project or the driver. The methods below need it.
    pub fn lock(&self) -> Outcome<File> {
        self.home.lock()
    }

    /// True if the driver has never run `build`.
    pub fn is_new_build(&self, build: &str) -> Outcome<bool> {
        Ok(builds::known(&self.home)?.iter().all(|known| known != build))
    }

    pub fn note_build(&self, build: &str) -> Outcome {
        builds::note(&self.home, build)
    }

    /// Makes the file and the secrets of `command` those of the run, once its plan is confirmed.
    pub fn commit(&self, command: &RemoteCommand, options: &Options) -> Outcome {
        if moved_path(&options.paths).exists() {
            return Err(MoveError::UnderWay.into());
        }
        project::commit(&self.dir, command)?;
        journal::remove(
            &options.paths.dir().join(driver_config::fingerprints::Fingerprints::FILE),
        )?;
        project::unpack_boot_files(&self.dir, command, options)?;
        make_dir(options.paths.dir()).map_err(|error| Failure::new(Exit::Journal, chain(&error)))
    }

    /// Stores the sets of `env`, once its plan is confirmed.
    pub fn commit_variables(&self, sets: &NewSets) -> Outcome {
        if moved_path(&self.state()).exists() {
            return Err(MoveError::UnderWay.into());
        }
        write_json(&self.dir.join(HAS_SETS), &true)?;
        sets.keep_in(&self.home.project()).map_err(cannot("keep the variables"))
    }

    /// A driver of a release up to 0.1.2 knows no sets of secrets, so all its nodes get the new
    /// values. Those releases all report the `version` 0.1.0.
    pub fn adapt_secrets(&self, command: &RemoteCommand, version: &str) -> Outcome {
        if version == "0.1.0" { secrets::give_to_all(&self.home, command) } else { Ok(()) }
    }
}

/// Signals the process of the command in `dir`. Returns false if it does not run.
pub(super) fn signal(dir: &Path, signal: Signal) -> bool {
    if !is_running(dir) {
        return false;
    }
    let sent = read_pid(dir).and_then(|pid| Ok(kill_process(pid, signal)?));
    if let Err(error) = &sent {
        debug!(%error, ?signal, "cannot signal the command");
    }
    sent.is_ok()
}

fn read_pid(dir: &Path) -> io::Result<Pid> {
    let number = fs::read_to_string(dir.join(PID))?.parse().map_err(io::Error::other)?;
    Pid::from_raw(number).ok_or_else(|| io::ErrorKind::InvalidData.into())
}

pub(super) fn is_running(dir: &Path) -> bool {
    is_locked(&dir.join(PID))
}
