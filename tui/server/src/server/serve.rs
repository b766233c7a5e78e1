//! `levelhead serve-driver`: answers one checkout on stdin and stdout, until that disconnects.

use std::{
    fs::{self, File},
    io,
    os::{fd::AsFd as _, unix::fs::PermissionsExt as _},
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant},
};

use checkpoint::sqlite::reader::is_locked;
use driver_config::{ProviderRegistry, delivered::SecretValues};
use executor_plugin::{atomic_file::PRIVATE, volume::create_private_dir};
use executor_remote::link::{Route, Target};
use executor_source::Store;
use reconciler_core::{
    desired::{ClusterShape, GroupKind},
    id::RevisionDigest,
};
use rustix::process::Signal;
use tokio::runtime::Runtime;
use tui_session::{
    args::global::Global,
    context::Context,
    known_runs::{KnownRun, new_uuid},
    output::{
        exit::{Exit, Failure},
        print,
    },
    visit::{Visit, moved_path},
};
use tui_systemd::standing;

use super::{
    access::Access,
    home::Home,
    project::{self, COMMITTED, NAMED},
    visit::{self, VISIT},
};
use crate::{
    code, hosts,
    journal::{self, Place, Standing, read_json, write_json},
    messages::{Finished, Greeting, Hello, KeyChanges, NamedFile, Parcel, Request},
    wire::{Outcome, Wire, cannot},
};

/// How long a command may take to end once its checkout is gone.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_PERIOD: Duration = Duration::from_millis(20);
/// The builds that the driver has had. None of them counts as new again.
const BUILDS: &str = "builds.json";
const BUILDS_MAX: usize = 100;
/// In a visit: the hosts that it needs the run's key for.
const PINNED: &str = "hosts.json";
/// In a visit: the journal of a move.
const BACKUP: &str = "journal.db";

struct Server<'a> {
    global: Global,
    catalogue: &'a ProviderRegistry,
    runtime: Runtime,
    wire: Wire,
    hello: Hello,
    home: Home,
    /// The directory of this visit.
    dir: PathBuf,
    visit: Option<Box<Visit>>,
    /// The files that the project has only for this visit's plan.
    lent: Vec<PathBuf>,
    /// The files of the command line.
    arguments: Vec<PathBuf>,
    was_down: bool,
    /// True while [`Self::settle`] is due.
    is_open: bool,
}

/// Serves the checkout that has started this process.
pub fn serve(global: &Global, catalogue: &ProviderRegistry) -> Outcome<Exit> {
    let failed = cannot("serve the checkout");
    let out = File::from(io::stdout().as_fd().try_clone_to_owned().map_err(&failed)?);
    // Whatever is printed as data must not get between the messages.
    let null = File::create("/dev/null").map_err(&failed)?;
    rustix::stdio::dup2_stdout(null).map_err(|error| failed(error.into()))?;
    let mut wire = Wire::new(io::stdin(), out, "the checkout".to_owned());
    wire.send_mark()?;
    let hello: Hello = wire.receive()?;
    if hello.is_quiet {
        print::set_quiet();
    }
    let home = Home(hello.root.join("drivers").join(hello.run.as_str()));
    let (dir, _open) = match home.open_visit() {
        Ok(opened) => opened,
        Err(failure) => return wire.fail(failure).map(|()| Exit::Done),
    };
    let mut server = Server {
        global: Global { state_dir: Some(home.state().dir().to_owned()), ..global.clone() },
        runtime: tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .map_err(failed)?,
        was_down: journal::is_down(&home.state()),
        catalogue,
        wire,
        hello,
        home,
        dir,
        visit: None,
        lent: Vec::new(),
        arguments: Vec::new(),
        is_open: false,
    };
    server.run();
    Ok(Exit::Done)
}

