//! The hooks of a person's command line while it runs on the server.

use std::{
    ffi::OsString,
    fs::File,
    io::{self, IsTerminal as _},
    path::{Path, PathBuf},
    sync::{Mutex, OnceLock},
    time::Duration,
};

use driver_controller::StartMode;
use driver_protocol::{Edit, query};
use driver_server::{
    RunningCommand, VariablesChange, VariablesRequest, cannot, mark::MARK, remote_command::NewSets,
};
use executor_util::mutex::locked;
use tui_session::{
    args::global::Global,
    context::Context,
    output::{exit::Failure, print},
    remote_command,
    renewal::lock::announce_plan,
};

static CURRENT: OnceLock<RunningCommand> = OnceLock::new();
/// The sets that the edit of `env` names.
static PREPARED: Mutex<Option<NewSets>> = Mutex::new(None);

/// A remote command that this process has begun.
pub struct Entered {
    /// The command line to run.
    pub words: Vec<OsString>,
    running: &'static RunningCommand,
}

impl Entered {
    /// Points the parsed command line at the run on this server, and returns its cluster file.
    pub fn select_run(&self, global: &mut Global) -> PathBuf {
        global.state_dir = Some(self.running.state().dir().to_owned());
        global.inputs.overlay.clear();
        global.inputs.env_file.clear();
        global.driver.attach = None;
        self.running.cluster_file()
    }
}

/// Begins the remote command that is prepared in `dir`.
pub fn enter(dir: &Path) -> Result<Entered, Failure> {
    if !io::stdout().is_terminal() {
        print::raw(MARK);
    }
    let (running, command) = RunningCommand::enter(dir)?;
    Ok(Entered {
        words: remote_command::begin(command).words.clone(),
        running: CURRENT.get_or_init(|| running),
    })
}

/// The remote command that this process runs, if any.
pub fn running() -> Option<&'static RunningCommand> {
    CURRENT.get()
}

/// Prepares a change of the run's variables. [`before_change`] stores its values.
pub fn prepare_variables(
    running: &RunningCommand,
    request: &VariablesRequest,
) -> Result<VariablesChange, Failure> {
    let change = running.prepare_variables(request)?;
    *locked(&PREPARED) = Some(change.sets.clone());
    Ok(change)
}

/// Call it when `edit` has its turn. True if it would undo a change of the run's variables that was made
/// while it was prepared.
pub fn is_outdated(edit: &Edit) -> Result<bool, Failure> {
    let Some((running, command)) = CURRENT.get().zip(remote_command::current()) else {
        return Ok(false);
    };
    if edit.release_note().is_none_or(|note| note.values.variables.is_none()) {
        return Ok(false);
    }
    Ok(running.is_outdated(locked(&PREPARED).as_ref().unwrap_or(&command.sets))?)
}

/// Call it when the deploy of a remote command has its turn. An earlier one may have removed its images.
pub fn restore_images() {
    if let Some(running) = CURRENT.get() {
        running.restore_images();
    }
}

/// Switches the driver to this program, if the remote command may and a person has confirmed its plan.
pub async fn upgrade_driver(context: &Context) -> Result<(), Failure> {
    let Some(running) = CURRENT.get() else { return Ok(()) };
    let Some(build) = remote_command::current().and_then(|command| command.build.as_ref()) else {
        return Ok(());
    };
    let _lock = running.lock()?;
    let is_new = running.is_new_build(build)?;
    tui_systemd::standing::upgrade(context, is_new).await?;
    Ok(running.note_build(build)?)
}

/// Call it once a plan for `edit` is confirmed. In a remote command that applies the file, it installs that
/// file and starts the unit, which waits for the plan as long as the result lives.
pub async fn before_change(context: &Context, edit: &Edit) -> Result<Option<File>, Failure> {
    let Some(running) = CURRENT.get() else { return Ok(None) };
    let Some(command) = remote_command::current() else { return Ok(None) };
    if let (Edit::Variables(_), Some(sets)) = (edit, &*locked(&PREPARED)) {
        let _lock = running.lock()?;
        running.commit_variables(sets)?;
    }
    if !matches!(edit, Edit::File { .. }) {
        return Ok(None);
    }
    let _lock = running.lock()?;
    running.commit(command, &context.options(StartMode::Waiting, Duration::ZERO))?;
    let announced = announce_plan(&context.paths).map_err(cannot("lock the state directory"))?;
    tui_systemd::standing::start_unit(context).await?;
    if command.staged.references().next().is_some()
        && context.is_driven()?
        && let Some(driver) = &context.query(query::Run).await?.driver
    {
        running.adapt_secrets(command, &driver.version)?;
    }
    Ok(Some(announced))
}
