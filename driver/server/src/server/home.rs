//! The directory of a run on its server, `drivers/RUN` in Levelhead's directory.
//!
//! | Path | Content |
//! |---|---|
//! | `state/` | The state directory |
//! | `project/` | The cluster file, the secrets, and the files that it names |
//! | `ssh/` | The run's key, and the addresses and keys of its hosts |
//! | `drivers.json` | With etcd, the servers that have a driver of the run |
//! | `lost.json` | The servers that the run was recovered from |
//! | `files/PERSON/` | The files of a command line, while it runs |
//! | `visits/ID/` | What one command has brought. It is locked while the checkout is connected. |

use std::{
    fs::{self, File, TryLockError},
    io,
    os::unix::fs::{PermissionsExt as _, symlink},
    path::{Path, PathBuf},
};

use checkpoint::local::paths::StatePaths;
use driver_config::delivered::{Delivered, SecretValues};
use executor_util::atomic_file::if_found;
use executor_volume::create_private_dir;
use reconciler_core::id::RevisionDigest;
use tracing::debug;

use crate::{
    error::{MoveError, Outcome, cannot},
    failure::{Exit, Failure, chain},
};

const FILES: &str = "files";
/// In the directory of a command that is kept in memory: a link to its home.
const HOME_LINK: &str = "home";
/// Exists in the directory of a command that may no longer move the run.
const SUPERSEDED: &str = "superseded";

#[derive(Clone)]
pub(super) struct Home {
    pub(super) dir: PathBuf,
}

impl Home {
    /// The home that has the directory `command`.
    pub(super) fn of_command(command: &Path) -> Self {
        let usual = |_no_link| command.ancestors().nth(2).unwrap_or(command).to_owned();
        Self { dir: fs::read_link(command.join(HOME_LINK)).unwrap_or_else(usual) }
    }

    pub(super) fn state(&self) -> StatePaths {
        StatePaths::new(self.dir.join("state"))
    }

    /// The state directory for the directory `command`. The plan of a recovery has one of its own.
    pub(super) fn state_for(&self, command: &Path) -> StatePaths {
        let preview = Self::preview(command);
        if preview.dir().exists() { preview } else { self.state() }
    }

    pub(super) fn preview(command: &Path) -> StatePaths {
        StatePaths::new(command.join("state"))
    }

    pub(super) fn drivers(&self) -> PathBuf {
        self.dir.join("drivers.json")
    }

    pub(super) fn lost(&self) -> PathBuf {
        self.dir.join("lost.json")
    }

    pub(super) fn project(&self) -> PathBuf {
        self.dir.join("project")
    }

    pub(super) fn file(&self) -> PathBuf {
        self.project().join("cluster.toml")
    }

    pub(super) fn ssh(&self) -> PathBuf {
        self.dir.join(driver_relocation::keys::DIR)
    }

    /// The same for each command of `person`, since the hash of a preview may cover a path.
    pub(super) fn files(&self, person: &str) -> PathBuf {
        self.dir
            .join(FILES)
            .join(format!("{:.16}", RevisionDigest::of(person.as_bytes()).to_string()))
    }

    /// The file of the last `up`.
    pub(super) fn delivered(&self) -> Outcome<Option<Delivered>> {
        Delivered::beside(&self.file()).map_err(|error| Failure::new(Exit::Journal, chain(&error)))
    }

    /// The secrets of earlier deploys. A deploy replaces a file that cannot be read.
    pub(super) fn secrets(&self) -> SecretValues {
        match SecretValues::kept_in(&self.project()) {
            Ok(kept) => kept.unwrap_or_default(),
            Err(error) => {
                debug!(kind = %error.kind(), "cannot read the secrets of earlier deploys");
                SecretValues::default()
            }
        }
    }

    /// Keeps other commands from changing the project, the keys or the service meanwhile.
    pub(super) fn lock(&self) -> Outcome<File> {
        let failed = cannot(format!("use {}", self.dir.display()));
        create_private_dir(&self.project()).map_err(&failed)?;
        lock_dir(&self.dir).map_err(failed)
    }

    /// Locks the home for a step of a move by the command `own`. Of the commands that are open, only
    /// the first to do this may take such steps.
    pub(super) fn lock_for_move(&self, own: &Path) -> Outcome<File> {
        let lock = self.lock()?;
        if own.join(SUPERSEDED).exists() {
            return Err(MoveError::Superseded.into());
        }
        for other in self.other_commands(own) {
            // The command may just have ended.
            if_found(fs::write(other.join(SUPERSEDED), "")).map_err(cannot("begin the move"))?;
        }
        Ok(lock)
    }