impl Server<'_> {
    fn run(&mut self) {
        let mut next = Some(Request::Greet);
        while let Some(request) = next {
            if let Err(failure) = self.answer(request) {
                drop(self.wire.fail(failure));
            }
            next = self.wire.receive().ok();
        }
        if visit::signal(&self.dir, Signal::TERM) {
            let deadline = Instant::now() + STOP_TIMEOUT;
            while visit::is_running(&self.dir) && Instant::now() < deadline {
                thread::sleep(POLL_PERIOD);
            }
        }
        // A change that was accepted needs its driver, although nobody waits for it any more.
        drop(self.settle());
        if !self.dir.join(COMMITTED).exists() && self.home.other_visits(&self.dir).is_empty() {
            self.lent.iter().for_each(|file| drop(fs::remove_file(file)));
        }
        self.arguments.iter().for_each(|file| drop(fs::remove_file(file)));
        drop(fs::remove_dir_all(&self.dir));
    }

    fn answer(&mut self, request: Request) -> Outcome {
        let state = self.home.state();
        match request {
            Request::Greet => return self.greeting().and_then(|it| self.wire.send(&it)),
            Request::PutCode => return code::receive(&mut self.wire, &Store::of(state.dir())),
            Request::GetCode { ids, with_files } => {
                return code::send(&mut self.wire, &Store::of(state.dir()), &ids, with_files);
            }
            Request::PutImage(image) => return code::receive_image(&mut self.wire, &image),
            Request::PutNamed(files) => return self.receive_named(&files),
            Request::PutArgument(path) => {
                let path = self.new_argument(&path)?;
                self.wire.receive_file(&path, PRIVATE)?;
            }
            Request::ExpectArgument(path) => drop(self.new_argument(&path)?),
            Request::GetArgument(path) => return self.send_argument(&path),
            Request::Pin { routes, replaces } => return self.pin(routes, replaces),
            Request::Check(targets) => self.check(&targets)?,
            Request::Upgrade => self.upgrade()?,
            Request::Prepare(visit) => self.prepare(visit)?,
            Request::Signal(number) => {
                Signal::from_named_raw(number).map(|signal| visit::signal(&self.dir, signal));
                return Ok(());
            }
            Request::Finish => return self.finish().and_then(|it| self.wire.send(&it)),
            Request::Changed(done) => self.note_changes(done)?,
            Request::MayLeave => journal::check_may_leave(&self.context()?)?,
            Request::Leave(to) => return self.leave(&to),
            Request::Left => self.clear()?,
            Request::Supersede => drop(self.home.lock_for_move(&self.dir)?),
            Request::Stay => self
                .home
                .lock_for_move(&self.dir)
                .and_then(|_lock| journal::remove(&moved_path(&state)))?,
            Request::Arrive(from) => self.arrive(&from)?,
            Request::Settled => journal::remove(&journal::came_from_path(&state))?,
        }
        self.wire.send(&())
    }

    fn greeting(&self) -> Outcome<Greeting> {
        let (state, file) = (self.home.state(), self.home.delivered()?);
        let standing = Standing::of(&state)?;
        let live = KnownRun::read(state.dir()).map(|known| (*known.shape).clone());
        let is_down = standing.is_home() && journal::is_down(&state);
        Ok(Greeting {
            id: journal::id(&self.home.0),
            new_uuid: new_uuid(
                &self.hello.run,
                Path::new(&journal::host_name()),
                Some(state.dir()),
            ),
            has_file: file.is_some(),
            locked_out: if is_down { self.hosts_of_file()? } else { Vec::new() },
            live: live.or(file.map(|it| it.shape)).filter(|_| standing.has_run),
            standing,
            visit: self.dir.clone(),
            project: self.home.project(),
            files: self.home.files(&self.hello.person),
            ssh: self.home.ssh(),
            came_from: read_json(&journal::came_from_path(&state))?,
        })
    }

    fn hosts_of_file(&self) -> Outcome<Vec<Target>> {
        let hosts = self.home.delivered()?.map(|it| hosts::all(&it.startup.providers));
        Ok(hosts.into_iter().flatten().map(|host| host.target).collect())
    }

    /// The run, as the last `up` has left it.
    fn context(&self) -> Outcome<Context> {
        let mut context = Context::open(&self.global, self.catalogue, &self.home.file())?;
        context.hints = self.hello.typed.hints();
        Ok(context)
    }

    fn argument(&self, path: &Path) -> PathBuf {
        crate::checkout::on_server(&self.home.files(&self.hello.person), path)
    }

    /// Makes room for a file of the command line.
    fn new_argument(&mut self, path: &Path) -> Outcome<PathBuf> {
        let path = self.argument(path);
        let made = path.parent().map(create_private_dir).transpose();
        made.map_err(cannot("use the server's disk"))?;
        self.arguments.push(path.clone());
        journal::remove(&path).map(|()| path)
    }

    fn pin(&mut self, routes: Vec<Route>, replaces: bool) -> Outcome {
        let (_lock, mut access) = (self.home.lock()?, Access::read(self.home.ssh())?);
        let targets: Vec<_> = routes.iter().map(|route| &route.target).collect();
        write_json(&self.dir.join(PINNED), &targets)?;
        if access.pin(routes, replaces)? {
            self.note_new_access()?;
        }
        self.wire.send(&access.public_key())
    }

    /// A running driver waits before it tries a host again that has refused it.
    fn note_new_access(&mut self) -> Outcome {
        let was_driven = is_locked(self.home.state().dir()).unwrap_or(false);
        let Some(visit) = &mut self.visit else { return Ok(()) };
        visit.has_new_access = was_driven;
        write_json(&self.dir.join(VISIT), visit)
    }

    fn send_argument(&mut self, path: &Path) -> Outcome {
        let path = self.argument(path);
        self.wire.send(&path.is_file())?;
        if path.is_file() { self.wire.send_file(&path) } else { Ok(()) }
    }

    fn receive_named(&mut self, files: &[NamedFile]) -> Outcome {
        let mode = |file: &NamedFile| if file.is_executable { 0o700 } else { PRIVATE };
        let is_here = |file: &NamedFile| {
            let path = self.home.project().join(&file.path);
            fs::read(&path).is_ok_and(|it| RevisionDigest::of(&it).to_string() == file.digest)
                && path.metadata().is_ok_and(|it| it.permissions().mode() & 0o700 == mode(file))
        };
        let wanted: Vec<_> = files.iter().enumerate().filter(|(_, it)| !is_here(it)).collect();
        self.wire.send(&wanted.iter().map(|(position, _)| position).collect::<Vec<_>>())?;
        for (_, file) in wanted {
            self.wire.receive_file(&self.dir.join(NAMED).join(&file.path), mode(file))?;
            let failed = cannot(format!("write {} on the server", file.path.display()));
            self.lent.extend(project::lend(&self.dir, &file.path).map_err(failed)?);
            self.wire.send(&())?;
        }
        Ok(())
    }

    fn check(&mut self, targets: &[Target]) -> Outcome {
        self.note_new_access()?;
        let sent = self.visit.as_ref().and_then(|visit| visit.file.clone());
        let file = sent.map_or_else(|| self.home.delivered(), |file| Ok(Some(file)))?;
        let hosts = file.into_iter().flat_map(|file| hosts::all(&file.startup.providers));
        let hosts =
            hosts.filter(|it| targets.contains(&it.target)).map(|it| (it.target, it.options));
        self.runtime.block_on(Access::check(hosts.collect(), &self.dir))
    }

    fn upgrade(&self) -> Outcome {
        if self.home.delivered()?.is_none() || !Standing::of(&self.home.state())?.is_home() {
            return Ok(());
        }
        let _lock = self.home.lock()?;
        let is_new = !self.builds()?.contains(&self.hello.build);
        self.runtime.block_on(standing::upgrade(&self.context()?, is_new))?;
        self.note_build()
    }

    fn builds(&self) -> Outcome<Vec<String>> {
        read_json(&self.home.0.join(BUILDS)).map(Option::unwrap_or_default)
    }

    fn note_build(&self) -> Outcome {
        let mut builds = self.builds()?;
        if builds.contains(&self.hello.build) {
            return Ok(());
        }
        builds.insert(0, self.hello.build.clone());
        builds.truncate(BUILDS_MAX);
        write_json(&self.home.0.join(BUILDS), &builds)
    }

    fn prepare(&mut self, mut visit: Box<Visit>) -> Outcome {
        if visit.release.is_some() {
            super::project::check_env_files(&self.home, &visit)?;
            let kept = SecretValues::kept_in(&self.home.project()).unwrap_or_default();
            let notes = secret_notes(&visit, &kept.unwrap_or_default());
            visit.notes.extend(notes);
        }
        write_json(&self.dir.join(VISIT), &visit)?;
        (self.visit, self.is_open) = (Some(visit), true);
        Ok(())
    }

    /// Gives a run that has been started its driver, and retires that of a run which is down.
    fn settle(&mut self) -> Outcome {
        let (state, is_committed) = (self.home.state(), self.dir.join(COMMITTED).exists());
        if !std::mem::take(&mut self.is_open) || self.home.delivered()?.is_none() {
            return Ok(());
        }
        let is_down = journal::is_down(&state);
        if moved_path(&state).exists() || !(is_committed || is_down || self.was_down) {
            return Ok(());
        }
        // The command that has started or stopped the run may not be done yet.
        if self.hello.only_reads && !self.home.other_visits(&self.dir).is_empty() {
            return Ok(());
        }
        let _lock = self.home.lock()?;
        if !is_down {
            self.runtime.block_on(standing::keep(&self.context()?))?;
            return if self.builds()?.is_empty() { self.note_build() } else { Ok(()) };
        }
        // Another command may be about to start the run again.
        let has_file = |dir: &PathBuf| dir.join(COMMITTED).exists();
        if self.home.other_visits(&self.dir).iter().any(has_file) {
            return Ok(());
        }
        self.runtime.block_on(standing::retire(&self.context()?))?;
        journal::remove(&self.home.0.join(BUILDS))
    }

    fn finish(&mut self) -> Outcome<Finished> {
        self.settle()?;
        let state = self.home.state();
        let (access, standing) = (Access::read(self.home.ssh())?, Standing::of(&state)?);
        let is_active = standing.has_run && !journal::is_down(&state);
        let is_driven = is_locked(state.dir()).unwrap_or(false);
        let mut wanted = if is_active || is_driven { self.hosts_of_file()? } else { Vec::new() };
        wanted.extend(self.hosts_of_other_visits()?);
        let sweeps = is_active && standing.is_home() && self.dir.join(COMMITTED).exists();
        Ok(Finished {
            has_run: standing.is_home(),
            public_key: access.public_key(),
            changes: access.changes(&wanted, sweeps),
        })
    }

    fn hosts_of_other_visits(&self) -> Outcome<Vec<Target>> {
        let mut all = Vec::new();
        for other in self.home.other_visits(&self.dir) {
            all.extend(read_json::<Vec<Target>>(&other.join(PINNED))?.unwrap_or_default());
        }
        Ok(all)
    }

    fn note_changes(&self, mut done: KeyChanges) -> Outcome {
        let _lock = self.home.lock()?;
        // Another command may have added the key again meanwhile.
        let needed = self.hosts_of_other_visits()?;
        done.revoke.retain(|target| !needed.contains(target));
        Access::read(self.home.ssh())?.note(&done)
    }

    fn leave(&mut self, to: &Place) -> Outcome {
        let (_lock, backup) = (self.home.lock_for_move(&self.dir)?, self.dir.join(BACKUP));
        let parcel = self.runtime.block_on(journal::leave(&self.context()?, to, &backup))?;
        journal::remove(&self.home.0.join(BUILDS))?;
        self.wire.send(&parcel)?;
        self.wire.send_file(&backup)
    }

    fn clear(&self) -> Outcome {
        let (_lock, state) = (self.home.lock()?, self.home.state());
        if Standing::of(&state)?.moved_to.is_none() {
            return Ok(());
        }
        self.runtime.block_on(journal::clear(&state))?;
        SecretValues::remove_from(&self.home.project()).map_err(cannot("remove the secrets"))
    }

    fn arrive(&mut self, from: &Place) -> Outcome {
        let (parcel, backup): (Parcel, _) = (self.wire.receive()?, self.dir.join(BACKUP));
        self.wire.receive_file(&backup, PRIVATE)?;
        let (lock, state) = (self.home.lock_for_move(&self.dir)?, self.home.state());
        if Standing::of(&state)?.is_home() {
            let text = "another command has started the run on the new server; nothing was moved";
            return Err(Failure::new(Exit::Refused, text));
        }
        parcel.secrets.keep_in(&self.home.project()).map_err(cannot("keep the secrets"))?;
        // The driver needs the file and the secrets, even if their plan is declined afterwards.
        self.visit.as_ref().map(|visit| project::commit(&self.dir, visit)).transpose()?;
        journal::arrive(&state, from, &parcel, &backup)?;
        drop(lock);
        if !journal::is_down(&state) {
            self.settle()?;
        }
        self.is_open = true;
        Ok(())
    }
}

