//! A run's installed service: its unit, its binaries and the record of an unfinished switch.

use std::{
    ffi::OsStr,
    fs::{self, File, TryLockError},
    io,
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use checkpoint::local::make_dir;
use driver_event_loop::providers::StartError;
use serde::{Deserialize, Serialize};
use tokio::{process::Command, time::timeout};
use tui_session::{
    background::control::{BackgroundDriver, Request, other_driver},
    context::Context,
    launchd,
    output::{
        exit::{Exit, Failure},
        print,
    },
    version::Build,
};
use tui_text::command_hint::quoted;

use super::{
    files,
    manager::{Manager, suggest},
    unit::{self, Found},
};

/// The binary that the unit runs.
pub(super) const CURRENT: &str = "levelhead";
/// The binary from before the last upgrade.
pub(super) const PREVIOUS: &str = "previous";
const RECORD: &str = "service.json";
/// A link to the directory of the binaries, if they are not beside the record.
const BINARIES: &str = "binaries";
/// A driver must keep running for this long after it has reported that it is ready.
const SETTLE: Duration = Duration::from_secs(1);
const VERSION_TIMEOUT: Duration = Duration::from_secs(20);

/// The content of `service.json`. Older and newer binaries read it too.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Record {
    /// Empty for a driver that a server without systemd runs in the background.
    pub(super) unit: PathBuf,
    /// The journal from before the last upgrade.
    pub(super) backup: Option<PathBuf>,
    pub(super) pending: Option<Switch>,
}

/// An unfinished upgrade or rollback.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Switch {
    pub(super) is_rollback: bool,
    pub(super) step: Step,
    /// The journal from before this switch, once it has been saved.
    pub(super) backup: Option<PathBuf>,
    /// The reason that the switch is being undone.
    pub(super) failure: Option<String>,
    /// An earlier journal that the new binary starts with.
    pub(super) start_from: Option<PathBuf>,
}

/// The next step of a switch. Each can be repeated.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Step {
    BackUp,
    Rewind,
    Start,
    RestoreJournal,
    RestoreBinary,
}

impl Switch {
    pub(crate) const fn verb(&self) -> &'static str {
        if self.is_rollback { "rollback" } else { "upgrade" }
    }
}

/// The path of a file that belongs to the service.
pub(super) fn path(context: &Context, name: &str) -> PathBuf {
    let own = context.paths.dir().join("systemd");
    let is_binary = ![RECORD, "lock"].contains(&name);
    match fs::read_link(own.join(BINARIES)) {
        Ok(dir) if is_binary => dir.join(name),
        Ok(_) | Err(_) => own.join(name),
    }
}

/// The directory for the binaries of a system unit, if they cannot be in the state directory. `SELinux`
/// does not let systemd run a program from a home directory or from `/var/lib`.
pub(super) fn system_binaries(unit: &Path, is_system: bool) -> Option<PathBuf> {
    let is_confined = is_system && executor_os::machine::has_selinux();
    is_confined.then(|| Path::new("/usr/local/libexec").join(unit.file_stem().unwrap_or_default()))
}

/// Has the service keep its binaries in `dir` from now on.
pub(super) fn move_binaries(context: &Context, dir: &Path) -> Result<(), Failure> {
    fs::create_dir_all(dir).map_err(files::unwritable(dir))?;
    let link = context.paths.dir().join("systemd").join(BINARIES);
    if link.is_symlink() {
        return Ok(());
    }
    // Unlike a renamed file, a copy gets the label of its directory.
    for name in [CURRENT, PREVIOUS].into_iter().filter(|name| path(context, name).exists()) {
        copy_binary(&path(context, name), &dir.join(name))?;
    }
    std::os::unix::fs::symlink(dir, &link).map_err(files::unwritable(&link))
}

impl Record {
    /// Returns `None` if no unit is installed.
    pub(crate) fn read(context: &Context) -> Result<Option<Self>, Failure> {
        let path = path(context, RECORD);
        let read = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            read => read.and_then(|bytes| Ok(serde_json::from_slice(&bytes)?)),
        };
        read.map(Some).map_err(|error| {
            Failure::new(Exit::Journal, format!("cannot read {}: {error}", path.display()))
                .hint(format!("move that file away, then run `{}`", suggest("install")))
        })
    }
}

