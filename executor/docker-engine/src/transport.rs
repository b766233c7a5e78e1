//! HTTP to an engine over a Unix socket, TCP or TLS, with one connection per request.
//!
//! It replaces the transports of bollard, which drop the API version from the path and trust the
//! system's root certificates in addition to the configured authority.

use std::{fs, io, path::Path, sync::Arc};

use bollard::{API_DEFAULT_VERSION, BollardRequest, Docker, errors::Error};
use executor_util::task;
use http_body_util::BodyExt as _;
use hyper::{
    Request, Response, StatusCode,
    body::{Bytes, Incoming},
    client::conn::http1,
    header::{CONNECTION, CONTENT_TYPE, HOST, HeaderValue, UPGRADE},
    upgrade::Upgraded,
};
use hyper_util::rt::TokioIo;
use serde_json::Value;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::{TcpStream, UnixStream},
};
use tokio_rustls::{
    TlsConnector,
    rustls::{
        self, ClientConfig, RootCertStore,
        pki_types::{CertificateDer, PrivateKeyDer, ServerName, pem::PemObject as _},
    },
};

use super::version::ApiVersion;
use crate::host::{Host, TlsFiles, host_name};

/// The client's own timeout for a response. Callers have shorter deadlines, except for image pulls.
const RESPONSE_SECS: u64 = 3_600;

/// A failure before anything was sent.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct ConnectError(String);

impl ConnectError {
    pub(super) fn is_cause_of(error: &Error) -> bool {
        let Error::IOError { err } = error else { return false };
        err.get_ref().is_some_and(<dyn std::error::Error + Send + Sync>::is::<Self>)
    }
}

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// Sends requests to one engine.
#[derive(Clone, Debug)]
pub(crate) struct Transport {
    host: Host,
    version: Option<ApiVersion>,
}

impl Transport {
    /// A transport whose requests name no API version.
    pub(super) const fn new(host: Host) -> Self {
        Self { host, version: None }
    }

    pub(super) fn with_version(self, version: ApiVersion) -> Self {
        Self { version: Some(version), ..self }
    }

    /// A bollard client that sends its requests through this transport.
    pub(super) fn client(&self) -> Result<Docker, Error> {
        let transport = self.clone();
        let send = move |request| transport.clone().send(request);
        // Only the path and the query of bollard's URLs are used.
        let base = Some("http://docker");
        Docker::connect_with_custom_transport(send, base, RESPONSE_SECS, API_DEFAULT_VERSION)
    }

    /// Gets a JSON document without decoding it into bollard's models.
    pub(super) async fn get(&self, path: &str) -> Result<Value, Error> {
        self.json(Request::get(path).body(bollard::body_full(Bytes::new()))?).await
    }

    /// Posts a JSON document that bollard's models cannot express.
    pub(super) async fn post(&self, path: &str, body: &Value) -> Result<Value, Error> {
        let request = Request::post(path).header(CONTENT_TYPE, "application/json");
        self.json(request.body(bollard::body_full(body.to_string().into()))?).await
    }

    /// Turns a connection into a raw stream. bollard would take some bytes of it for a frame's header.
    pub(super) async fn upgrade(&self, path: &str) -> Result<Upgraded, Error> {
        let request = Request::post(path).header(CONNECTION, "Upgrade").header(UPGRADE, "tcp");
        let response = self.clone().send(request.body(bollard::body_full(Bytes::new()))?).await?;
        if response.status() != StatusCode::SWITCHING_PROTOCOLS {
            return Err(refusal(response).await);
        }
        Ok(hyper::upgrade::on(response).await?)
    }

    async fn json(&self, request: BollardRequest) -> Result<Value, Error> {
        let response = self.clone().send(request).await?;
        if !response.status().is_success() {
            return Err(refusal(response).await);
        }
        Ok(serde_json::from_slice(&response.into_body().collect().await?.to_bytes())?)
    }

