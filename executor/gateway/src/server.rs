//! The gateway's main function and its control socket. The working directory is the gateway's.

use std::{
    fs,
    io::{self, Write as _},
    path::Path,
    sync::Arc,
    time::Duration,
};

use executor_proxy::{
    daemon::{
        self,
        client::begin,
        server::{Control, Event, SocketFile, read_request},
    },
    parts::log,
    relay::GATEWAY_SOCKET,
};
use executor_util::task;
use tokio::{
    io::AsyncWriteExt as _,
    net::{UnixListener, UnixStream},
    runtime::Handle,
    sync::{Mutex, Notify},
    time::Instant,
};

use crate::{
    client::executable,
    listeners::Listeners,
    outlet,
    protocol::{LEVEL, NEXT_SOCKET, Reply, Request, SOCKET},
    state::{Shared, State},
};

/// How often logs are written and ports are tried again.
const TICK: Duration = Duration::from_millis(250);
/// How long a replaced gateway serves the requests that were on their way to it.
const LINGER: Duration = Duration::from_secs(1);

struct Server {
    state: Mutex<State>,
    shared: Arc<Shared>,
    stop: Notify,
}

/// Runs the gateway. It writes a line to standard output once it serves.
pub(crate) fn serve() -> io::Result<()> {
    daemon::server::run(async |socket, traffic| take_over(traffic).await?.run(socket).await)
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
    async fn run(self: Arc<Self>, socket: UnixListener) -> io::Result<()> {
        let mut control = Control::new(socket, TICK);
        let mut replaced_at = None;
        while let Some(event) = control.next(&self.stop).await {
            match event {
                Event::Connection(stream) => drop(task::spawn(Arc::clone(&self).answer(stream))),
                Event::Tick => {
                    let mut state = self.state.lock().await;
                    let socket_file = control.socket_file();
                    if socket_file == SocketFile::Replaced && replaced_at.is_none() {
                        replaced_at = Some(Instant::now());
                        state.retire().await;
                    }
                    state.tick().await;
                    let has_lingered = replaced_at.is_some_and(|at| at.elapsed() > LINGER);
                    let is_over = has_lingered && self.shared.is_idle();
                    let is_unused = state.is_empty() && control.is_past_grace();
                    if socket_file == SocketFile::Deleted || is_over || is_unused {
                        state.flush_logs();
                        break;
                    }
                }
            }
        }
        Ok(())
    }

    async fn answer(self: Arc<Self>, mut stream: UnixStream) -> io::Result<()> {
        let request: Request = read_request(&mut stream).await?;
        // A gateway that is only busy must not look frozen.
        if matches!(request, Request::Build) && !self.shared.is_retired() {
            return stream
                .write_all(&serde_json::to_vec(&Reply::Build(LEVEL, executable()?))?)
                .await;
        }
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
            Request::Drain { member, attempt, limits } => {
                drop(state);
                let Some(share) = self.shared.share(&member) else {
                    return stream.write_all(&serde_json::to_vec(&Reply::Absent)?).await;
                };
                Reply::Drained(share.drained(attempt, limits).await)
            }
            Request::Check(run, ingress) => {
                state.check(run, &ingress).map_or(Reply::Done, Reply::Refused)
            }

            Request::HandOver => return state.hand_over(stream).await,
            Request::AccessLog { .. }
            | Request::Dial(_)
            | Request::IsOpen(_)
            | Request::CheckDomains(..)
            | Request::Build => Reply::Absent,
        };
        stream.write_all(&serde_json::to_vec(&reply)?).await
    }
}
