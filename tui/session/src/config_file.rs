//! Loads the cluster file together with what its run remembers: its UUID, overlays, env files and
//! variables.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use checkpoint::{etcd, etcd::Location, local::paths::StatePaths};
use driver_client::Offline;
use driver_config::{
    AgentListenConfig, ConfigError, Confirm, Inputs, Loaded, Resolved, Source, Startup,
};
use driver_protocol::Refusal;
use driver_sections::ProviderRegistry;
use reconciler_core::{
    desired::ClusterShape,
    hazard::Hazard,
    id::{GroupId, RunName, Uuid},
    limits,
};
use tui_text::command_hint::{CommandHints, quoted};

use super::{
    absolute_path::absolute,
    known_runs::{KnownRun, Remark, new_uuid},
    store,
};
use crate::{
    args::{global::Global, inputs::ResetFlags},
    output::exit::{Exit, Failure, chain},
    project_file, remote_command,
};

/// The reason that a verb reads the file.
#[derive(Clone, Copy)]
pub enum Purpose {
    /// To plan or apply it. Variables come from the environment.
    Apply(ResetFlags),
    /// To work on the run as it is. Variables are those of the last `up`.
    Manage,
}

/// A cluster file and its run.
pub struct ConfigFile {
    /// The absolute path, with links unresolved.
    path: PathBuf,
    purpose: Purpose,
    /// The text, if it could be read.
    pub source: Option<Source>,
    /// The inputs to load it with.
    pub inputs: Inputs,
    /// The run's name and UUID. An invalid or missing file may still have them.
    pub identity: Option<(RunName, Uuid)>,
    /// The run, if it has been applied and its state is on this machine.
    applied: Option<KnownRun>,
    /// The content, once it has been loaded.
    pub resolved: Option<Resolved>,
    /// The reason that the copy of a journal in etcd could not be updated.
    pub stale: Option<Failure>,
}

impl ConfigFile {
    /// Finds the run of `file` and its inputs. Creates nothing.
    pub fn locate(global: &Global, file: &Path, purpose: Purpose) -> Self {
        if let Some(sent) = remote_command::current().and_then(|command| command.file.clone()) {
            let config = Self::of_startup(global, file, purpose, sent.startup.clone());
            return Self { resolved: Some(sent.into_resolved(file)), ..config };
        }
        let (path, source) =
            (driver_config::absolute_path(file), driver_config::stand_in::read(file).ok());
        let state_dir = global.state_dir.as_deref().map(driver_config::absolute_path);
        let mut inputs = global.inputs.given();
        inputs.is_development = matches!(purpose, Purpose::Apply(flags) if flags.is_development);
        let in_file = |inputs: &Inputs| driver_config::identify_with(source.as_ref()?, inputs);
        let (declared, is_remote) = (in_file(&inputs), global.driver.attach.is_some());
        let applied = if is_remote {
            None
        } else {
            find_applied(declared.as_ref(), &path, state_dir.as_deref())
        };
        if let Some(applied) = &applied {
            reuse(&mut inputs, last_inputs(applied, &path), purpose);
        }
        let journaled = applied.as_ref().map(|it| (it.shape.run.clone(), it.shape.uuid));
        let identity = match in_file(&inputs).or(declared) {
            Some((run, Some(uuid))) => Some((run, uuid)),
            // Only the remote driver knows the UUID, and it accepts this one for its run's name.
            Some((run, None)) if is_remote => Some((run, Uuid::from_bytes([0; 16]))),
            Some((run, None)) => journaled.or_else(|| {
                let uuid = new_uuid(&run, &path, state_dir.as_deref());
                Some((run, uuid))
            }),
            None => journaled,
        };
        if in_file(&inputs).is_none_or(|(_, uuid)| uuid.is_none()) {
            // Without any identity the file is invalid, but a missing UUID is not among its errors.
            inputs.uuid = Some(identity.as_ref().map_or(Uuid::from_bytes([0; 16]), |it| it.1));
        }
        Self { path, purpose, source, inputs, identity, applied, resolved: None, stale: None }
    }

