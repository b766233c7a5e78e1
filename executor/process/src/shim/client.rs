//! The driver's side of the shim: starts it on demand, sends it requests, and replaces it if it is
//! killed.
//!
//! Every call but `monitor` blocks, so none may run on the reactor.

use std::{
    fs::{self, Permissions},
    io::{self, BufRead as _, BufReader},
    os::{
        fd::OwnedFd,
        unix::{
            fs::PermissionsExt as _,
            net::{UnixListener, UnixStream},
        },
    },
    path::{Path, PathBuf},
    process::Stdio,
    sync::{Arc, Mutex, Once, OnceLock, Weak},
    thread,
    time::{Duration, Instant},
};

use executor_kit::unique::unique_name;
use executor_os::{
    fd_limit,
    identity::Process,
    limits::Limits,
    sockets::SocketPath,
    sys,
    tag::{Role, Tag},
};
use executor_util::mutex::locked;
use reconciler_model::id::Uuid;
use rustix::{
    io::Errno,
    process::{Pid, WaitOptions, waitpid},
};
use serde_json::{Map, Value};

use super::{
    address,
    protocol::{NAME, Record, Reply, Request, Start, Step, WITH_TERMINALS, send},
};
use crate::{
    bootstrap::launch::Launch,
    entry,
    error::Problem,
    lease::files::{Ended, LeaseDir, Owner},
};

/// How long the shim may take to answer. It is exceeded only if the shim is stopped or the disk
/// hangs.
pub(super) const REPLY_TIMEOUT: Duration = Duration::from_secs(20);
/// A connection fails if it reaches a shim that is just exiting, so it is tried this many times.
const TRIES: u32 = 8;
/// The pause before a shim that could not be replaced is tried again.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// How long connections are kept for further requests. A shim does not exit while it has one.
const KEEP_OPEN: Duration = Duration::from_millis(50);

/// The shims of one provider, whether or not they are running.
#[derive(Debug)]
pub(crate) struct Shim {
    /// The one that starts processes.
    own: Arc<Link>,
    /// The one that starts workloads with a terminal, if an earlier release started `own`.
    substitute: OnceLock<Arc<Link>>,
    /// Those that earlier drivers may have left.
    earlier: OnceLock<Vec<Arc<Link>>>,
    monitors_earlier: Once,
    limits: Limits,
    log_max_bytes: u64,
}

/// The access to one shim.
#[derive(Debug)]
struct Link {
    dir: PathBuf,
    socket: PathBuf,
    /// `Some` while a thread monitors the shim; true if a shim may have been started since it last
    /// connected.
    monitor: Mutex<Option<bool>>,
    /// The connections that await no reply. `Some` while their closing is scheduled.
    idle: Arc<Mutex<Option<Vec<Connection>>>>,
}

/// A process that the shim started.
pub(crate) struct Spawned {
    pub(crate) process: Process,
    connection: Connection,
}

#[derive(Debug)]
struct Connection {
    reader: BufReader<UnixStream>,
    line: Vec<u8>,
    timeout: Option<Duration>,
    /// The version of the shim.
    version: u32,
}

/// When a request starts a shim.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Need {
    Never,
    IfKilled,
    Always,
}

impl Shim {
    pub(crate) fn new(dir: PathBuf, log_max_bytes: u64) -> Arc<Self> {
        let limits = Limits::read(fd_limit::raise_limit());
        let (own, earlier) = (Link::new(dir, address::own()), OnceLock::new());
        Arc::new(Self {
            own,
            substitute: OnceLock::new(),
            earlier,
            monitors_earlier: Once::new(),
            limits,
            log_max_bytes,
        })
    }

    fn earlier(&self) -> &[Arc<Link>] {
        self.earlier.get_or_init(|| {
            let Link { dir, socket: own, .. } = &*self.own;
            let others = address::all(dir).filter(|socket| socket != own);
            others.map(|socket| Link::new(dir.clone(), socket)).collect()
        })
    }

    /// Starts a workload. The shim writes `fields` to `process.json`, so a driver that dies now
    /// loses nothing.
    pub(crate) fn start_workload(
        &self,
        (dir, owner): (&LeaseDir, &Owner),
        launch: Launch,
        fields: Map<String, Value>,
    ) -> Result<Process, Problem> {
        let record = Record::Workload { fields, ports: owner.ports.values().copied().collect() };
        let tag = Tag::new(&dir.mark(), owner.attempt, Role::Workload);
        let link = if launch.terminal { self.with_terminals(dir)? } else { &self.own };
        let spawned = self.start(link, dir, tag, launch, record)?;
        link.keep(spawned.connection);
        self.monitor();
        Ok(spawned.process)
    }

