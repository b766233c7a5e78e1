//! The shim's event loop. It has one thread, and its working directory is the provider's directory.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::{self, Read as _},
    os::{
        fd::{AsFd, OwnedFd},
        unix::{
            fs::MetadataExt as _,
            net::{UnixListener, UnixStream},
        },
    },
    path::PathBuf,
    time::{Duration, Instant},
};

use executor_os::{
    descendants::adopt_orphans,
    executable, fd_limit,
    limits::Limits,
    mark_file::MarkFile,
    sockets::peer_user,
    sys::{self, Poller, SingleThread},
    tag::Role,
};
use reconciler_model::tree::CollectTree as _;
use rustix::{
    io::Errno,
    process::{self, Signal},
};

use super::{
    address,
    protocol::{NAME, Reply, Request, VERSION, send},
    start::Child,
    stream::Stream,
    terminal::Terminal,
};
use crate::tree::Cgroup;

/// Identifies a descriptor in the event loop. Ids are never reused.
pub(crate) type Id = u64;

const LISTENER: Id = 0;
const SIGCHLD: Id = 1;
/// The default capacity of a pipe.
const BUFFER_LEN: usize = 64 * 1024;
/// The usual size of a request, which then takes one read.
const REQUEST_LEN: usize = 8 * 1024;

/// How soon the removal of a cgroup that was still in use is retried.
const CGROUP_RETRY: Duration = Duration::from_secs(1);
/// How often the shim checks for the events that its poller misses.
const CHECK_PERIOD: Duration = Duration::from_secs(1);
/// The same while output waits for a viewer.
const BACKLOG_PERIOD: Duration = Duration::from_millis(10);

/// A connection from a driver.
struct Client {
    socket: UnixStream,
    input: Vec<u8>,
    /// The lease of a `Sync` request that is not answered yet.
    syncs: Option<String>,
    monitors: bool,
}

/// The state of the shim.
pub(crate) struct Server {
    pub(super) thread: SingleThread,
    pub(super) pid: process::Pid,
    /// Its own limits, which a child inherits.
    pub(super) limits: Limits,
    /// `/dev/null`, which is its standard input, output and error between starts.
    pub(super) null: fs::File,
    pub(super) mark_file: Option<MarkFile>,
    /// The path of its socket, which tells its workloads from those of another shim.
    pub(super) socket: PathBuf,
    /// The directory in which cgroups are created; `None` once that has proved impossible.
    pub(super) cgroups_in: Option<PathBuf>,
    /// The processes that it started, by process id.
    pub(super) children: BTreeMap<i32, Child>,
    /// The children that have not executed their program yet, by the id of their error pipe.
    pub(super) starting: BTreeMap<Id, i32>,
    pub(super) streams: BTreeMap<Id, Stream>,
    pub(super) terminals: BTreeMap<Id, Terminal>,
    /// Port reservations, which last as long as the stream or terminal with the same id.
    pub(super) ports: BTreeMap<Id, Vec<OwnedFd>>,
    /// Cgroups that outlived their main process.
    pub(super) stale_cgroups: Vec<Cgroup>,
    /// True while the orphans of a finished command are being killed.
    pub(super) is_sweeping: bool,
    pub(super) buffer: Vec<u8>,
    clients: BTreeMap<Id, Client>,
    poller: Box<dyn Poller>,
    last_id: Id,
}

/// Runs the shim until it has nothing left to do. Standard input is its listening socket.
pub(crate) fn serve(thread: SingleThread, recover: bool) -> io::Result<()> {
    sys::close_inherited(&thread)?;
    // With all signals blocked, only SIGKILL ends the shim before its nodes.
    let sigchld = sys::block_signals()?;
    process::setsid()?;
    adopt_orphans()?;
    executable::set_name(NAME);
    fd_limit::raise_own_limit();
    let listener = UnixListener::from(rustix::stdio::stdin().try_clone_to_owned()?);
    listener.set_nonblocking(true)?;
    let socket = listener.local_addr()?.as_pathname().and_then(address::relative);
    let socket = socket.ok_or(io::ErrorKind::InvalidInput)?;
    let socket_inode = || fs::symlink_metadata(&socket).map(|facts| facts.ino()).ok();
    let own_socket = socket_inode();
    let mut server = Server::new(thread, socket.clone())?;
    server.register_as(&listener, LISTENER)?;
    server.register_as(&sigchld, SIGCHLD)?;
    if recover {
        server.recover();
    }
    server.run(&listener, &sigchld)?;
    executor_os::pipes::remove_unused(address::PIPES.as_ref());
    if socket_inode() == own_socket {
        drop(fs::remove_file(&socket));
    }
    Ok(())
}