/// Says what happens to the secrets that the checkout has sent.
fn secret_notes(visit: &Visit, kept: &SecretValues) -> Vec<String> {
    let sent = &visit.secrets;
    let list = |all: Vec<_>| all.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    let (changed, new): (Vec<_>, Vec<_>) = sent.differing(kept).partition(|it| kept.has(it));
    let unread = sent.references().filter(|it| !sent.has(it) && kept.has(it)).collect();
    let groups = visit.release.iter().flat_map(ClusterShape::groups).filter(|group| {
        group.policy.kind == GroupKind::Service
            && group.spec.all_secrets().secret_env.values().any(|it| changed.contains(&it))
    });
    let names = groups.map(|it| it.group.to_string()).reduce(|all, name| all + " " + &name);
    let restart = names.map(|names| {
        let command = visit.typed.hints().command(&format!("restart --rolling {names}"));
        format!("note: for nodes that keep running, then run: {command}")
    });
    let count = sent.references().count();
    let all = format!(
        "note: {count} secret(s) are read on this machine, and kept on the server in a file of \
         mode 0600, outside the journal"
    );
    let lines = [
        ("note: new secrets", new),
        ("note: these secrets get other values, which nodes take at their next start", changed),
        ("warning: these secrets cannot be read here, so the server keeps its values", unread),
    ];
    let lines = lines.into_iter().filter(|(_, all)| !all.is_empty());
    let lines = lines.map(|(what, all)| format!("{what}: {}", list(all)));
    (count > 0).then_some(all).into_iter().chain(lines).chain(restart).collect()
}
