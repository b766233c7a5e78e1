//! The signatures and attestations that were found for an image.

use alloc::{string::String, vec::Vec};

use crate::{
    desired::settings::supply::{SbomFormat, Severity},
    time::Timestamp,
};

/// Everything that the trusted signers have signed about one image.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Evidence {
    /// One entry for each key and identity of the policy.
    pub signers: Vec<SignedBy>,
}

/// Everything whose signature was verified for one signer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct SignedBy {
    /// The name to show.
    pub name: String,
    /// Identifies the signer, so that two copies of a key count once.
    pub fingerprint: String,
    /// The signatures. An attestation also appears here, with its predicate type as the kind.
    pub claims: Vec<Claim>,
    /// The attestations.
    pub statements: Vec<Statement>,
    /// The reason that no signature could be verified, if there is one.
    pub problem: Option<String>,
}

/// The payload of a signature.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Claim {
    /// The type of the signature.
    pub kind: String,
    /// The digest that was signed.
    pub digest: String,
}

/// An in-toto statement, with whatever could be read from its predicate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Statement {
    /// A digest of the whole statement.
    pub id: String,
    /// The predicate type.
    pub predicate_type: String,
    /// The digests that it is about, such as `sha256:ab12`.
    pub subjects: Vec<String>,
    /// Set if the predicate is an SBOM that lists something.
    pub sbom: Option<SbomFormat>,
    /// The predicate as a vulnerability report.
    pub scan: Scan,
    /// The builder that the predicate names.
    pub builder: Option<String>,
}

/// A vulnerability report.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Scan {
    /// The end of the scan.
    pub finished: Option<Timestamp>,
    /// The id and severity of each vulnerability. `None` if the report is empty or malformed.
    pub found: Option<Vec<(String, Severity)>>,
}
