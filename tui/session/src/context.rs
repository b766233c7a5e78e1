//! The inputs of a verb: the cluster file, the state directory and access to the driver.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use checkpoint::{
    etcd::Cluster,
    local::{is_disk_full, network_filesystem, paths::StatePaths},
    read_journal,
    sqlite::env_values,
    store::OpenError,
};
use driver_api::Client;
use driver_client::{DriverClient, Offline};
use driver_config::{Loaded, delivered::SecretValues};
use driver_controller::{Options, StartMode, system_clock};
use driver_mailbox::usage::sampler::UsageSampler;
use driver_protocol::Edit;
use driver_runtime::{Driver, start, start_leading};
use driver_sections::ProviderRegistry;
use executor_secret::Secrets;
use reconciler_core::id::ProviderName;
use tokio::time::Instant;
use tui_text::command_hint::CommandHints;

use super::{
    background::{claim, launcher::Launcher},
    config_file::{
        ConfigFile, Purpose, identity_from_journal, placeholder, remote_identity, state_paths,
    },
    driver_gone::{DRIVERS_TRIED, DriverError, is_gone},
    logging, ping, project_file, remote,
    remote::Remote,
    remote_command, renewal, saved, store,
};
use crate::{
    args::global::Global,
    output::{
        exit::{Exit, Failure},
        print,
    },
};

/// How long a driver may hold the lock without accepting connections. Well above the time that a
/// graceful shutdown takes.
const SHUTDOWN_GRACE: Duration = Duration::from_secs(15);
/// Interval between connection attempts.
const ATTACH_PERIOD: Duration = Duration::from_millis(25);

pub struct Context {
    pub global: Global,
    pub catalogue: ProviderRegistry,
    pub file: PathBuf,
    pub loaded: Loaded,
    /// The inputs of the file, and the run as it was last applied.
    pub config: Box<ConfigFile>,
    pub paths: StatePaths,
    /// Completes suggested commands with the user's file, state directory and driver flags.
    pub hints: CommandHints,
    /// The driver given with `--attach`.
    pub remote: Option<Remote>,
    /// If set, it starts the driver that the verb needs, and none is embedded.
    pub launcher: Option<Box<Launcher>>,
    /// Without a driver, keeps the readings of CPU time from one query to the next.
    pub(crate) sampler: Arc<UsageSampler>,
    /// Set on the server of `[driver] host`, where these are the only secrets.
    pub(crate) secret_values: Option<SecretValues>,
}

impl Context {
    /// Loads the file as it was last applied, and locates the run's state.
    pub fn open(
        global: &Global,
        catalogue: &ProviderRegistry,
        file: &Path,
    ) -> Result<Self, Failure> {
        Self::open_for(global, catalogue, file, Purpose::Manage)
    }

    /// Like [`Self::open`], for any purpose.
    pub fn open_for(
        global: &Global,
        catalogue: &ProviderRegistry,
        file: &Path,
        purpose: Purpose,
    ) -> Result<Self, Failure> {
        Self::with_config(global, catalogue, file, ConfigFile::locate(global, file, purpose))
    }

    /// Like [`Self::open`], for verbs that only read. An invalid file is tolerated if it still
    /// identifies the run. A missing one is tolerated if the run is found by its path, or while a
    /// driver supervises it.
    pub fn open_lenient(
        global: &Global,
        catalogue: &ProviderRegistry,
        file: &Path,
    ) -> Result<Self, Failure> {
        let mut config = ConfigFile::locate(global, file, Purpose::Manage);
        let failure = match read(global, catalogue, file, &mut config) {
            Ok(loaded) => return Self::with(global, catalogue, file, config, loaded),
            Err(failure) if failure.exit == Exit::Journal => return Err(failure),
            Err(failure) => failure,
        };
        let driven =
            || saved::driven_from(global, file).map(|it| (it.shape.run.clone(), it.shape.uuid));
        let identity = config.identity.clone().or_else(|| identity_from_journal(global));
        let Some(identity) = identity.or_else(driven) else { return Err(failure) };
        print::note(format!("warning: {}; showing the run without it", project_file::fault(file)));
        Self::with(global, catalogue, file, config, placeholder(file, identity))
    }