    /// Stands in for `file` without loading it. `global` names the state directory of the run.
    pub(crate) fn of_startup(
        global: &Global,
        file: &Path,
        purpose: Purpose,
        startup: Startup,
    ) -> Self {
        let (path, source) =
            (driver_config::absolute_path(file), driver_config::stand_in::read(file).ok());
        let applied = global.state_dir.as_deref().and_then(KnownRun::read);
        let mut inputs = global.inputs.given();
        if let Some(applied) = &applied {
            reuse(&mut inputs, last_inputs(applied, &path), Purpose::Manage);
        }
        inputs.uuid = startup.is_found_by_path.then_some(startup.uuid);
        let identity = Some((startup.run.clone(), startup.uuid));
        let resolved = Some(startup.into_resolved(file));
        Self { path, purpose, source, inputs, identity, applied, resolved, stale: None }
    }

    /// The file of the run `uuid`, whose journal is on a server and has the shape `live`.
    pub fn of_server(
        global: &Global,
        (file, purpose): (&Path, Purpose),
        (uuid, live): (Uuid, Option<ClusterShape>),
    ) -> Self {
        let mut config = Self::locate(global, file, purpose);
        config.inputs = global.inputs.given();
        if let Some(live) = &live {
            reuse(&mut config.inputs, Inputs::of_applied_elsewhere(live.origin(), file), purpose);
            config.inputs.kept_env_files = live.origin().releases.env_files();
        }
        config.inputs.uuid = Some(uuid);
        config.applied = live.map(KnownRun::elsewhere);
        config
    }

    pub(crate) const fn known_run(&self) -> Option<&KnownRun> {
        self.applied.as_ref()
    }

    /// Validates the file, which the user named `file`.
    pub fn load(
        &mut self,
        file: &Path,
        catalogue: &ProviderRegistry,
    ) -> Result<&Resolved, Failure> {
        let resolved = self.resolve(file, catalogue)?;
        self.check_name(&resolved.loaded.shape)?;
        if self.is_being_applied()
            && let Some(exposures) = resolved.exposures
        {
            return Err(ConfigError::Invalid(exposures).into());
        }
        Ok(self.resolved.insert(resolved))
    }

    /// Like [`Self::load`], and updates the copy of a journal that is in etcd.
    pub(super) fn load_current(
        &mut self,
        global: &Global,
        file: &Path,
        catalogue: &ProviderRegistry,
    ) -> Result<Loaded, Failure> {
        let resolved = self.load(file, catalogue)?;
        let loaded = resolved.loaded.clone();
        if resolved.store.kind != driver_config::StoreKind::Etcd || global.driver.attach.is_some() {
            return Ok(loaded);
        }
        match store::catch_up(resolved, &state_paths(global, &loaded.shape)?) {
            Ok(false) => {}
            // The last `up` may have had other inputs than the old copy says.
            Ok(true) => {
                *self = Self::locate(global, file, self.purpose);
                return Ok(self.load(file, catalogue)?.loaded.clone());
            }
            Err(failure) => self.stale = Some(failure),
        }
        Ok(loaded)
    }

    /// Updates the copy of a journal in etcd, for the file that a checkout has sent.
    pub(super) fn catch_up_sent(&mut self, global: &Global) -> Result<(), Failure> {
        let Some(sent) = self.resolved.as_ref().filter(|sent| sent.driver.is_delivered) else {
            return Ok(());
        };
        if sent.store.kind != driver_config::StoreKind::Etcd {
            return Ok(());
        }
        let paths = state_paths(global, &sent.loaded.shape)?;
        match store::catch_up(sent, &paths) {
            Ok(false) => {}
            Ok(true) => self.applied = KnownRun::read(paths.dir()),
            Err(failure) => self.stale = Some(failure),
        }
        Ok(())
    }

