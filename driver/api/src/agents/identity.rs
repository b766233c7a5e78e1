//! The driver's identity towards agents: a TLS key and certificate, and the secret that join tokens
//! are derived from.
//!
//! Agents outlive the driver that started them, so the identity is created once and stored in an
//! owner-only file in the state directory.

use std::{io, net::SocketAddr, path::Path};

use executor_agent::protocol::DRIVER_NAME;
use executor_util::documents::Documents;
use rcgen::{CertificateParams, KeyPair};
use serde::{Deserialize, Serialize};
use tokio_rustls::rustls::crypto::SecureRandom;

use crate::security::certificates::provider;

/// The file format version. Increase it when an older driver would misread the file.
const FORMAT_VERSION: u32 = 1;

/// The stored identity. It contains secrets, so it does not implement `Debug`.
#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Identity {
    form: u32,
    /// The secret that join tokens are derived from.
    pub(super) secret: [u8; 32],
    /// The private key, as PKCS #8 DER.
    pub(super) key: Vec<u8>,
    /// The self-signed certificate, as DER.
    pub(super) certificate: Vec<u8>,
    /// The listening port, if the system chose it.
    pub(super) port: Option<u16>,
}

impl Identity {
    /// Loads the identity from `path`, or creates it if the file does not exist.
    pub(super) fn load_or_create(path: &Path) -> io::Result<Self> {
        let bytes = match std::fs::read(path) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Self::new(path),
            Err(error) => return Err(error),
        };
        let stored: Self = serde_json::from_slice(&bytes)?;
        if stored.form == FORMAT_VERSION {
            return Ok(stored);
        }
        let text = format!("unsupported format version {}, expected {FORMAT_VERSION}", stored.form);
        Err(io::Error::new(io::ErrorKind::InvalidData, text))
    }

    fn new(path: &Path) -> io::Result<Self> {
        let key = KeyPair::generate().map_err(io::Error::other)?;
        let certificate = CertificateParams::new([DRIVER_NAME.to_owned()])
            .and_then(|params| params.self_signed(&key))
            .map_err(io::Error::other)?;
        let mut secret = [0; 32];
        let random: &dyn SecureRandom = provider().secure_random;
        random
            .fill(&mut secret)
            .map_err(|_none| io::Error::other("cannot generate random bytes"))?;
        let identity = Self {
            form: FORMAT_VERSION,
            secret,
            key: key.serialize_der(),
            certificate: certificate.der().to_vec(),
            port: None,
        };
        identity.save(path)?;
        Ok(identity)
    }

    /// Stores the listening port, so that later drivers reuse it.
    pub(super) fn save_port(&mut self, address: SocketAddr, path: &Path) -> io::Result<()> {
        if self.port == Some(address.port()) {
            return Ok(());
        }
        self.port = Some(address.port());
        self.save(path)
    }

    fn save(&self, path: &Path) -> io::Result<()> {
        let (dir, name) = path.parent().zip(path.file_name()).ok_or(io::ErrorKind::InvalidInput)?;
        Documents::of(dir).write_key(&name.to_string_lossy(), &serde_json::to_vec(self)?)
    }
}
