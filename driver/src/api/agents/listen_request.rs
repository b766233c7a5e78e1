//! What is asked for when a door to agents is to be opened, and what comes of it; `door` opens it.

use std::{io, net::SocketAddr, path::PathBuf, sync::Arc};

use executor::agent::Grants;
use reconciler_core::id::Uuid;
use tokio_rustls::rustls;

use crate::runtime::agents::registry::AgentListenConfig;

/// Why there is no door; agents cannot join, and nothing else is the worse for it.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DoorError {
    /// What agents know the driver by cannot be read or made.
    #[error("cannot use {}", path.display())]
    Identity {
        /// The file.
        path: PathBuf,
        /// Why.
        #[source]
        source: io::Error,
    },
    /// The key and the certificate are of no use.
    #[error("the key that agents pin cannot be used")]
    Tls(#[from] rustls::Error),
    /// Opening it broke off.
    #[error("the door was not opened")]
    Broken(#[source] io::Error),
    /// The address cannot be had.
    #[error("cannot listen to agents on {address}")]
    Bind {
        /// Which.
        address: SocketAddr,
        /// Why.
        #[source]
        source: io::Error,
    },
}

/// A door that is to be opened.
#[derive(Debug)]
pub(crate) struct Opening {
    /// Whose agents come there.
    pub(crate) run: Uuid,
    /// Where it is to be.
    pub(crate) place: AgentListenConfig,
    /// Where the identity is kept.
    pub(crate) identity: PathBuf,
}

/// A door that was opened.
#[derive(Debug)]
pub(crate) struct Opened {
    /// Who is let in.
    pub(crate) grants: Arc<Grants>,
    /// Where it is.
    pub(crate) address: SocketAddr,
}
