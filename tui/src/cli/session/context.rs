//! What a verb works with: the file, the state directory, and a way to the driver.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use checkpoint::{
    local::{network_filesystem, paths::StatePaths},
    sqlite::reader::Reader,
    store::OpenError,
};
use driver::{
    AgentListenConfig, ConfigWatch, Content, Driver, DriverClient, Offline, Options, StartMode,
    api::{CallError, Client},
    config::{self, Confirm, Loaded, ProblemView, ProviderRegistry},
    start, system_clock,
    view::Edit,
};
use executor::secret::Secrets;
use reconciler_core::{
    desired::{ClusterShape, Origin},
    id::{ProviderName, RunName, Uuid},
    limits,
};
use tokio::time::Instant;

use super::{
    absolute_path::absolute,
    driver_gone::{DRIVERS_TRIED, is_gone},
    logging, ping, remote,
    remote::Remote,
};
use crate::{
    cli::{
        args::global::Global,
        output::{
            exit::{Exit, Failure, chain},
            print,
        },
    },
    command_hint::CommandHints,
};

/// How long a driver may have its lock without answering: as long as one that stops waits for what is under way and for
/// who reads its last answer, and a good while more.
const SHUTDOWN_GRACE: Duration = Duration::from_secs(15);
/// Time between two tries to reach it.
const ATTACH_PERIOD: Duration = Duration::from_millis(25);

/// A verb's surroundings.
pub(crate) struct Context {
    pub(crate) global: Global,
    pub(crate) catalogue: ProviderRegistry,
    pub(crate) file: PathBuf,
    pub(crate) loaded: Loaded,
    pub(crate) paths: StatePaths,
    /// Where the caller said that the run is.
    pub(crate) hints: CommandHints,
    /// The driver that the caller named, if one was.
    pub(crate) remote: Option<Remote>,
}

impl Context {
    /// Reads the file and finds the run's state.
    pub(crate) fn open(
        global: &Global,
        catalogue: &ProviderRegistry,
        file: &Path,
    ) -> Result<Self, Failure> {
        Self::with(global, catalogue, file, read(global, catalogue, file)?)
    }

    /// The same for a verb that only looks: a file that is not valid any more does not hide its run, and one that is
    /// gone does not while a driver has the state directory that was named.
    pub(crate) fn open_lenient(
        global: &Global,
        catalogue: &ProviderRegistry,
        file: &Path,
    ) -> Result<Self, Failure> {
        let failure = match read(global, catalogue, file) {
            Ok(loaded) => return Self::with(global, catalogue, file, loaded),
            Err(failure) => failure,
        };
        let source = config::read(file).ok();
        let of_file = source.as_ref().and_then(config::identify);
        let Some((run, uuid)) = of_file.or_else(|| identity_from_journal(global)) else {
            return Err(failure);
        };
        let what = if file.exists() { "is not valid" } else { "is not there" };
        print::note(format!("warning: {} {what}; its run is shown as it is", file.display()));
        Self::with(global, catalogue, file, placeholder(file, (run, uuid)))
    }

    fn with(
        global: &Global,
        catalogue: &ProviderRegistry,
        file: &Path,
        loaded: Loaded,
    ) -> Result<Self, Failure> {
        let paths = match &global.state_dir {
            Some(dir) => StatePaths::new(absolute(dir)?),
            None => StatePaths::of_run(&loaded.shape.run, loaded.shape.uuid).map_err(|error| {
                Failure::new(Exit::Journal, chain(&error)).hint("give one with --state-dir DIR")
            })?,
        };
        Ok(Self {
            global: global.clone(),
            catalogue: catalogue.clone(),
            file: file.to_owned(),
            loaded,
            paths,
            hints: CommandHints::new(file, global.state_dir.as_deref())
                .attached(global.driver.flags()),
            remote: remote::from_flags(&global.driver)?,
        })
    }

    /// The command line that does `words`, as it is run from here.
    pub(crate) fn command(&self, words: &str) -> String {
        self.hints.command(words)
    }