impl Server {
    fn new(thread: SingleThread, socket: PathBuf) -> io::Result<Self> {
        let null = fs::File::options().read(true).write(true).open("/dev/null")?;
        rustix::stdio::dup2_stdin(&null)?;
        Ok(Self {
            thread,
            pid: process::getpid(),
            limits: Limits::read(None),
            mark_file: MarkFile::reserve(&null)?,
            null,
            socket,
            cgroups_in: Cgroup::own_dir(),
            children: BTreeMap::new(),
            starting: BTreeMap::new(),
            streams: BTreeMap::new(),
            terminals: BTreeMap::new(),
            ports: BTreeMap::new(),
            stale_cgroups: Vec::new(),
            is_sweeping: false,
            buffer: vec![0; BUFFER_LEN],
            clients: BTreeMap::new(),
            poller: sys::poller()?,
            last_id: SIGCHLD,
        })
    }

    fn run(&mut self, listener: &UnixListener, sigchld: &OwnedFd) -> io::Result<()> {
        let mut events = Vec::new();
        let mut checked_at = Instant::now();
        self.accept(listener);
        while !self.is_idle() {
            let period = self.check_period();
            let retry = (!self.stale_cgroups.is_empty()).then_some(CGROUP_RETRY);
            self.poller.wait(&mut events, period.or(retry))?;
            if events.is_empty() {
                self.remove_stale_cgroups();
            }
            if period.is_some_and(|period| checked_at.elapsed() >= period) {
                self.check_missed_events();
                checked_at = Instant::now();
            }
            let mut must_reap = false;
            for event in events.drain(..) {
                match event {
                    LISTENER => self.accept(listener),
                    SIGCHLD => must_reap = rustix::io::read(sigchld, &mut [0; 128]).is_ok(),
                    id if self.streams.contains_key(&id) => self.copy(id),
                    id if self.terminals.contains_key(&id) => self.copy_terminal(id),
                    id if self.starting.contains_key(&id) => self.finish_start(id),
                    id => self.read(id),
                }
            }
            if must_reap || self.clients.values().any(|client| client.syncs.is_some()) {
                self.reap();
                self.answer_syncs();
            }
        }
        self.remove_stale_cgroups();
        Ok(())
    }

    /// `None` if the poller reports every event.
    fn check_period(&self) -> Option<Duration> {
        if !self.poller.misses_events() {
            return None;
        }
        let has_backlog = self.terminals.values().any(Terminal::has_backlog);
        Some(if has_backlog { BACKLOG_PERIOD } else { CHECK_PERIOD })
    }

    /// Serves the viewers, and closes the streams and terminals whose last processes were orphans.
    fn check_missed_events(&mut self) {
        let in_use: BTreeSet<_> =
            self.children.values().flat_map(|child| &child.streams).collect_tree();
        let others: Vec<_> =
            self.streams.keys().filter(|id| !in_use.contains(id)).copied().collect();
        for id in others {
            self.copy(id);
        }
        self.terminals.values_mut().for_each(Terminal::release_if_vacant);
        for id in self.terminals.keys().copied().collect::<Vec<_>>() {
            self.copy_terminal(id);
        }
    }

    fn is_idle(&self) -> bool {
        let options = process::WaitIdOptions::EXITED
            | process::WaitIdOptions::NOHANG
            | process::WaitIdOptions::NOWAIT;
        self.children.is_empty()
            && self.streams.is_empty()
            && self.terminals.is_empty()
            && self.clients.values().all(|client| client.monitors)
            && matches!(process::waitid(process::WaitId::All, options), Err(Errno::CHILD))
    }

    /// Adds a descriptor to the event loop.
    pub(super) fn register(&mut self, fd: impl AsFd) -> io::Result<Id> {
        self.last_id += 1;
        self.register_as(fd, self.last_id).map(|()| self.last_id)
    }

    fn register_as(&self, fd: impl AsFd, id: Id) -> io::Result<()> {
        self.poller.add(fd.as_fd(), id)
    }