    /// Like [`Self::load`], but keeps nothing.
    pub fn resolve(
        &self,
        file: &Path,
        catalogue: &ProviderRegistry,
    ) -> Result<Resolved, ConfigError> {
        if let Some(sent) = self.resolved.as_ref().filter(|it| it.driver.is_delivered) {
            return Ok(sent.clone());
        }
        let source = self.source.clone().map_or_else(|| driver_config::stand_in::read(file), Ok)?;
        let mut result = driver_config::resolve(&source, &self.inputs, catalogue);
        if let Some(name) = project_file::of_conversion(file) {
            match &mut result {
                Ok(resolved) => {
                    let path = file.to_string_lossy();
                    let own = resolved.warnings.iter_mut().filter(|warning| warning.file == path);
                    own.for_each(|warning| warning.file.clone_from(&name));
                }
                // The path identifies the run, so only a text that is refused can have another.
                Err(error) => {
                    let named = Source { path: name.into(), ..source.clone() };
                    if let Err(same) = driver_config::resolve(&named, &self.inputs, catalogue) {
                        *error = same;
                    }
                }
            }
        }

        if result.is_ok() || self.applied.is_none() || !matches!(self.purpose, Purpose::Manage) {
            return result;
        }
        // The file may have gained a variable since the last `up`, or lost an env file. Neither
        // must prevent `down`.
        let mut inputs = self.inputs.clone();
        inputs.variables = Inputs::from_environment().variables;
        inputs.variables.extend(self.inputs.variables.clone());
        inputs.env_files.retain(|file| file.exists());
        driver_config::resolve(&source, &inputs, catalogue).or(result)
    }

    /// Refuses to give the UUID of a run to a file that names another run.
    fn check_name(&self, file: &ClusterShape) -> Result<(), Failure> {
        let by_path = self.applied.as_ref().filter(|_| self.inputs.uuid.is_some());
        let Some(other) = by_path.filter(|it| it.shape.run != file.run) else { return Ok(()) };
        let (dir, run) = (other.dir.display(), &other.shape.run);
        let text =
            format!("{dir} belongs to the run `{run}`, but the file declares `{}`", file.run);
        let hint = format!(
            "set `run = \"{run}\"` again; or, for a separate run, pass its --overlay and use \
             another --state-dir or none"
        );
        Err(Failure::new(Exit::Journal, text).hint(hint))
    }

    /// True if the user has overridden the check for `hazard`.
    pub fn allows(&self, hazard: Hazard) -> bool {
        matches!(self.purpose, Purpose::Apply(flags) if flags.allowed().contains(hazard))
    }

    /// True if the verb plans or applies the file.
    pub(super) const fn is_being_applied(&self) -> bool {
        matches!(self.purpose, Purpose::Apply(_))
    }

    /// The live shape as the journal had it when the verb started.
    pub fn applied(&self) -> Option<&ClusterShape> {
        self.applied.as_ref().map(|known| known.shape.as_ref())
    }

    /// True if the run has nodes to keep, and this content was the last to be applied.
    pub fn is_applied(&self) -> bool {
        self.is_unchanged() && self.applied().is_some_and(ClusterShape::wants_nodes)
    }

    /// True if this content was the last to be applied.
    pub fn is_unchanged(&self) -> bool {
        self.applied
            .as_ref()
            .zip(self.resolved.as_ref())
            .is_some_and(|(run, file)| run.file_digest.as_ref() == Some(&file.loaded.digest))
    }

    /// The shape that applies the file, if it is valid.
    pub fn shape_to_apply(&self) -> Option<ClusterShape> {
        let resolved = self.resolved.as_ref().filter(|it| !it.loaded.digest.is_empty())?;
        let shape = resolved.shape_to_apply(&self.inputs);
        let mut origin = shape.origin().clone();
        if let Purpose::Apply(flags) = self.purpose {
            origin.options.merge &= !flags.reset;
            origin.options.reset_inputs = flags.reset_inputs;
            origin.options.resumes = flags.resume;
            origin.options.keeps_finished = flags.keep_finished;
            origin.options.renews_certificates = flags.renew_certificates;
            origin.options.release.allowed = flags.allowed();
        }
        Some(shape.with_origin(origin))
    }

