//! The listener's TLS configuration. It is reloaded when its files change, so a renewed certificate
//! needs no restart.

use std::{
    fs,
    os::unix::fs::{MetadataExt as _, PermissionsExt as _},
    path::Path,
    sync::{Arc, Mutex},
};

use executor_util::mutex::locked;
use tokio_rustls::{
    TlsAcceptor,
    rustls::{
        self, RootCertStore, ServerConfig,
        server::{WebPkiClientVerifier, danger::ClientCertVerifier},
    },
};

use super::{
    certificates::{certificates, own_chain, private_key, provider},
    tls_listener::{ListenError, ListenFiles},
};

/// Mode bits that a private key must not have. The group may read it, as with Debian's `ssl-cert`
/// group.
const KEY_TOO_OPEN: u32 = 0o037;

/// The inode and status change time of each file.
type Versions = Vec<Option<(u64, i64, i64)>>;

/// The TLS configuration of a listener.
#[derive(Clone, Debug)]
pub(crate) struct ServerTls {
    files: ListenFiles,
    loaded: Arc<Mutex<(Versions, Arc<ServerConfig>)>>,
}

impl ServerTls {
    pub(crate) fn load(files: &ListenFiles) -> Result<Self, ListenError> {
        let loaded = Arc::new(Mutex::new((versions(files), Arc::new(config(files)?))));
        Ok(Self { files: files.clone(), loaded })
    }

    /// Returns the acceptor for a new connection. If the files are invalid, the last good ones stay
    /// in use.
    pub(crate) fn acceptor(&self) -> TlsAcceptor {
        let current = versions(&self.files);
        let mut loaded = locked(&self.loaded);
        if loaded.0 != current {
            loaded.0 = current;
            match config(&self.files) {
                Ok(config) => {
                    tracing::info!("reloaded the TLS certificate");
                    loaded.1 = Arc::new(config);
                }
                Err(error) => tracing::warn!(
                    error = &error as &dyn std::error::Error,
                    "the changed TLS files cannot be used; keeping the previous certificate"
                ),
            }
        }
        TlsAcceptor::from(Arc::clone(&loaded.1))
    }
}

fn versions(files: &ListenFiles) -> Versions {
    let paths = [&files.cert, &files.key].into_iter().chain(&files.client_ca);
    let version = |meta: fs::Metadata| (meta.ino(), meta.ctime(), meta.ctime_nsec());
    paths.map(|path| fs::metadata(path).ok().map(version)).collect()
}

fn config(files: &ListenFiles) -> Result<ServerConfig, ListenError> {
    let chain = own_chain(&files.cert)?;
    let mode = fs::metadata(&files.key).map(|meta| meta.permissions().mode());
    if mode.is_ok_and(|mode| mode & KEY_TOO_OPEN != 0) {
        return Err(ListenError::OpenKey { path: files.key.clone() });
    }
    let key = private_key(&files.key)?;
    let builder = ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&rustls::version::TLS13])?;
    let builder = match &files.client_ca {
        None => builder.with_no_client_auth(),
        Some(ca) => builder.with_client_cert_verifier(verifier(ca)?),
    };
    Ok(builder.with_single_cert(chain, key)?)
}

/// Builds a verifier for optional client certificates. Clients without one need a token.
fn verifier(ca: &Path) -> Result<Arc<dyn ClientCertVerifier>, ListenError> {
    let mut roots = RootCertStore::empty();
    for cert in certificates(ca)? {
        roots.add(cert)?;
    }
    let builder = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider());
    Ok(builder.allow_unauthenticated().build()?)
}