    /// Closing is not enough to remove a descriptor from the loop while a forked child has a copy
    /// of it.
    pub(super) fn close(&self, fd: impl AsFd) {
        self.poller.remove(fd.as_fd());
    }

    fn copy(&mut self, id: Id) {
        let is_over = self.streams.get(&id).is_some_and(|it| it.copy(&mut self.buffer).is_none());
        if is_over && let Some(stream) = self.streams.remove(&id) {
            self.ports.remove(&id);
            self.close(stream);
        }
    }

    fn copy_terminal(&mut self, id: Id) {
        let is_open =
            self.terminals.get_mut(&id).is_some_and(|terminal| terminal.copy(&mut self.buffer));
        if !is_open && let Some(terminal) = self.terminals.remove(&id) {
            self.ports.remove(&id);
            self.close(terminal);
        }
    }

    /// Makes a client a viewer of the terminal of `pid`. Its socket then wakes that terminal whenever
    /// it has room again or is closed.
    fn attach(&mut self, client: Id, pid: i32, is_piped: bool) {
        let Some(Client { socket, .. }) = self.clients.remove(&client) else { return };
        if let Some(id) = self.children.get(&pid).and_then(|child| child.streams.first())
            && let Some(terminal) = self.terminals.get_mut(id)
            && self.poller.report_room(socket.as_fd(), *id).is_ok()
        {
            terminal.add_viewer(socket, is_piped);
        } else {
            self.close(socket);
        }
    }

    fn accept(&mut self, listener: &UnixListener) {
        loop {
            match listener.accept() {
                Ok((socket, _)) => drop(self.greet(socket)),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return,
                // Out of descriptors. The listener stays readable, so the loop would spin without a
                // pause.
                Err(_) => return std::thread::park_timeout(Duration::from_millis(10)),
            }
        }
    }

    fn greet(&mut self, socket: UnixStream) -> io::Result<()> {
        let peer = peer_user(&socket)?;
        if peer != process::geteuid() && !peer.is_root() {
            return Err(io::ErrorKind::PermissionDenied.into());
        }
        socket.set_nonblocking(true)?;
        send(&socket, &Reply::Hello { version: VERSION })?;
        let id = self.register(&socket)?;
        self.clients.insert(id, Client { socket, input: Vec::new(), syncs: None, monitors: false });
        Ok(())
    }

    /// Reads from a client. The request of a driver that has died since is dropped.
    fn read(&mut self, id: Id) {
        let Some(client) = self.clients.get_mut(&id) else { return };
        client.input.reserve(REQUEST_LEN);
        let read = client.socket.read_to_end(&mut client.input);
        if !read.is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock) {
            return self.disconnect(id);
        }
        if !client.input.ends_with(b"\n") {
            return;
        }
        match serde_json::from_slice(&std::mem::take(&mut client.input)) {
            Ok(Request::Start(start)) => self.start(id, &start),
            Ok(Request::Sync { lease }) => client.syncs = Some(lease),
            Ok(Request::Monitor) => client.monitors = true,
            Ok(Request::Attach { pid, is_piped }) => self.attach(id, pid, is_piped),
            Err(_) => self.disconnect(id),
        }
    }

    fn disconnect(&mut self, id: Id) {
        if let Some(client) = self.clients.remove(&id) {
            self.close(client.socket);
        }
        // Nobody will enforce the timeout of a probe whose driver is gone, or read its result.
        let is_probe =
            |child: &&Child| child.client == id && matches!(child.tag.role(), Role::Probe(_));
        if let Some(probe) = self.children.values().find(is_probe) {
            process::kill_process(probe.pid, Signal::KILL).unwrap_or_default();
        }
    }

    /// Sends a reply, unless the client is gone.
    pub(super) fn reply(&self, id: Id, reply: &Reply) {
        if let Some(client) = self.clients.get(&id) {
            drop(send(&client.socket, reply));
        }
    }

    fn answer_syncs(&mut self) {
        let starting = || self.starting.values().filter_map(|pid| self.children.get(pid));
        for client in self.clients.values_mut() {
            let is_settled = |lease: &mut String| starting().all(|child| child.lease != *lease);
            if client.syncs.take_if(is_settled).is_some() {
                drop(send(&client.socket, &Reply::Synced));
            }
        }
    }
}
