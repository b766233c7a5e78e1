//! The proxy's main function and its control socket. The working directory is the service's.

use std::{
    collections::BTreeSet,
    fs, io,
    net::{IpAddr, SocketAddr},
    os::unix::fs::MetadataExt as _,
    sync::Arc,
    time::Duration,
};

use executor_plugin::atomic_file;
use reconciler_core::id::Fence;
use serde::{Deserialize, Serialize};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    net::{UnixListener, UnixStream},
    runtime::Builder,
    sync::{Mutex, Notify},
    time::{Instant, interval, sleep},
};

use super::{
    dns::Dns,
    listeners::{ACCEPT_PAUSE, Listeners},
    log::log,
    pool::Pool,
    protocol::{Command, NAME, Reply, Request, SOCKET, Table},
    trouble::Trouble,
};

/// The file from which a proxy continues where a killed one stopped.
const STATE: &str = "state.json";
/// The longest request. It has room for a table of the largest group.
const REQUEST_MAX: u64 = 64 << 20;
/// The most threads that carry traffic.
const THREADS_MAX: usize = 8;
/// How often the proxy checks that it is still needed.
const CHECK_PERIOD: Duration = Duration::from_secs(1);
/// How often the proxy tries a port that is about to be freed.
const PORT_POLL: Duration = Duration::from_millis(10);
/// How long a proxy without an address waits for one, in case its driver died while starting it.
const UNUSED_MAX: Duration = Duration::from_secs(30);

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Saved {
    fence: Fence,
    exposed: BTreeSet<IpAddr>,
    table: Table,
}

struct State {
    saved: Saved,
    address: Option<SocketAddr>,
    /// When the connections last checked their silence.
    woken_at: Instant,
    listeners: Listeners,
    dns: Dns,
}

struct Server {
    state: Mutex<State>,
    pool: Arc<Pool>,
    stop: Notify,
}

/// Runs the proxy until it is stopped or its directory is deleted. Standard input is its listening
/// control socket.
pub(crate) fn serve() -> io::Result<()> {
    rustix::process::setsid()?;
    drop(fs::write("/proc/self/comm", NAME));
    let control = rustix::stdio::stdin().try_clone_to_owned()?;
    let control = std::os::unix::net::UnixListener::from(control);
    control.set_nonblocking(true)?;
    // The nodes and their clients usually need the other half of this machine.
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let threads = (cores / 2).clamp(1, THREADS_MAX);
    let traffic = Builder::new_multi_thread().worker_threads(threads).enable_all().build()?;
    let saved = fs::read(STATE).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
    let (saved, pool): (Saved, _) = (saved.unwrap_or_default(), Arc::new(Pool::default()));
    pool.replace(&saved.table);
    let listeners = Listeners::new(traffic.handle().clone(), Arc::clone(&pool));
    let state = Mutex::new(State {
        saved,
        address: None,
        woken_at: Instant::now(),
        listeners,
        dns: Dns::default(),
    });
    let server = Arc::new(Server { state, pool, stop: Notify::new() });
    // Control has a thread of its own, so that a slow disk does not delay traffic.
    let ended = Builder::new_current_thread().enable_all().build()?.block_on(server.run(control));
    traffic.shutdown_background();
    ended
}

impl Server {
    async fn run(self: Arc<Self>, control: std::os::unix::net::UnixListener) -> io::Result<()> {
        let control = UnixListener::from_std(control)?;
        let inode = || fs::symlink_metadata(SOCKET).map(|file| file.ino()).ok();
        let (own_socket, started) = (inode(), Instant::now());
        let mut checks = interval(CHECK_PERIOD);
        Trouble::clear();
        loop {
            tokio::select! {
                accepted = control.accept() => match accepted {
                    Ok((stream, _)) => drop(tokio::spawn(Arc::clone(&self).answer(stream))),
                    Err(_) => sleep(ACCEPT_PAUSE).await,
                },
                () = self.stop.notified() => return Ok(()),
                _ = checks.tick() => {
                    let mut state = self.state.lock().await;
                    state.check(&self.pool);
                    let is_unused = state.is_unused();
                    let is_deleted = own_socket.is_none() || inode() != own_socket;
                    if is_deleted || (is_unused && started.elapsed() > UNUSED_MAX) {
                        return Ok(());
                    }
                }
            }
        }
    }