    /// Opens a run whose file was refused with `failure`, using only the file's providers. Returns
    /// `failure` if the run is unknown, or if no driver runs and a provider in use is unreadable.
    pub fn open_salvaged(
        global: &Global,
        catalogue: &ProviderRegistry,
        file: &Path,
        failure: Failure,
    ) -> Result<Self, Failure> {
        let config = ConfigFile::locate(global, file, Purpose::Manage);
        let is_known = config.applied().is_some() || global.driver.attach.is_some();
        let (Some(source), Some(identity), true) =
            (&config.source, config.identity.clone(), is_known && failure.exit == Exit::Invalid)
        else {
            return Err(failure);
        };
        let providers = config
            .applied()
            .and_then(|live| driver_config::providers_for(live, source, &config.inputs, catalogue));
        let is_complete = providers.is_some();
        let loaded =
            Loaded { providers: providers.unwrap_or_default(), ..placeholder(file, identity) };
        let context = Self::with(global, catalogue, file, config, loaded)?;
        if !is_complete && !context.is_driven()? {
            let hint = "fix the file and try again: its providers are needed to reach the nodes";
            return Err(failure.hint(hint));
        }
        let fault = project_file::fault(file);
        print::note(format!("warning: {fault}; using the run as it was last applied"));
        Ok(context)
    }

    /// Opens the run of a `config` that is loaded already.
    pub fn with_config(
        global: &Global,
        catalogue: &ProviderRegistry,
        file: &Path,
        mut config: ConfigFile,
    ) -> Result<Self, Failure> {
        let loaded = match &config.resolved {
            Some(resolved) => resolved.loaded.clone(),
            None => read(global, catalogue, file, &mut config)?,
        };
        Self::with(global, catalogue, file, config, loaded)
    }

    fn with(
        global: &Global,
        catalogue: &ProviderRegistry,
        file: &Path,
        config: ConfigFile,
        loaded: Loaded,
    ) -> Result<Self, Failure> {
        config.check_not_moved(global)?;
        config.notes(global).iter().for_each(print::note);
        let paths = state_paths(global, &loaded.shape)?;
        // Providers that a verb builds find their documents through this.
        drop(driver_documents::of(&paths));
        let mut context = Self {
            global: global.clone(),
            catalogue: catalogue.clone(),
            file: file.to_owned(),
            loaded,
            paths,
            hints: config.complete(global.hints(file)),
            config: Box::new(config),
            remote: remote::from_flags(&global.driver)?,
            launcher: None,
            sampler: Arc::default(),
            secret_values: None,
        };
        context.secret_values = remote_command::secret_values(&context.base_dir());
        if let Err(failure) = context.refresh_shared() {
            context.config.stale = Some(failure);
        }
        context.supply_env_values();
        Ok(context)
    }

    /// Completes a journal that has come without the values of the env files, as from a backup or etcd.
    fn supply_env_values(&self) {
        let Some(file) = &self.config.resolved else { return };
        let values = file.env_file_values();
        if let Err(error) = env_values::supply(self.paths.dir(), values.iter().map(String::as_str))
        {
            // Whatever needs the journal next reports its problems.
            tracing::debug!(%error, "cannot give the journal the values of the env files");
        }
    }

    /// The same run, with its file and its live shape as they are now. It prints nothing.
    pub fn reloaded(&self) -> Result<Self, Failure> {
        let mut config = ConfigFile::locate(&self.global, &self.file, Purpose::Manage);
        let loaded = config.load(&self.file, &self.catalogue)?.loaded.clone();
        if loaded.shape.uuid != self.loaded.shape.uuid {
            let text = format!("{} now declares another run", self.file_name());
            return Err(Failure::new(Exit::Invalid, text));
        }
        Ok(Self {
            global: self.global.clone(),
            catalogue: self.catalogue.clone(),
            file: self.file.clone(),
            loaded,
            config: Box::new(config),
            paths: self.paths.clone(),
            hints: self.hints.clone(),
            remote: self.remote.clone(),
            launcher: None,
            sampler: Arc::clone(&self.sampler),
            secret_values: self.secret_values.clone(),
        })
    }

    /// The name of the file in messages.
    pub fn file_name(&self) -> String {
        project_file::shown(&self.file).display().to_string()
    }

    /// The complete command line for `words`, a verb with its arguments.
    pub fn command(&self, words: &str) -> String {
        self.hints.command(words)
    }

    /// The command that starts a background driver. It is `up`, unless that could undo live
    /// edits or lose the variables of the last `up`.
    pub fn supervise_command(&self) -> String {
        let file = &self.loaded.shape;
        let is_as_declared = self.config.applied().is_none_or(|live| {
            let has_variables = !live.origin().inputs.variables.is_empty();
            !has_variables
                && live.counts() == file.with_scale_of(live).with_dropped_trials_of(live).counts()
                && live.offs() == file.offs()
        });
        self.command(if is_as_declared { "up" } else { "driver -d" })
    }

    /// The edit that makes the file's content the desired shape.
    ///
    /// # Errors
    ///
    /// Fails if there is no file, which is possible with `--attach`.
    pub fn file_edit(&self) -> Result<Edit, Failure> {
        let Some(shape) = self.config.shape_to_apply() else {
            let text = format!("there is no {} to apply", self.file.display());
            let hint = "name the file, or change counts with `levelhead scale GROUP=N`";
            return Err(Failure::new(Exit::Invalid, text).hint(hint));
        };
        Ok(Edit::File { shape: Box::new(shape), digest: self.loaded.digest.clone() })
    }

