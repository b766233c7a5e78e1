//! `levelhead status --all`: lists every run in the default state directory, and on the file's server.

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use checkpoint::{local::paths::StatePaths, store::OpenError};
use driver_api::Client;
use driver_client::{Offline, OfflineError};
use driver_controller::system_clock;
use driver_protocol::{RunState, query};
use driver_sections::ProviderRegistry;
use executor_util::task::{SpawnBoxed as _, spawn_blocking};
use reconciler_core::id::{Generation, RunName, Uuid};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tui_server::{Checkout, CommandLine, Kind};
use tui_session::{
    args::global::Global,
    context::Context,
    known_runs::KnownRun,
    output::{
        escape,
        exit::{Exit, Failure, Outcome, chain},
        print,
    },
    ping::is_stopped,
    target::Target,
};

/// The timeout for each driver's response. Drivers are queried concurrently.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The file in a state directory that names the generation at which the run is left out.
const UNLISTED: &str = "unlisted";

/// The state in JSON of a run without a driver.
const UNATTENDED: &str = "unattended";

/// The state of a run on a server that was not asked.
const ELSEWHERE: &str = "elsewhere";

/// One row of the table.
#[derive(Serialize, Deserialize)]
struct Line {
    run: String,
    uuid: String,
    driver: Option<u32>,
    state: String,
    counts: Option<(u32, u32, usize)>,
    /// True if the ready count comes from the journal and was not confirmed by a driver or an inspection.
    stale: bool,
    /// The generation of its `down`. Only the table says so; JSON keeps the state `unattended`.
    down_at: Option<Generation>,
    dir: String,
    /// The error, if the run cannot be read.
    problem: Option<String>,
    /// The server that has the run, unless this machine does.
    server: Option<String>,
}

fn state_dirs() -> Result<Vec<PathBuf>, Failure> {
    if let Some(server) = tui_server::running() {
        return Ok(server.all_runs()?);
    }
    let home = StatePaths::home().map_err(|error| Failure::new(Exit::Journal, chain(&error)))?;
    match fs::read_dir(&home) {
        Ok(dirs) => {
            // A hidden folder, such as that of converted Procfiles, is not a run.
            let is_run = |dir: &fs::DirEntry| !dir.file_name().to_string_lossy().starts_with('.');
            Ok(dirs.filter_map(Result::ok).filter(is_run).map(|dir| dir.path()).collect())
        }
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => {
            Err(Failure::new(Exit::Journal, format!("cannot read {}: {error}", home.display())))
        }
    }
}

/// Replaces the rows of the server that the file names, if any, by those that it reports.
async fn add_server(
    lines: &mut Vec<Line>,
    target: &Target<'_>,
    prune: bool,
) -> Result<(), Failure> {
    let words = ["levelhead", "status", "--all"].into_iter().chain(prune.then_some("--prune"));
    let words = words.map(Into::into).collect();
    let line = CommandLine {
        words,
        kind: Kind::Read,
        files: Vec::new(),
        reads_input: false,
        uses_volumes: false,
        sets_variables: false,
    };
    let global = target.global.clone();
    let catalogue = target.catalogue.clone();
    let file = target.file.to_owned();
    let asked = spawn_blocking(move || {
        Checkout::find(&global, &catalogue, &file, line)
            .map_or(Ok(None), |checkout| checkout.ask_server())
    });
    let answer = asked.await.map_err(|error| Failure::internal("cannot ask the server", &error))?;
    let Some((server, rows)) = answer? else { return Ok(()) };
    let rows: Vec<Line> = serde_json::from_slice(&rows)
        .map_err(|error| Failure::internal("cannot read the server's answer", &error))?;
    lines.retain(|line| line.server.as_ref() != Some(&server));
    lines.extend(rows.into_iter().map(|row| Line { server: Some(server.clone()), ..row }));
    Ok(())
}

