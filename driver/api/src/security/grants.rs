//! The grants that network clients need for logs and exec.
//!
//! They have their own document, because release 0.1 rejects tokens with unknown fields. A grant
//! is tied to the hash of its credential, so a new token with an old name inherits nothing.

use std::{collections::BTreeSet, fmt, path::Path, str::FromStr};

use driver_protocol::query::{AccessLog, Query as _};
use reconciler_core::time::Timestamp;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::{
    certificates::certificates,
    tokens::{TokenError, Tokens, check_name},
};

const DOCUMENT: &str = "grants.json";

/// An ability that no network client has unless it is granted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Grant {
    /// Reading the output of nodes, and the access log.
    Logs,
    /// Running commands in nodes.
    Exec,
}

impl Grant {
    /// The grant that a request for `path` needs.
    pub(super) fn for_path(path: &str) -> Option<Self> {
        if path == AccessLog::PATH {
            return Some(Self::Logs);
        }
        path.strip_prefix("/v1/")?.split('/').next()?.parse().ok()
    }
}

impl fmt::Display for Grant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Logs => "logs",
            Self::Exec => "exec",
        })
    }
}

impl FromStr for Grant {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let found = [Self::Logs, Self::Exec].into_iter().find(|it| it.to_string() == text);
        found.ok_or("the grants are `logs` and `exec`")
    }
}

/// The grants of one token or client certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Grantee {
    /// The name of the token, or the name that was given to the certificate.
    pub name: String,
    /// The SHA-256 of the token, or of the certificate in DER, in hexadecimal.
    pub hash: String,
    /// True for a certificate.
    pub certificate: bool,
    /// Its grants.
    pub allow: BTreeSet<Grant>,
    /// When they were set.
    pub created_at: Timestamp,
}

/// The hash by which a certificate is known.
pub(crate) fn fingerprint(der: &[u8]) -> String {
    hex::encode(Sha256::digest(der))
}

impl Tokens {
    /// Returns every credential that has grants.
    ///
    /// # Errors
    /// Fails if the grants cannot be read.
    pub fn grantees(&self) -> Result<Vec<Grantee>, TokenError> {
        self.read(DOCUMENT)
    }

    /// Replaces the grants of the token `name`, or of the client certificate in the PEM file
    /// `certificate`, which is then known as `name`.
    ///
    /// # Errors
    /// Fails if there is no such credential, if a read-only token would get `exec`, or if the grants
    /// cannot be stored.
    pub fn grant(
        &self,
        name: &str,
        certificate: Option<&Path>,
        allow: BTreeSet<Grant>,
        now: Timestamp,
    ) -> Result<(), TokenError> {
        check_name(name)?;
        let refused = |text| Err(TokenError::Refused(text));
        let token = self.all()?.into_iter().find(|token| token.name == name);
        let mut all = self.grantees()?;
        let known = all.iter().find(|it| it.certificate && it.name == name);
        let is_certificate = token.is_none();
        let hash = match (token, certificate) {
            (Some(_), Some(_)) => return refused(format!("`{name}` is the name of a token")),
            (None, None) => match known {
                Some(known) => known.hash.clone(),
                None => return refused(format!("there is no token named `{name}`")),
            },
            (Some(token), None) if token.read_only && allow.contains(&Grant::Exec) => {
                return refused(format!("the token `{name}` is read-only, so it cannot exec"));
            }
            (Some(token), None) => token.hash,
            (None, Some(path)) => match certificates(path).as_deref() {
                Ok([leaf, ..]) => fingerprint(leaf),
                Ok([]) | Err(_) => {
                    return refused(format!("cannot read a PEM certificate in {}", path.display()));
                }
            },
        };
        all.retain(|it| it.name != name && it.hash != hash);
        let (name, certificate) = (name.to_owned(), is_certificate);
        if !allow.is_empty() {
            all.push(Grantee { name, hash, certificate, allow, created_at: now });
        }
        self.write(DOCUMENT, &all)
    }

    /// Removes the grants of `name`. Returns true if it had any.
    pub(super) fn revoke_grants(&self, name: &str) -> Result<bool, TokenError> {
        let mut all = self.grantees()?;
        if all.extract_if(.., |it| it.name == name).count() == 0 {
            return Ok(false);
        }
        self.write(DOCUMENT, &all).map(|()| true)
    }

    /// The credential with `hash`, if it has `grant`. The grants are read each time.
    pub(super) fn holder(&self, hash: &str, grant: Grant) -> Option<Grantee> {
        let all =
            self.grantees().inspect_err(|error| tracing::error!(%error, "ignoring all grants"));
        all.ok()?.into_iter().find(|it| it.hash == hash && it.allow.contains(&grant))
    }
}