    /// `hints` with everything that a repeated `plan`, `apply` or `up` needs.
    pub fn complete(&self, hints: CommandHints) -> CommandHints {
        let flags = match self.purpose {
            Purpose::Apply(flags) => flags,
            Purpose::Manage => ResetFlags::default(),
        };
        let allowed = flags.allow.0.hazards().map(|hazard| format!(" --allow {hazard}"));
        let flags = [
            (flags.reset, " --reset"),
            (flags.reset_inputs, " --reset-inputs"),
            (flags.resume, " --resume"),
            (flags.keep_finished, " --keep-finished"),
            (flags.renew_certificates, " --renew-certificates"),
            (flags.force, " --force"),
        ];
        let flags =
            flags.into_iter().filter(|(is_set, _)| *is_set).map(|(_, flag)| flag.to_owned());
        // A credential is recorded as a marker, which differs from its value in the environment.
        let is_plain = |(name, value): &(&String, &String)| {
            let is_here = std::env::var(name).is_ok_and(|given| given == **value);
            is_here
                || (remote_command::current().is_some() && *value != reconciler_core::redact::MARK)
        };
        let variables = self.resolved.iter().flat_map(|resolved| &resolved.variables);
        hints.applying(variables.filter(is_plain), flags.chain(allowed).collect())
    }

    /// The hints for a verb that has failed. `reset` is given if it plans or applies the file.
    pub fn hints_after_failure(
        global: &Global,
        catalogue: &ProviderRegistry,
        file: &Path,
        reset: Option<ResetFlags>,
    ) -> CommandHints {
        let Some(reset) = reset else { return global.hints(file) };
        let mut config = Self::locate(global, file, Purpose::Apply(reset));
        config.resolved = config.resolve(file, catalogue).ok();
        config.complete(global.hints(file))
    }

    /// The variables that the file would take from the environment if they were not overridden by
    /// those of the last `up`.
    pub(crate) fn ignored_variables(&self, catalogue: &ProviderRegistry) -> Vec<String> {
        let mut inputs = self.inputs.clone();
        inputs.variables.extend(Inputs::from_environment().variables);
        let resolve = |source| driver_config::resolve(source, &inputs, catalogue).ok();
        let used = self.source.as_ref().filter(|_| self.applied.is_some()).and_then(resolve);
        let used = used.into_iter().flat_map(|resolved| resolved.variables);
        let ignored = used.filter(|(name, value)| self.inputs.variables.get(name) != Some(value));
        ignored.map(|(name, _)| name).collect()
    }

    /// One line for each problem that leaves the file valid.
    pub fn warnings(&self) -> Vec<String> {
        let all = self.resolved.as_ref().map_or(&[][..], |resolved| &resolved.warnings);
        let more = all.len().saturating_sub(driver_config::SHOWN_MAX);
        let shown = all.iter().take(driver_config::SHOWN_MAX).map(|it| format!("warning: {it}"));
        shown.chain((more > 0).then(|| format!("and {more} more warnings"))).collect()
    }

    /// Says which overlays and env files are those of the last `up`, if any are.
    pub fn reused_inputs_note(&self, global: &Global) -> Option<String> {
        reused_note(global, &self.inputs)
    }

    /// The runs that the user may have meant in place of this one.
    fn other_runs(&self, global: &Global) -> Vec<Remark> {
        let (Some((run, _)), Some(_)) = (&self.identity, self.inputs.uuid) else {
            return Vec::new();
        };
        if global.state_dir.is_some() || global.driver.attach.is_some() {
            return Vec::new();
        }

        // Runs of other names matter only until this one exists, and an overlay is meant to add one.
        let is_expected = self.applied.is_some() || !self.inputs.overlays.is_empty();
        let others = KnownRun::all(is_expected.then_some(run));
        let is_new = self.applied.is_none();
        others.iter().filter_map(|other| other.remark(&self.path, run, is_new)).collect()
    }

    /// Refuses to start an empty run in place of the one that the project had before it was moved.
    pub(crate) fn check_not_moved(&self, global: &Global) -> Result<(), Failure> {
        let Purpose::Apply(flags) = self.purpose else { return Ok(()) };
        if self.applied.is_some()
            || flags.is_development
            || self.allows(Hazard::EmptyData)
            || remote_command::current().is_some()
        {
            return Ok(());
        }

        for remark in self.other_runs(global) {
            if let Remark::Moved { fact, choice } = remark {
                // Commands in a hint would get the flags of the new run.
                let refusal =
                    Refusal::hazard(Hazard::EmptyData, "", Vec::new(), "run one of those");
                return Err(Failure { message: format!("{fact}. {choice}"), ..refusal.into() });
            }
        }
        Ok(())
    }