/// Lists all runs. A run that cannot be read gets a row too, and does not fail the command.
pub async fn run(target: &Target<'_>, prune: bool) -> Outcome {
    let Target { global, catalogue, .. } = *target;
    let mut dirs = state_dirs()?;
    dirs.retain(|dir| dir.is_dir());
    dirs.sort();
    let mut queries = tokio::task::JoinSet::new();
    for (index, dir) in dirs.into_iter().enumerate() {
        queries.spawn_boxed(async move { (index, line(&StatePaths::new(dir)).await) });
    }
    let mut lines = queries.join_all().await;
    lines.sort_by_key(|(index, _)| *index);
    let mut lines: Vec<Line> = lines.into_iter().map(|(_, line)| line).collect();
    lines.retain(|line| !line.is_unlisted());
    for line in lines.extract_if(.., |line| prune && line.down_at.is_some()) {
        line.unlist()?;
    }
    if tui_server::running().is_some() {
        print::json(&lines)?;
        return Ok(Exit::Done);
    }
    for line in lines.iter_mut().filter(|line| line.stale && line.driver.is_none()) {
        line.inspect(global, catalogue).await;
    }
    if let Err(failure) = add_server(&mut lines, target, prune).await {
        print::note(format!("warning: the runs on the server are not listed: {}", failure.message));
    }
    if global.json {
        let runs: Vec<Value> = lines.iter().map(Line::json).collect();
        print::json(&json!({ "schema": 1, "runs": runs }))?;
        return Ok(Exit::Done);
    }
    print::line(format!(
        "{:<20} {:<10} {:>8} {:<12} {:>11} {:>6}  STATE DIRECTORY",
        "RUN", "UUID", "DRIVER", "STATE", "READY", "HELD"
    ));
    for line in &lines {
        print::line(escape::line(&line.text()));
    }
    if lines.iter().any(|line| line.stale) {
        print::note(
            "* stale: from the journal, not inspected; `levelhead status FILE` inspects one run",
        );
    }
    if lines.iter().any(|line| line.down_at.is_some()) {
        print::note(
            "to drop the runs that are down from this list: levelhead status --all --prune",
        );
    }
    lines.iter().filter_map(|line| line.problem.as_ref()).for_each(print::note);
    Ok(Exit::Done)
}

async fn line(paths: &StatePaths) -> Line {
    let dir = paths.dir().display().to_string();
    let unreadable = |state: &str, problem| {
        let (run, uuid) = ("?".to_owned(), String::new());
        Line {
            run,
            uuid,
            driver: None,
            state: state.to_owned(),
            counts: None,
            stale: false,
            down_at: None,
            problem,
            server: None,
            dir: dir.clone(),
        }
    };
    if let Some(server) = tui_server::moved_to(paths) {
        let name = paths.dir().file_name().unwrap_or_default().to_string_lossy();
        let run = name.rsplit_once('-').map_or(&*name, |(run, _uuid)| run).to_owned();
        return Line { run, server: Some(server), ..unreadable(ELSEWHERE, None) };
    }
    let offline = match Offline::open(paths) {
        Ok(offline) => offline,
        Err(error) => return unreadable(error_state(&error), Some(chain(&error))),
    };
    let Some((run, uuid)) = offline.identity() else { return unreadable("no shape yet", None) };
    let driven = Offline::is_driven(paths).unwrap_or(false);
    let owner = offline.recovery(driven).owner.filter(|owner| owner.drives).map(|owner| owner.pid);
    let stopped = owner.is_some_and(is_stopped);
    let live = if driven && !stopped { live_view(paths).await } else { None };
    let view = live.unwrap_or_else(|| journal_view(&offline, &run, uuid));
    let state = match view.state {
        RunState::Converged => "converged",
        RunState::Converging => "converging",
        RunState::Held => "held",
        // The driver holds the lock, but its process is suspended.
        RunState::Unattended if stopped => "stopped",
        // The driver holds the lock, but does not respond on its socket.
        RunState::Unattended if driven => "silent",
        RunState::Unattended => UNATTENDED,
    };
    Line {
        run: run.to_string(),
        uuid: uuid.to_string(),
        driver: view.driver.as_ref().map(|driver| driver.pid).or(owner),
        state: state.to_owned(),
        counts: Some((view.ready, view.want, view.holds.len())),
        stale: view.driver.is_none() && view.ready > 0,
        down_at: KnownRun::read(paths.dir())
            .filter(|known| !driven && view.nodes.is_empty() && known.shape.origin().down)
            .map(|known| known.shape.generation),
        dir,
        problem: None,
        server: None,
    }
}