    /// Starts a hook, a verify command or a probe. The exit status of a hook is also written to the
    /// lease.
    pub(crate) fn start_command(
        &self,
        dir: &LeaseDir,
        attempt: Uuid,
        role: Role,
        launch: Launch,
        is_hook: bool,
    ) -> Result<Spawned, Problem> {
        let record = if is_hook { Record::Hook } else { Record::Nothing };
        self.start(&self.own, dir, Tag::new(&dir.mark(), attempt, role), launch, record)
    }

    /// Starts a person's command. Many may run at once, so each has its own tag and cgroup.
    pub(crate) fn start_exec(
        &self,
        dir: &LeaseDir,
        attempt: Uuid,
        launch: Launch,
    ) -> Result<Spawned, Problem> {
        let tag = Tag::new(unique_name().as_bytes(), attempt, Role::EXEC);
        self.start(&self.own, dir, tag, launch, Record::Nothing)
    }

    /// A shim that has terminals. An older one would ignore the field, and give the workload pipes.
    fn with_terminals(&self, dir: &LeaseDir) -> Result<&Arc<Link>, Problem> {
        let sent = self.own.send(&Request::Sync { lease: dir.name().to_owned() }, Need::Never);
        let running = sent.map_err(Problem::io("reach levelhead-shim in", &self.own.dir))?;
        if running.is_none_or(|connection| connection.version >= WITH_TERMINALS) {
            return Ok(&self.own);
        }
        let socket = address::substitute(&self.own.socket);
        Ok(self.substitute.get_or_init(|| Link::new(self.own.dir.clone(), socket)))
    }

    fn start(
        &self,
        link: &Link,
        dir: &LeaseDir,
        tag: Tag,
        mut launch: Launch,
        record: Record,
    ) -> Result<Spawned, Problem> {
        if let Some((name, value)) = tag.variable() {
            launch.set_variable(name, &value);
        }
        if let Some((name, value)) = executor_os::backend::variable() {
            launch.set_variable(name, value);
        }
        let program = launch.program.to_string_lossy().into_owned();
        let workdir = launch.workdir.to_string_lossy().into_owned();
        let user = launch.user.as_ref().map(|user| user.name.clone());
        let lease = dir.name().to_owned();
        let (limits, log_max_bytes) = (self.limits.clone(), self.log_max_bytes);
        let request =
            Request::Start(Box::new(Start { lease, tag, launch, limits, log_max_bytes, record }));
        let sent = link.send(&request, Need::Always).and_then(|sent| Ok(sent.ok_or(Errno::NOENT)?));
        let mut connection = sent.map_err(Problem::io("start levelhead-shim in", &self.own.dir))?;
        match connection.receive(REPLY_TIMEOUT).map_err(Problem::ShimLost)? {
            Reply::Started(process) => Ok(Spawned { process, connection }),
            Reply::Failed { step, errno } => {
                let error = io::Error::from_raw_os_error(errno);
                Err(match step {
                    Step::Setup => Problem::io("start", program)(error),
                    Step::Workdir => {
                        Problem::Workload(format!("cannot enter the workdir {workdir}: {error}"))
                    }
                    Step::User => {
                        let user = user.unwrap_or_default();
                        Problem::Invalid(format!("cannot switch to boot.user {user}: {error}"))
                    }
                    Step::Execute => not_executed(&program, user.as_deref(), error),
                })
            }
            Reply::Hello { .. } | Reply::Ended(_) | Reply::Synced => {
                Err(Problem::ShimLost(io::ErrorKind::InvalidData.into()))
            }
        }
    }

    /// Waits until every start and exit that has happened on a lease is recorded.
    pub(crate) fn sync(&self, dir: &LeaseDir) -> Result<(), Problem> {
        let mut links = self.earlier().iter().chain([&self.own]).chain(self.substitute.get());
        links.try_for_each(|link| link.sync(dir))
    }

    /// From now on, replaces a shim that is killed or already was. Does not wait for one.
    pub(crate) fn monitor(&self) {
        self.monitors_earlier.call_once(|| self.earlier().iter().for_each(Link::monitor));
        self.own.monitor();
        self.substitute.get().into_iter().for_each(Link::monitor);
    }
}