    async fn send(self, mut request: BollardRequest) -> Result<Response<Incoming>, Error> {
        let path = request.uri().path_and_query().map_or("/", |path| path.as_str());
        let prefix = self.version.map(|version| format!("/v{version}")).unwrap_or_default();
        *request.uri_mut() = format!("{prefix}{path}").parse().map_err(io::Error::other)?;
        let authority = self.host.authority().unwrap_or("docker");
        let authority = HeaderValue::from_str(authority).map_err(io::Error::other)?;
        request.headers_mut().insert(HOST, authority);
        // The engine reads a login in the URL alphabet of Base64, and bollard writes the other.
        if let Some(login) = request.headers_mut().get_mut("x-registry-auth") {
            let text = login.to_str().unwrap_or_default().replace('+', "-").replace('/', "_");
            *login = HeaderValue::from_str(&text).map_err(io::Error::other)?;
            login.set_sensitive(true);
        }
        let stream = self.connect().await.map_err(|why| io::Error::other(ConnectError(why)))?;
        let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
        // The task ends when the response is read or dropped. Its errors reach the caller through
        // the response.
        task::spawn(connection.with_upgrades());
        Ok(sender.send_request(request).await?)
    }

    async fn connect(&self) -> Result<Box<dyn Stream>, String> {
        let failed = |error: io::Error| format!("connecting to {} failed: {error}", self.host);
        let authority = self.host.authority().unwrap_or_default();
        let tcp = async || {
            let stream = TcpStream::connect(authority).await?;
            stream.set_nodelay(true).map(|()| stream)
        };
        Ok(match &self.host {
            Host::Unix(address) => {
                let path = address.trim_start_matches("unix://");
                Box::new(UnixStream::connect(path).await.map_err(failed)?)
            }
            Host::Plain(_) => Box::new(tcp().await.map_err(failed)?),
            Host::Tls(_, files) => {
                let tls = TlsConnector::from(Arc::new(tls_config(files)?));
                let name = ServerName::try_from(host_name(authority).to_owned());
                let name = name.map_err(|error| failed(io::Error::other(error)))?;
                Box::new(tls.connect(name, tcp().await.map_err(failed)?).await.map_err(failed)?)
            }
        })
    }
}

/// The error that `response` reports.
async fn refusal(response: Response<Incoming>) -> Error {
    let status_code = response.status().as_u16();
    let body = match response.into_body().collect().await {
        Ok(body) => body.to_bytes(),
        Err(error) => return error.into(),
    };
    let json = serde_json::from_slice::<Value>(&body);
    let message = json.ok().and_then(|json| Some(json.get("message")?.as_str()?.to_owned()));
    let message = message.unwrap_or_else(|| String::from_utf8_lossy(&body).into_owned());
    Error::DockerResponseServerError { status_code, message }
}

/// Trusts `files.ca` alone, as the `docker` command does. Reading the files for each connection
/// picks up renewals.
fn tls_config(files: &TlsFiles) -> Result<ClientConfig, String> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(certificates(&files.ca)?);
    let chain = certificates(&files.cert)?;
    let key = PrivateKeyDer::from_pem_slice(&read(&files.key)?)
        .map_err(|_bad| format!("{} holds no unencrypted PEM private key", files.key.display()))?;
    let mismatch = |error: rustls::Error| {
        format!("{} cannot be used with {} ({error})", files.key.display(), files.cert.display())
    };
    ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?
        .with_root_certificates(roots)
        .with_client_auth_cert(chain, key)
        .map_err(mismatch)
}

fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&read(path)?).collect();
    let all = all.ok().filter(|all| !all.is_empty());
    all.ok_or_else(|| format!("{} holds no PEM certificate", path.display()))
}

fn read(path: &Path) -> Result<Vec<u8>, String> {
    fs::read(path).map_err(|error| format!("{} cannot be read: {error}", path.display()))
}
