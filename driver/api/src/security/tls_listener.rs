//! The API's network listener. TLS and client authentication are mandatory.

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

/// The TLS files of a listener.
#[derive(Clone, Debug)]
pub struct ListenFiles {
    /// A PEM file with the certificate chain, leaf first.
    pub cert: PathBuf,
    /// A PEM file with the private key. Only its owner may write it, and only its owner and group
    /// may read it.
    pub key: PathBuf,
    /// A PEM file with CA certificates. Clients with a certificate signed by one of them need no
    /// token.
    pub client_ca: Option<PathBuf>,
}

/// An error from setting up the network listener.
#[derive(Debug, thiserror::Error)]
pub enum ListenError {
    /// A PEM file cannot be read or is invalid.
    #[error("cannot use {}", path.display())]
    Pem {
        /// The path of the file.
        path: PathBuf,
        /// The underlying error.
        #[source]
        source: pem::Error,
    },
    /// Other users can read or change the private key.
    #[error("other users can read or change the key {}", path.display())]
    OpenKey {
        /// The path of the key.
        path: PathBuf,
    },
    /// TLS rejected a certificate, for example because the key does not match.
    #[error("the certificate cannot be used")]
    Tls(#[from] rustls::Error),
    /// The client CA cannot be used to verify certificates.
    #[error("the client CA cannot be used")]
    Verifier(#[from] VerifierBuilderError),
    /// There are no tokens and no client CA, so no client could authenticate.
    #[error("no client could authenticate: the run has no token and no client CA is set")]
    Nobody,
    /// The token file cannot be read.
    #[error(transparent)]
    Tokens(#[from] TokenError),
    /// The address cannot be bound.
    #[error("cannot listen on {address}")]
    Bind {
        /// The address.
        address: SocketAddr,
        /// The underlying error.
        #[source]
        source: io::Error,
    },
}

/// A bound TLS listener for the control API.
#[derive(Debug)]
pub struct Listen {
    pub(crate) listener: TcpListener,
    pub(crate) tls: ServerTls,
    pub(crate) tokens: Tokens,
}

impl Listen {
    /// Binds `address` for the run in `paths`.
    ///
    /// # Errors
    ///
    /// Fails if the TLS files are unusable, no client could authenticate, or the address cannot be
    /// bound.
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

    /// Returns another handle to the same socket, for a process that runs one driver after another.
    ///
    /// # Errors
    ///
    /// Fails if the process has too many open files.
    pub fn try_clone(&self) -> io::Result<Self> {
        let listener = self.listener.try_clone()?;
        Ok(Self { listener, tls: self.tls.clone(), tokens: self.tokens.clone() })
    }

    /// Returns the bound address, including the port if the system chose it.
    ///
    /// # Errors
    ///
    /// Fails if the system cannot report the address.
    pub fn address(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }
}
