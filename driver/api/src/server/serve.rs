//! Runs the API server of a driver: the Unix socket, the optional TLS listener, the agent listener
//! and the watch feed.

use std::{fs, io, path::PathBuf, sync::Arc};

use axum::Router;
use checkpoint::local::paths::StatePaths;
use driver_controller::clock::Clock;
use driver_mailbox::{agent::ListenRequest, handle::Handle, message::Message};
use executor_os::watch_file::watch_files;
use executor_util::task::SpawnBoxed as _;
use tokio::{
    net::{TcpListener, UnixListener},
    sync::{
        mpsc::{self, error::TrySendError},
        oneshot, watch,
    },
    task::JoinSet,
};

use super::{
    accept::{self, Listener},
    counters::ApiCounters,
    routes::router,
    unix_socket,
    watch::broadcast::Feed,
};
use crate::{
    agents,
    security::{auth::Guard, tls_listener::Listen},
};

/// The inputs of [`serve`].
pub struct Serving {
    pub handle: Handle,
    pub paths: StatePaths,
    pub clock: Clock,
    /// The TLS listener, if the API is also served on the network.
    pub listen: Option<Listen>,
    /// Requests to open the agent listener.
    pub listen_requests: mpsc::UnboundedReceiver<ListenRequest>,
    /// The event loop's mailbox, for messages from agents.
    pub inbox: mpsc::UnboundedSender<Message>,
}

/// Serves until `closed` fires or its sender is dropped, then finishes the requests in progress.
///
/// # Errors
///
/// Fails if the socket cannot be bound.
pub async fn serve(serving: Serving, closed: oneshot::Receiver<()>) -> io::Result<()> {
    let Serving { handle, paths, clock, listen, listen_requests, inbox } = serving;
    let listener = unix_socket::listen(&paths.socket())?;
    let counters = Arc::new(ApiCounters::default());
    let feed = Feed::new(epoch(&handle));
    let feeding = feed.clone().run(handle.clone());
    let api = Api { handle, paths, clock, feed, counters: Arc::clone(&counters) };
    let (close, closing) = watch::channel(false);
    let network = network(listen, &api, closing.clone())?;
    let agents = agents::serve(listen_requests, inbox, closing.clone());
    let path = api.paths.socket();
    let served = on_socket(path, listener, router(api, Guard::Owner), counters, closing);
    let ended = async move {
        // A dropped sender also means shutdown.
        drop(closed.await);
        close.send_replace(true);
    };
    tokio::join!(served, network, agents, feeding, ended);
    Ok(())
}

/// Serves the Unix socket at `path`, and recreates it if its file is deleted.
async fn on_socket(
    path: PathBuf,
    listener: UnixListener,
    router: Router,
    counters: Arc<ApiCounters>,
    mut closing: watch::Receiver<bool>,
) {
    let (closed, mut serving) = (closing.clone(), JoinSet::new());
    let serve = |listener| {
        let (router, counters, closed) = (router.clone(), Arc::clone(&counters), closed.clone());
        accept::serve(Listener::Unix(listener), router, counters, closed)
    };
    serving.spawn_boxed(serve(listener));
    let (notice, mut noticed) = mpsc::channel(1);
    let (watched, mut watching) = (path.clone(), JoinSet::new());
    watching.spawn_boxed(async move {
        let changed = || !matches!(notice.try_send(()), Err(TrySendError::Closed(())));
        let (_open, watched) = tokio::sync::watch::channel(vec![watched]);
        if let Err(error) = watch_files(watched, changed).await {
            tracing::warn!(%error, "cannot watch the control socket for deletion");
        }
    });
    loop {
        tokio::select! {
            () = accept::shutdown_requested(&mut closing) => break,
            // If the file was replaced instead, it belongs to a newer driver.
            Some(()) = noticed.recv() => if fs::symlink_metadata(&path).is_err() {
                match unix_socket::listen(&path) {
                    Ok(recreated) => {
                        tracing::info!(socket = %path.display(), "recreated the deleted control socket");
                        serving.spawn_boxed(serve(recreated));
                    }
                    Err(error) => tracing::error!(%error, "cannot recreate the deleted control socket"),
                }
            },
        }
    }
    watching.shutdown().await;
    while serving.join_next().await.is_some() {}
}

/// Returns a future that serves the TLS listener, if there is one.
fn network(
    listen: Option<Listen>,
    api: &Api,
    closing: watch::Receiver<bool>,
) -> io::Result<impl Future<Output = ()> + use<>> {
    let served = match listen {
        None => None,
        Some(Listen { listener, tls, tokens }) => {
            let listener = Listener::Tls(TcpListener::from_std(listener)?, tls);
            let router = router(api.clone(), Guard::Tokens(tokens));
            Some(accept::serve(listener, router, Arc::clone(&api.counters), closing))
        }
    };
    Ok(async move {
        if let Some(served) = served {
            served.await;
        }
    })
}

/// Returns the prefix that identifies this driver's watch cursors: its fence and start time.
fn epoch(handle: &Handle) -> String {
    let published = handle.published().borrow().clone();
    published.driver.as_ref().map_or_else(String::new, |driver| {
        format!("{:x}-{:x}", driver.fence.get(), driver.since.as_millis())
    })
}

#[derive(Clone)]
pub(crate) struct Api {
    pub(crate) handle: Handle,
    pub(crate) paths: StatePaths,
    pub(crate) clock: Clock,
    pub(crate) feed: Feed,
    pub(crate) counters: Arc<ApiCounters>,
}