impl Link {
    fn new(dir: PathBuf, socket: PathBuf) -> Arc<Self> {
        Arc::new(Self { dir, socket, monitor: Mutex::new(None), idle: Arc::default() })
    }

    /// Keeps a connection for the next request, for a moment.
    fn keep(&self, connection: Connection) {
        let Ok(runtime) = tokio::runtime::Handle::try_current() else { return };
        let schedule_closing = || {
            let idle = Arc::downgrade(&self.idle);
            runtime.spawn(async move {
                tokio::time::sleep(KEEP_OPEN).await;
                drop(idle.upgrade().map(|idle| locked(&idle).take()));
            });
            Vec::new()
        };
        locked(&self.idle).get_or_insert_with(schedule_closing).push(connection);
    }

    fn sync(&self, dir: &LeaseDir) -> Result<(), Problem> {
        let sent = self.send(&Request::Sync { lease: dir.name().to_owned() }, Need::Never);
        let receive = |mut it: Connection| it.receive(REPLY_TIMEOUT).map(|_| self.keep(it));
        let reply = sent.and_then(|sent| sent.map(receive).transpose());
        match reply {
            Err(error) if error.kind() == io::ErrorKind::TimedOut => Err(Problem::ShimLost(error)),
            // A shim that has exited will record nothing more.
            Ok(_) | Err(_) => Ok(()),
        }
    }

    fn monitor(self: &Arc<Self>) {
        let mut monitor = locked(&self.monitor);
        if monitor.replace(true).is_none() {
            let shim = Arc::downgrade(self);
            let thread = thread::Builder::new().name("shim-monitor".to_owned());
            if let Err(error) = thread.spawn(move || while Self::monitor_once(&shim).is_some() {}) {
                tracing::warn!(%error, "cannot monitor levelhead-shim");
                *monitor = None;
            }
        }
    }

    /// Waits for one shim to exit. Returns `None` if none is running, or if the provider was
    /// dropped.
    fn monitor_once(weak: &Weak<Self>) -> Option<()> {
        let shim = weak.upgrade()?;
        *locked(&shim.monitor) = Some(false);
        match shim.send(&Request::Monitor, Need::IfKilled) {
            Ok(Some(mut connection)) => {
                drop(shim);
                let is_timeout = |error: io::Error| error.kind() == io::ErrorKind::TimedOut;
                // A former leader drops its providers, and its process goes on.
                while connection.receive(Duration::from_mins(1)).is_err_and(is_timeout)
                    && weak.strong_count() > 0
                {}
            }
            Ok(None) => {
                return locked(&shim.monitor).take_if(|again| !*again).is_none().then_some(());
            }
            Err(error) => {
                tracing::warn!(%error, "cannot reach levelhead-shim; the output of nodes is not being logged");
                thread::park_timeout(RETRY_PAUSE);
            }
        }
        Some(())
    }

    /// Delivers a request; `None` if no shim is running and none is needed.
    fn send(&self, request: &Request, need: Need) -> io::Result<Option<Connection>> {
        let idle = locked(&self.idle).as_mut().and_then(Vec::pop);
        // A request that was not sent whole has no effect.
        if let Some(kept) = idle.filter(|it| send(it.reader.get_ref(), request).is_ok()) {
            return Ok(Some(kept));
        }
        let mut tries = 0;
        loop {
            let Some(socket) = self.connect(need)? else { return Ok(None) };
            socket.set_write_timeout(Some(REPLY_TIMEOUT))?;
            let sent = send(&socket, request);
            let reader = BufReader::with_capacity(512, socket);
            let mut connection = Connection { reader, line: Vec::new(), timeout: None, version: 0 };
            match sent.and_then(|()| connection.receive(REPLY_TIMEOUT)) {
                Ok(hello) => {
                    if let Reply::Hello { version } = hello {
                        connection.version = version;
                    }
                    return Ok(Some(connection));
                }
                Err(error) if tries == TRIES || error.kind() == io::ErrorKind::TimedOut => {
                    return Err(error);
                }
                Err(_) => tries += 1,
            }
        }
    }

