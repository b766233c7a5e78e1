//! Decides where a command runs, and takes it through the steps of a visit.

use std::{
    cell::OnceCell,
    path::{Path, PathBuf},
};

use checkpoint::local::paths::StatePaths;
use driver_config::{ProviderRegistry, absolute_path, driver_host};
use executor_plugin::{ProviderEnv, ProviderOptions, secret::Secrets};
use executor_remote::link::{Link, SshOptions, Target};
use reconciler_core::id::{RunName, Uuid};
use tokio::runtime::Runtime;
use tracing::debug;
use tui_release::Intent;
use tui_session::{
    args::{global::Global, inputs::ResetFlags},
    config_file::{ConfigFile, Purpose},
    context::Context,
    logging,
    output::print,
    visit::{Visit, moved_path},
};

use super::{CommandLine, Deploy, Kind, delivery, keys::Fleet, locate::Location, server::Server};
use crate::{
    error::{MoveError, Outcome, RunError},
    hosts::{self, Providers},
    journal::{Standing, came_from_path, write_json},
    messages::Request,
    wire::new_runtime,
};

/// A command whose run is on a server, or is to get there.
pub struct Checkout {
    pub(super) global: Global,
    pub(super) catalogue: ProviderRegistry,
    pub(super) file: PathBuf,
    pub(super) line: CommandLine,
    pub(super) run: RunName,
    /// The UUID that the file declares.
    declared: Option<Uuid>,
    /// This machine's state directory. While the run is on a server, it is only a cache.
    pub(super) paths: StatePaths,
    /// `[driver] host` and the providers, without the overlays that the server remembers.
    pub(super) host: Option<String>,
    pub(super) providers: Providers,
    runtime: OnceCell<Runtime>,
}

/// What is left to do for a command.
pub enum Forwarded {
    /// It has run on the server, and ended with this code.
    Ended(u8),
    /// It runs on this machine.
    Local,
    /// Like `Local`, and a move has left the run here without a driver.
    Arrived,
    /// It needs only this context, which has the server's live shape.
    Live(Box<Context>),
}

/// The level at which both sides log to stderr, if the person has asked for that.
pub(super) fn log_filter() -> Option<String> {
    std::env::var("RUST_LOG").ok()
}

impl Checkout {
    /// Returns `None` for a run that has nothing to do with a server.
    pub fn find(
        global: &Global,
        catalogue: &ProviderRegistry,
        file: &Path,
        line: CommandLine,
    ) -> Option<Self> {
        if global.driver.attach.is_some() {
            return None;
        }
        let reset =
            if let Kind::Deploy { reset, .. } = line.kind { reset } else { ResetFlags::default() };
        let config = ConfigFile::locate(global, file, Purpose::Apply(reset));
        let source = config.source.as_ref()?;
        let (run, uuid) = config.identity.clone()?;
        let paths = match &global.state_dir {
            Some(dir) => StatePaths::new(absolute_path(dir)),
            None => StatePaths::of_run(&run, uuid).ok()?,
        };
        let has_mark = moved_path(&paths).exists() || came_from_path(&paths).exists();
        if !has_mark && !driver_host::may_be_declared(source, &config.inputs) {
            return None;
        }
        // A person who has logged in to the server may name its copy of the file.
        if !matches!(driver_config::delivered::Delivered::beside(file), Ok(None)) {
            return None;
        }
        let found = driver_host::whereabouts(source, &config.inputs, catalogue);
        if !has_mark && found.host.is_none() {
            return None;
        }
        Some(Self {
            global: global.clone(),
            catalogue: catalogue.clone(),
            file: file.to_owned(),
            line,
            run,
            declared: config.inputs.uuid.is_none().then_some(uuid),
            paths,
            host: found.host,
            providers: found.providers,
            runtime: OnceCell::new(),
        })
    }

