//! Reads certificates and private keys from PEM files, and explains the ones that cannot be used.

use std::{fs, io, path::Path, sync::Arc};

use tokio_rustls::rustls::{
    crypto::{CryptoProvider, ring},
    pki_types::{CertificateDer, PrivateKeyDer, pem, pem::PemObject as _},
    server::ParsedCertificate,
};

use super::tls_listener::ListenError;

/// The crypto provider, for both clients and servers.
pub(crate) fn provider() -> Arc<CryptoProvider> {
    Arc::new(ring::default_provider())
}

/// Reads the certificates in a PEM file, which must contain at least one.
pub(crate) fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, ListenError> {
    let bad = |source| ListenError::Pem { path: path.to_owned(), source };
    let all = CertificateDer::pem_file_iter(path).map_err(bad)?;
    let all = all.collect::<Result<Vec<_>, _>>().map_err(bad)?;
    if all.is_empty() {
        return Err(unusable(path, "it has no certificate in PEM format"));
    }
    Ok(all)
}

/// Reads the certificate chain that this side presents, leaf first.
pub(crate) fn own_chain(path: &Path) -> Result<Vec<CertificateDer<'static>>, ListenError> {
    // tidy: reads the errors of rustls
    let chain = certificates(path)?;
    let problem = chain.first().and_then(|own| ParsedCertificate::try_from(own).err());
    // rustls has no error variant for this case.
    if problem.is_some_and(|problem| problem.to_string().contains("UnsupportedCertVersion")) {
        let why = "the certificate is X.509 version 1, and version 3 is required; sign it again and give \
                   `openssl x509 -req` an `-extfile` with the line `basicConstraints = CA:FALSE`";
        return Err(unusable(path, why));
    }
    Ok(chain)
}

/// Reads the private key in a PEM file.
pub(crate) fn private_key(path: &Path) -> Result<PrivateKeyDer<'static>, ListenError> {
    let bad = |source| ListenError::Pem { path: path.to_owned(), source };
    let text = fs::read(path).map_err(|error| bad(pem::Error::Io(error)))?;
    let contains = |mark: &[u8]| text.windows(mark.len()).any(|window| window == mark);
    if contains(b"BEGIN ENCRYPTED PRIVATE KEY") || contains(b"Proc-Type: 4,ENCRYPTED") {
        let why = "the key is encrypted; write a copy without a passphrase with \
                   `openssl pkey -in ENCRYPTED -out PLAIN`";
        return Err(unusable(path, why));
    }
    let key = match PrivateKeyDer::from_pem_slice(&text) {
        Err(pem::Error::NoItemsFound) => Err(unusable(path, "it has no private key in PEM format")),
        key => key.map_err(bad),
    }?;
    if provider().key_provider.load_private_key(key.clone_key()).is_err() {
        let why = "this type of key is not supported; use Ed25519, ECDSA P-256 or P-384, \
                   or RSA with 2048 to 4096 bits";
        return Err(unusable(path, why));
    }
    Ok(key)
}

fn unusable(path: &Path, why: &str) -> ListenError {
    let source = pem::Error::Io(io::Error::new(io::ErrorKind::InvalidData, why));
    ListenError::Pem { path: path.to_owned(), source }
}
