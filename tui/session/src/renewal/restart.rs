//! Executes the driver's program again in the same process, and tells it how to continue.

use std::{
    env, fs, io,
    os::unix::process::CommandExt as _,
    path::{Path, PathBuf},
    process::Command,
    sync::OnceLock,
    thread,
    time::Duration,
};

use driver_config::absolute_path;
use driver_controller::{StartMode, private_file};
use driver_event_loop::work_state::EarlyEnd;
use driver_runtime::Driver;
use driver_sections::ProviderRegistry;
use executor_os::{executable, fd_limit, table::children};
use reconciler_core::id::Fence;
use rustix::process::{Resource, WaitOptions, getpid, setrlimit, waitpid};
use serde::{Deserialize, Serialize};
use tokio::{net::UnixStream, time::Instant};

use super::variables::Variables;
use crate::{
    args::{global::Global, inputs::ResetFlags},
    config_file::{ConfigFile, Purpose},
    context::Context,
    output::exit::{Exit, Failure},
    saved::{Saved, search_path},
};

/// Holds the [`Handover`].
const VARIABLE: &str = "LEVELHEAD_HANDOVER";
/// Holds the [`UnitRenewal`].
const UNIT_FILE: &str = "renewed.json";
/// How long a renewed driver waits for a command that has taken the run's lock in the meantime.
const LOCK_TIMEOUT: Duration = Duration::from_mins(10);
const LOCK_PAUSE: Duration = Duration::from_millis(100);

/// The reason for a restart.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Stage {
    /// `up` has renewed the driver, and next confirms a plan that was made under this fence.
    AwaitsPlan(Fence),
    /// That plan was not confirmed.
    Resumes,
    /// A unit has started the driver with what an earlier `up` had replaced, or its disk has gone back.
    Boots,
}

/// The state that a driver passes to its next program.
#[derive(Clone, Serialize, Deserialize)]
pub struct Handover {
    pid: u32,
    /// The name of the process, which the kernel would take from the program's path.
    name: String,
    stage: Stage,
    dir: PathBuf,
    file: PathBuf,
    /// True if a background driver still exits with the command that started it.
    pub is_tied: bool,
}

impl Handover {
    /// The handover to this process, if it has restarted.
    pub fn inherited() -> Option<&'static Self> {
        static FOUND: OnceLock<Option<Handover>> = OnceLock::new();
        let read = || serde_json::from_str::<Self>(&env::var(VARIABLE).ok()?).ok();
        FOUND.get_or_init(|| read().filter(|it| it.pid == std::process::id())).as_ref()
    }

    /// The mode in which the first driver of this process starts.
    pub fn start_mode() -> StartMode {
        if Self::plan_fence().is_some() { StartMode::Waiting } else { StartMode::Driving }
    }

    fn plan_fence() -> Option<Fence> {
        let Stage::AwaitsPlan(fence) = Self::inherited()?.stage else { return None };
        Some(fence)
    }

    /// Makes `driver` accept the plan that this process has restarted for, if it waits for one.
    pub(crate) fn prepare(driver: Driver, begin: StartMode) -> Driver {
        match Self::plan_fence().filter(|_| begin == StartMode::Waiting) {
            Some(fence) => driver.planning_under(fence),
            None => driver,
        }
    }

    /// Opens the run. After a renewal the file is not read: only `up` has all of its inputs.
    pub fn open(&self, global: &Global, catalogue: &ProviderRegistry) -> Result<Context, Failure> {
        executable::set_name(self.name.trim_end());
        reap_children();
        let mut global = Global { state_dir: Some(self.dir.clone()), ..global.clone() };
        let (global, file) = (&mut global, &self.file);
        global.inputs.overlay.clear();
        global.inputs.env_file.clear();
        let purpose = match self.stage {
            Stage::AwaitsPlan(_) => Some(Purpose::Apply(ResetFlags::default())),
            Stage::Resumes => Some(Purpose::Manage),
            Stage::Boots => None,
        };
        let Some((purpose, saved)) = purpose.zip(Saved::read(&self.dir)) else {
            return Context::open(global, catalogue, file)
                .or_else(|failure| Context::open_last_applied(global, catalogue, file, failure));
        };
        let config = ConfigFile::of_startup(global, file, purpose, saved.startup);
        Context::with_config(global, catalogue, file, config)
    }
}

/// Like [`Context::take`]. A driver that has restarted waits if a command has taken its place.
pub async fn take(context: &Context, begin: StartMode, pace: Duration) -> Result<Driver, Failure> {
    let deadline = Instant::now() + LOCK_TIMEOUT;
    let has_restarted = Handover::inherited().is_some_and(|it| it.stage != Stage::Boots);
    loop {
        match context.take(begin, pace) {
            Err(it) if it.exit == Exit::Refused && has_restarted && Instant::now() < deadline => {
                tokio::time::sleep(LOCK_PAUSE).await;
            }
            taken => return taken,
        }
    }
}

