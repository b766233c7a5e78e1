//! Connects to a remote driver over TLS.

use std::{fmt, io, path::PathBuf, sync::Arc, time::Duration};

use hyper::{Uri, header::HeaderValue};
use tokio::{net::TcpStream, time::timeout};
use tokio_rustls::{
    TlsConnector,
    client::TlsStream,
    rustls::{self, ClientConfig, RootCertStore, pki_types::ServerName},
};

use crate::security::{
    certificates::{certificates, own_chain, private_key, provider},
    tls_listener::ListenError,
};

/// The timeout for connecting, and again for the TLS handshake.
const CONNECT_TIME: Duration = Duration::from_secs(10);

/// The credentials for connecting to a remote driver.
#[derive(Clone, Debug, Default)]
pub struct Credentials {
    /// A PEM file with the CA certificates that the driver's certificate is checked against.
    pub ca: PathBuf,
    /// The API token to send.
    pub token: Option<String>,
    /// The PEM files of a client certificate and its key.
    pub cert: Option<(PathBuf, PathBuf)>,
}

/// An error from configuring a client for a remote driver.
#[derive(Debug, thiserror::Error)]
pub enum RemoteError {
    /// The URL is not of the form `https://HOST:PORT`.
    #[error("`{0}` is not a valid driver address; use https://HOST:PORT")]
    Address(String),
    /// The token is not a valid HTTP header value.
    #[error("the token contains invalid characters")]
    Token,
    /// A certificate or key file cannot be used.
    #[error(transparent)]
    File(#[from] ListenError),
    /// TLS rejected a certificate, for example because the key does not match.
    #[error("the certificate cannot be used")]
    Tls(#[from] rustls::Error),
}

/// The address and TLS settings of a remote driver.
#[derive(Clone)]
pub(crate) struct Remote {
    host: String,
    port: u16,
    name: ServerName<'static>,
    connector: TlsConnector,
    token: Option<HeaderValue>,
}

impl fmt::Debug for Remote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl fmt::Display for Remote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "https://{}", self.authority())
    }
}

impl Remote {
    pub(crate) fn new(url: &str, credentials: &Credentials) -> Result<Self, RemoteError> {
        let bad = || RemoteError::Address(url.to_owned());
        let uri: Uri = url.parse().map_err(|_bad| bad())?;
        let plain = uri.scheme_str() == Some("https") && matches!(uri.path(), "" | "/");
        let (Some(host), Some(port), true) = (uri.host(), uri.port_u16(), plain) else {
            return Err(bad());
        };
        let bare = host.trim_start_matches('[').trim_end_matches(']');
        let name = ServerName::try_from(bare.to_owned()).map_err(|_bad| bad())?;
        let token = match &credentials.token {
            None => None,
            Some(token) => {
                let value = HeaderValue::try_from(format!("Bearer {token}"));
                let mut value = value.map_err(|_bad| RemoteError::Token)?;
                value.set_sensitive(true);
                Some(value)
            }
        };
        let connector = TlsConnector::from(Arc::new(config(credentials)?));
        Ok(Self { host: host.to_owned(), port, name, connector, token })
    }

    pub(crate) fn authority(&self) -> String {
        format!("{}:{}", self.host, self.port)
    }

    /// The value of the `Authorization` header.
    pub(crate) const fn token(&self) -> Option<&HeaderValue> {
        self.token.as_ref()
    }

    pub(crate) async fn connect(&self) -> io::Result<TlsStream<TcpStream>> {
        let late = || io::Error::new(io::ErrorKind::TimedOut, "connection timed out");
        let stream = timeout(CONNECT_TIME, TcpStream::connect(self.authority())).await;
        let stream = stream.map_err(|_late| late())??;
        stream.set_nodelay(true)?;
        let handshake =
            timeout(CONNECT_TIME, self.connector.connect(self.name.clone(), stream)).await;
        handshake.map_err(|_late| late())?
    }
}

/// Explains a TLS verification error.
pub(crate) fn explain_tls_error(error: &rustls::Error) -> String {
    use rustls::CertificateError as Bad;
    let rustls::Error::InvalidCertificate(bad) = error else { return error.to_string() };
    if bad.to_string().contains("CaUsedAsEndEntity") {
        return "it presented a CA certificate; give it a server certificate (CA:FALSE) signed by the CA"
            .to_owned();
    }
    // `BadSignature` means that a CA has the issuer's name but another key.
    if matches!(bad, Bad::UnknownIssuer | Bad::BadSignature) {
        return "its certificate is not signed by any CA in the --ca file".to_owned();
    }
    format!("its certificate is invalid: {bad}")
}

fn config(credentials: &Credentials) -> Result<ClientConfig, RemoteError> {
    let mut roots = RootCertStore::empty();
    for cert in certificates(&credentials.ca)? {
        roots.add(cert)?;
    }
    let builder = ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .with_root_certificates(roots);
    Ok(match &credentials.cert {
        None => builder.with_no_client_auth(),
        Some((cert, key)) => builder.with_client_auth_cert(own_chain(cert)?, private_key(key)?)?,
    })
}
