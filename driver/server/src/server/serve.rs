//! `levelhead serve-driver`: answers one checkout on stdin and stdout, until that disconnects.

use std::{
    fs::{self, File},
    io,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant},
};

use checkpoint::sqlite::reader::is_locked;
use driver_config::{delivered::Delivered, fingerprints::Fingerprints};
use executor_remote::{link::Target, wire::code::Parts};
use executor_source::Store;
use executor_util::atomic_file::PRIVATE;
use executor_volume::create_private_dir;
use reconciler_core::id::RevisionDigest;
use rustix::process::Signal;
use tokio::runtime::Runtime;
use tracing::debug;

use super::{
    access, builds,
    home::{Home, discard_dir},
    images,
    project::{self, COMMITTED, NAMED},
    running_command::{self, COMMAND_FILE},
    secrets, variables,
};
use crate::{
    code,
    error::{MoveError, Outcome, ServerError, cannot},
    front_end::{Context, Control, ServerFrontEnd},
    hosts, inputs,
    journal::{self, Place, Standing, read_json, write_json},
    messages::{
        Greeting, Hello, KnownVariables, NamedFile, OutputFile, Parcel, Request, Role, WantedFiles,
    },
    remote_command::{RemoteCommand, moved_path},
    wire::{Call, Wire, new_runtime},
};

/// How long a command may take to end once its checkout is gone.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_PERIOD: Duration = Duration::from_millis(20);

/// In a command's directory: the journal of a move.
pub(super) const BACKUP: &str = "journal.db";

pub(super) struct Server<'a> {
    pub(super) front_end: &'a dyn ServerFrontEnd,
    pub(super) runtime: Runtime,
    pub(super) hello: Hello,
    pub(super) home: Home,
    /// The directory of this command.
    pub(super) dir: PathBuf,
    pub(super) command: Option<Box<RemoteCommand>>,
    /// The files that the project has only for this command's plan.
    lent: Vec<PathBuf>,
    /// The files of the command line.
    arguments: Vec<PathBuf>,
    pub(super) was_down: bool,
    /// True while [`Self::settle`] is due.
    is_open: bool,
    /// True if the driver is to be started again when the command ends.
    pub(super) is_paused: bool,
    pub(super) key_cleanup: access::Cleanup,
}

/// Serves the checkout that has started this process.
pub fn serve(front_end: &mut dyn ServerFrontEnd) -> Outcome {
    let failed = cannot("serve the checkout");
    let mut wire = Wire::accept(io::stdin(), io::stdout())?;
    // Whatever is printed as data must not get between the messages.
    let null = File::create("/dev/null").map_err(&failed)?;
    rustix::stdio::dup2_stdout(null).map_err(|error| failed(error.into()))?;
    let mut call = wire.next_call().ok_or(ServerError::CommandEnded)?;
    let hello: Hello = call.receive()?;
    front_end.begin(&hello);
    let home = Home { dir: hello.root.join("drivers").join(hello.run.as_str()) };
    let (dir, _open) = match home.open_command_for(hello.needs_disk) {
        Ok(opened) => opened,
        Err(failure) => {
            call.end(Err(failure));
            // The checkout disconnects once it has the failure.
            wire.next_call();
            return Ok(());
        }
    };
    let mut server = Server {
        front_end,
        runtime: new_runtime()?,
        was_down: journal::is_down(&home.state()),
        hello,
        home,
        dir,
        command: None,
        lent: Vec::new(),
        arguments: Vec::new(),
        is_open: false,
        is_paused: false,
        key_cleanup: access::Cleanup::Done,
    };
    let greeted = server.answer(Request::Greet, &mut call);
    call.end(greeted);
    while let Some(mut call) = wire.next_call() {
        let outcome = call.receive().and_then(|request| server.answer(request, &mut call));
        call.end(outcome);
    }
    server.close();
    Ok(())
}