    /// Describes a wait for `thing`, which needs a first inspection of every provider.
    pub fn waiting_for(&self, thing: &str) -> String {
        let names: Vec<&str> = self.loaded.providers.keys().map(ProviderName::as_str).collect();
        let first = format!(" (providers to inspect first: {})", names.join(", "));
        format!("{thing}{}", if names.is_empty() { "" } else { &first })
    }

    /// The directory against which relative paths in the file are resolved.
    pub fn base_dir(&self) -> PathBuf {
        let dir = self.file.parent().filter(|dir| !dir.as_os_str().is_empty());
        dir.unwrap_or(Path::new(".")).to_owned()
    }

    /// The options for a driver of this run.
    pub fn options(&self, begin: StartMode, pace: Duration) -> Options {
        Options {
            paths: self.paths.clone(),
            run: self.loaded.shape.run.clone(),
            uuid: self.loaded.shape.uuid,
            providers: self.providers(),
            catalogue: self.catalogue.clone(),
            base_dir: self.base_dir(),
            secrets: match &self.secret_values {
                Some(values) => values.vault(&self.base_dir()),
                None => Secrets::new(self.base_dir()).with_proven(renewal::inherited_secrets()),
            },
            parallelism: self.loaded.parallelism,
            pace,
            agents: Some(self.loaded.agents.clone()),
            follow: None,
            begin,
            clock: system_clock(),
        }
    }

    /// Makes `driver` reload the run's file.
    pub fn watching(&self, driver: Driver) -> Driver {
        let ignored = self.config.ignored_variables(&self.catalogue).join(", ");
        if !ignored.is_empty() && !self.config.is_being_applied() {
            tracing::warn!(
                "using the variables of the last `up`, not those of this environment ({ignored}); \
                 run `levelhead up` to change them"
            );
        }
        driver.watching(self.file.clone(), self.config.inputs.clone())
    }

    /// Starts logging to the state directory, unless the driver is remote.
    pub fn log(&self) -> Result<Option<logging::Guard>, Failure> {
        // Logging starts once per process, but a command may make several changes.
        if self.remote.is_some() || tracing::dispatcher::has_been_set() {
            return Ok(None);
        }
        self.filesystem_warning().into_iter().for_each(print::note);
        logging::start(&self.paths, &self.loaded.shape, None).map(Some)
    }

    /// A warning, if the state directory is on a network file system.
    pub fn filesystem_warning(&self) -> Option<String> {
        let (dir, kind) = (self.paths.dir(), network_filesystem(self.paths.dir())?);
        Some(format!(
            "warning: {} is on {kind}; using it from two hosts at once corrupts the journal, so prefer a local --state-dir",
            dir.display()
        ))
    }

    /// True if a driver holds the run's lock or is being renewed, or `--attach` was given.
    pub fn is_driven(&self) -> Result<bool, Failure> {
        Ok(self.remote.is_some()
            || Offline::is_driven(&self.paths)?
            || renewal::lock::is_held(&self.paths))
    }

    /// True if this machine has a driver of the run, even if that stands by.
    pub fn has_driver(&self) -> Result<bool, Failure> {
        Ok(self.is_driven()? || self.is_standing_by()?)
    }

    /// True if this machine has a driver that does not lead.
    pub fn is_standing_by(&self) -> Result<bool, Failure> {
        Ok(self.is_in_etcd() && claim::holder(&self.paths).is_some() && !self.is_driven()?)
    }

    /// True if a driver supervises the run, here or as the leader on another machine.
    pub fn is_supervised(&self) -> Result<bool, Failure> {
        let is_led = |cluster: Cluster| cluster.drivers().is_ok_and(|it| it.leader.is_some());
        Ok(self.is_driven()? || self.cluster().ok().flatten().is_some_and(is_led))
    }

