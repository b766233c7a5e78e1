//! The settings of TLS, for clients of the ingress and between gateways.

use std::{
    io,
    sync::{Arc, LazyLock},
    time::SystemTime,
};

use reconciler_model::{id::Uuid, time::Timestamp};
use rustls::{
    ClientConfig, RootCertStore, ServerConfig,
    crypto::{CryptoProvider, ring},
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, pem::PemObject as _},
    server::{ResolvesServerCert, WebPkiClientVerifier},
    sign::CertifiedKey,
    version::TLS13,
};

use crate::{
    expelled::caller_name,
    protocol::{Member, Pem},
};

/// The run's certificate, as the only one that either end accepts.
pub(crate) struct Identity {
    pub(crate) run: Uuid,
    pub(crate) pem: Pem,
    pub(crate) name: ServerName<'static>,
    pub(crate) client: Arc<ClientConfig>,
    pub(crate) server: Arc<ServerConfig>,
}

fn provider() -> Arc<CryptoProvider> {
    let mut provider = ring::default_provider();
    // AES-128 is as safe in practice, and faster.
    provider
        .cipher_suites
        .sort_by_key(|it| it.suite() != rustls::CipherSuite::TLS13_AES_128_GCM_SHA256);
    Arc::new(provider)
}

fn parse(pem: &Pem) -> Result<(Vec<CertificateDer<'static>>, PrivateKeyDer<'static>), String> {
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.chain.as_bytes()).collect();
    let chain =
        chain.ok().filter(|chain| !chain.is_empty()).ok_or("`cert` has no certificate in PEM")?;
    let key = PrivateKeyDer::from_pem_slice(pem.key.as_bytes()).ok();
    Ok((chain, key.ok_or("`key` has no unencrypted private key in PEM")?))
}

/// Parses a certificate, and checks that the key is its own.
pub fn certified_key(pem: &Pem) -> Result<CertifiedKey, String> {
    let (chain, key) = parse(pem)?;
    CertifiedKey::from_der(chain, key, &provider()).map_err(|error| {
        if let rustls::Error::InconsistentKeys(_) = error {
            "the key does not belong to the certificate".to_owned()
        } else {
            format!("the certificate or its key cannot be used: {error}")
        }
    })
}

pub(crate) fn has_expired(until: Timestamp) -> bool {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() >= until.as_millis().into()
}

/// A certificate for a domain that has none yet. A CDN that forces HTTPS passes the challenge on over it.
pub(crate) fn placeholder() -> Option<Arc<CertifiedKey>> {
    static MADE: LazyLock<Option<Arc<CertifiedKey>>> = LazyLock::new(|| {
        let made =
            rcgen::generate_simple_self_signed(["no-certificate-yet.invalid".to_owned()]).ok()?;
        let pem = Pem { chain: made.cert.pem(), key: made.signing_key.serialize_pem() };
        certified_key(&pem).ok().map(Arc::new)
    });
    MADE.clone()
}

/// The settings of an HTTPS port.
pub(crate) fn for_ingress(
    certificates: Arc<dyn ResolvesServerCert>,
) -> io::Result<Arc<ServerConfig>> {
    let builder =
        ServerConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
    let mut config =
        builder.map_err(io::Error::other)?.with_no_client_auth().with_cert_resolver(certificates);
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    config.ticketer = ring::Ticketer::new().map_err(io::Error::other)?;
    Ok(Arc::new(config))
}

impl Identity {
    /// `pem` is signed by itself, for the UUID of the run as its name.
    pub(crate) fn new(member: &Member, pem: &Pem) -> Result<Self, Box<dyn std::error::Error>> {
        let run = member.run;
        let (chain, key) = parse(pem)?;
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(chain.iter().cloned());
        let roots = Arc::new(roots);
        let mut client = ClientConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&TLS13])?
            .with_root_certificates(Arc::clone(&roots))
            .with_client_auth_cert(chain.clone(), key.clone_key())?;
        client.alpn_protocols = vec![caller_name(run, member.host())];
        let server = ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&TLS13])?
            .with_client_cert_verifier(
                WebPkiClientVerifier::builder_with_provider(roots, provider()).build()?,
            )
            .with_single_cert(chain, key)?;
        let name = run.to_string().try_into()?;
        Ok(Self { run, pem: pem.clone(), name, client: Arc::new(client), server: Arc::new(server) })
    }
}