/// A service that this command alone may change.
pub(crate) struct Service<'c> {
    pub(super) context: &'c Context,
    pub(super) manager: Manager,
    pub(super) record: Record,
    _lock: File,
}

impl<'c> Service<'c> {
    /// Locks the service. If none is installed, it gets the path `unit`.
    pub(crate) fn lock(context: &'c Context, unit: PathBuf) -> Result<Self, Failure> {
        let file = path(context, "lock");
        make_dir(&context.paths.dir().join("systemd")).map_err(StartError::Journal)?;
        let lock = executor_util::lock_file::open(&file).map_err(files::unwritable(&file))?;
        lock.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => {
                Failure::new(Exit::Refused, "another command is changing this run's unit")
                    .hint("repeat this command when that one has finished")
            }
            TryLockError::Error(error) => files::unwritable(&file)(error),
        })?;
        let record = Record::read(context)?.unwrap_or(Record { unit, backup: None, pending: None });
        Ok(Self { context, manager: Manager::of(&record.unit), record, _lock: lock })
    }

    /// Locks a service whose unit is as it was written.
    pub(super) fn installed(context: &'c Context) -> Result<Self, Failure> {
        let record = Record::read(context)?.ok_or_else(not_installed)?;
        let service = Self::lock(context, record.unit)?;
        service.unit_text()?.ok_or_else(not_installed)?;
        Ok(service)
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        path(self.context, name)
    }

    pub(crate) fn save(&self) -> Result<(), Failure> {
        let json = serde_json::to_vec(&self.record)
            .map_err(|error| Failure::internal("cannot serialize the service", &error))?;
        files::write(&self.path(RECORD), json.as_slice(), 0o600)
    }

    pub(crate) fn forget(&self) -> Result<(), Failure> {
        files::remove(&self.path(RECORD))
    }

    /// The text of the unit, if it exists. Fails if someone else wrote or edited it.
    pub(super) fn unit_text(&self) -> Result<Option<String>, Failure> {
        if self.manager.is_absent() {
            return Ok(Some(String::new()));
        }
        let unit = &self.record.unit;
        let (why, then) = match unit::inspect(unit, self.context.paths.dir()) {
            Found::Missing => return Ok(None),
            Found::Ours(text) => return Ok(Some(text)),
            Found::Edited if matches!(self.manager, Manager::Launchd(_)) => ("has been edited", ""),
            Found::Edited => ("has been edited", "; keep your settings with `systemctl edit`"),
            Found::Foreign => ("was not written by Levelhead for this run", ""),
        };
        let text = format!("{} {why}; nothing was changed", unit.display());
        let hint = format!("move that file away, then run `{}`{then}", suggest("install"));
        Err(Failure::new(Exit::Refused, text).hint(hint))
    }

    /// Refuses to go on while a switch is unfinished.
    pub(super) fn require_settled(&self) -> Result<(), Failure> {
        let Some(verb) = self.record.pending.as_ref().map(Switch::verb) else { return Ok(()) };
        let text = format!("an interrupted {verb} must be finished first; nothing was changed");
        Err(Failure::new(Exit::Refused, text).hint(suggest(verb)))
    }

    /// Refuses a driver that belongs to neither the unit nor `up`, and a unit of the same name
    /// in another directory.
    pub(super) async fn require_control(&self) -> Result<(), Failure> {
        let properties = self.manager.properties().await?;
        let loaded = &properties.loaded_from;
        if loaded.exists() && fs::canonicalize(loaded).ok() != self.record.unit.canonicalize().ok()
        {
            let name = self.manager.name();
            let loaded = loaded.display();
            let text = format!("systemd loads {name} from {loaded}; nothing was changed");
            return Err(Failure::new(Exit::Refused, text).hint("remove or unmask that unit"));
        }
        let is_ours =
            properties.pid.is_some() || BackgroundDriver::find(&self.context.paths).is_some();
        if !is_ours && self.context.is_driven()? {
            return Err(other_driver(self.context).await);
        }
        Ok(())
    }

    /// Stops the unit's driver, or the background driver that runs in its place.
    pub(crate) async fn stop(&self) -> Result<(), Failure> {
        if let Some(driver) = BackgroundDriver::find(&self.context.paths) {
            driver.stop(Request::Stop).await?;
            if !self.manager.is_absent() {
                print::note("stopped the background driver; the unit takes its place");
            }
        }
        self.manager.stop().await
    }

    /// Starts the unit, and checks that its driver is ready, stays up and answers.
    pub(crate) async fn start(&self, limit: Duration) -> Result<u32, Failure> {
        let failure = |exit, text: &str| {
            Failure::new(exit, text).hint(self.manager.log_command(self.context))
        };
        let started = async {
            if self.manager.is_absent() {
                return super::standing::start_in_background(self, SETTLE).await;
            }
            self.manager.start(self.context).await?;
            let pid = self.manager.properties().await?.pid;
            tokio::time::sleep(SETTLE).await;
            let now = self.manager.properties().await?;
            let still_runs = now.is_active() && now.pid == pid;
            match pid {
                Some(pid) if still_runs && super::standing::answers(self.context).await? => Ok(pid),
                Some(_) | None => {
                    Err(failure(Exit::Unavailable, "the driver exited right after it started"))
                }
            }
        };
        let late = |_| failure(Exit::TimedOut, "the driver was not ready within --timeout");
        timeout(limit, started).await.map_err(late)?
    }

    /// Runs `levelhead journal` with one of the service's binaries, which alone is sure to know
    /// the schema that it needs. Returns the output.
    pub(crate) async fn journal(&self, binary: &str, words: &[&OsStr]) -> Result<String, Failure> {
        let mut command = Command::new(self.path(binary));
        command.arg("journal").args(words).arg("--json");
        command.arg("--state-dir").arg(self.context.paths.dir()).env_remove("LEVELHEAD_FILE");
        let output = command.stdin(Stdio::null()).output().await;
        let output = output.map_err(|error| Failure::internal("cannot run `journal`", &error))?;
        // `verify` exits with this code for damage that a driver tolerates.
        if output.status.success() || output.status.code() == Some(Exit::NotConverged as i32) {
            return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
        }
        let error: serde_json::Value = serde_json::from_slice(&output.stderr).unwrap_or_default();
        let message = error.pointer("/error/message").and_then(serde_json::Value::as_str);
        let why = message.map_or_else(|| output.status.to_string(), str::to_owned);
        let verb = words.first().map(|verb| verb.to_string_lossy()).unwrap_or_default();
        Err(Failure::new(Exit::Journal, format!("`journal {verb}` failed: {why}")))
    }
}