    pub(super) fn block_on<T>(&self, future: impl Future<Output = T>) -> Outcome<T> {
        if let Some(runtime) = self.runtime.get() {
            return Ok(runtime.block_on(future));
        }
        let runtime = new_runtime()?;
        Ok(self.runtime.get_or_init(|| runtime).block_on(future))
    }

    /// A link with the person's own login.
    pub(super) fn link(&self, target: Target, options: &ProviderOptions) -> Link {
        let base_dir = absolute_path(&self.file).parent().map(Path::to_owned).unwrap_or_default();
        let state_dir = self.paths.dir().to_owned();
        let secrets = Secrets::default();
        Link::new(target, &SshOptions::of(options), &ProviderEnv { state_dir, base_dir, secrets })
    }

    /// Runs the command where the run is.
    pub fn forward(&self) -> Outcome<Forwarded> {
        let _log = log_filter().as_deref().map(logging::to_stderr);
        let is_here = Standing::of(&self.paths)?.is_home();
        match (&self.line.kind, &self.host) {
            (Kind::Driver, _) if is_here => return Ok(Forwarded::Local),
            (Kind::Driver, _) => return Err(RunError::LocalDriver.into()),
            (Kind::Restore, Some(host)) if !is_here => {
                let mut server = self.connect(&self.providers, host)?;
                // A server that the run has left must not get it back by accident.
                if server.greeting.standing.moved_to.is_none() {
                    return self.run_on(&mut server);
                }
            }
            _ => {}
        }
        let found = match self.locate() {
            // The run is still here, and its server may not even exist yet.
            Err(failure) if is_here && !matches!(self.line.kind, Kind::Deploy { .. }) => {
                print::note(format!("warning: {}", failure.message));
                Some(Location::Here)
            }
            found => found?,
        };
        if is_here && let Some(Location::On(server)) = &found {
            let dir = self.paths.dir().display();
            let target = &server.target;
            print::note(format!("warning: using the run on {target}, and not the one in {dir}"));
        }
        match (&self.line.kind, found, &self.host) {
            (Kind::Deploy { how, reset, message }, found, _) => {
                self.deploy(found, *how, *reset, message.as_deref())
            }
            (_, Some(Location::On(mut server)), _) => self.run_on(&mut server),
            (Kind::Providers, None, Some(host)) => {
                self.run_on(&mut self.connect(&self.providers, host)?)
            }
            (_, Some(Location::Here) | None, _) => Ok(Forwarded::Local),
        }
    }

    /// Loads the file of the run that `server` has or is to get.
    fn open(&self, server: &Server, purpose: Purpose) -> Outcome<Context> {
        let live = server.greeting.live.clone();
        let uuid = self.uuid_on(server)?;
        let global = Global { state_dir: Some(self.paths.dir().to_owned()), ..self.global.clone() };
        let config = ConfigFile::of_server(&global, (&self.file, purpose), (uuid, live));
        Context::with_config(&global, &self.catalogue, &self.file, config)
    }

    /// Like [`Self::open`], for the verbs that work with an invalid file too.
    fn open_if_valid(&self, server: &Server) -> Option<Context> {
        match self.open(server, Purpose::Manage) {
            Ok(context) => Some(context),
            Err(failure) => {
                debug!(error = failure.message, "going on without the checkout's file");
                None
            }
        }
    }

    fn uuid_on(&self, server: &Server) -> Outcome<Uuid> {
        match (self.declared, server.greeting.live.as_ref().map(|live| live.uuid)) {
            (Some(declared), Some(found)) if declared != found => {
                let server = server.target.clone();
                Err(RunError::NameTaken { server, run: self.run.clone(), uuid: found }.into())
            }
            (declared, found) => Ok(declared.or(found).unwrap_or(server.greeting.new_uuid)),
        }
    }