impl Server<'_> {
    /// Ends the command, once the checkout is gone.
    fn close(&mut self) {
        self.stop_command();
        // A change that was accepted needs its driver, although nobody waits for it any more.
        if let Err(failure) = self.settle() {
            debug!(error = failure.message, "cannot start or retire the driver");
        }
        if self.is_paused
            && let Err(failure) = self.start_driver()
        {
            self.front_end.note(&format!("warning: the driver stays stopped: {}", failure.message));
        }
        if let Err(failure) = self.finish_key_cleanup() {
            debug!(error = failure.message, "cannot revoke the run's key");
        }
        let mut unneeded = self.arguments.clone();
        if !self.dir.join(COMMITTED).exists() && self.home.other_commands(&self.dir).is_empty() {
            unneeded.append(&mut self.lent);
        }
        for file in unneeded {
            if let Err(failure) = journal::remove(&file) {
                debug!(error = failure.message, "a file of the command stays");
            }
        }
        images::release(&self.dir);
        discard_dir(&self.dir);
    }

    #[expect(clippy::disallowed_methods, reason = "this process has no event loop")]
    fn stop_command(&self) {
        if !running_command::signal(&self.dir, Signal::TERM) {
            return;
        }
        let deadline = Instant::now() + STOP_TIMEOUT;
        while running_command::is_running(&self.dir) {
            if Instant::now() >= deadline {
                debug!("the command has not ended after SIGTERM");
                return;
            }
            thread::sleep(POLL_PERIOD);
        }
    }

    fn answer(&mut self, request: Request, call: &mut Call) -> Outcome {
        let state = self.home.state();
        match request {
            Request::Greet => call.send(&self.greeting()?),
            Request::PutCode => code::receive(call, &Store::of(state.dir()), Parts::ListAndFiles),
            Request::GetCode { ids } => code::send(
                call,
                &Store::of(state.dir()),
                &ids,
                &self.front_end.progress("the code"),
            ),
            Request::PutImage(image) => {
                images::receive(call, &image).and_then(|()| images::hold(&self.dir, &image))
            }
            Request::PutInput(name) => inputs::receive(call, self.home.project(), name),
            Request::RequireInput(name) => inputs::require(&self.home.project(), &name),
            Request::PutNamed(files) => self.receive_named(&files, call),
            Request::PutArgument(path) => call.receive_file(&self.new_argument(&path)?, PRIVATE),
            Request::ExpectArgument(path) => self.new_argument(&path).map(drop),
            Request::GetArgument(path) => self.send_argument(&path, call),
            Request::Pin { routes, replaces } => call.send(&self.pin(routes, replaces)?),
            Request::Check(targets) => self.check(&targets),
            Request::AllowUpgrade => self.allow_upgrade(),
            Request::BeginAbove { uuid, fence } => journal::begin_above(&state, uuid, fence),
            Request::Prepare(command) => self.prepare(command),
            Request::Signal(number) => {
                if let Some(signal) = Signal::from_named_raw(number) {
                    running_command::signal(&self.dir, signal);
                }
                Ok(())
            }
            Request::Finish => call.send(&self.finish()?),
            Request::Changed(done) => self.note_changes(done),
            Request::ListArchives => call.send(&journal::archives(&self.context()?)),
            Request::MayLeave => journal::check_may_leave(&self.context()?),
            Request::Leave(to) => self.leave(&to, call),
            Request::Left => self.clear(),
            Request::Supersede => self.home.lock_for_move(&self.dir).map(drop),
            Request::Stay => {
                let _lock = self.home.lock_for_move(&self.dir)?;
                journal::remove(&moved_path(&state))
            }
            Request::Arrive(from) => self.arrive(&from, call),
            Request::Settled => journal::remove(&journal::came_from_path(&state)),
            Request::GetLineage => call.send(&journal::lineage(&state)),
            Request::Resume { is_whole } => self.resume(is_whole),
            Request::GetCopy(run) => self.send_copy(run, call),
            Request::Recover { is_preview } => self.recover(is_preview, call),
            Request::Retire(successor) => self.retire(&successor, None),
            Request::RetireReturned(returned) => self.retire(&returned.successor, Some(&returned)),
            Request::ListNodes(host) => call.send(&self.known_nodes(&host)?),
            Request::SetLost(servers) => write_json(&self.home.lost(), &servers),
            Request::Pause => self.pause_driver(),
            Request::Stop => self.stop_driver(),
            Request::Start => self.start_driver(),
            Request::Foresee => call.send(&self.foresee()?),
            Request::PutSets(sets) => self.keep_sets(&sets),
            Request::Exported => variables::note_exported(&self.home, &self.dir),
            Request::SetDrivers(places) => write_json(&self.home.drivers(), &places),
            Request::DropKey => self.drop_key(),
            Request::ListShared => call.send(&self.shared_files()?),
            Request::GetShared(path) => self.send_shared(&path, call),
            Request::StandBy(files) => self.stand_by(&files, call),
        }
    }

    fn role(&self) -> Role {
        if self.is_driven() {
            Role::Leader
        } else if self.front_end.has_standby(&self.home.state()) {
            Role::Standby
        } else {
            Role::Stopped
        }
    }

    pub(super) fn is_driven(&self) -> bool {
        is_locked(self.home.state().dir()).unwrap_or_else(|error| {
            debug!(%error, "cannot test the run's lock; assuming that no driver runs");
            false
        })
    }

    fn greeting(&self) -> Outcome<Greeting> {
        let state = self.home.state_for(&self.dir);
        let file = self.home.delivered()?;
        let standing = Standing::of(&state)?;
        let live = journal::live_shape(state.dir()).as_deref().cloned();
        let is_down = journal::is_down(&state);
        let is_locked_out = is_down && standing.is_home();
        // Only a deploy needs them, and it refuses to go on without.
        let variables = variables::load_for_deploy(&self.home, live.as_ref());
        let variables = variables.unwrap_or_else(|failure| {
            self.front_end.note(&format!("warning: {}", failure.message));
            let newest = live
                .as_ref()
                .map(|live| live.origin().releases.values.newest().clone())
                .unwrap_or_default();
            KnownVariables {
                id: newest.variables,
                lost: Some(newest.set_by_hand),
                ..KnownVariables::default()
            }
        });
        Ok(Greeting {
            variables,
            id: journal::id(&self.home.dir),
            new_uuid: self.front_end.new_uuid(&self.hello.run, &journal::host_name(), &state),
            has_file: file.is_some(),
            locked_out: if is_locked_out { self.hosts_of_file()? } else { Vec::new() },
            live: if standing.has_run { live.or(file.map(|file| file.shape)) } else { None },
            standing,
            command_dir: self.dir.clone(),
            project: self.home.project(),
            files: self.home.files(&self.hello.person),
            ssh: self.home.ssh(),
            came_from: read_json(&journal::came_from_path(&state))?,
            role: self.role(),
            is_in_etcd: journal::is_in_etcd(&state),
            is_down,
            drivers: read_json(&self.home.drivers())?.unwrap_or_default(),
            lost_secrets: read_json(&state.dir().join(Fingerprints::FILE))?,
            lost: read_json(&self.home.lost())?.unwrap_or_default(),
        })
    }

    pub(super) fn hosts_of_file(&self) -> Outcome<Vec<Target>> {
        let Some(file) = self.home.delivered()? else { return Ok(Vec::new()) };
        Ok(hosts::targets(&file.startup.providers))
    }

    /// The run, as the last `up` has left it.
    pub(super) fn context(&self) -> Outcome<Context> {
        self.front_end.open(&self.home.file(), &self.home.state())
    }

    fn argument(&self, path: &Path) -> PathBuf {
        crate::checkout::on_server(&self.home.files(&self.hello.person), path)
    }

    /// Makes room for a file of the command line.
    fn new_argument(&mut self, path: &Path) -> Outcome<PathBuf> {
        let path = self.argument(path);
        if let Some(dir) = path.parent() {
            create_private_dir(dir).map_err(cannot("use the server's disk"))?;
        }
        self.arguments.push(path.clone());
        journal::remove(&path)?;
        Ok(path)
    }

    /// A running driver waits before it tries a host again that has refused it.
    pub(super) fn note_new_access(&mut self) -> Outcome {
        let was_driven = self.is_driven();
        let Some(command) = &mut self.command else { return Ok(()) };
        command.has_new_access = was_driven;
        write_json(&self.dir.join(COMMAND_FILE), command)
    }

    fn send_argument(&self, path: &Path, call: &mut Call) -> Outcome {
        let path = self.argument(path);
        if !path.is_file() {
            return call.send(&OutputFile::NotWritten);
        }
        call.send(&OutputFile::Follows)?;
        call.send_file(&path)
    }

    fn receive_named(&mut self, files: &[NamedFile], call: &mut Call) -> Outcome {
        let project = self.home.project();
        let differing = files.iter().enumerate().filter(|(_, file)| !has_same(&project, file));
        let (positions, wanted): (Vec<usize>, Vec<&NamedFile>) = differing.unzip();
        call.send(&WantedFiles { positions })?;
        for file in wanted {
            call.receive_file(&self.dir.join(NAMED).join(&file.path), mode_of(file))?;
            let failed = cannot(format!("write {} on the server", file.path.display()));
            self.lent.extend(project::lend(&self.dir, &file.path).map_err(failed)?);
        }
        Ok(())
    }

    /// The file of this command, or else that of the last `up`.
    pub(super) fn newest_file(&self) -> Outcome<Option<Delivered>> {
        match self.command.as_ref().and_then(|command| command.file.clone()) {
            Some(sent) => Ok(Some(sent)),
            None => self.home.delivered(),
        }
    }

    fn check(&mut self, targets: &[Target]) -> Outcome {
        self.note_new_access()?;
        let Some(file) = self.newest_file()? else { return Ok(()) };
        let mut hosts = hosts::all(&file.startup.providers);
        hosts.retain(|host| targets.contains(&host.target));
        self.runtime.block_on(access::check(hosts, &self.dir))
    }

    fn allow_upgrade(&mut self) -> Outcome {
        if self.home.delivered()?.is_none() || !Standing::of(&self.home.state())?.is_home() {
            return Ok(());
        }
        let is_new = !builds::known(&self.home)?.contains(&self.hello.build);
        let upgrades = is_new && self.runtime.block_on(self.context()?.is_upgrade_due())?;
        let Some(command) = &mut self.command else { return Ok(()) };
        command.build = Some(self.hello.build.clone());
        command.upgrades = upgrades;
        if upgrades {
            command.notes.push(
                "note: confirming this plan also upgrades the driver to this program".to_owned(),
            );
        }
        write_json(&self.dir.join(COMMAND_FILE), command)
    }

    fn prepare(&mut self, mut command: Box<RemoteCommand>) -> Outcome {
        if command.release.is_some() {
            project::check_env_files(&self.home, &command)?;
            secrets::stage(&self.home, &mut command)?;
        }
        write_json(&self.dir.join(COMMAND_FILE), &command)?;
        self.command = Some(command);
        self.key_cleanup = access::Cleanup::NotBegun;
        self.is_open = true;
        Ok(())
    }

    /// Gives a run that has been started its driver, and retires that of a run which is down.
    pub(super) fn settle(&mut self) -> Outcome {
        let state = self.home.state();
        let is_committed = self.dir.join(COMMITTED).exists();
        if !self.is_open {
            return Ok(());
        }
        self.is_open = false;
        if self.home.delivered()?.is_none() {
            return Ok(());
        }
        self.follow_journal()?;
        if is_committed || self.dir.join(running_command::HAS_SETS).exists() {
            let _lock = self.home.lock()?;
            secrets::settle(&self.home)?;
            // Another command may have written a set that the journal is about to name.
            if self.home.other_commands(&self.dir).is_empty() {
                secrets::prune(&self.home)?;
            }
        }
        let is_down = journal::is_down(&state);
        if moved_path(&state).exists() || !(is_committed || is_down || self.was_down) {
            return Ok(());
        }
        // The command that has started or stopped the run may not be done yet.
        if self.hello.only_reads && !self.home.other_commands(&self.dir).is_empty() {
            debug!("leaving the driver to another open command");
            return Ok(());
        }
        let _lock = self.home.lock()?;
        if !is_down {
            let keep = if is_committed { Control::KeepAfterDeploy } else { Control::Keep };
            self.runtime.block_on(self.context()?.control(keep))?;
            return if builds::known(&self.home)?.is_empty() {
                builds::note(&self.home, &self.hello.build)
            } else {
                Ok(())
            };
        }
        // Another command may be about to start the run again.
        let has_file = |dir: &PathBuf| dir.join(COMMITTED).exists();
        if self.home.other_commands(&self.dir).iter().any(has_file) {
            debug!("keeping the driver for another open command");
            return Ok(());
        }
        self.runtime.block_on(self.context()?.control(Control::Retire))?;
        builds::forget(&self.home)
    }

    fn leave(&self, to: &Place, call: &mut Call) -> Outcome {
        let _lock = self.home.lock_for_move(&self.dir)?;
        secrets::settle(&self.home)?;
        let backup = self.dir.join(BACKUP);
        let mut parcel = self.runtime.block_on(journal::leave(&self.context()?, to, &backup))?;
        let live = journal::live_shape(self.home.state().dir());
        parcel.variables = Some(variables::load(&self.home, live.as_deref())?.stored);
        builds::forget(&self.home)?;
        call.send(&parcel)?;
        call.send_file(&backup)
    }

    fn clear(&self) -> Outcome {
        let _lock = self.home.lock()?;
        let state = self.home.state();
        if Standing::of(&state)?.moved_to.is_none() {
            return Ok(());
        }
        self.remove_secrets()?;
        self.runtime.block_on(journal::clear(&state))
    }

    fn resume(&mut self, is_whole: bool) -> Outcome {
        // A driver reads its secrets when it starts.
        if self.is_driven() {
            self.stop_driver()?;
        }
        let lock = self.home.lock()?;
        let command = self.command.as_ref().ok_or(ServerError::CommandEnded)?;
        project::commit(&self.dir, command)?;
        if let Some(stored) = &command.variables {
            variables::keep(&self.home, stored)?;
        }
        let state = self.home.state();
        let lost = state.dir().join(Fingerprints::FILE);
        if is_whole {
            journal::remove(&lost)?;
        } else if !lost.exists() {
            write_json(&lost, &Fingerprints::default())?;
        }
        drop(lock);
        self.settle()?;
        self.is_open = true;
        Ok(())
    }

    fn arrive(&mut self, from: &Place, call: &mut Call) -> Outcome {
        let parcel: Parcel = call.receive()?;
        let backup = self.dir.join(BACKUP);
        call.receive_file(&backup, PRIVATE)?;
        let lock = self.home.lock_for_move(&self.dir)?;
        let state = self.home.state();
        if Standing::of(&state)?.is_home() {
            return Err(MoveError::StartedAtDestination.into());
        }
        parcel.secrets.keep_in(&self.home.project()).map_err(cannot("keep the secrets"))?;
        if let Some(stored) = &parcel.variables {
            variables::keep(&self.home, stored)?;
        }
        // The driver needs the file and the secrets, even if their plan is declined afterwards.
        if let Some(command) = &self.command {
            project::commit(&self.dir, command)?;
        }
        journal::arrive(&state, from, &parcel, &backup)?;
        drop(lock);
        if !journal::is_down(&state) {
            self.settle()?;
        }
        self.is_open = true;
        Ok(())
    }
}

pub(super) const fn mode_of(file: &NamedFile) -> u32 {
    if file.is_executable { 0o700 } else { PRIVATE }
}

/// True if `project` has `file` with the same content and mode.
pub(super) fn has_same(project: &Path, file: &NamedFile) -> bool {
    let path = project.join(&file.path);
    let Ok(content) = fs::read(&path) else { return false };
    let Ok(metadata) = path.metadata() else { return false };
    RevisionDigest::of(&content).to_string() == file.digest
        && metadata.permissions().mode() & 0o700 == mode_of(file)
}