    /// Tells the user about runs that the file has left behind, and about what `up` carries over.
    pub fn notes(&self, global: &Global) -> Vec<String> {
        let mut notes = Vec::new();
        // The checkout has shown them.
        if remote_command::current().is_some() {
            return notes;
        }
        if let Purpose::Apply(_) = self.purpose {
            notes.extend(self.warnings());
        }
        if let Some(exposures) = self.resolved.as_ref().and_then(|file| file.exposures.as_ref()) {
            notes.extend(exposures.views().iter().map(|problem| format!("warning: {problem}")));
        }
        notes.extend(self.other_runs(global).iter().map(ToString::to_string));
        if let (Purpose::Apply(_), Some(live), Some(file)) =
            (self.purpose, self.applied(), self.shape_to_apply())
        {
            notes.extend(upgrade_notes(live, &file, self.resolved.as_ref()));
            notes.extend(reused_note(global, &self.inputs));
            notes.extend(unset_note(live, &self.inputs));
            notes.extend(kept_edits_note(live, &file));
        }
        notes
    }
}

/// The state directory of the run of `shape`.
pub fn state_paths(global: &Global, shape: &ClusterShape) -> Result<StatePaths, Failure> {
    match &global.state_dir {
        Some(dir) => Ok(StatePaths::new(absolute(dir)?)),
        None => StatePaths::of_run(&shape.run, shape.uuid).map_err(|error| {
            Failure::new(Exit::Journal, chain(&error))
                .hint("choose a state directory with --state-dir DIR")
        }),
    }
}

/// The run that a file was applied to. `declared` is the identity in the file.
fn find_applied(
    declared: Option<&(RunName, Option<Uuid>)>,
    file: &Path,
    state_dir: Option<&Path>,
) -> Option<KnownRun> {
    let is_by_path = |known: &KnownRun| known.shape.origin().found_by_path;
    match (state_dir, declared) {
        (Some(dir), _) => KnownRun::read(dir).filter(|known| {
            let is_declared =
                |(_, uuid): &(_, Option<Uuid>)| uuid.is_none_or(|uuid| uuid == known.shape.uuid);
            declared.is_some_and(is_declared) || is_by_path(known)
        }),
        (None, Some((run, Some(uuid)))) => {
            KnownRun::read(StatePaths::of_run(run, *uuid).ok()?.dir())
        }
        (None, Some((run, None))) => {
            KnownRun::all(Some(run)).into_iter().find(|known| known.is_from(file))
        }
        // The file is gone or has lost its name, so only its path can identify the run.
        (None, None) => {
            let all = KnownRun::all(None).into_iter();
            let mut found = all.filter(|known| is_by_path(known) && known.is_from(file));
            found.next().filter(|_| found.next().is_none())
        }
    }
}

/// The inputs that `run` was last applied with, for its file at `path`.
fn last_inputs(run: &KnownRun, path: &Path) -> Inputs {
    let origin = run.shape.origin();
    let has_moved = origin.path.as_deref().is_some_and(|old| !Path::new(old).exists());
    let elsewhere = Inputs::of_applied_elsewhere(origin, path);
    let are_here = || elsewhere.overlays.iter().chain(&elsewhere.env_files).all(|it| it.exists());
    if matches!(etcd::location(&run.dir), Ok(Location::Etcd(_))) || (has_moved && are_here()) {
        elsewhere
    } else {
        Inputs::of_applied(&origin.inputs)
    }
}

/// Completes `inputs` with those that the run was `last` applied with.
fn reuse(inputs: &mut Inputs, last: Inputs, purpose: Purpose) {
    match purpose {
        Purpose::Apply(flags) if flags.reset_inputs => return,
        Purpose::Apply(_) => {}
        Purpose::Manage => inputs.variables = last.variables,
    }
    if inputs.overlays.is_empty() {
        inputs.overlays = last.overlays;
    }
    if inputs.env_files.is_empty() {
        inputs.env_files = last.env_files;
    }
}

