//! Loads the certificates for connections to etcd.

use std::{fmt::Display, fs, path::Path, sync::Arc};

use ureq::tls::{ClientCert, PemItem, PrivateKey, RootCerts, TlsConfig, parse_pem};

use crate::etcd::{error::EtcdError, settings::Settings};

pub(super) fn config(settings: &Settings) -> Result<TlsConfig, EtcdError> {
    let roots = match &settings.ca {
        Some(path) => certificates(path)?.into(),
        None => RootCerts::PlatformVerifier,
    };
    let client = settings.client_certificate.as_ref().map(|(certificate, key)| {
        let private = PrivateKey::from_pem(&read(key)?).map_err(|why| unusable(key, why))?;
        Ok::<_, EtcdError>(ClientCert::new_with_certs(&certificates(certificate)?, private))
    });
    Ok(TlsConfig::builder()
        .unversioned_rustls_crypto_provider(Arc::new(rustls::crypto::ring::default_provider()))
        .root_certs(roots)
        .client_cert(client.transpose()?)
        .build())
}

fn certificates(path: &Path) -> Result<Vec<ureq::tls::Certificate<'static>>, EtcdError> {
    let mut found = Vec::new();
    for item in parse_pem(&read(path)?) {
        if let PemItem::Certificate(certificate) = item.map_err(|why| unusable(path, why))? {
            found.push(certificate);
        }
    }
    if found.is_empty() { Err(unusable(path, "it has no PEM certificate")) } else { Ok(found) }
}

fn read(path: &Path) -> Result<Vec<u8>, EtcdError> {
    fs::read(path).map_err(|why| unusable(path, why))
}

fn unusable(path: &Path, why: impl Display) -> EtcdError {
    EtcdError::Settings(format!("cannot use {} for etcd: {why}", path.display()))
}
