//! Decides where a command runs, and takes it through its steps on the server.

use std::{
    cell::{Cell, OnceCell, RefCell},
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use checkpoint::local::paths::StatePaths;
use driver_config::{Inputs, Source, absolute_path, driver_host};
use driver_sections::ProviderRegistry;
use executor_plugin::{ProviderEnv, ProviderOptions};
use executor_remote::link::{Link, SshOptions, Target};
use executor_secret::Secrets;
use reconciler_core::{
    desired::ClusterShape,
    id::{RunName, Uuid},
};
use tokio::runtime::Runtime;
use tracing::debug;

use super::{
    CommandLine, Deploy, Kind, ResetFlags,
    cluster::FoundPods,
    delivery,
    keys::Fleet,
    locate::{Found, Location},
    recovery::uuid_path,
    server::Server,
    standbys::Standbys,
};
use crate::{
    error::{MoveError, Outcome, RunError, VariablesError},
    front_end::{CheckoutFrontEnd, Context, Intent, OpenRun, Purpose, RunOnServer},
    hosts::{self, Providers},
    journal::{self, Standing, came_from_path, read_json, write_json},
    messages::{Greeting, Request},
    remote_command::{RemoteCommand, moved_path},
    wire::new_runtime,
};

/// A command whose run is on a server, or is to get there.
pub struct Checkout {
    pub(super) front_end: Box<dyn CheckoutFrontEnd>,
    pub(super) file: PathBuf,
    pub(super) line: CommandLine,
    pub(super) run: RunName,
    /// The UUID that the file declares.
    pub(super) declared: Option<Uuid>,
    /// This machine's state directory. While the run is on a server, it is only a cache.
    pub(super) paths: StatePaths,
    /// `[driver] host` and the providers, without the overlays that the server remembers.
    pub(super) host: Option<String>,
    pub(super) standby: Vec<String>,
    pub(super) providers: Providers,
    /// True if the file has `host`, and the journal in etcd.
    is_in_etcd: bool,
    /// The servers that have failed to log in, each with the reason. They are not tried again.
    pub(super) unreachable: RefCell<BTreeMap<Target, String>>,
    /// Set if the command has ended because it retired the server that it had found.
    pub(super) has_retired_server: Cell<bool>,
    /// Set if it has ended because the run's variables changed while it was prepared.
    pub(super) is_outdated: Cell<bool>,
    pub(super) catalogue: ProviderRegistry,
    pub(super) pods: RefCell<Vec<super::cluster::StartedPod>>,
    runtime: OnceCell<Runtime>,
}

/// What is left to do for a command.
pub enum Forwarded {
    /// It has run on the server, and ended with this code.
    Ended(u8),
    /// It runs on this machine.
    Local,
    /// It needs only the server's live shape.
    Live(Box<RunOnServer>),
}

/// The file and the run that a command line has selected.
pub struct Selection<'a> {
    pub file: &'a Path,
    pub source: &'a Source,
    pub inputs: &'a Inputs,
    pub catalogue: &'a ProviderRegistry,
    pub run: RunName,
    pub uuid: Uuid,
    pub paths: StatePaths,
}