    /// Like [`Self::open_command`]. On a full disk, the command is kept in memory if it can do without one.
    pub(super) fn open_command_for(&self, needs_disk: bool) -> Outcome<(PathBuf, File)> {
        if needs_disk || !checkpoint::local::is_disk_full(self.state().dir()) {
            return self.open_command();
        }
        let in_memory = || {
            let private = fs::Permissions::from_mode(0o700);
            let dir = tempfile::Builder::new()
                .prefix("levelhead-")
                .permissions(private)
                .tempdir_in(executor_os::machine::memory_dir())?;
            symlink(&self.dir, dir.path().join(HOME_LINK))?;
            lock_dir(dir.path()).map(|lock| (dir.keep(), lock))
        };
        in_memory().or_else(|error| {
            debug!(%error, "cannot keep the command in memory");
            self.open_command()
        })
    }

    /// Creates the directory of a new command, and removes those whose checkouts are gone.
    pub(super) fn open_command(&self) -> Outcome<(PathBuf, File)> {
        let commands = self.dir.join("visits");
        let failed = cannot(format!("use {}", self.dir.display()));
        create_private_dir(&commands).map_err(&failed)?;
        // Not the lock of the home, for which a command that only reads should not wait.
        let _creating = lock_dir(&commands).map_err(&failed)?;
        for ended in self.commands().filter(|dir| !is_locked(dir)) {
            discard_dir(&ended);
        }
        if self.commands().next().is_none() {
            discard_dir(&self.dir.join(FILES));
        }
        let dir =
            tempfile::Builder::new().prefix("").tempdir_in(&commands).map_err(&failed)?.keep();
        let lock = lock_dir(&dir).map_err(failed)?;
        Ok((dir, lock))
    }

    /// The other commands whose checkouts are connected.
    pub(super) fn other_commands(&self, own: &Path) -> Vec<PathBuf> {
        self.commands().filter(|dir| dir != own && is_locked(dir)).collect()
    }

    fn commands(&self) -> impl Iterator<Item = PathBuf> + use<> {
        self.dir.join("visits").read_dir().into_iter().flatten().flatten().map(|entry| entry.path())
    }
}

/// Removes the files of the commands that have ended, if `state` is that of a run on a server.
///
/// A driver calls it when it starts. It would otherwise finish a backup for a command that died with
/// it, and report an archive that nobody receives.
pub fn discard_ended_commands(state: &StatePaths) {
    let Some(dir) = state.dir().parent() else { return };
    let home = Home { dir: dir.to_owned() };
    if home.state().dir() == state.dir()
        && home.delivered().is_ok_and(|file| file.is_some())
        && let Ok((own, _lock)) = home.open_command()
    {
        discard_dir(&own);
    }
}

fn lock_dir(path: &Path) -> io::Result<File> {
    let dir = File::open(path)?;
    dir.lock()?;
    Ok(dir)
}

/// Removes a directory of an ended command. If that fails, the next command tries again.
pub(super) fn discard_dir(dir: &Path) {
    if let Err(error) = if_found(fs::remove_dir_all(dir)) {
        debug!(%error, dir = %dir.display(), "cannot remove the files of an ended command");
    }
}

pub(super) fn is_locked(path: &Path) -> bool {
    File::open(path)
        .is_ok_and(|file| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)))
}

#[cfg(test)]
mod tests {
    use super::Home;

    #[test]
    fn a_command_lasts_as_long_as_its_lock() {
        let dir = tempfile::tempdir().unwrap();
        let home = Home { dir: dir.path().to_owned() };
        let (ended, lock) = home.open_command().unwrap();
        let (open, _held) = home.open_command().unwrap();
        drop(lock);
        let (own, _held) = home.open_command().unwrap();
        assert!(!ended.exists());
        assert_eq!(home.other_commands(&own), [open]);
        assert_eq!(Home::of_command(&own).dir, home.dir);
    }

    #[test]
    fn a_folder_that_only_looks_like_a_home_is_left_alone() {
        let dir = tempfile::tempdir().unwrap();
        let home = Home { dir: dir.path().to_owned() };
        let own = dir.path().join("visits/own");
        std::fs::create_dir_all(&own).unwrap();
        super::discard_ended_commands(&home.state());
        assert!(own.exists());
    }

    #[test]
    fn a_command_cannot_continue_a_move_that_a_later_one_has_taken_over() {
        let dir = tempfile::tempdir().unwrap();
        let home = Home { dir: dir.path().to_owned() };
        let (first, _held) = home.open_command().unwrap();
        home.lock_for_move(&first).unwrap();
        let (second, _also_held) = home.open_command().unwrap();
        home.lock_for_move(&second).unwrap();
        home.lock_for_move(&first).unwrap_err();
        home.lock_for_move(&second).unwrap();
    }
}
