//! Checks a certificate, and reads its validity.

use executor_gateway::{certified_key, protocol::Pem};
use reconciler_core::{certificate::Validity, time::Timestamp};
use rustls::{client::verify_server_name, pki_types::ServerName, server::ParsedCertificate};
use yasna::{ASN1Result, BERReader, BERReaderSeq, tags::TAG_UTCTIME};

use super::error::CertificateError;

/// A certificate that fits its key and its domain.
#[derive(Clone, PartialEq)]
pub struct Certificate {
    pub pem: Pem,
    pub validity: Validity,
}

impl Certificate {
    pub(super) fn new(pem: Pem, domain: &str) -> Result<Self, CertificateError> {
        let parsed = certified_key(&pem).map_err(CertificateError::Unusable)?;
        let leaf = parsed.end_entity_cert()?;
        let name = ServerName::try_from(domain.replace('*', "any-name"))?;
        ParsedCertificate::try_from(leaf)
            .and_then(|leaf| verify_server_name(&leaf, &name))
            .map_err(|source| CertificateError::OtherName { domain: domain.to_owned(), source })?;
        let validity = validity(leaf).map_err(CertificateError::NoValidity)?;
        Ok(Self { pem, validity })
    }

    /// The inverse of [`Self::to_text`].
    pub(super) fn from_text(text: &str, domain: &str) -> Option<Self> {
        Self::new(Pem { chain: text.to_owned(), key: text.to_owned() }, domain)
            .inspect_err(|error| tracing::debug!(%error, domain, "ignoring a stored certificate"))
            .ok()
    }

    /// The chain and the key in one file, so that they are replaced together.
    pub(super) fn to_text(&self) -> String {
        format!("{}\n{}", self.pem.chain, self.pem.key)
    }
}

/// Reads the files of `tls = { cert, key }`.
pub(crate) fn own_files(
    cert: &str,
    key: &str,
    domain: &str,
) -> Result<Certificate, CertificateError> {
    let read = |path: &str, tool| {
        let bytes = std::fs::read(path)
            .map_err(|source| CertificateError::Unreadable { path: path.to_owned(), source })?;
        String::from_utf8(bytes)
            .map_err(|_binary| CertificateError::NotPem { path: path.to_owned(), tool })
    };
    let pem = Pem { chain: read(cert, "x509")?, key: read(key, "pkey")? };
    Certificate::new(pem, domain)
        .map_err(|cause| CertificateError::InFile { path: cert.to_owned(), cause: Box::new(cause) })
}

fn time(reader: BERReader<'_, '_>) -> ASN1Result<Timestamp> {
    let seconds = if reader.lookahead_tag()? == TAG_UTCTIME {
        reader.read_utctime()?.datetime().unix_timestamp()
    } else {
        reader.read_generalized_time()?.datetime().unix_timestamp()
    };
    Ok(Timestamp::from_millis(u64::try_from(seconds).unwrap_or(0).saturating_mul(1_000)))
}

/// Reads a `Certificate` of RFC 5280, section 4.1. rustls checks it, but gives no dates.
fn validity(der: &[u8]) -> ASN1Result<Validity> {
    yasna::parse_der(der, |reader| {
        reader.read_sequence(|certificate| {
            let validity = certificate.next().read_sequence(validity_of_signed_part)?;
            let _algorithm = certificate.next().read_der()?;
            let _signature = certificate.next().read_der()?;
            Ok(validity)
        })
    })
}

fn validity_of_signed_part(fields: &mut BERReaderSeq<'_, '_>) -> ASN1Result<Validity> {
    // rustls accepts only version 3, which always has this field.
    let _version = fields.next().read_der()?;
    let _serial_number = fields.next().read_der()?;
    let _algorithm = fields.next().read_der()?;
    let _issuer = fields.next().read_der()?;
    let validity = fields.next().read_sequence(|times| {
        Ok(Validity { from: time(times.next())?, until: time(times.next())? })
    })?;
    // The parser demands that a sequence is read to its end.
    while fields.read_optional(|field| field.read_der().map(drop))?.is_some() {}
    Ok(validity)
}

#[cfg(test)]
mod tests {
    use executor_gateway::protocol::Pem;
    use rcgen::{CertificateParams, KeyPair, date_time_ymd};

    use super::Certificate;

    fn pem(name: &str) -> Pem {
        let (key, mut params) =
            (KeyPair::generate().unwrap(), CertificateParams::new([name.to_owned()]).unwrap());
        (params.not_before, params.not_after) =
            (date_time_ymd(2020, 1, 1), date_time_ymd(2060, 1, 1));
        Pem { chain: params.self_signed(&key).unwrap().pem(), key: key.serialize_pem() }
    }

    #[test]
    fn validity_is_read_in_both_time_formats_and_survives_storage() {
        let text = Certificate::new(pem("*.a.test"), "www.a.test").unwrap().to_text();
        let validity = Certificate::from_text(&text, "*.a.test").unwrap().validity;
        assert_eq!(
            (validity.from.as_millis(), validity.until.as_millis()),
            (1_577_836_800_000, 2_840_140_800_000)
        );
    }

    #[test]
    fn binary_file_gets_the_command_that_converts_it() {
        let why = super::own_files("/bin/sh", "/bin/sh", "a.test").err().unwrap().to_string();
        assert!(why.contains("is not in PEM") && why.contains("openssl x509 -inform der"), "{why}");
    }

    #[test]
    fn certificate_for_another_name_or_key_is_refused() {
        let why = |pem, domain| Certificate::new(pem, domain).err().unwrap().to_string();
        assert_eq!(why(pem("a.test"), "b.test"), "the certificate is not for b.test");
        let mixed = Pem { key: pem("a.test").key, ..pem("a.test") };
        assert_eq!(why(mixed, "a.test"), "the key does not belong to the certificate");
    }
}
