//! Gets certificates from their issuers, and stores them.

use std::{fs, io, path::PathBuf};

use driver_work::Task;
use executor_gateway::protocol::Pem;
use executor_plugin::permit::Permit;
use executor_util::{atomic_file::if_found, documents::Documents};
use reconciler_core::{certificate::Orders, desired::Acme, id::PlanHash, time::Timestamp};
use serde::{Deserialize, Serialize};

use super::{
    acme,
    error::CertificateError,
    local,
    renewal::{self, Advice},
    x509::{Certificate, own_files, renewal_id},
};
use crate::{
    progress::Challenges,
    storage::{FOLDER, blocking},
};

/// The orders since the last certificate, as they are in the journal.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Failures {
    pub orders: Orders,
    pub problem: Option<String>,
}

/// The state of a domain that an earlier driver has left.
#[derive(Clone, Default)]
pub struct StoredCertificate {
    pub certificate: Option<Certificate>,
    pub failures: Failures,
}

/// The I/O for the certificates of an ACME authority. The simulator has its own.
pub trait Authority: Send + Sync {
    fn load(&self, domain: &str, acme: &Acme) -> Task<StoredCertificate, CertificateError>;

    /// Journals `failures`, which also count the orders that succeeded.
    fn record(
        &self,
        permit: &Permit,
        domain: &str,
        acme: &Acme,
        failures: Failures,
    ) -> Task<(), CertificateError>;

    /// Orders a certificate, and stores it.
    fn order(
        &self,
        permit: &Permit,
        domain: &str,
        acme: &Acme,
        challenges: Challenges,
    ) -> Task<Certificate, CertificateError>;

    /// Asks when a certificate should be renewed. `None` if the authority does not say.
    fn advice(&self, acme: &Acme, pem: &Pem) -> Task<Option<Advice>, CertificateError>;
}

/// The real authorities, with the keys in a run's state directory.
#[derive(Clone)]
pub(crate) struct Issuers {
    pub(crate) state_dir: PathBuf,
}

/// A short name for an authority, so that a switch from a staging one gets new certificates.
pub(super) fn authority_name(acme: &Acme) -> String {
    PlanHash::of(acme.directory.as_deref().unwrap_or_default().as_bytes()).short()
}

/// The file of a domain's certificate and key.
fn key_name(domain: &str, acme: &Acme) -> String {
    format!("{domain:.200}.{}.pem", authority_name(acme))
}

/// The document of its failures. Any change of the settings allows a new order at once.
fn failures_name(domain: &str, acme: &Acme) -> String {
    let settings = PlanHash::of(&serde_json::to_vec(acme).unwrap_or_default());
    format!("{domain:.200}.{}.json", settings.short())
}

impl Issuers {
    fn documents(&self) -> Documents {
        Documents::of(&self.state_dir).folder(FOLDER)
    }

    /// The content of a file that [`Self::write_key`] has written. One that cannot be read counts as
    /// missing, because a new key replaces it.
    pub(super) async fn read_key(&self, name: &str) -> Option<String> {
        let path = self.state_dir.join(FOLDER).join(name);
        blocking(move || if_found(fs::read_to_string(path))).await.unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read the key {name}");
            None
        })
    }

    pub(super) fn write_key(&self, name: String, content: Vec<u8>) -> Task<(), CertificateError> {
        let documents = self.documents();
        blocking(move || documents.write_key(&name, &content).map_err(CertificateError::Store))
    }
}

impl Authority for Issuers {
    fn load(&self, domain: &str, acme: &Acme) -> Task<StoredCertificate, CertificateError> {
        let issuers = self.clone();
        let documents = self.documents();
        let key = key_name(domain, acme);
        let failures = failures_name(domain, acme);
        let domain = domain.to_owned();
        Box::pin(async move {
            let text = issuers.read_key(&key).await;
            let certificate = text.and_then(|text| Certificate::from_text(&text, &domain));
            let failures = blocking(move || documents.get_json(&failures)).await;
            let failures = failures.unwrap_or_else(|error: io::Error| {
                tracing::warn!(%error, domain, "cannot read the earlier orders");
                None
            });
            Ok(StoredCertificate { certificate, failures: failures.unwrap_or_default() })
        })
    }

    fn record(
        &self,
        _permit: &Permit,
        domain: &str,
        acme: &Acme,
        failures: Failures,
    ) -> Task<(), CertificateError> {
        let documents = self.documents();
        let name = failures_name(domain, acme);
        Box::pin(async move {
            documents.put_json_async(&name, &failures).await.map_err(CertificateError::Store)
        })
    }

    fn order(
        &self,
        permit: &Permit,
        domain: &str,
        acme: &Acme,
        challenges: Challenges,
    ) -> Task<Certificate, CertificateError> {
        let issuers = self.clone();
        let permit = permit.clone();
        let domain = domain.to_owned();
        let acme = acme.clone();
        Box::pin(async move {
            let stored = issuers.read_key(&key_name(&domain, &acme)).await;
            let current = stored.and_then(|text| Certificate::from_text(&text, &domain));
            let replaced = current.and_then(|current| renewal_id(&current.pem));
            let pem = acme::order(&issuers, &permit, &domain, &acme, replaced, &challenges).await?;
            let certificate = Certificate::new(pem, &domain)?;
            let text = certificate.to_text().into_bytes();
            if let Err(error) = issuers.write_key(key_name(&domain, &acme), text).await {
                tracing::warn!(domain, "the new certificate is in use, but not stored: {error}");
            }
            Ok(certificate)
        })
    }

    fn advice(&self, acme: &Acme, pem: &Pem) -> Task<Option<Advice>, CertificateError> {
        match renewal_id(pem) {
            Some(id) => Box::pin(renewal::ask(acme.clone(), id)),
            None => Box::pin(std::future::ready(Ok(None))),
        }
    }
}

/// Signs a certificate with the authority for `localhost`.
pub(super) fn issue_locally(
    _permit: &Permit,
    domain: String,
    now: Timestamp,
) -> Task<Certificate, CertificateError> {
    blocking(move || Certificate::new(local::issue(&domain, now)?, &domain))
}

/// Reads the user's own certificate.
pub(crate) fn read_files(
    cert: &str,
    key: &str,
    domain: &str,
) -> Task<Certificate, CertificateError> {
    let [cert, key, domain] = [cert, key, domain].map(str::to_owned);
    blocking(move || own_files(&cert, &key, &domain))
}