    /// Connects to the run's driver and pings it. Returns `None` if no driver is running.
    ///
    /// A driver that is exiting holds its lock longer than its socket. After a kill, a child that
    /// it was spawning may briefly hold both. A failed connection is therefore retried for as long
    /// as the lock is held.
    pub async fn attached(&self) -> Result<Option<DriverClient>, Failure> {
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

    /// Sends a request to the driver. Returns `None` if no driver is running.
    ///
    /// If the driver exits before responding, the request goes to its successor, so it must be free
    /// of side effects.
    pub async fn query_driver<T, E: DriverError>(
        &self,
        ask: impl AsyncFn(&DriverClient) -> Result<T, E>,
    ) -> Result<Option<Result<T, E>>, Failure> {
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

    /// Migrates a journal with an older schema, which cannot be planned on. Returns true if it did.
    pub fn migrate_journal(&self) -> Result<bool, Failure> {
        if self.is_driven()? {
            return Ok(false);
        }
        let Err(OpenError::OlderSchema { found, known, .. }) = read_journal(self.paths.dir())
        else {
            return Ok(false);
        };
        drop(self.take(StartMode::Waiting, Duration::ZERO)?);
        print::note(format!("migrated the journal from schema {found} to {known}"));
        Ok(true)
    }

    /// The etcd cluster that has the run's journal. Fails if `[store]` changed without a move.
    pub fn cluster(&self) -> Result<Option<Cluster>, Failure> {
        store::cluster(self.config.resolved.as_ref(), &self.paths)
    }

    /// The etcd cluster that the file names, wherever the journal is.
    pub fn configured_cluster(&self) -> Result<Option<Cluster>, Failure> {
        self.config.resolved.as_ref().map_or(Ok(None), |file| store::configured(file, &self.paths))
    }

    /// Fails if the verb has no driver to use, and must not start one: another driver leads the run,
    /// or `[store]` was changed.
    pub fn check_may_lead(&self) -> Result<(), Failure> {
        if self.is_driven()? {
            return Ok(());
        }
        let refused = self.cluster()?.as_ref().map_or(Ok(()), store::refuse_if_led);
        // A standby on this machine may have been elected meanwhile.
        refused.or_else(|failure| if self.is_driven()? { Ok(()) } else { Err(failure) })
    }

    /// Creates the driver for one term of a leader. Every driver of a run in etcd starts here.
    pub fn lead(
        &self,
        leadership: checkpoint::etcd::Leadership,
        begin: StartMode,
        pace: Duration,
    ) -> Result<Driver, Failure> {
        let options = self.options(begin, pace);
        let driver = start_leading(options.clone(), leadership)?;
        self.save_startup(options);
        Ok(renewal::restart::Handover::prepare(driver, begin))
    }

    /// Locks the run, or becomes its leader, and creates an embedded driver.
    pub fn take(&self, begin: StartMode, pace: Duration) -> Result<Driver, Failure> {
        self.check_driver_belongs_here()?;
        if let Some(cluster) = self.cluster()? {
            return self.lead(store::lead(&cluster)?, begin, pace);
        }
        let options = self.options(begin, pace);
        let driver = start(options.clone())?;
        self.save_startup(options);
        Ok(renewal::restart::Handover::prepare(driver, begin))
    }

    /// Refuses a driver for a run that has left this machine, or that is to begin on a server.
    pub fn check_driver_belongs_here(&self) -> Result<(), Failure> {
        let host = self.config.resolved.as_ref().and_then(|it| it.driver.host.as_ref());
        let why = match host.filter(|_| !self.paths.journal().exists()) {
            Some(host) => format!("the run has not been started on {host}, its `[driver] host`"),
            None if remote_command::moved_path(&self.paths).exists() => {
                "the driver is being moved to another machine".to_owned()
            }
            None => return Ok(()),
        };
        Err(Failure::new(Exit::Refused, format!("{why}; nothing was changed")).hint("levelhead up"))
    }

    /// True if the run exists, and no driver can start until its disk has room.
    pub fn lacks_room(&self) -> bool {
        is_disk_full(self.paths.dir())
            && self.paths.journal().exists()
            && !Offline::is_driven(&self.paths).unwrap_or(false)
    }
}

/// Loads the file. With `--attach` it may be missing.
fn read(
    global: &Global,
    catalogue: &ProviderRegistry,
    file: &Path,
    config: &mut ConfigFile,
) -> Result<Loaded, Failure> {
    config.catch_up_sent(global)?;
    if let Some(sent) = &config.resolved {
        return Ok(sent.loaded.clone());
    }
    if file.exists() || driver_config::stand_in::is_used(file) {
        if let Err(error) = driver_config::stand_in::retire(file) {
            print::note(format!(
                "warning: cannot remove the file that `dev` had converted: {error}"
            ));
        }
        return config.load_current(global, file, catalogue);
    }
    if global.driver.attach.is_some() {
        return Ok(placeholder(file, remote_identity()));
    }
    let message = format!("there is no {}", file.display());
    Err(Failure::new(Exit::Invalid, message).hint("`levelhead init` writes a starter file"))
}

/// The user's name, as recorded in the journal.
pub fn who() -> String {
    if let Some(command) = remote_command::current() {
        return command.who.clone();
    }
    let name = std::env::var("USER").or_else(|_unset| std::env::var("LOGNAME"));
    name.map_or_else(
        |_unset| format!("uid {}", rustix::process::getuid().as_raw()),
        |n| format!("op:{n}"),
    )
}