    /// The edit that makes the file's content the desired shape.
    ///
    /// # Errors
    /// The file was not read: a driver elsewhere was named, and there is none here.
    pub(crate) fn file_edit(&self) -> Result<Edit, Failure> {
        if self.loaded.digest.is_empty() {
            let text = format!("there is no {}, which says what is wanted", self.file.display());
            let hint = "name the file, or change counts with `levelhead scale GROUP=N`";
            return Err(Failure::new(Exit::Invalid, text).hint(hint));
        }
        Ok(Edit::File {
            shape: Box::new(located(&self.loaded.shape, &self.file)),
            digest: self.loaded.digest.clone(),
        })
    }

    /// What a driver, or a plan without one, waits for before `thing`: the first look at every provider.
    pub(crate) fn waiting_for(&self, thing: &str) -> String {
        let names: Vec<&str> = self.loaded.providers.keys().map(ProviderName::as_str).collect();
        format!("{thing} (each provider is looked at before: {})", names.join(", "))
    }

    /// Where relative paths of the file start.
    pub(crate) fn base_dir(&self) -> PathBuf {
        let dir = self.file.parent().filter(|dir| !dir.as_os_str().is_empty());
        dir.unwrap_or(Path::new(".")).to_owned()
    }

    /// What a driver of this run needs.
    pub(crate) fn options(&self, begin: StartMode, pace: Duration) -> Options {
        Options {
            paths: self.paths.clone(),
            run: self.loaded.shape.run.clone(),
            uuid: self.loaded.shape.uuid,
            providers: self.loaded.providers.clone(),
            catalogue: self.catalogue.clone(),
            base_dir: self.base_dir(),
            secrets: Secrets::new(self.base_dir()),
            parallelism: self.loaded.parallelism,
            pace,
            agents: Some(self.loaded.agents.clone()),
            follow: None,
            begin,
            clock: system_clock(),
        }
    }

    /// The file as a driver follows it.
    pub(crate) fn followed(&self) -> ConfigWatch {
        let (path, catalogue) = (self.file.clone(), self.catalogue.clone());
        let load = move || match config::load(&path, &catalogue) {
            Ok(Loaded { shape, providers, digest, confirm, .. }) => {
                let shape = located(&shape, &path);
                Ok(Content { shape, providers, digest, auto: confirm == Confirm::Auto })
            }
            Err(error) => {
                let first = error.to_views().into_iter().next();
                // A file that could not be read has no place.
                let describe = |view: ProblemView| match view.line {
                    0 => view.message,
                    line => format!("line {line}: {}", view.message),
                };
                Err(first.map_or_else(|| error.to_string(), describe))
            }
        };
        ConfigWatch { path: self.file.clone(), load: Arc::new(load) }
    }

    /// Logs beside the run from now on; a run that is elsewhere has its log there.
    pub(crate) fn log(&self) -> Result<Option<logging::Guard>, Failure> {
        if self.remote.is_some() {
            return Ok(None);
        }
        self.filesystem_warning().into_iter().for_each(print::note);
        logging::start(&self.paths, None).map(Some)
    }

    /// A warning, if the state directory is on a network file system.
    pub(crate) fn filesystem_warning(&self) -> Option<String> {
        let (dir, kind) = (self.paths.dir(), network_filesystem(self.paths.dir())?);
        Some(format!(
            "warning: {} is on {kind}; using it from two hosts at once corrupts the journal, so prefer a local --state-dir",
            dir.display()
        ))
    }

    /// True if a driver has the run.
    pub(crate) fn is_driven(&self) -> Result<bool, Failure> {
        Ok(self.remote.is_some() || Offline::is_driven(&self.paths)?)
    }

    /// The driver that has the run, if one has; it has answered once.
    ///
    /// A driver that ends holds its lock longer than its socket, and one that is killed may hold both a moment longer,
    /// in a process that it was just starting. Nothing is taken up there any more, so the lock is asked again.
    pub(crate) async fn attached(&self) -> Result<Option<DriverClient>, Failure> {
        if let Some(Remote { client, .. }) = &self.remote {
            client.answers().await?;
            return Ok(Some(DriverClient::Attached(client.clone())));
        }
        let client = Client::new(self.paths.socket());
        let deadline = Instant::now() + SHUTDOWN_GRACE;
        while self.is_driven()? {
            match ping::answer(&self.paths, &client).await? {
                Ok(()) => return Ok(Some(DriverClient::Attached(client))),
                Err(error) if !is_gone(&error) || Instant::now() >= deadline => {
                    return Err(error.into());
                }
                Err(_gone) => tokio::time::sleep(ATTACH_PERIOD).await,
            }
        }
        Ok(None)
    }