    /// Runs a command that neither plans nor applies the file.
    fn run_on(&self, server: &mut Server) -> Outcome<Forwarded> {
        let kind = &self.line.kind;
        let uuid = self.uuid_on(server)?;
        if matches!(kind, Kind::Export) {
            return Ok(Forwarded::Live(Box::new(self.open(server, Purpose::Manage)?)));
        }
        let mut visit = self.visit(server)?;
        let is_journal = matches!(kind, Kind::Journal | Kind::Restore);
        if matches!(kind, Kind::Providers) || !(server.greeting.has_file || is_journal) {
            let context = self.open(server, Purpose::Manage)?;
            let fleet = Fleet { checkout: self, providers: &context.loaded.providers, uuid };
            return self.conclude(server, &fleet, |server| {
                Self::prepare(&context, server, visit, None, &fleet)?;
                self.execute(server)
            });
        }
        let reaches_hosts = matches!(kind, Kind::Console | Kind::Other);
        let locked_out =
            if reaches_hosts { server.greeting.locked_out.clone() } else { Vec::new() };
        let is_needed = matches!(kind, Kind::Status) || reaches_hosts;
        let context = if is_needed { self.open_if_valid(server) } else { None };
        if matches!(kind, Kind::Status) {
            visit.undeployed = context.as_ref().map(tui_release::undeployed).unwrap_or_default();
        }
        let providers =
            context.as_ref().map_or(&self.providers, |context| &context.loaded.providers);
        let fleet = Fleet { checkout: self, providers, uuid };
        self.conclude(server, &fleet, |server| {
            server.tell(&Request::Prepare(Box::new(visit)))?;
            fleet.authorise(server, &locked_out, false)?;
            self.execute(server)
        })
    }

    /// Sends the file, and lets the server reach its hosts.
    fn prepare(
        context: &Context,
        server: &mut Server,
        mut visit: Visit,
        intent: Option<Intent<'_>>,
        fleet: &Fleet<'_>,
    ) -> Outcome {
        delivery::send(context, server, &mut visit, intent)?;
        server.tell(&Request::Prepare(Box::new(visit)))?;
        let targets = hosts::targets(fleet.providers);
        fleet.authorise(server, &targets, !matches!(intent, Some(Intent::Plan)))
    }

    /// Runs `visit`, and ends it in order however that goes.
    fn conclude(
        &self,
        server: &mut Server,
        fleet: &Fleet<'_>,
        visit: impl FnOnce(&mut Server) -> Outcome<u8>,
    ) -> Outcome<Forwarded> {
        let outcome = visit(server);
        let finished = fleet.finish(server);
        if let Err(failure) = &finished {
            debug!(error = failure.message, "cannot end the visit in order");
        }
        let code = outcome?;
        let local = Standing::of(&self.paths)?;
        let is_there = finished? && !local.is_home();
        if is_there && local.has_run {
            self.clear(&mut Location::Here, fleet)?;
        }
        // This finds the run after `[driver] host` has been changed or removed.
        if is_there && local.moved_to != Some(server.place()) {
            write_json(&moved_path(&self.paths), &server.place())?;
        }
        Ok(Forwarded::Ended(code))
    }