    fn connect(&self, need: Need) -> io::Result<Option<UnixStream>> {
        let dir = match executor_util::lock_file::open_dir(&self.dir) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            dir => dir?,
        };
        let address = SocketPath::new(&self.dir, &self.socket)?;
        // Returns the connection, or whether the last shim was killed.
        let connect = || match UnixStream::connect(&address) {
            Ok(socket) => Ok(Ok(socket)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Err(false)),
            Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => Ok(Err(true)),
            Err(error) => Err(error),
        };
        match (connect()?, need) {
            (Ok(socket), _) => return Ok(Some(socket)),
            (Err(_), Need::Never) | (Err(false), Need::IfKilled) => return Ok(None),
            (Err(_), Need::IfKilled | Need::Always) => {}
        }
        dir.lock()?;
        let connected =
            connect().and_then(|found| found.or_else(|killed| self.launch(&address, killed)));
        dir.unlock()?;
        connected.map(Some)
    }

    /// Starts a shim and connects to it. The connection is made first, so that the shim does not
    /// exit as idle.
    fn launch(&self, address: &Path, recover: bool) -> io::Result<UnixStream> {
        if recover {
            tracing::warn!("levelhead-shim was killed; starting a new one");
            fs::remove_file(address)?;
        }
        if self.socket.starts_with(address::OF_UNITS) {
            fs::create_dir_all(self.dir.join(address::OF_UNITS))?;
        }
        let listener = UnixListener::bind(address)?;
        fs::set_permissions(address, Permissions::from_mode(0o600))?;
        let socket = UnixStream::connect(address)?;
        let pid = if entry::can_reexecute() {
            let mode = if recover { "recover" } else { "start" };
            let mut command = sys::helper_command(NAME, mode, &self.dir);
            command.stdin(OwnedFd::from(listener)).stdout(Stdio::null()).stderr(Stdio::null());
            Some(Pid::from_child(&command.spawn()?))
        } else {
            entry::fork_shim(&listener, &self.dir, recover)?
        };
        if let Some(pid) = pid {
            let reap =
                move || rustix::io::retry_on_intr(|| waitpid(Some(pid), WaitOptions::empty()));
            thread::Builder::new().name("shim-reaper".to_owned()).spawn(reap)?;
        }
        Ok(socket)
    }
}

impl Spawned {
    /// Waits until the command has exited and its output is on disk. Returns `None` at `deadline`.
    pub(crate) fn wait(&mut self, deadline: Instant) -> Result<Option<Ended>, Problem> {
        match self.connection.receive(deadline.saturating_duration_since(Instant::now())) {
            Ok(Reply::Ended(ended)) => Ok(Some(ended)),
            Ok(_) => Err(Problem::ShimLost(io::ErrorKind::InvalidData.into())),
            Err(error) if error.kind() == io::ErrorKind::TimedOut => Ok(None),
            Err(error) => Err(Problem::ShimLost(error)),
        }
    }
}

impl Connection {
    fn receive(&mut self, timeout: Duration) -> io::Result<Reply> {
        let Self { reader, line, timeout: set, .. } = self;
        if set.replace(timeout) != Some(timeout) {
            reader.get_ref().set_read_timeout(Some(timeout.max(Duration::from_millis(1))))?;
        }
        match reader.read_until(b'\n', line) {
            Ok(0) => Err(io::ErrorKind::UnexpectedEof.into()),
            Ok(_) => Ok(serde_json::from_slice(&std::mem::take(line))?),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                Err(io::ErrorKind::TimedOut.into())
            }
            Err(error) => Err(error),
        }
    }
}

/// Explains a failure of `execve`.
fn not_executed(program: &str, user: Option<&str>, error: io::Error) -> Problem {
    let why = match (error.raw_os_error(), user) {
        (Some(libc::ENOEXEC), _) => "is neither a program nor a script with a `#!` line".to_owned(),
        (Some(libc::ENOENT | libc::ENOTDIR), _) => {
            "or the interpreter in its first line was not found".to_owned()
        }
        (Some(libc::EACCES | libc::EPERM), None) => "may not be executed".to_owned(),
        (Some(libc::EACCES | libc::EPERM), Some(user)) => {
            format!(
                "may not be executed by boot.user {user}; check its permissions and those of its directories"
            )
        }
        (Some(libc::E2BIG), _) => {
            "gets more arguments and environment than the system allows".to_owned()
        }
        (Some(_) | None, _) => return Problem::io("start", program)(error),
    };
    Problem::Workload(format!("program {program} {why}"))
}