pub(super) fn not_installed() -> Failure {
    let unit = if launchd::is_present() { "LaunchAgent" } else { "systemd unit" };
    Failure::new(Exit::Unavailable, format!("this run has no {unit}")).hint(suggest("install"))
}

/// Copies the binary at `source` to `target`.
pub(super) fn copy_binary(source: &Path, target: &Path) -> Result<(), Failure> {
    let file = File::open(source).ok().filter(|_| source.is_file());
    files::write(target, file.ok_or_else(|| not_levelhead(source))?, 0o755)?;
    super::host_binaries::copy(source, target).map_err(files::unwritable(target))
}

pub(super) fn not_levelhead(binary: &Path) -> Failure {
    let text = format!("{} is not a Levelhead binary that runs here", quoted(binary));
    Failure::new(Exit::Invalid, format!("{text}; nothing was changed"))
        .hint(format!("check it with: {} version", quoted(binary)))
}

/// The version of a Levelhead binary, or `None` if it does not run.
pub(super) async fn version(binary: &Path) -> Option<String> {
    // tidy: reads the output of `--version` of another binary
    let text = String::from_utf8(output_of(binary, &["version"]).await?).ok()?;
    text.strip_prefix("levelhead ")?.split_whitespace().next().map(str::to_owned)
}

/// The build of `binary`, if this program is older.
pub(super) async fn newer_build(binary: &Path) -> Option<Build> {
    let json = output_of(binary, &["version", "--json"]).await?;
    serde_json::from_slice(&json).ok().filter(|build| Build::own().is_older_than(build))
}

async fn output_of(binary: &Path, arguments: &[&str]) -> Option<Vec<u8>> {
    let mut command = Command::new(binary);
    let output = command.args(arguments).stdin(Stdio::null()).kill_on_drop(true).output();
    Some(timeout(VERSION_TIMEOUT, output).await.ok()?.ok()?.stdout)
}
