//! The gateway's main function and its control socket. The working directory is the gateway's.

use std::{
    fs,
    io::{self, Write as _},
    os::unix::fs::MetadataExt as _,
    path::Path,
    sync::Arc,
    time::Duration,
};

use executor_proxy::{
    parts::{ACCEPT_PAUSE, log},
    relay::GATEWAY_SOCKET,
};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    net::{UnixListener, UnixStream},
    runtime::{Builder, Handle},
    sync::{Mutex, Notify},
    time::{Instant, interval, sleep},
};

use crate::{
    client::{NAME, begin, executable},
    listeners::Listeners,
    outlet,
    protocol::{LEVEL, NEXT_SOCKET, Reply, Request, SOCKET},
    state::{Shared, State},
};

/// The longest request.
const REQUEST_MAX: u64 = 64 << 20;
/// The most threads that carry traffic.
const THREADS_MAX: usize = 8;
/// How often logs are written and ports are tried again.
const TICK: Duration = Duration::from_millis(250);
/// How long a gateway waits for its first entry.
const UNUSED_MAX: Duration = Duration::from_secs(30);
/// How long a replaced gateway serves the requests that were on their way to it.
const LINGER: Duration = Duration::from_secs(1);

struct Server {
    state: Mutex<State>,
    shared: Arc<Shared>,
    stop: Notify,
}

/// Runs the gateway. Standard input is its listening control socket, and it writes a line to
/// standard output once it serves.
pub(crate) fn serve() -> io::Result<()> {
    rustix::process::setsid()?;
    drop(fs::write("/proc/self/comm", NAME));
    let control =
        std::os::unix::net::UnixListener::from(rustix::stdio::stdin().try_clone_to_owned()?);
    control.set_nonblocking(true)?;
    // Otherwise the socket would accept connections for as long as a replaced gateway lives.
    rustix::stdio::dup2_stdin(fs::File::open("/dev/null")?)?;
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let threads = (cores / 2).clamp(1, THREADS_MAX);
    let traffic = Builder::new_multi_thread().worker_threads(threads).enable_all().build()?;
    // Control has a thread of its own, so that a slow disk does not delay traffic.
    let main = Builder::new_current_thread().enable_all().build()?;
    let ended = main.block_on(async {
        let control = UnixListener::from_std(control)?;
        take_over(traffic.handle()).await?.run(control).await
    });
    if let Err(error) = &ended {
        log(format_args!("failed: {error}"));
    }
    traffic.shutdown_background();
    // The connection of the last request ends with the process, which tells its sender that it is gone.
    std::mem::forget(main);
    ended
}

/// Serves the stored entries, on the listeners of the running gateway if there is one.
async fn take_over(traffic: &Handle) -> io::Result<Arc<Server>> {
    let shared = Arc::new(Shared::default());
    let mut listeners = Listeners::new(traffic.clone(), Arc::clone(&shared));
    let mut previous = begin(Path::new("."), &Request::HandOver).await?;
    if let Some(previous) = &previous {
        listeners.inherit(previous).await?;
    }
    let mut state = State::new(traffic.clone(), Arc::clone(&shared), listeners);
    state.load().await;
    drop(fs::remove_file("relays.next"));
    let relays = {
        let _context = traffic.enter();
        UnixListener::bind("relays.next")?
    };
    traffic.spawn(outlet::accept(relays, Arc::clone(&shared)));
    fs::rename("relays.next", GATEWAY_SOCKET)?;
    fs::rename(NEXT_SOCKET, SOCKET)?;
    if let Some(previous) = &mut previous {
        drop(previous.write_u8(1).await);
    }
    log(format_args!("{}", if previous.is_some() { "took over" } else { "started" }));
    drop(io::stdout().write_all(b"\n"));
    Ok(Arc::new(Server { state: Mutex::new(state), shared, stop: Notify::new() }))
}

impl Server {
    async fn run(self: Arc<Self>, control: UnixListener) -> io::Result<()> {
        let inode = || fs::symlink_metadata(SOCKET).map(|file| file.ino()).ok();
        let (own_socket, started, mut ticks) = (inode(), Instant::now(), interval(TICK));
        let mut replaced_at = None;
        loop {
            tokio::select! {
                accepted = control.accept() => match accepted {
                    Ok((stream, _)) => drop(tokio::spawn(Arc::clone(&self).answer(stream))),
                    Err(_) => sleep(ACCEPT_PAUSE).await,
                },
                () = self.stop.notified() => return Ok(()),
                _ = ticks.tick() => {
                    let mut state = self.state.lock().await;
                    let current = inode();
                    if current.is_some() && current != own_socket && replaced_at.is_none() {
                        replaced_at = Some(Instant::now());
                        state.retire().await;
                    }
                    state.tick().await;
                    let is_over = replaced_at.is_some_and(|at| at.elapsed() > LINGER && self.shared.is_idle());
                    let is_unused = state.is_empty() && started.elapsed() > UNUSED_MAX;
                    if current.is_none() || is_over || is_unused {
                        state.flush_logs();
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
        let mut state = self.state.lock().await;
        if self.shared.is_retired() {
            // Without a reply the sender tries again, and reaches the new gateway.
            return Ok(());
        }
        let reply = match request {
            Request::Apply { member, version, entry, .. } => {
                let share = state.apply(member.clone(), version, *entry).await;
                drop(state);
                share.until_peers_are_known().await;
                self.state.lock().await.report(&member)
            }
            Request::Remove { member, fence }
                if let Some(refusal) = state.refuse_removal(&member, fence) =>
            {
                refusal
            }
            Request::Remove { member, .. } => {
                state.remove(&member).await?;
                if state.is_empty() {
                    drop((fs::remove_file(GATEWAY_SOCKET), fs::remove_file(SOCKET)));
                    log(format_args!("stopped"));
                    let sent = stream.write_all(&serde_json::to_vec(&Reply::Done)?).await;
                    self.stop.notify_one();
                    std::mem::forget(stream);
                    // No entry may be applied to a gateway that is exiting.
                    self.shared.retired.send_replace(true);
                    return sent;
                }
                Reply::Done
            }
            Request::Report(member) => state.report(&member),
            Request::Load(member, services) => Reply::Load(
                self.shared.share(&member).map_or(0, |share| share.take_load(&services)),
            ),
            Request::Drain { member, attempt, limit_ms } => {
                drop(state);
                let Some(share) = self.shared.share(&member) else {
                    return stream.write_all(&serde_json::to_vec(&Reply::Absent)?).await;
                };
                Reply::Drained(share.drained(attempt, Duration::from_millis(limit_ms)).await)
            }
            Request::Check(run, ingress) => {
                state.check(run, &ingress).map_or(Reply::Done, Reply::Refused)
            }
            Request::Build => Reply::Build(LEVEL, executable()?),
            Request::HandOver => return state.hand_over(stream).await,
            Request::AccessLog { .. } => Reply::Absent,
        };
        stream.write_all(&serde_json::to_vec(&reply)?).await
    }
}