/// A one-word form of the error, for the STATE column.
const fn error_state(error: &OfflineError) -> &'static str {
    match error {
        OfflineError::Journal(OpenError::Damaged { .. }) => "damaged",
        OfflineError::Journal(OpenError::NewerSchema { .. }) => "newer-schema",
        OfflineError::Journal(OpenError::OlderSchema { .. }) => "older-schema",
        OfflineError::Journal(_) | OfflineError::Start(_) | OfflineError::Refused(_) => {
            "unreadable"
        }
    }
}

/// Fetches the driver's view, or `None` if it does not respond in time.
async fn live_view(paths: &StatePaths) -> Option<driver_protocol::RunView> {
    let client = Client::new(paths.socket());
    tokio::time::timeout(TIMEOUT, client.run_view(None)).await.ok()?.ok()
}

fn journal_view(offline: &Offline, run: &RunName, uuid: Uuid) -> driver_protocol::RunView {
    offline.published(run, uuid, system_clock()()).run_view()
}

impl Line {
    fn is_unlisted(&self) -> bool {
        let marked = || fs::read_to_string(Path::new(&self.dir).join(UNLISTED)).ok();
        self.down_at.is_some_and(|generation| marked() == Some(generation.to_string()))
    }

    fn unlist(&self) -> Result<(), Failure> {
        let Self { run, dir, down_at: Some(generation), .. } = self else { return Ok(()) };
        fs::write(Path::new(dir).join(UNLISTED), generation.to_string()).map_err(|error| {
            Failure::new(Exit::Journal, format!("cannot write into {dir}: {error}"))
        })?;
        print::note(format!("{run} is no longer listed; its history and any data stay in {dir}"));
        Ok(())
    }

    /// Corrects the counts of a run without a driver, if its file still says how to reach its nodes.
    async fn inspect(&mut self, global: &Global, catalogue: &ProviderRegistry) -> Option<()> {
        let known = KnownRun::read(Path::new(&self.dir))?;
        let file = Path::new(known.shape.origin().path.as_ref()?);
        let global = Global { state_dir: Some(known.dir.clone()), ..global.clone() };
        let context = Context::open(&global, catalogue, file).ok();
        let context = context.filter(|it| it.loaded.shape.uuid == known.shape.uuid)?;
        let status = Box::pin(context.query(query::Status)).await.ok()?;
        self.counts = Some((status.view.ready, status.view.want, status.view.holds.len()));
        self.stale = !status.stale.is_empty();
        Some(())
    }

    fn text(&self) -> String {
        let uuid: String = self.uuid.chars().take(8).collect();
        let driver = self.driver.map_or_else(|| "-".to_owned(), |pid| pid.to_string());
        let mark = if self.stale { "*" } else { "" };
        let (ready, held) = self.counts.map_or_else(
            || ("-".to_owned(), "-".to_owned()),
            |(ready, want, held)| (format!("{ready}/{want}{mark}"), held.to_string()),
        );
        let run = &self.run;
        let dir = self.server.as_ref().map_or(self.dir.clone(), |server| format!("on {server}"));
        let state = match self.state.as_str() {
            _ if self.down_at.is_some() => "down",
            UNATTENDED => "unsupervised",
            state => state,
        };
        format!("{run:<20} {uuid:<10} {driver:>8} {state:<12} {ready:>11} {held:>6}  {dir}")
    }

    fn json(&self) -> Value {
        let (ready, want, held) = self.counts.map_or((None, None, None), |(ready, want, held)| {
            (Some(ready), Some(want), Some(held))
        });
        json!({
            "run": self.run, "uuid": self.uuid, "driver": self.driver, "state": self.state,
            "ready": ready, "want": want, "held": held, "dir": self.dir, "problem": self.problem,
            "stale": self.stale, "server": self.server,
        })
    }
}
