//! The certificates that this machine makes itself: for names under `localhost`, and for the
//! connections between gateways.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    time::Duration,
};

use executor_gateway::{
    certified_key,
    protocol::{Member, Pem},
};
use executor_util::atomic_file::{if_found, write_private};
use executor_volume::create_private_dir;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose,
    GeneralSubtree, IsCa, Issuer, KeyPair, KeyUsagePurpose, NameConstraints, date_time_ymd,
};
use reconciler_core::{id::Uuid, time::Timestamp};

use super::error::CertificateError;

/// The validity of a local certificate. Browsers refuse one of more than 398 days.
const VALID_FOR: Duration = Duration::from_hours(365 * 24);

/// The certificate of the user's local authority. All their runs share it, so it is trusted once.
pub(crate) fn authority_path() -> std::io::Result<PathBuf> {
    Ok(executor_gateway::local_root()?.join("gateway/localhost-ca.pem"))
}

fn named(name: &str) -> DistinguishedName {
    let mut names = DistinguishedName::new();
    names.push(DnType::CommonName, name);
    names
}

/// It may sign for `localhost` only, so trusting it exposes no other site.
fn authority(certificate: &Path) -> Result<Issuer<'static, KeyPair>, CertificateError> {
    let mut params = CertificateParams::default();
    params.distinguished_name = named("Levelhead authority for localhost");
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    params.name_constraints = Some(NameConstraints {
        permitted_subtrees: vec![GeneralSubtree::DnsName("localhost".to_owned())],
        excluded_subtrees: ["0.0.0.0/0", "::/0"]
            .iter()
            .filter_map(|range| range.parse().ok())
            .map(GeneralSubtree::IpAddress)
            .collect(),
    });
    let dir = certificate.parent().unwrap_or(certificate);
    let key_path = certificate.with_extension("key");
    create_private_dir(dir)?;
    let lock = File::open(dir)?;
    lock.lock()?;
    let stored = if_found(fs::read_to_string(&key_path))?;
    let key = stored.as_deref().map_or_else(KeyPair::generate, KeyPair::from_pem)?;
    if stored.is_none() || !certificate.exists() {
        write_private(certificate, params.self_signed(&key)?.pem().as_bytes())?;
        write_private(&key_path, key.serialize_pem().as_bytes())?;
    }
    lock.unlock()?;
    Ok(Issuer::new(params, key))
}

/// Signs a certificate for `domain` with the local authority.
pub(super) fn issue(domain: &str, now: Timestamp) -> Result<Pem, CertificateError> {
    let key = KeyPair::generate()?;
    let mut params = CertificateParams::new([domain.to_owned()])?;
    params.distinguished_name = named(domain);
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    params.use_authority_key_identifier_extension = true;
    params.not_before = date_time_ymd(1970, 1, 1) + Duration::from_millis(now.as_millis())
        - Duration::from_hours(1);
    params.not_after = params.not_before + VALID_FOR;
    let chain = params.signed_by(&key, &authority(&authority_path()?)?)?.pem();
    Ok(Pem { chain, key: key.serialize_pem() })
}

/// The certificate that the run's gateways show each other. It is in no journal or backup: a driver
/// that lacks it makes another, and gives that to all of them.
pub(crate) fn identity(state_dir: &Path, run: Uuid) -> Result<Pem, rcgen::Error> {
    let path = state_dir.join(Member::IDENTITY_FILE);
    let of_text = |text: String| Pem { chain: text.clone(), key: text };
    match fs::read_to_string(&path).map(of_text) {
        Ok(stored) if certified_key(&stored).is_ok() => return Ok(stored),
        Ok(_) => tracing::debug!("replacing the damaged certificate of the gateways"),
        Err(error) => tracing::debug!(%error, "making a certificate for the gateways"),
    }
    let made = rcgen::generate_simple_self_signed([run.to_string()])?;
    let text = made.cert.pem() + &made.signing_key.serialize_pem();
    if let Err(error) = write_private(&path, text.as_bytes()) {
        tracing::warn!(%error, "cannot store the certificate of the gateways");
    }
    Ok(of_text(text))
}
