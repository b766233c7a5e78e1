//! The network side of the API: an address, a certificate, and who is let in. There is no way without them.

use std::{
    io,
    net::{SocketAddr, TcpListener},
    path::PathBuf,
};

use checkpoint::local::paths::StatePaths;
use tokio_rustls::rustls::{self, pki_types::pem, server::VerifierBuilderError};

use super::{
    server_tls::ServerTls,
    tokens::{TokenError, Tokens},
};

/// Where the files of a listener are.
#[derive(Clone, Debug)]
pub struct ListenFiles {
    /// The certificate chain, PEM, its own first.
    pub cert: PathBuf,
    /// Its key, PEM. Only its owner may write it, and only its owner and group may read it.
    pub key: PathBuf,
    /// Whose certificates let a client in without a token, PEM.
    pub client_ca: Option<PathBuf>,
}

/// Why a driver does not listen; nothing was begun.
#[derive(Debug, thiserror::Error)]
pub enum ListenError {
    /// A PEM file is none, or not to be read.
    #[error("cannot use {}", path.display())]
    Pem {
        /// Which.
        path: PathBuf,
        /// Why.
        #[source]
        source: pem::Error,
    },
    /// A key that others can read is no secret.
    #[error("other users can read or change the key {}", path.display())]
    OpenKey {
        /// Which.
        path: PathBuf,
    },
    /// Key and certificate do not fit, or are of no use.
    #[error("the certificate cannot be used")]
    Tls(#[from] rustls::Error),
    /// The certificates of clients cannot be checked.
    #[error("the clients' certificates cannot be checked")]
    Verifier(#[from] VerifierBuilderError),
    /// Nobody could call.
    #[error("nobody is let in: there is no token, and no authority for clients' certificates")]
    Nobody,
    /// The tokens cannot be read.
    #[error(transparent)]
    Tokens(#[from] TokenError),
    /// The address cannot be used.
    #[error("cannot listen on {address}")]
    Bind {
        /// Which.
        address: SocketAddr,
        /// Why.
        #[source]
        source: io::Error,
    },
}

/// An address that is listened on, with TLS.
#[derive(Debug)]
pub struct Listen {
    pub(crate) listener: TcpListener,
    pub(crate) tls: ServerTls,
    pub(crate) tokens: Tokens,
}

impl Listen {
    /// Listens on `address` for the run in `paths`.
    ///
    /// # Errors
    /// Refuses files that are of no use, and a listener that nobody could call; says so if the address is not to be
    /// had.
    pub fn bind(
        address: SocketAddr,
        files: &ListenFiles,
        paths: &StatePaths,
    ) -> Result<Self, ListenError> {
        let tokens = Tokens::of(paths);
        if files.client_ca.is_none() && tokens.all()?.is_empty() {
            return Err(ListenError::Nobody);
        }
        let tls = ServerTls::load(files)?;
        let bind = || {
            let listener = TcpListener::bind(address)?;
            listener.set_nonblocking(true)?;
            Ok(listener)
        };
        let listener = bind().map_err(|source| ListenError::Bind { address, source })?;
        Ok(Self { listener, tls, tokens })
    }

    /// The address, with the port that was given where none was asked for.
    ///
    /// # Errors
    /// Fails if the system does not say.
    pub fn address(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }
}
