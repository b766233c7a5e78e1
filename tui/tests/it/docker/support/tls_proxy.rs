//! A mutual-TLS proxy in front of an engine's socket.

use std::{
    fs, io,
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use tempfile::TempDir;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, copy, split},
    net::{TcpListener, TcpStream, UnixStream},
    runtime::Runtime,
};
use tokio_rustls::{
    TlsAcceptor,
    rustls::{
        self, RootCertStore, ServerConfig,
        pki_types::{CertificateDer, PrivatePkcs8KeyDer},
        server::WebPkiClientVerifier,
    },
};

/// The proxy. It listens until it is dropped.
pub(crate) struct TlsProxy {
    pub(crate) address: SocketAddr,
    certificates: TempDir,
    _runtime: Runtime,
}

impl TlsProxy {
    /// Starts a proxy that forwards to `socket`.
    pub(crate) fn open(socket: PathBuf) -> Self {
        Self::with_slow_images(socket, Duration::ZERO)
    }

    /// Like [`Self::open`], for a busy engine that needs `delay` to list its images.
    pub(crate) fn with_slow_images(socket: PathBuf, delay: Duration) -> Self {
        let certificates = tempfile::tempdir().unwrap();
        let tls = TlsAcceptor::from(Arc::new(issue(&certificates)));
        let runtime = Runtime::new().unwrap();
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let address = listener.local_addr().unwrap();
        runtime.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let (tls, socket) = (tls.clone(), socket.clone());
                // Ignore clients that present no certificate or disconnect.
                tokio::spawn(async move { drop(pass(stream, tls, socket, delay).await) });
            }
        });
        Self { address, certificates, _runtime: runtime }
    }

    /// The directory with the client's certificates.
    pub(crate) fn certificates(&self) -> &Path {
        self.certificates.path()
    }

    /// The provider options for connecting through the proxy.
    pub(crate) fn options(&self) -> String {
        let at = |name: &str| self.certificates.path().join(name).display().to_string();
        format!(
            "host = \"tcp://127.0.0.1:{}\"\ntls = {{ ca = \"{}\", cert = \"{}\", key = \"{}\" }}",
            self.address.port(),
            at("ca.pem"),
            at("cert.pem"),
            at("key.pem")
        )
    }
}

async fn pass(
    stream: TcpStream,
    tls: TlsAcceptor,
    socket: PathBuf,
    delay: Duration,
) -> io::Result<()> {
    let (mut from_client, mut to_client) = split(tls.accept(stream).await?);
    let (mut from_engine, mut to_engine) = UnixStream::connect(socket).await?.into_split();
    let requests = async {
        let mut buffer = vec![0; 1 << 16];
        while let count @ 1.. = from_client.read(&mut buffer).await? {
            if String::from_utf8_lossy(&buffer[..count]).contains("/images/json") {
                tokio::time::sleep(delay).await;
            }
            to_engine.write_all(&buffer[..count]).await?;
        }
        to_engine.shutdown().await
    };
    let responses = async {
        copy(&mut from_engine, &mut to_client).await?;
        to_client.shutdown().await
    };
    tokio::try_join!(requests, responses).map(drop)
}

/// Creates a CA, writes the client's certificates, and returns the server's TLS config.
fn issue(certificates: &TempDir) -> ServerConfig {
    let mut params = CertificateParams::new(Vec::new()).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let authority = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
    let signed = |name: &str| {
        let key = KeyPair::generate().unwrap();
        let params = CertificateParams::new(vec![name.to_owned()]).unwrap();
        (params.signed_by(&key, &authority).unwrap(), key)
    };
    let (client, client_key) = signed("client");
    let texts = [
        ("ca.pem", authority.pem()),
        ("cert.pem", client.pem()),
        ("key.pem", client_key.serialize_pem()),
    ];
    for (name, text) in texts {
        fs::write(certificates.path().join(name), text).unwrap();
    }
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from(authority.der().to_vec())).unwrap();
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider.clone());
    let (server, server_key) = signed("127.0.0.1");
    ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_client_cert_verifier(verifier.build().unwrap())
        .with_single_cert(
            vec![server.der().clone()],
            PrivatePkcs8KeyDer::from(server_key.serialize_der()).into(),
        )
        .unwrap()
}
