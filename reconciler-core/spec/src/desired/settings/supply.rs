//! The `[supply]` table.

use alloc::{
    borrow::ToOwned,
    format,
    string::{String, ToString},
    vec::Vec,
};

use serde::{Deserialize, Serialize};

use crate::time::{Millis, Timestamp};

pub(crate) const SCAN_TYPES: &[&str] = &["https://cosign.sigstore.dev/attestation/vuln/v1"];
pub(crate) const PROVENANCE_TYPES: &[&str] =
    &["https://slsa.dev/provenance/v1", "https://slsa.dev/provenance/v0.2"];

/// The requirements for every image of a run. The default has none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Supply {
    /// True if each image must be named by its digest.
    pub digests_only: bool,
    /// The files of the trusted public keys. They are read at each check.
    pub key_files: Vec<String>,
    /// The trusted keyless signers.
    pub identities: Vec<Identity>,
    /// The number of trusted signers that must have signed an image.
    pub threshold: u32,
    /// True if a signature made with a key need not be in a transparency log.
    pub skips_log: bool,
    /// The accepted formats. If there are any, an image needs an SBOM in one of them.
    pub sbom: Vec<SbomFormat>,
    /// If set, an image needs a vulnerability report.
    pub vulnerabilities: Option<VulnerabilityLimit>,
    /// The accepted builders. If there are any, an image needs provenance from one of them.
    pub builders: Vec<String>,
}

/// A keyless signer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Identity {
    /// The OIDC issuer.
    pub issuer: String,
    /// The subject of the certificate.
    pub subject: String,
    /// True if `subject` is a regular expression for the whole subject.
    pub is_regexp: bool,
}

/// A format of a software bill of materials.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum SbomFormat {
    /// The format `spdx`.
    Spdx,
    /// The format `cyclonedx`.
    CycloneDx,
}

/// The severity of a vulnerability, in ascending order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Severity {
    /// As a limit, allows no vulnerability.
    #[default]
    None,
    /// Low or negligible.
    Low,
    /// Medium.
    Medium,
    /// High.
    High,
    /// Critical, or not rated.
    Critical,
}

/// The requirements for a vulnerability report.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct VulnerabilityLimit {
    /// The highest severity that is allowed.
    pub max_severity: Severity,
    /// The highest age of the report.
    pub max_age: Option<Millis>,
    /// The vulnerabilities that are allowed despite their severity.
    pub exceptions: Vec<Exception>,
}

/// A vulnerability that is allowed for a while.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Exception {
    /// The id in the report, such as `CVE-2024-3094`.
    pub id: String,
    /// The reason that it is allowed.
    pub reason: String,
    /// The first moment at which the exception no longer applies.
    pub expires: Timestamp,
    /// `expires` as it was written.
    pub date: String,
}

impl SbomFormat {
    /// Every format.
    pub const ALL: [Self; 2] = [Self::Spdx, Self::CycloneDx];

    /// The name in the config file.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Spdx => "spdx",
            Self::CycloneDx => "cyclonedx",
        }
    }

    pub(crate) const fn predicate_types(self) -> &'static [&'static str] {
        match self {
            Self::Spdx => &["https://spdx.dev/Document", "https://spdx.dev/Document/v2.3"],
            Self::CycloneDx => &["https://cyclonedx.org/bom"],
        }
    }
}

impl Severity {
    /// Every severity.
    pub const ALL: [Self; 5] = [Self::None, Self::Low, Self::Medium, Self::High, Self::Critical];

    /// The name in the config file.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Low => "low",
            Self::Medium => "medium",
            Self::High => "high",
            Self::Critical => "critical",
        }
    }

    /// Reads a scanner's rating. An unknown one counts as critical.
    pub fn of_rating(rating: &str) -> Self {
        match rating.to_ascii_lowercase().as_str() {
            "negligible" | "low" => Self::Low,
            "medium" => Self::Medium,
            "high" => Self::High,
            _ => Self::Critical,
        }
    }
}

impl Supply {
    pub(crate) const NONE: Self = Self {
        digests_only: false,
        key_files: Vec::new(),
        identities: Vec::new(),
        threshold: 0,
        skips_log: false,
        sbom: Vec::new(),
        vulnerabilities: None,
        builders: Vec::new(),
    };

    /// True if images are checked.
    pub fn is_on(&self) -> bool {
        *self != Self::NONE
    }

    /// The predicate types of the attestations that a judgement reads.
    pub fn predicate_types(&self) -> Vec<&'static str> {
        let sbom = self.sbom.iter().map(|format| format.predicate_types());
        let scan = self.vulnerabilities.as_ref().map(|_| SCAN_TYPES);
        let provenance = (!self.builders.is_empty()).then_some(PROVENANCE_TYPES);
        sbom.chain(scan).chain(provenance).flatten().copied().collect()
    }

    /// Every setting that is not at its default, as a key and its value.
    pub(crate) fn keys(&self) -> Vec<(String, String)> {
        let list = |items: &[String]| (!items.is_empty()).then(|| format!("{items:?}"));
        let identity = |it: &Identity| {
            let relation = if it.is_regexp { "matching " } else { "" };
            format!("{relation}{} from {}", it.subject, it.issuer)
        };
        let exception = |it: &Exception| format!("{} until {} ({})", it.id, it.date, it.reason);
        let limit = self.vulnerabilities.as_ref();
        let identities: Vec<_> = self.identities.iter().map(identity).collect();
        let formats: Vec<_> = self.sbom.iter().map(|it| it.as_str().to_owned()).collect();
        let exceptions: Vec<_> =
            limit.into_iter().flat_map(|it| &it.exceptions).map(exception).collect();
        let max_severity = limit.map(|it| format!("\"{}\"", it.max_severity.as_str()));
        let max_age = limit.and_then(|it| it.max_age).map(|age| format!("\"{age}\""));
        let all = [
            ("images", self.digests_only.then(|| "\"digests\"".to_owned())),
            ("signature.keys", list(&self.key_files)),
            ("signature.identity", list(&identities)),
            ("signature.threshold", (self.threshold > 0).then(|| self.threshold.to_string())),
            ("signature.transparency_log", self.skips_log.then(|| "false".to_owned())),
            ("sbom.formats", list(&formats)),
            ("vulnerabilities.max_severity", max_severity),
            ("vulnerabilities.max_age", max_age),
            ("vulnerabilities.exception", list(&exceptions)),
            ("provenance.builders", list(&self.builders)),
        ];
        all.into_iter().filter_map(|(key, value)| Some((format!("supply.{key}"), value?))).collect()
    }
}