    /// What the driver that has the run answers; nothing where none has it. Where one ends before it answers, whoever
    /// has the run then is asked the same, so that only what changes nothing is asked for like this.
    pub(crate) async fn query_driver<T>(
        &self,
        ask: impl AsyncFn(&DriverClient) -> Result<T, CallError>,
    ) -> Result<Option<Result<T, CallError>>, Failure> {
        for _ in 1..DRIVERS_TRIED {
            let Some(link) = self.attached().await? else { return Ok(None) };
            match ask(&link).await {
                Err(error) if self.remote.is_none() && is_gone(&error) => {}
                answer => return Ok(Some(answer)),
            }
        }
        let Some(link) = self.attached().await? else { return Ok(None) };
        Ok(Some(ask(&link).await))
    }

    /// Takes the run for a moment if its journal has an older schema, which nothing can be planned on; true if it had.
    pub(crate) fn migrate_journal(&self) -> Result<bool, Failure> {
        if self.is_driven()? {
            return Ok(false);
        }
        let Err(OpenError::OlderSchema { found, known, .. }) = Reader::open(self.paths.dir())
        else {
            return Ok(false);
        };
        drop(self.take(StartMode::Waiting, Duration::ZERO)?);
        print::note(format!("brought the journal from schema {found} to {known}"));
        Ok(true)
    }

    /// Takes the run with a driver of this process.
    pub(crate) fn take(&self, begin: StartMode, pace: Duration) -> Result<Driver, Failure> {
        Ok(start(self.options(begin, pace))?)
    }
}

/// `shape` with the path of the file that declares it.
fn located(shape: &ClusterShape, file: &Path) -> ClusterShape {
    let mut origin = Origin::default();
    origin.path = std::path::absolute(file).ok().map(|path| path.display().to_string());
    shape.with_origin(origin)
}

/// Reads the file; where a driver elsewhere was named there need be none.
fn read(global: &Global, catalogue: &ProviderRegistry, file: &Path) -> Result<Loaded, Failure> {
    if file.exists() {
        return Ok(config::load(file, catalogue)?);
    }
    if global.driver.attach.is_some() {
        return Ok(placeholder(file, remote_identity()));
    }
    let message = format!("there is no {}", file.display());
    Err(Failure::new(Exit::Invalid, message).hint("`levelhead init` writes a starter file"))
}

/// What stands for a file that is not read: no shape, and the run that it would be of.
fn placeholder(file: &Path, (run, uuid): (RunName, Uuid)) -> Loaded {
    Loaded {
        path: file.to_owned(),
        digest: String::new(),
        shape: ClusterShape::empty(run, uuid),
        providers: BTreeMap::new(),
        agents: AgentListenConfig::default(),
        confirm: Confirm::Manual,
        parallelism: limits::PARALLELISM_DEFAULT,
    }
}

/// The run of a driver that was named: it knows itself which.
fn remote_identity() -> (RunName, Uuid) {
    ("elsewhere".parse().expect("it is a name"), Uuid::from_bytes([0; 16]))
}

/// The run in the state directory that was named, while a driver has it.
fn identity_from_journal(global: &Global) -> Option<(RunName, Uuid)> {
    let paths = StatePaths::new(absolute(global.state_dir.as_deref()?).ok()?);
    let is_driven = Offline::is_driven(&paths).ok()?;
    is_driven.then(|| Offline::open(&paths).ok()?.identity())?
}

/// Who changes things, for the journal.
pub(crate) fn who() -> String {
    let name = std::env::var("USER").or_else(|_unset| std::env::var("LOGNAME"));
    name.map_or_else(
        |_unset| format!("uid {}", rustix::process::getuid().as_raw()),
        |n| format!("op:{n}"),
    )
}