impl Checkout {
    /// Returns `None` for a run that has nothing to do with a server.
    pub fn find(
        front_end: Box<dyn CheckoutFrontEnd>,
        selection: Selection<'_>,
        line: CommandLine,
    ) -> Option<Self> {
        let Selection { file, source, inputs, catalogue, run, uuid, paths } = selection;
        let has_mark = moved_path(&paths).exists() || came_from_path(&paths).exists();
        if !has_mark && !driver_host::may_be_declared(source, inputs) {
            return None;
        }
        // A person who has logged in to the server may name its copy of the file.
        if !matches!(driver_config::delivered::Delivered::beside(file), Ok(None)) {
            return None;
        }
        let found = driver_host::whereabouts(source, inputs, catalogue);
        if !has_mark && found.host.is_none() {
            return None;
        }
        Some(Self {
            front_end,
            file: file.to_owned(),
            line,
            run,
            declared: inputs.uuid.is_none().then_some(uuid),
            paths,
            is_in_etcd: found.is_in_etcd && found.host.is_some(),
            host: found.host,
            standby: found.standby,
            unreachable: RefCell::default(),
            has_retired_server: Cell::new(false),
            is_outdated: Cell::new(false),
            providers: found.providers,
            catalogue: catalogue.clone(),
            pods: RefCell::default(),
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
        Link::new(target, &SshOptions::of(options), &self.env())
    }

    pub(super) fn env(&self) -> ProviderEnv {
        let base_dir = absolute_path(&self.file).parent().map(Path::to_owned).unwrap_or_default();
        let state_dir = self.paths.dir().to_owned();
        let secrets = Secrets::default();
        ProviderEnv { state_dir, base_dir, secrets }
    }

    pub(super) fn why_unreachable(&self, target: &Target) -> Option<String> {
        self.unreachable.borrow().get(target).cloned()
    }

    /// Runs the command where the run is.
    pub fn forward(&self) -> Outcome<Forwarded> {
        loop {
            let forwarded = self.forward_to_run();
            self.remove_idle_pods()?;
            let forwarded = forwarded?;
            // Each repetition follows another change that was accepted.
            if !self.is_outdated.take()
                || !matches!(self.line.kind, Kind::Deploy { how: Deploy::Ask { .. }, .. })
            {
                return Ok(forwarded);
            }
        }
    }

    fn forward_to_run(&self) -> Outcome<Forwarded> {
        if self.is_in_etcd {
            return self.forward_to_leader();
        }
        match self.forward_once() {
            Err(_superseded) if self.has_retired_server.get() => self.forward_once(),
            forwarded => forwarded,
        }
    }

    fn forward_to_leader(&self) -> Outcome<Forwarded> {
        if Standing::of(&self.paths)?.is_home() {
            // Only `up` takes a run to its servers, and only once its journal is in etcd.
            if !journal::is_in_etcd(&self.paths) || !matches!(self.line.kind, Kind::Deploy { .. }) {
                return Ok(Forwarded::Local);
            }
            let local = self.local_run()?;
            if local.has_driver()? {
                return Err(RunError::LocalDriverRuns.into());
            }
            journal::check_may_leave(&local)?;
        }
        if matches!(self.line.kind, Kind::Driver) {
            return Err(RunError::LocalDriver.into());
        }
        let mut server = self.find_leader()?;
        let Kind::Deploy { how, reset, message } = &self.line.kind else {
            return self.run_on(&mut server);
        };
        self.deploy(Found::Run(Location::On(Box::new(server))), *how, *reset, message.as_deref())
    }

    fn forward_once(&self) -> Outcome<Forwarded> {
        let is_here = Standing::of(&self.paths)?.is_home();
        match (&self.line.kind, &self.host) {
            (Kind::Driver, _) if is_here => return Ok(Forwarded::Local),
            (Kind::Driver, _) => return Err(RunError::LocalDriver.into()),
            (Kind::Restore, Some(host)) if !is_here => {
                let mut server = self.connect(&self.providers, host)?;
                // A server that the run has left must not get it back by accident.
                if server.greeting.standing.moved_to.is_none() {
                    self.note_predecessor(&mut server)?;
                    return self.run_on(&mut server);
                }
            }
            _ => {}
        }
        let located = self.locate().and_then(|found| match (found, &self.line.kind) {
            (found, Kind::Deploy { .. }) if self.host.is_some() && !is_here => Ok(found),
            (Found::Lost(loss), Kind::StartDrivers)
                if let Some(host) = &self.host
                    && !is_here
                    && !loss.copies.is_empty() =>
            {
                let mut server = self.connect(&self.providers, host)?;
                self.recover(&loss, &mut server, Deploy::Ask { is_confirmed: true })?;
                Ok(Found::Run(Location::On(Box::new(server))))
            }
            (Found::Lost(loss), Kind::Providers) if !loss.copies.is_empty() => Ok(Found::Nothing),
            (Found::Lost(loss), _) => Err(loss.into_failure()),
            (found @ (Found::Run(_) | Found::Nothing), _) => Ok(found),
        });
        let found = match located {
            // The run is still here, and its server may not even exist yet.
            Err(failure) if is_here && !matches!(self.line.kind, Kind::Deploy { .. }) => {
                self.front_end.note(&format!("warning: {}", failure.message));
                Found::Run(Location::Here)
            }
            found => found?,
        };
        if is_here && let Found::Run(Location::On(server)) = &found {
            let dir = self.paths.dir().display();
            let target = &server.target;
            self.front_end
                .note(&format!("warning: using the run on {target}, and not the one in {dir}"));
        }
        match (&self.line.kind, found, &self.host) {
            (Kind::Deploy { how, reset, message }, found, _) => {
                self.deploy(found, *how, *reset, message.as_deref())
            }
            (_, Found::Run(Location::On(mut server)), _) => self.run_on(&mut server),
            (Kind::Providers, Found::Nothing, Some(host))
                if self.has_server(&self.providers, host)? =>
            {
                self.run_on(&mut self.connect(&self.providers, host)?)
            }
            // Only the server knows the UUID that `up` will give the run.
            (_, Found::Nothing, Some(host)) if self.line.uses_volumes => {
                self.refuse_if_lost()?;
                self.run_on(&mut self.connect(&self.providers, host)?)
            }
            (_, Found::Nothing, Some(host)) if self.has_pod(host)? => {
                let server = self.connect(&self.providers, host)?;
                self.refuse_if_unsupervised(&server, self.uuid_on(&server)?)?;
                Ok(Forwarded::Local)
            }
            (_, Found::Run(Location::Here) | Found::Nothing | Found::Lost(_), _) => {
                Ok(Forwarded::Local)
            }
        }
    }

    /// Loads the file of the run that `server` has or is to get.
    fn open(&self, server: &Server, purpose: Purpose) -> Outcome<Context> {
        if let (Purpose::Apply(flags), Some(by_hand)) = (purpose, &server.greeting.variables.lost)
            && !flags.force
            && !flags.allow.contains(reconciler_core::hazard::Hazard::LostVariables)
        {
            let is_recovering = server.greeting.lost_secrets.is_some();
            return Err(VariablesError::Lost { by_hand: by_hand.clone(), is_recovering }.into());
        }
        self.front_end.open_on_server(self.run_of(server)?, purpose)
    }

    fn run_of(&self, server: &Server) -> Outcome<RunOnServer> {
        let live = server.greeting.live.clone();
        let dir = absolute_path(&self.file).with_file_name("");
        let variables = super::variables::owned(&server.greeting.variables, &dir);
        Ok(RunOnServer {
            variables,
            uuid: self.uuid_on(server)?,
            live,
            cache: self.paths.dir().to_owned(),
        })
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
            return Ok(Forwarded::Live(Box::new(self.run_of(server)?)));
        }
        let Greeting { standing, has_file, lost_secrets, is_in_etcd, is_down, .. } =
            &server.greeting;
        let is_recovered =
            standing.is_home() && !is_in_etcd && !is_down && (!has_file || lost_secrets.is_some());
        if matches!(kind, Kind::StartDrivers) && is_recovered {
            let context = self.open(server, Purpose::Manage)?;
            let fleet = Fleet { checkout: self, providers: &context.loaded().providers, uuid };
            return self.conclude(server, &fleet, |server, _standbys| {
                self.resume(&context, server, &fleet)
            });
        }
        self.refuse_if_unsupervised(server, uuid)?;
        let mut command = self.remote_command(server)?;
        let is_journal = matches!(kind, Kind::Journal | Kind::Restore);
        let needs_file = matches!(kind, Kind::Providers | Kind::MoveJournal)
            || (self.line.uses_volumes && !server.greeting.standing.has_run)
            || (!server.greeting.has_file && (self.is_in_etcd || !is_journal));
        if needs_file {
            let context = self.open(server, Purpose::Manage)?;
            let fleet = Fleet { checkout: self, providers: &context.loaded().providers, uuid };
            return self.conclude(server, &fleet, |server, standbys| {
                Self::prepare(&context, server, command, None, &fleet)?;
                if matches!(kind, Kind::MoveJournal) {
                    standbys.tell_all(server, &Request::Pause);
                    server.tell(&Request::Pause)?;
                }
                self.execute(server)
            });
        }
        let reaches_hosts =
            matches!(kind, Kind::Console | Kind::Restart | Kind::Other | Kind::StartDrivers);
        let mut locked_out =
            if reaches_hosts { server.greeting.locked_out.clone() } else { Vec::new() };
        let is_needed = matches!(kind, Kind::Status) || reaches_hosts;
        let context = if is_needed { self.open_if_valid(server) } else { None };
        if matches!(kind, Kind::Status | Kind::Restart) {
            command.undeployed = context.as_deref().map(OpenRun::undeployed).unwrap_or_default();
        }
        let providers =
            context.as_ref().map_or(&self.providers, |context| &context.loaded().providers);
        // A host that was down during the recovery has not got this server's key.
        if matches!(kind, Kind::StartDrivers) && !server.greeting.lost.is_empty() {
            locked_out = hosts::targets(providers);
        }
        let fleet = Fleet { checkout: self, providers, uuid };
        self.conclude(server, &fleet, |server, standbys| {
            server.tell(&Request::Prepare(Box::new(command)))?;
            fleet.authorise(server, &locked_out, false)?;
            if matches!(kind, Kind::StopDrivers) && server.greeting.is_in_etcd {
                standbys.tell_all(server, &Request::Stop);
                server.tell(&Request::Stop)?;
                self.front_end.report_drivers_stopped()?;
                return Ok(0);
            }
            if matches!(kind, Kind::StartDrivers) && server.greeting.is_in_etcd {
                server.tell(&Request::Start)?;
                standbys.tell_all(server, &Request::Start);
            }
            self.execute(server)
        })
    }

    /// Sends the file, and lets the server reach its hosts. Returns the release, with `intent`.
    pub(super) fn prepare(
        context: &Context,
        server: &mut Server,
        mut command: RemoteCommand,
        intent: Option<Intent<'_>>,
        fleet: &Fleet<'_>,
    ) -> Outcome<Option<ClusterShape>> {
        if intent.is_some() && hosts::is_cluster(server.options()) {
            super::cluster::check_file(&context.loaded().shape, fleet.providers)?;
            match fleet.checkout.pods_without_journal(server, fleet.uuid)? {
                FoundPods::None => fleet.checkout.remember_uuid(server, fleet.uuid)?,
                FoundPods::OfLostClaim(fence) if !matches!(intent, Some(Intent::Plan)) => {
                    server.tell(&Request::BeginAbove { uuid: fleet.uuid, fence })?;
                }
                FoundPods::OfLostClaim(_) | FoundPods::OfOtherDriver => {}
            }
        }
        delivery::send(&*fleet.checkout.front_end, context, server, &mut command, intent)?;
        let release = command.release.clone();
        server.tell(&Request::Prepare(Box::new(command)))?;
        let targets = hosts::targets(fleet.providers);
        fleet.authorise(server, &targets, !matches!(intent, Some(Intent::Plan)))?;
        Ok(release)
    }

    /// Runs `command`, and ends it in order however that goes.
    fn conclude(
        &self,
        server: &mut Server,
        fleet: &Fleet<'_>,
        command: impl FnOnce(&mut Server, &mut Standbys<'_>) -> Outcome<u8>,
    ) -> Outcome<Forwarded> {
        let mut standbys = Standbys::of(self, server);
        let outcome = command(server, &mut standbys);
        let finished = standbys.retire_if_down(server).and_then(|()| fleet.finish(server));
        let finished = finished.and_then(|ending| {
            standbys.update(server, fleet, ending.is_committed).map(|()| ending)
        });
        if let Err(failure) = &finished {
            debug!(error = failure.message, "cannot end the remote command in order");
        }
        let code = outcome?;
        let ending = finished?;
        if ending.is_committed && self.is_in_etcd && journal::is_in_etcd(&self.paths) {
            // This machine's copy of the journal is of no use any more.
            write_json(&moved_path(&self.paths), &server.place())?;
        }
        let local = Standing::of(&self.paths)?;
        let is_there = ending.has_run && !local.is_home();
        if is_there && local.has_run {
            self.clear(&mut Location::Here, fleet)?;
        }
        // This finds the run after `[driver] host` has been changed or removed.
        if is_there && local.moved_to != Some(server.place()) {
            write_json(&moved_path(&self.paths), &server.place())?;
        }
        // This finds its nodes if the server and all copies of the journal are lost.
        if is_there && read_json(&uuid_path(&self.paths))? != Some(fleet.uuid) {
            write_json(&uuid_path(&self.paths), &fleet.uuid)?;
        }
        Ok(Forwarded::Ended(code))
    }

    /// Plans or applies the file. `up` first takes the run to the place that the file names.
    fn deploy(
        &self,
        found: Found,
        how: Deploy,
        reset: ResetFlags,
        message: Option<&str>,
    ) -> Outcome<Forwarded> {
        let mut frees_hosts = false;
        let mut moves_driver = matches!(found, Found::Lost(_));
        let mut from = match (found, &self.host) {
            (Found::Run(found), _) => found,
            (Found::Lost(loss), Some(host)) => {
                let mut server = self.connect(&self.providers, host)?;
                frees_hosts = !self.recover(&loss, &mut server, how)?;
                Location::On(Box::new(server))
            }
            (Found::Lost(loss), None) => return Err(loss.into_failure()),
            (Found::Nothing, host) => {
                self.refuse_if_lost()?;
                let Some(host) = host else { return Ok(Forwarded::Local) };
                if !self.has_server(&self.providers, host)? {
                    return Ok(Forwarded::Local);
                }
                Location::On(Box::new(self.connect(&self.providers, host)?))
            }
        };
        let purpose = Purpose::Apply(reset);
        let context = match &from {
            Location::On(server) => self.open(server, purpose)?,
            // The command opens the run again, and shows the file's warnings then.
            Location::Here if how == Deploy::Plan || self.host.is_none() => {
                self.front_end.open_quietly(purpose)?
            }
            Location::Here => self.front_end.open(purpose)?,
        };
        if self.host.is_some() {
            super::variables::refuse_borrowed(&context, reset)?;
        }
        if let Location::On(server) = &from {
            super::variables::refuse_unsent(&context, &server.greeting.variables, reset)?;
            super::variables::refuse_rival_secret(&context, reset)?;
        }

        let providers = &context.loaded().providers;
        let uuid = context.loaded().shape.uuid;
        let fleet = Fleet { checkout: self, providers, uuid };
        let intent = if how == Deploy::Plan { Intent::Plan } else { Intent::Deploy { message } };
        let was_moving = moved_path(&self.paths).exists() || came_from_path(&self.paths).exists();
        match (self.destination(&context, &from)?, how) {
            (Some(to), Deploy::Ask { is_confirmed }) => {
                return self.move_and_deploy(&context, from, to, is_confirmed, intent, &fleet);
            }
            (Some(to), Deploy::Plan) => {
                moves_driver = true;
                self.describe_move(&mut from, &to)?;
            }
            (Some(_), Deploy::Reviewed) => return Err(MoveError::SavedPlan.into()),
            (None, Deploy::Plan) => {}
            (None, Deploy::Ask { .. } | Deploy::Reviewed) => self.stay(&mut from)?,
        }
        let Location::On(server) = &mut from else {
            if how != Deploy::Plan && was_moving {
                self.finish_move_here(&fleet)?;
            }
            return Ok(Forwarded::Local);
        };
        self.conclude(server, &fleet, |server, standbys| {
            if frees_hosts {
                self.free_hosts(&context, server, &fleet)?;
            }
            if how != Deploy::Plan {
                standbys.declare(&context, server)?;
            }
            let command = RemoteCommand { moves_driver, ..self.remote_command(server)? };
            let release = Self::prepare(&context, server, command, Some(intent), &fleet)?;
            if matches!(how, Deploy::Ask { .. }) {
                self.finish_move(server, &fleet)?;
                server.tell(&Request::AllowUpgrade)?;
            }
            if how != Deploy::Plan {
                standbys.prepare(server, release.as_ref())?;
            }
            self.execute(server)
        })
    }

    /// A new journal would not know the nodes that may still run.
    fn refuse_if_lost(&self) -> Outcome {
        let Some(place) = Standing::of(&self.paths)?.moved_to else { return Ok(()) };
        // A cluster knows the UUID, so a new journal finds them.
        if let crate::journal::Place::Server { target, .. } = &place
            && let Some(options) = hosts::options_for(&self.providers, target)
            && self.known_uuid(&options)?.is_some()
        {
            return Ok(());
        }
        let quoted_mark = self.front_end.quoted(&moved_path(&self.paths));
        Err(RunError::JournalLost { place, quoted_mark }.into())
    }

    /// The place that the file names, unless that is `from`.
    fn destination(&self, context: &Context, from: &Location) -> Outcome<Option<Location>> {
        let providers = &context.loaded().providers;
        let host = context.resolved().and_then(|file| file.driver.host.as_ref());
        if host.is_some() && context.is_in_etcd() {
            return Ok(None);
        }
        let to = match (host, from) {
            (None, _) => Location::Here,
            (Some(host), Location::On(server)) if server.is_named(providers, host)? => {
                return Ok(None);
            }
            (Some(host), _) if !self.has_server(providers, host)? => {
                self.front_end.note(&format!("note: `up` installs the driver on {host}, and moves it there; its nodes keep running"));
                return Ok(None);
            }
            (Some(host), _) => Location::On(Box::new(self.connect(providers, host)?)),
        };
        if to.id(self) == from.id(self) {
            return Ok(None);
        }
        if matches!(from, Location::On(server) if server.greeting.is_in_etcd) {
            return Err(MoveError::InEtcd.into());
        }
        Ok(Some(to))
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
        if matches!(&to, Location::On(server) if hosts::is_cluster(server.options())) {
            super::cluster::check_gateways(context)?;
        }
        if matches!(to, Location::Here) && self.declared.is_none() {
            return Err(MoveError::NeedsUuid { uuid: fleet.uuid }.into());
        }
        if let Location::On(old) = &mut from {
            let known = std::mem::take(&mut old.greeting.variables);
            match &mut to {
                Location::On(new) => new.greeting.variables = known,
                Location::Here => super::variables::require_in_files(context, &known.stored)?,
            }
        }
        self.confirm_move(&mut from, &to, is_confirmed)?;
        let moved = self.prepare_and_transfer(context, &mut from, &mut to, intent, fleet);
        drop(from);
        let Location::On(server) = &mut to else {
            moved?;
            self.finish_move_here(fleet)?;
            return Ok(Forwarded::Local);
        };
        // The remote command must be concluded after a failure too, so that the server loses its key.
        self.conclude(server, fleet, |server, _standbys| {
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
            let command = self.remote_command(server)?;
            Self::prepare(context, server, command, Some(intent), fleet)?;
        }
        self.transfer(from, to).map_err(|mut failure| {
            let state = "The nodes keep running, but the run may have no driver until `levelhead \
                         up` has finished the move, or cancelled it after you undo the edit.";
            failure.details.push(state.to_owned());
            failure
        })
    }
}