/// Names the rules that are new to a run whose last release was made before version 0.2.0.
fn upgrade_notes(
    live: &ClusterShape,
    file: &ClusterShape,
    resolved: Option<&Resolved>,
) -> Vec<String> {
    let last = live.origin().releases.list.iter().rfind(|release| release.is_plain_deploy());
    if last.is_none_or(|release| release.is_atomic.is_some()) {
        return Vec::new();
    }

    let mut rules = vec![
        "`rollback` also restores groups, routes and schedules",
        "`up` refuses an older commit, and the secrets of another run",
        "--env-file wins over `boot.env_file`",
    ];
    if file.is_atomic() {
        rules.push(
            "if one group fails, its whole release goes back, unless `deploy.atomic = false`",
        );
    }
    if resolved.is_some_and(|resolved| resolved.driver.host.is_some()) {
        rules.push("only `levelhead env` changes the run's variables");
    }
    rules.into_iter().map(|rule| format!("note: since 0.2.0, {rule}")).collect()
}

fn reused_note(global: &Global, inputs: &Inputs) -> Option<String> {
    let kinds = [
        ("--overlay", &global.inputs.overlay, &inputs.overlays),
        ("--env-file", &global.inputs.env_file, &inputs.env_files),
    ];
    let reused = kinds.into_iter().filter(|(_, given, _)| given.is_empty());
    let flags = reused.flat_map(|(flag, _, files)| {
        files.iter().map(move |file| format!("{flag} {}", quoted(file)))
    });
    let flags = flags.collect::<Vec<_>>().join(" ");
    (!flags.is_empty())
        .then(|| format!("note: using {flags} from the last `up`; --reset-inputs drops that"))
}

fn unset_note(live: &ClusterShape, inputs: &Inputs) -> Option<String> {
    let before = live.origin().inputs.variables.keys();
    let unset = before.filter(|name| !inputs.variables.contains_key(*name));
    let names = unset.map(String::as_str).collect::<Vec<_>>().join(", ");
    (!names.is_empty())
        .then(|| format!("warning: set in the environment of the last `up`, but not now: {names}"))
}

fn kept_edits_note(live: &ClusterShape, file: &ClusterShape) -> Option<String> {
    let live = &live.without_expiry();
    let (merged, file) = (file.with_live_edits_of(live), file.with_scale_of(live));
    // A dropped trial stays as a stopped slot, which nobody has edited.
    let is_edit = |(group, ..): &(GroupId, u32, u32)| {
        !live.trials(group).iter().any(|trial| trial.is_dropped)
    };

    let counts = driver_config::differs(&file.counts(), &merged.counts()).into_iter();
    let counts = counts.filter(is_edit).map(|(group, _, live)| format!("{group} scaled to {live}"));
    let offs = driver_config::differs(&file.offs(), &merged.offs()).into_iter();
    let offs = offs.filter(is_edit).map(|(group, _, live)| format!("{live} of {group} stopped"));
    let edits = counts.chain(offs).collect::<Vec<_>>().join(", ");
    (!edits.is_empty())
        .then(|| format!("note: keeping live edits ({edits}); `up --reset` undoes them"))
}

/// An empty configuration that replaces a file that could not be loaded.
pub(super) fn placeholder(file: &Path, (run, uuid): (RunName, Uuid)) -> Loaded {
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

/// A dummy identity for a remote run. The remote driver knows the real one.
pub(super) fn remote_identity() -> (RunName, Uuid) {
    ("elsewhere".parse().expect("the literal is a valid run name"), Uuid::from_bytes([0; 16]))
}

/// The run in `--state-dir`, if a driver is running there.
pub(super) fn identity_from_journal(global: &Global) -> Option<(RunName, Uuid)> {
    let paths = StatePaths::new(absolute(global.state_dir.as_deref()?).ok()?);
    let is_driven = Offline::is_driven(&paths).ok()?;
    is_driven.then(|| Offline::open(&paths).ok()?.identity())?
}
