//! The proxy's main function and its control socket. The working directory is the service's.

use std::{
    collections::BTreeSet,
    fs, io,
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use executor_util::{atomic_file, json_lines, task};
use reconciler_model::id::Fence;
use serde::{Deserialize, Serialize};
use tokio::{
    io::AsyncReadExt as _,
    net::{UnixListener, UnixStream},
    runtime::Handle,
    sync::{Mutex, Notify},
    time::{Instant, sleep},
};

use super::{
    daemon::{
        self, SOCKET,
        server::{Control, Event, SocketFile, read_request},
    },
    dns::Dns,
    listeners::Listeners,
    log::log,
    pool::Pool,
    protocol::{Command, Reply, Request, Table},
    trouble::Trouble,
};

/// The file from which a proxy continues where a killed one stopped.
const STATE: &str = "state.json";
/// How often the proxy checks that it is still needed.
const CHECK_PERIOD: Duration = Duration::from_secs(1);
/// How often the proxy tries a port that is about to be freed.
const PORT_POLL: Duration = Duration::from_millis(10);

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

/// Runs the proxy until it is stopped or its directory is deleted.
pub(crate) fn serve() -> io::Result<()> {
    daemon::server::run(async |socket, traffic| restore(traffic).run(socket).await)
}

/// Continues with the table of a killed proxy, if there is one.
fn restore(traffic: &Handle) -> Arc<Server> {
    let saved = fs::read(STATE).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
    let saved: Saved = saved.unwrap_or_default();
    let pool = Arc::new(Pool::default());
    pool.replace(&saved.table);
    let listeners = Listeners::new(traffic.clone(), Arc::clone(&pool));
    let state = Mutex::new(State {
        saved,
        address: None,
        woken_at: Instant::now(),
        listeners,
        dns: Dns::default(),
    });
    Arc::new(Server { state, pool, stop: Notify::new() })
}

impl Server {
    async fn run(self: Arc<Self>, socket: UnixListener) -> io::Result<()> {
        let mut control = Control::new(socket, CHECK_PERIOD);
        Trouble::clear();
        while let Some(event) = control.next(&self.stop).await {
            match event {
                Event::Connection(stream) => drop(task::spawn(Arc::clone(&self).answer(stream))),
                Event::Tick => {
                    let mut state = self.state.lock().await;
                    state.check(&self.pool);
                    let is_unused = state.is_unused() && control.is_past_grace();
                    if is_unused || control.socket_file() != SocketFile::Own {
                        break;
                    }
                }
            }
        }
        Ok(())
    }

    async fn answer(self: Arc<Self>, mut stream: UnixStream) -> io::Result<()> {
        let request: Request = read_request(&mut stream).await?;
        let Request { command, counts, .. } = request;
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
        if let (Command::Drain { attempt, limits }, Reply::Done) = (command, reply) {
            let left = self.pool.drained(attempt, limits).await;
            if counts && left > 0 {
                reply = Reply::CutOff(left);
            }
        }
        if let (Command::Listen(address), Reply::Done) = (command, reply) {
            task::spawn(Arc::clone(&self).take_port(address));
        }
        let sent = json_lines::send(&mut stream, &reply).await;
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
        if let Some(table) = request.table.filter(|table| table.version > self.saved.table.version)
        {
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