    async fn answer(self: Arc<Self>, mut stream: UnixStream) -> io::Result<()> {
        let mut line = Vec::new();
        BufReader::new((&mut stream).take(REQUEST_MAX)).read_until(b'\n', &mut line).await?;
        let request: Request = serde_json::from_slice(&line)?;
        let (command, counts) = (request.command, request.counts);
        let mut reply = match command {
            Command::Watch => return stream.read_u8().await.map(drop),
            Command::Ping if request.measures => Reply::Load(self.pool.take_load()),
            Command::Ping => Reply::Done,
            Command::Route
            | Command::Listen(_)
            | Command::Expose(_)
            | Command::ServeDns(_)
            | Command::Drain { .. }
            | Command::Stop => self.state.lock().await.apply(request, &self.pool).await,
        };
        if let (Command::Drain { attempt, limit_ms }, Reply::Done) = (command, reply) {
            let left = self.pool.drained(attempt, Duration::from_millis(limit_ms)).await;
            if counts && left > 0 {
                reply = Reply::CutOff(left);
            }
        }
        if let (Command::Listen(address), Reply::Done) = (command, reply) {
            tokio::spawn(Arc::clone(&self).take_port(address));
        }
        let sent =
            stream.write_all(format!("{}\n", serde_json::to_string(&reply)?).as_bytes()).await;
        if (command, reply) == (Command::Stop, Reply::Done) {
            // The connection ends with the process, which tells the driver that it is gone.
            self.stop.notify_one();
            std::mem::forget(stream);
        }
        sent
    }

    /// Listens on `address` as soon as it is free, unless the service has moved on by then.
    async fn take_port(self: Arc<Self>, address: SocketAddr) {
        loop {
            let mut state = self.state.lock().await;
            if state.awaited() != Some(address) {
                return;
            }
            if state.listeners.open(address).is_ok() {
                state.expose_again();
                return Trouble::clear();
            }
            drop(state);
            sleep(PORT_POLL).await;
        }
    }
}

impl State {
    const fn is_unused(&self) -> bool {
        self.address.is_none() && !self.dns.is_listening()
    }

    /// The service's address, while something else still has it.
    fn awaited(&self) -> Option<SocketAddr> {
        self.address.filter(|address| !self.listeners.is_open(*address))
    }

    /// Notes problems for `status`, and lets connections check their idle timeout.
    fn check(&mut self, pool: &Pool) {
        let shortage = self.listeners.take_shortage();
        let shortage = shortage.map(|connections| Trouble::OutOfDescriptors { connections });
        self.awaited().map(Trouble::AwaitsPort).or(shortage).into_iter().for_each(Trouble::write);
        if pool.limits().0.is_some_and(|idle| self.woken_at.elapsed() >= idle / 8) {
            self.woken_at = Instant::now();
            pool.wake();
        }
    }

    async fn apply(&mut self, request: Request, pool: &Pool) -> Reply {
        if request.fence < self.saved.fence {
            return Reply::Fenced(self.saved.fence);
        }
        let before = self.saved.clone();
        self.saved.fence = request.fence;
        if let Some(table) = request.table.filter(|it| it.version > self.saved.table.version) {
            pool.replace(&table);
            self.saved.table = table;
        }
        if let Some(zone) = request.zone {
            self.dns.replace(zone);
        }
        let bound = match request.command {
            Command::ServeDns(address) => self.dns.listen(address).await,
            Command::Listen(address) => self.listen(address, request.awaits_port).await,
            Command::Expose(ip) => self.expose(ip),
            Command::Stop => {
                self.address = None;
                self.listeners.close(|_| true).await;
                Trouble::clear();
                log(format_args!("stopped"));
                drop((fs::remove_file(STATE), fs::remove_file(SOCKET)));
                return Reply::Done;
            }
            Command::Ping | Command::Watch | Command::Route | Command::Drain { .. } => Ok(()),
        };
        if self.saved != before
            && let Err(error) = self.save()
        {
            log(format_args!("cannot write {STATE}: {error}"));
        }
        let errno = |error: io::Error| error.raw_os_error().unwrap_or(libc::EINVAL);
        bound.map_or_else(|error| Reply::CannotBind(errno(error)), |()| Reply::Done)
    }

    /// Moves to `address`, or stays where it is if that cannot be bound. Open connections go on.
    /// With `awaits_port`, it also moves to an address that is in use.
    async fn listen(&mut self, address: SocketAddr, awaits_port: bool) -> io::Result<()> {
        if self.address == Some(address) {
            return Ok(());
        }
        // Our own listeners would be in the way of a wildcard address with the same port.
        self.listeners.close(|open| open.port() == address.port()).await;
        let opened = match self.listeners.open(address) {
            Err(error) if awaits_port && error.kind() == io::ErrorKind::AddrInUse => Ok(()),
            opened => opened,
        };
        if opened.is_ok() {
            Trouble::clear();
            self.address = Some(address);
            self.listeners.close(|open| open != address).await;
        } else if let Some(previous) = self.address {
            self.listeners.open(previous)?;
        }
        self.expose_again();
        opened
    }

    fn expose_again(&mut self) {
        // A network may be gone by now. The next node that needs an address asks for it again.
        for ip in std::mem::take(&mut self.saved.exposed) {
            drop(self.expose(ip));
        }
    }

    fn expose(&mut self, ip: IpAddr) -> io::Result<()> {
        let address = self.address.filter(|_| self.awaited().is_none());
        if let Some(address) = address.filter(|address| address.ip().is_loopback()) {
            self.listeners.open((ip, address.port()).into())?;
        }
        self.saved.exposed.insert(ip);
        Ok(())
    }

    fn save(&self) -> io::Result<()> {
        atomic_file::replace_unsynced(STATE.as_ref(), &serde_json::to_vec(&self.saved)?)
    }
}
