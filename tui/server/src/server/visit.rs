//! The process that runs a person's command line on the server.

use std::{
    env,
    ffi::OsString,
    fs::{self, File},
    io::{self, IsTerminal as _, Write as _},
    path::{Path, PathBuf},
    sync::OnceLock,
};

use checkpoint::local::{make_dir, paths::StatePaths};
use driver_protocol::Edit;
use rustix::process::{Pid, Signal, kill_process};
use tracing::debug;
use tui_session::{
    args::global::Global,
    context::Context,
    output::{
        exit::{Exit, Failure, chain},
        print,
    },
    renewal::lock::announce_plan,
    visit::{self, Visit},
};

use super::{
    builds,
    home::{Home, is_locked},
    project, secrets,
};
use crate::{
    error::{MoveError, Outcome, ServerError, cannot},
    journal::read_json,
    mark::MARK,
};

/// The file of a visit's directory with its [`Visit`].
pub(super) const VISIT: &str = "visit.json";
/// Has the process ID of the command, and is locked while that runs.
const PID: &str = "pid";

static CURRENT: OnceLock<Current> = OnceLock::new();

/// The visit of this process.
struct Current {
    dir: PathBuf,
    _locked_pid: File,
}

/// A visit that this process has begun.
pub struct Entered {
    /// The command line to run.
    pub words: Vec<OsString>,
    home: Home,
    state: StatePaths,
}

impl Entered {
    /// Points the parsed command line at the run on this server, and returns its cluster file.
    pub fn select_run(&self, global: &mut Global) -> PathBuf {
        global.state_dir = Some(self.state.dir().to_owned());
        global.inputs.overlay.clear();
        global.inputs.env_file.clear();
        global.driver.attach = None;
        self.home.file()
    }
}

/// Begins the visit that is prepared in `dir`.
pub fn enter(dir: &Path) -> Outcome<Entered> {
    if !io::stdout().is_terminal() {
        print::raw(MARK);
    }
    let visit: Visit = read_json(&dir.join(VISIT))?.ok_or(ServerError::VisitEnded)?;
    let home = Home::of_visit(dir);
    let begin = || {
        let mut pid = File::create(dir.join(PID))?;
        write!(pid, "{}", std::process::id())?;
        pid.lock()?;
        CURRENT.get_or_init(|| Current { dir: dir.to_owned(), _locked_pid: pid });
        fs::create_dir_all(home.project())?;
        env::set_current_dir(home.project())
    };
    begin().map_err(cannot(format!("use {}", dir.display())))?;
    if Home::preview(dir).dir().exists() {
        executor_remote::tunnel::leave_tunnels_alone();
    }
    Ok(Entered { words: visit.begin().words.clone(), state: home.state_for(dir), home })
}

/// Signals the command of the visit in `dir`. Returns false if it does not run.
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

/// Call it when the deploy of a visit has its turn. An earlier one may have removed its images.
pub fn restore_images() {
    if let Some(Current { dir, .. }) = CURRENT.get() {
        super::images::restore(dir);
    }
}

/// Switches the driver to this program, if the visit may and a person has confirmed its plan.
pub async fn upgrade_driver(context: &Context) -> Outcome {
    let Some(Current { dir, .. }) = CURRENT.get() else { return Ok(()) };
    let Some(build) = visit::current().and_then(|visit| visit.build.as_ref()) else {
        return Ok(());
    };
    let home = Home::of_visit(dir);
    let _lock = home.lock()?;
    let is_new = !builds::known(&home)?.contains(build);
    tui_systemd::standing::upgrade(context, is_new).await?;
    builds::note(&home, build)
}

/// Call it once a plan for `edit` is confirmed. In a visit that applies the file, it installs that
/// file and starts the unit, which waits for the plan as long as the result lives.
pub async fn before_change(context: &Context, edit: &Edit) -> Outcome<Option<File>> {
    let Some(Current { dir, .. }) = CURRENT.get() else { return Ok(None) };
    let Some(visit) = visit::current() else { return Ok(None) };
    if !matches!(edit, Edit::File { .. }) {
        return Ok(None);
    }
    let _lock = Home::of_visit(dir).lock()?;
    if visit::moved_path(&context.paths).exists() {
        return Err(MoveError::UnderWay.into());
    }
    project::commit(dir, visit)?;
    project::unpack_boot_files(dir, visit, context)?;
    make_dir(context.paths.dir()).map_err(|error| Failure::new(Exit::Journal, chain(&error)))?;
    let announced = announce_plan(&context.paths).map_err(cannot("lock the state directory"))?;
    tui_systemd::standing::start_unit(context).await?;
    secrets::give_to_old_driver(&Home::of_visit(dir), visit, context).await?;
    Ok(Some(announced))
}