/// Waits for the shims and proxies of the previous program, whose threads did that until now.
fn reap_children() {
    for child in children(getpid()).unwrap_or_default() {
        let reap = move || rustix::io::retry_on_intr(|| waitpid(Some(child), WaitOptions::empty()));
        drop(thread::Builder::new().name("reaper".to_owned()).spawn(reap));
    }
}

/// The `PATH` and the file of a driver.
type Place = (Option<String>, PathBuf);

/// The renewal of a driver under systemd or launchd. It applies to every start, until the unit is changed.
#[derive(Serialize, Deserialize)]
struct UnitRenewal {
    in_unit: Place,
    renewed: Place,
}

impl UnitRenewal {
    fn read(dir: &Path) -> Option<Self> {
        serde_json::from_slice(&fs::read(dir.join(UNIT_FILE)).ok()?).ok()
    }
}

fn is_in_unit() -> bool {
    crate::launchd::is_agent() || env::var_os("NOTIFY_SOCKET").is_some_and(|name| !name.is_empty())
}

/// A restart that is due once the driver has shut down.
pub struct Restart {
    pub handover: Handover,
    variables: Variables,
    /// The command that asked for it. The restart closes the connection.
    client: Option<UnixStream>,
}

impl Restart {
    pub(super) fn new(
        context: &Context,
        file: PathBuf,
        stage: Stage,
        variables: Variables,
    ) -> Self {
        Self::in_dir(context.paths.dir(), file, stage, variables)
    }

    fn in_dir(dir: &Path, file: PathBuf, stage: Stage, variables: Variables) -> Self {
        let (pid, dir) = (std::process::id(), dir.to_owned());
        let name = executable::name();
        let handover = Handover { pid, name, stage, dir, file, is_tied: false };
        Self { handover, variables, client: None }
    }

    /// The restart that a driver needs after it has ended by itself, with [`Driver::early_end`].
    pub fn after(context: &Context, end: Option<&EarlyEnd>) -> Result<Option<Self>, Failure> {
        match end {
            Some(EarlyEnd::Restart) => {
                let file = context.file.clone();
                Ok(Some(Self::new(context, file, Stage::Boots, Variables::default())))
            }
            // After a failure, systemd would try again until the original server happens to be down.
            Some(EarlyEnd::Refuse(why)) if !is_in_unit() => {
                Err(Failure::new(Exit::Unavailable, why.clone())
                    .hint("then run `levelhead driver -d`"))
            }
            Some(EarlyEnd::Refuse(_)) | None => Ok(None),
        }
    }

    /// The restart that gives a unit's driver the `PATH` and the file of its last renewal.
    pub fn of_unit(global: &Global, file: &Path) -> Option<Self> {
        let dir = absolute_path(global.state_dir.as_deref().filter(|_| is_in_unit())?);
        let UnitRenewal { in_unit, renewed } = UnitRenewal::read(&dir)?;
        if in_unit != (search_path(), absolute_path(file)) || in_unit == renewed {
            return None;
        }
        let mut variables = Variables::default();
        variables.set.extend(renewed.0.map(|path| ("PATH".to_owned(), path)));
        Some(Self::in_dir(&dir, renewed.1, Stage::Boots, variables))
    }

    /// Records the renewal for [`Self::of_unit`]. `old` is the file of the present driver.
    pub(super) fn save_for_unit(&self, old: &Path, path: Option<String>) -> io::Result<()> {
        if !is_in_unit() {
            return Ok(());
        }
        let Handover { dir, file, .. } = &self.handover;
        let earlier = Handover::inherited().and_then(|_| UnitRenewal::read(dir));
        let in_unit = earlier.map_or_else(|| (search_path(), old.to_owned()), |it| it.in_unit);
        let renewal = UnitRenewal { in_unit, renewed: (path, file.clone()) };
        private_file::replace(&dir.join(UNIT_FILE), &serde_json::to_vec(&renewal)?)
    }

    pub(super) fn closing(self, client: UnixStream) -> Self {
        Self { client: Some(client), ..self }
    }

    /// Replaces the program of this process. Returns only if that fails.
    pub fn execute(self) -> Failure {
        let Self { handover, variables, client: _client } = self;
        let failed = |error: &io::Error| Failure::internal("cannot restart the driver", error);
        let handover = match serde_json::to_string(&handover) {
            Ok(text) => text,
            Err(error) => return failed(&error.into()),
        };
        // Nodes get the limit that the driver had before it raised its own.
        if let Some(limit) = fd_limit::raise_limit() {
            setrlimit(Resource::Nofile, limit).unwrap_or_default();
        }
        let mut command = Command::new(executable::running());
        let mut words = env::args_os();
        command.arg0(words.next().unwrap_or_default()).args(words).envs(variables.set);
        for name in variables.unset {
            command.env_remove(name);
        }
        failed(&command.env(VARIABLE, handover).exec())
    }
}
