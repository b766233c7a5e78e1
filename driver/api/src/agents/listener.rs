//! Opens the agent listener and accepts connections on it.

use std::{io, path::Path, sync::Arc};

use driver_config::AgentListenConfig;
use driver_mailbox::{
    agent::{AgentEvent, ListenError, ListenRequest, Listening},
    message::Message,
};
use executor_agent::Grants;
use executor_util::task::{SpawnBoxed as _, spawn_blocking};
use reconciler_core::id::Uuid;
use tokio::{
    net::TcpListener,
    sync::{Semaphore, mpsc, watch},
    task::JoinSet,
};
use tokio_rustls::{
    TlsAcceptor, rustls,
    rustls::{
        ServerConfig,
        pki_types::{CertificateDer, PrivatePkcs8KeyDer},
    },
};

use super::{connection::serve_agent, identity::Identity};
use crate::{
    security::certificates::provider,
    server::{accept::shutdown_requested, limits::AGENTS},
};

/// The delay after a failed `accept`, such as when file descriptors run out.
const ACCEPT_PAUSE: std::time::Duration = std::time::Duration::from_millis(100);

/// A listener that is bound but not yet accepting.
struct BoundListener {
    listener: std::net::TcpListener,
    tls: Arc<ServerConfig>,
    opened: Listening,
}

/// Binds the listener. This blocks, because it may generate a key and sync a file.
///
/// A port that the system chose earlier is reused, because running agents still connect to it.
fn open(run: Uuid, config: &AgentListenConfig, path: &Path) -> Result<BoundListener, ListenError> {
    let failed = |source| ListenError::Identity { path: path.to_owned(), source };
    let mut identity = Identity::load_or_create(path).map_err(failed)?;
    let mut address = config.listen;
    if let (0, Some(port)) = (address.port(), identity.port) {
        address.set_port(port);
    }
    let bind = || {
        let listener = std::net::TcpListener::bind(address)?;
        listener.set_nonblocking(true)?;
        let bound = listener.local_addr()?;
        Ok((listener, bound))
    };
    let (listener, bound) = bind().map_err(|source| ListenError::Bind { address, source })?;
    if config.listen.port() == 0 {
        identity.save_port(bound, path).map_err(failed)?;
    }
    let advertised = config.address.clone().unwrap_or_else(|| bound.to_string());
    let grants = Grants::new(run, &identity.secret, advertised, &identity.certificate);
    let tls = ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .with_no_client_auth()
        .with_single_cert(
            vec![CertificateDer::from(identity.certificate)],
            PrivatePkcs8KeyDer::from(identity.key).into(),
        )?;
    let opened = Listening { grants: Arc::new(grants), address: bound };
    Ok(BoundListener { listener, tls: Arc::new(tls), opened })
}

/// Opens and serves each requested listener until shutdown. Agents reconnect by themselves
/// afterwards.
pub(in super::super) async fn serve(
    mut requests: mpsc::UnboundedReceiver<ListenRequest>,
    inbox: mpsc::UnboundedSender<Message>,
    mut closed: watch::Receiver<bool>,
) {
    let mut served = JoinSet::new();
    loop {
        tokio::select! {
            Some(request) = requests.recv() => {
                while served.try_join_next().is_some() {}
                served.spawn_boxed(open_and_serve(request, inbox.clone()));
            }
            () = shutdown_requested(&mut closed) => break,
        }
    }
    served.shutdown().await;
}

/// Opens a listener, reports the result to the event loop, and serves it while it is wanted.
async fn open_and_serve(request: ListenRequest, inbox: mpsc::UnboundedSender<Message>) {
    let ListenRequest { run, config, identity, is_wanted } = request;
    let opened = spawn_blocking(move || open(run, &config, &identity)).await;
    let opened = opened.unwrap_or_else(|error| Err(ListenError::Broken(io::Error::other(error))));
    let (result, bound) = match opened {
        Ok(BoundListener { listener, tls, opened }) => {
            let grants = Arc::clone(&opened.grants);
            (Ok(opened), Some((listener, tls, grants)))
        }
        Err(error) => (Err(error), None),
    };
    // Do not serve if the driver has already stopped.
    let wanted = inbox.send(Message::Agent(AgentEvent::Listening(result))).is_ok();
    if let (true, Some((listener, tls, grants))) = (wanted, bound) {
        tokio::select! {
            () = accept_loop(listener, tls, grants, inbox) => {}
            _dropped = is_wanted => {}
        }
    }
}

async fn accept_loop(
    listener: std::net::TcpListener,
    tls: Arc<ServerConfig>,
    grants: Arc<Grants>,
    inbox: mpsc::UnboundedSender<Message>,
) {
    let listener = match TcpListener::from_std(listener) {
        Ok(listener) => listener,
        Err(error) => return tracing::error!(%error, "cannot listen for agents"),
    };
    let (acceptor, permits) = (TlsAcceptor::from(tls), Arc::new(Semaphore::new(AGENTS)));
    let (mut connections, mut number) = (JoinSet::new(), 0_u64);
    loop {
        while connections.try_join_next().is_some() {}
        let stream = match listener.accept().await {
            Ok((stream, _)) => stream,
            Err(error) => {
                tracing::warn!(%error, "cannot accept an agent connection");
                tokio::time::sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        // At the limit, close the connection. The agent will retry.
        let Ok(permit) = Arc::clone(&permits).try_acquire_owned() else { continue };
        number += 1;
        let (acceptor, grants) = (acceptor.clone(), Arc::clone(&grants));
        let (inbox, number) = (inbox.clone(), number);
        connections.spawn_boxed(async move {
            if let Err(error) = serve_agent(stream, &acceptor, &grants, inbox, number).await {
                tracing::debug!(%error, "agent connection closed");
            }
            drop(permit);
        });
    }
}
