//! Decides where a command runs, and takes it through the steps of a visit.

use std::{
    cell::OnceCell,
    path::{Path, PathBuf},
};

use checkpoint::local::paths::StatePaths;
use driver_config::{ProviderRegistry, absolute_path, driver_host};
use executor_plugin::{ProviderEnv, ProviderOptions, secret::Secrets};
use executor_remote::link::{Link, SshOptions, Target};
use reconciler_core::{
    desired::ClusterShape,
    id::{RunName, Uuid},
};
use tokio::runtime::Runtime;
use tui_release::Intent;
use tui_session::{
    args::{global::Global, inputs::ResetFlags},
    config_file::{ConfigFile, Purpose},
    context::Context,
    output::{
        exit::{Exit, Failure},
        print,
    },
    visit::{Visit, moved_path},
};

use tui_text::command_hint::quoted;

use super::{CommandLine, Deploy, Kind, delivery, keys::Fleet, locate::Location, server::Server};
use crate::{
    hosts::{self, Providers},
    journal::{Standing, came_from_path, write_json},
    messages::Request,
    wire::{Outcome, cannot},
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
        let (source, (run, uuid)) = (config.source.as_ref()?, config.identity.clone()?);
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
        (has_mark || found.host.is_some()).then(|| Self {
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
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(cannot("start the runtime"))?;
        Ok(self.runtime.get_or_init(|| runtime).block_on(future))
    }

    /// A link with the person's own login.
    pub(super) fn link(&self, target: Target, options: &ProviderOptions) -> Link {
        let base_dir = absolute_path(&self.file).parent().map(Path::to_owned).unwrap_or_default();
        let (state_dir, secrets) = (self.paths.dir().to_owned(), Secrets::default());
        Link::new(target, &SshOptions::of(options), &ProviderEnv { state_dir, base_dir, secrets })
    }

    /// Runs the command where the run is.
    pub fn forward(&self) -> Outcome<Forwarded> {
        let is_here = Standing::of(&self.paths)?.is_home();
        match (&self.line.kind, &self.host) {
            (Kind::Driver, _) if is_here => return Ok(Forwarded::Local),
            (Kind::Driver, _) => {
                let text = "the driver of this run belongs on the server of `[driver] host`";
                let hint =
                    "`levelhead up -d` starts the run there, and `levelhead driver -d` its driver";
                return Err(Failure::new(Exit::Refused, text).hint(hint));
            }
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
            let (dir, target) = (self.paths.dir().display(), &server.target);
            print::note(format!("warning: using the run on {target}, and not the one in {dir}"));
        }
        match (&self.line.kind, found, &self.host) {
            (Kind::Deploy { how, reset, message }, found, _) => {
                self.deploy(found, (*how, *reset), message.as_deref())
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
        self.open_as(uuid, live, purpose)
    }

    fn open_as(
        &self,
        uuid: Uuid,
        live: Option<ClusterShape>,
        purpose: Purpose,
    ) -> Outcome<Context> {
        let global = Global { state_dir: Some(self.paths.dir().to_owned()), ..self.global.clone() };
        let config = ConfigFile::of_server(&global, (&self.file, purpose), (uuid, live));
        Context::with_config(&global, &self.catalogue, &self.file, config)
    }

    fn uuid_on(&self, server: &Server) -> Outcome<Uuid> {
        match (self.declared, server.greeting.live.as_ref().map(|live| live.uuid)) {
            (Some(declared), Some(found)) if declared != found => {
                let (target, run) = (&server.target, &self.run);
                let text = format!("{target} has another run named `{run}`; nothing was changed");
                let hint =
                    format!("choose another `run`, or set `uuid = \"{found}\"` to use that one");
                Err(Failure::new(Exit::Refused, text).hint(hint))
            }
            (declared, found) => Ok(declared.or(found).unwrap_or(server.greeting.new_uuid)),
        }
    }

    /// Runs a command that neither plans nor applies the file.
    fn run_on(&self, server: &mut Server) -> Outcome<Forwarded> {
        let (kind, uuid) = (&self.line.kind, self.uuid_on(server)?);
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
        // These verbs work with an invalid file too.
        let is_needed = matches!(kind, Kind::Status) || reaches_hosts;
        let context = is_needed.then(|| self.open(server, Purpose::Manage).ok()).flatten();
        if matches!(kind, Kind::Status) {
            visit.undeployed = context.as_ref().map(tui_release::undeployed).unwrap_or_default();
        }
        let providers = context.as_ref().map_or(&self.providers, |it| &it.loaded.providers);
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
        let targets: Vec<_> = hosts::all(fleet.providers).into_iter().map(|it| it.target).collect();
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
        (how, reset): (Deploy, ResetFlags),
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
        let (providers, uuid) = (&context.loaded.providers, context.loaded.shape.uuid);
        let fleet = Fleet { checkout: self, providers, uuid };
        let intent = if how == Deploy::Plan { Intent::Plan } else { Intent::Deploy { message } };
        let was_moving = moved_path(&self.paths).exists() || came_from_path(&self.paths).exists();
        match (self.destination(&context, &from)?, how) {
            (Some(to), Deploy::Ask { is_confirmed }) => {
                return self.move_and_deploy(&context, (from, to), (is_confirmed, intent), &fleet);
            }
            (Some(to), Deploy::Plan) => print::note(self.describe_move(&from, &to)),
            (Some(_), Deploy::Reviewed) => {
                let text = "a saved plan cannot move the driver; nothing was changed";
                return Err(Failure::new(Exit::Refused, text).hint("levelhead up"));
            }
            (None, Deploy::Plan) => {}
            (None, Deploy::Ask { .. } | Deploy::Reviewed) => self.stay(&mut from)?,
        }
        let Location::On(server) = &mut from else {
            if how == Deploy::Plan || !was_moving {
                return Ok(Forwarded::Local);
            }
            return self.finish_move_here(&fleet).map(|()| Forwarded::Arrived);
        };
        let visit = self.visit(server)?;
        self.conclude(server, &fleet, |server| {
            Self::prepare(&context, server, visit, Some(intent), &fleet)?;
            if matches!(how, Deploy::Ask { .. }) {
                self.finish_move(server, &fleet)?;
                server.tell(&Request::Upgrade)?;
            }
            self.execute(server)
        })
    }

    /// A new journal would not know the nodes that may still run.
    fn refuse_if_lost(&self) -> Outcome {
        let Some(place) = Standing::of(&self.paths)?.moved_to else { return Ok(()) };
        let mark = quoted(&moved_path(&self.paths));
        let text =
            format!("{place} had the run, but has no journal of it now; nothing was changed");
        Err(Failure::new(Exit::Journal, text).hint(format!(
            "continue it with `levelhead journal restore BACKUP`, or begin a new run after `rm {mark}`"
        )))
    }

    /// The place that the file names, unless that is `from`.
    fn destination(&self, context: &Context, from: &Location) -> Outcome<Option<Location>> {
        let providers = &context.loaded.providers;
        let to =
            match (context.config.resolved.as_ref().and_then(|it| it.driver.host.as_ref()), from) {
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
        (mut from, mut to): (Location, Location),
        (is_confirmed, intent): (bool, Intent<'_>),
        fleet: &Fleet<'_>,
    ) -> Outcome<Forwarded> {
        if to.standing(self)?.is_home() {
            let (from, to) = (from.place(self), to.place(self));
            let text = format!(
                "both {from} and {to} have a run named `{}`; nothing was changed",
                self.run
            );
            return Err(
                Failure::new(Exit::Refused, text).hint("undo the change of `[driver] host`")
            );
        }
        if matches!(to, Location::Here) && self.declared.is_none() {
            let text =
                "the file needs the run's `uuid` to bring it to this machine; nothing was changed";
            let hint = format!(
                "put `uuid = \"{}\"` at the top of the file, run `levelhead up` with `[driver] host`, and then remove that again",
                fleet.uuid
            );
            return Err(Failure::new(Exit::Refused, text).hint(hint));
        }
        self.confirm_move(&mut from, &to, is_confirmed)?;
        let mut prepared = Ok(());
        if let Location::On(server) = &mut to {
            prepared = self
                .visit(server)
                .and_then(|it| Self::prepare(context, server, it, Some(intent), fleet));
        }
        let moved = prepared.and_then(|()| {
            self.transfer(&mut from, &mut to).map_err(|mut failure| {
                let state = "The nodes keep running, but the run may have no driver until `levelhead up` \
                             has finished the move, or cancelled it after you undo the edit.";
                failure.details.push(state.to_owned());
                failure
            })
        });
        let Location::On(server) = &mut to else {
            moved?;
            drop(from);
            self.finish_move_here(fleet)?;
            return Ok(Forwarded::Arrived);
        };
        drop(from);
        self.conclude(server, fleet, |server| {
            moved?;
            self.finish_move(server, fleet)?;
            self.execute(server)
        })
    }
}