    /// Plans or applies the file. `up` first takes the run to the place that the file names.
    fn deploy(
        &self,
        found: Option<Location>,
        how: Deploy,
        reset: ResetFlags,
        message: Option<&str>,
    ) -> Outcome<Forwarded> {
        if found.is_none() {
            self.refuse_if_lost()?;
        }
        let mut from = match (found, &self.host) {
            (Some(found), _) => found,
            (None, Some(host)) => Location::On(Box::new(self.connect(&self.providers, host)?)),
            (None, None) => return Ok(Forwarded::Local),
        };
        let purpose = Purpose::Apply(reset);
        let context = match &from {
            Location::On(server) => self.open(server, purpose)?,
            Location::Here => {
                let _shown_later = (how == Deploy::Plan || self.host.is_none()).then(print::mute);
                Context::open_for(&self.global, &self.catalogue, &self.file, purpose)?
            }
        };
        let providers = &context.loaded.providers;
        let uuid = context.loaded.shape.uuid;
        let fleet = Fleet { checkout: self, providers, uuid };
        let intent = if how == Deploy::Plan { Intent::Plan } else { Intent::Deploy { message } };
        let was_moving = moved_path(&self.paths).exists() || came_from_path(&self.paths).exists();
        match (self.destination(&context, &from)?, how) {
            (Some(to), Deploy::Ask { is_confirmed }) => {
                return self.move_and_deploy(&context, from, to, is_confirmed, intent, &fleet);
            }
            (Some(to), Deploy::Plan) => self.describe_move(&mut from, &to)?,
            (Some(_), Deploy::Reviewed) => return Err(MoveError::SavedPlan.into()),
            (None, Deploy::Plan) => {}
            (None, Deploy::Ask { .. } | Deploy::Reviewed) => self.stay(&mut from)?,
        }
        let Location::On(server) = &mut from else {
            if how == Deploy::Plan || !was_moving {
                return Ok(Forwarded::Local);
            }
            self.finish_move_here(&fleet)?;
            return Ok(Forwarded::Arrived);
        };
        let visit = self.visit(server)?;
        self.conclude(server, &fleet, |server| {
            Self::prepare(&context, server, visit, Some(intent), &fleet)?;
            if matches!(how, Deploy::Ask { .. }) {
                self.finish_move(server, &fleet)?;
                server.tell(&Request::AllowUpgrade)?;
            }
            self.execute(server)
        })
    }

    /// A new journal would not know the nodes that may still run.
    fn refuse_if_lost(&self) -> Outcome {
        let Some(place) = Standing::of(&self.paths)?.moved_to else { return Ok(()) };
        Err(RunError::JournalLost { place, mark: moved_path(&self.paths) }.into())
    }

    /// The place that the file names, unless that is `from`.
    fn destination(&self, context: &Context, from: &Location) -> Outcome<Option<Location>> {
        let providers = &context.loaded.providers;
        let host = context.config.resolved.as_ref().and_then(|file| file.driver.host.as_ref());
        let to = match (host, from) {
            (None, _) => Location::Here,
            (Some(host), Location::On(server)) if server.is_named(providers, host)? => {
                return Ok(None);
            }
            (Some(host), _) => Location::On(Box::new(self.connect(providers, host)?)),
        };
        Ok((to.id(self) != from.id(self)).then_some(to))
    }

    fn move_and_deploy(
        &self,
        context: &Context,
        mut from: Location,
        mut to: Location,
        is_confirmed: bool,
        intent: Intent<'_>,
        fleet: &Fleet<'_>,
    ) -> Outcome<Forwarded> {
        if to.standing(self)?.is_home() {
            let from = from.place(self);
            let to = to.place(self);
            return Err(MoveError::BothHaveRun { from, to, run: self.run.clone() }.into());
        }
        if matches!(to, Location::Here) && self.declared.is_none() {
            return Err(MoveError::NeedsUuid { uuid: fleet.uuid }.into());
        }
        self.confirm_move(&mut from, &to, is_confirmed)?;
        let moved = self.prepare_and_transfer(context, &mut from, &mut to, intent, fleet);
        drop(from);
        let Location::On(server) = &mut to else {
            moved?;
            self.finish_move_here(fleet)?;
            return Ok(Forwarded::Arrived);
        };
        // The visit must be concluded after a failure too, so that the server loses its key.
        self.conclude(server, fleet, |server| {
            moved?;
            self.finish_move(server, fleet)?;
            self.execute(server)
        })
    }

    fn prepare_and_transfer(
        &self,
        context: &Context,
        from: &mut Location,
        to: &mut Location,
        intent: Intent<'_>,
        fleet: &Fleet<'_>,
    ) -> Outcome {
        if let Location::On(server) = to {
            let visit = self.visit(server)?;
            Self::prepare(context, server, visit, Some(intent), fleet)?;
        }
        self.transfer(from, to).map_err(|mut failure| {
            let state = "The nodes keep running, but the run may have no driver until `levelhead \
                         up` has finished the move, or cancelled it after you undo the edit.";
            failure.details.push(state.to_owned());
            failure
        })
    }
}
