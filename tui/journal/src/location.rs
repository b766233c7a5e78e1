//! Locates the journal.

use std::path::{Path, PathBuf};

use checkpoint::{local::paths::StatePaths, store::OpenError};
use executor_plugin::highest_fence;
use reconciler_core::{
    id::{Fence, Uuid},
    time::Timestamp,
};
use tui_session::{
    absolute_path::absolute,
    args::global::Global,
    config_file::{ConfigFile, Purpose},
    output::{
        exit::{Exit, Failure, chain},
        print,
    },
    remote_command,
};
use tui_text::command_hint::quoted;

use super::args::JournalFlags;

/// The state directory that a `journal` subcommand works on.
pub(crate) struct JournalLocation {
    pub(crate) global: Global,
    pub(crate) paths: StatePaths,
    /// The run's UUID, if a cluster file was read.
    pub(crate) run: Option<Uuid>,
    /// The value of `--file`.
    file: Option<PathBuf>,
}

impl JournalLocation {
    /// Finds the state directory. With `--state-dir` no cluster file is needed, since it may have
    /// been lost too.
    pub(crate) fn find(at: JournalFlags, global: &Global) -> Result<Self, Failure> {
        let global = global.clone();
        // The file of a remote command is on another machine.
        let at = JournalFlags { file: at.file.filter(|_| remote_command::current().is_none()) };
        if let (Some(dir), None) = (&global.state_dir, &at.file) {
            let paths = StatePaths::new(absolute(dir)?);
            return Ok(Self { global, paths, run: None, file: None });
        }
        let file = at.file.clone().unwrap_or_else(|| PathBuf::from("cluster.toml"));
        let hint =
            "pass the cluster file with --file FILE, or the state directory with --state-dir DIR";
        let invalid = |message: String| Failure::new(Exit::Invalid, message).hint(hint);
        let Some((name, run)) = ConfigFile::locate(&global, &file, Purpose::Manage).identity else {
            driver_config::stand_in::read(&file).map_err(|error| invalid(chain(&error)))?;
            return Err(invalid(format!("{} does not declare a run", file.display())));
        };
        let paths = match &global.state_dir {
            Some(dir) => StatePaths::new(absolute(dir)?),
            None => StatePaths::of_run(&name, run).map_err(|error| {
                Failure::new(Exit::Journal, chain(&error))
                    .hint("choose a state directory with --state-dir DIR")
            })?,
        };
        Ok(Self { global, paths, run: Some(run), file: at.file })
    }

    /// The cluster file, which need not exist.
    pub(crate) fn file(&self) -> &Path {
        self.file.as_deref().unwrap_or(Path::new("cluster.toml"))
    }

    /// A complete `levelhead journal` command line for this journal.
    pub(crate) fn command(&self, words: &str) -> String {
        if let Some(command) = remote_command::current() {
            return tui_session::remote_command::hints(&command.typed)
                .command(&format!("journal {words}"));
        }
        let file = self
            .file
            .as_deref()
            .map(|file| format!(" --file {}", quoted(&tui_session::project_file::shown(file))));
        let dir = self.global.state_dir.as_deref();
        let dir = dir.map(|dir| format!(" --state-dir {}", quoted(dir)));
        let (file, dir) = (file.unwrap_or_default(), dir.unwrap_or_default());
        let overlays = self.global.inputs.overlay.iter();
        let overlays: String =
            overlays.flat_map(|it| [" --overlay ".to_owned(), quoted(it)]).collect();
        format!("levelhead journal {words}{file}{overlays}{dir}")
    }

    /// Prints the next step after the journal was changed as a whole.
    pub(crate) fn suggest_driver(&self) {
        print::note("a driver inspects every provider before it changes anything");
        // A new server has neither the file nor a key for the hosts yet.
        let verb = if remote_command::current().is_some() { "up" } else { "driver -d" };
        print::note(format!("next: {}", self.global.hints(self.file()).command(verb)));
    }

    /// Completes a command for etcd that `failure` suggests without the flags of this journal.
    pub(crate) fn complete(&self, failure: Failure) -> Failure {
        let complete = |hint: String, words: &str| {
            let (bare, full) = (format!("levelhead journal {words}"), self.command(words));
            if hint == bare {
                full
            } else {
                hint.replace(&format!("`{bare}`"), &format!("`{full}`"))
            }
        };
        let commands = ["accept-restore", "resync", "move --to etcd", "move --to sqlite"];
        Failure {
            hint: failure.hint.map(|hint| commands.into_iter().fold(hint, complete)),
            ..failure
        }
    }

    /// The highest fence that the providers have seen.
    pub(crate) fn fence_seen(&self) -> Result<Fence, Failure> {
        highest_fence(&self.paths.providers()).map_err(|error| {
            let message =
                format!("cannot read the last term that the providers have seen: {error}");
            Failure::new(Exit::Journal, message)
                .hint("repair that file; the new journal's term must be higher than the one in it")
        })
    }
}

/// The failure for a journal that cannot be locked or opened for writing.
pub(crate) fn lock_failure(error: OpenError, journal: &JournalLocation) -> Failure {
    let here = journal.global.hints(journal.file());
    let is_held = matches!(error, OpenError::Held { .. });
    let failure = Failure::from(driver_event_loop::providers::StartError::Journal(error));
    let stop = "stop that driver first; for one in the background, run `levelhead driver --stop`";
    let failure = if is_held { failure.hint(stop) } else { failure };
    failure.with_run_flags(&here)
}

pub(crate) fn now() -> Timestamp {
    (driver_controller::system_clock())()
}
