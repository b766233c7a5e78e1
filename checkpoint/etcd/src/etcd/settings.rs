//! How to reach etcd, and where in it a run is kept.

use std::{fmt, path::PathBuf, sync::Arc, time::Duration};

/// The settings of an etcd store.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Settings {
    /// The client URLs of the members, such as `https://10.0.0.1:2379`.
    pub endpoints: Vec<String>,
    /// The start of every key of the run.
    pub prefix: String,
    /// How long a leader that stops responding keeps the run.
    pub lease: Duration,
    /// The PEM file of the authorities to trust, instead of the system's.
    pub ca: Option<PathBuf>,
    /// The PEM files of a client certificate and its key.
    pub client_certificate: Option<(PathBuf, PathBuf)>,
    /// The etcd user.
    pub login: Option<Login>,
    /// Whether to compact etcd's history, which affects every key of the cluster.
    pub compact: bool,
    /// The key for [shared files](super::SharedFile) that hold a secret.
    pub encryption_key: Option<EncryptionKey>,
}

impl Settings {
    /// The default of [`lease`](Self::lease).
    pub const LEASE: Duration = Duration::from_secs(10);

    /// Settings without credentials, and with the defaults.
    pub fn new(endpoints: Vec<String>, prefix: &str) -> Self {
        Self {
            endpoints,
            prefix: prefix.trim_end_matches('/').to_owned(),
            lease: Self::LEASE,
            ca: None,
            client_certificate: None,
            login: None,
            compact: true,
            encryption_key: None,
        }
    }
}

/// An etcd user, and a way to get its password.
#[derive(Clone)]
pub struct Login {
    pub(super) user: String,
    pub(super) password: Arc<dyn Fn() -> Result<String, String> + Send + Sync>,
}

impl Login {
    /// `password` is called for each login, so the secret may be rotated. Its error is shown.
    pub fn new(
        user: String,
        password: impl Fn() -> Result<String, String> + Send + Sync + 'static,
    ) -> Self {
        Self { user, password: Arc::new(password) }
    }
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Login").field("user", &self.user).finish_non_exhaustive()
    }
}

/// A way to get the key with which drivers encrypt the secrets that they share.
#[derive(Clone)]
pub struct EncryptionKey(Arc<dyn Fn() -> Result<String, String> + Send + Sync>);

impl EncryptionKey {
    /// `read` is called only if the run has such a secret. Its error is shown.
    pub fn new(read: impl Fn() -> Result<String, String> + Send + Sync + 'static) -> Self {
        Self(Arc::new(read))
    }

    /// Reads the key.
    ///
    /// # Errors
    ///
    /// Says why it cannot be read.
    pub fn read(&self) -> Result<String, String> {
        (self.0)()
    }
}

impl fmt::Debug for EncryptionKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("EncryptionKey").finish_non_exhaustive()
    }
}
