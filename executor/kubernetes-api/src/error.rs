//! Failed requests, and what they mean for an effect.

use reconciler_model::{
    effect::{Certainty, EffectFailure, FailureClass},
    redact::Redacted,
    time::Millis,
};
use serde_json::Value;

/// The pause before an unreachable or overloaded API server is tried again.
const RETRY_AFTER: Millis = Millis::from_secs(2);

/// A request that did not succeed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ApiError {
    /// The object does not exist.
    #[error("{0}")]
    NotFound(String),
    /// The server answered with another error.
    #[error("{message}")]
    Refused { code: u16, message: String },
    /// The request was not sent, or the server is still starting.
    #[error("cannot reach the Kubernetes API server: {0}")]
    Unreachable(String),
    /// The request may have been carried out.
    #[error("no valid response from the Kubernetes API server: {0}")]
    Broken(String),
}

impl ApiError {
    /// The error in a response with the status `code`.
    pub fn of_response(code: u16, body: &[u8]) -> Self {
        let status: Value = serde_json::from_slice(body).unwrap_or_default();
        let text = || format!("HTTP {code}: {:.200}", String::from_utf8_lossy(body).trim());
        let message = status["message"].as_str().map_or_else(text, str::to_owned);
        // A 404 of a proxy, or for the namespace, says nothing about the object.
        let names_object = status["details"]["kind"].as_str().is_some_and(|it| it != "namespaces");
        if status["reason"] == "NotFound" && names_object {
            return Self::NotFound(message);
        }
        Self::refused(code, message)
    }

    fn refused(code: u16, mut message: String) -> Self {
        // tidy: reads the messages of Kubernetes
        if code == 401 {
            message = format!("the cluster rejects the credentials ({message}); renew them");
        } else if code == 403 && message.contains(" cannot ") {
            message.push_str("; grant the role in examples/kubernetes/rbac.yaml");
            if message.contains(" in the namespace ") {
                message.push_str(", or check the name in the option `namespace`");
            }
        } else if code == 404 && message.starts_with("namespaces ") {
            message.push_str("; check the name in the option `namespace`, or create the namespace");
        }
        Self::Refused { code, message }
    }

    pub fn is_over_quota(&self) -> bool {
        // tidy: reads the messages of Kubernetes
        matches!(self, Self::Refused { code: 403, message } if message.contains("exceeded quota"))
    }

    /// True if the server did nothing, and may accept the same request later.
    pub fn may_pass(&self) -> bool {
        // tidy: reads the messages of Kubernetes
        let Self::Refused { code, message } = self else { return false };
        match code {
            401 => true,
            // A new quota and a new namespace's default account are ready a moment later.
            403 => {
                let marks = ["status unknown for quota", "looking up service account"];
                self.is_over_quota() || marks.iter().any(|mark| message.contains(mark))
            }
            500 => message.contains("failed calling webhook"),
            _ => false,
        }
    }

    pub const fn has_code(&self, wanted: u16) -> bool {
        matches!(self, Self::Refused { code, .. } if *code == wanted)
    }
}

impl From<kube::Error> for ApiError {
    fn from(error: kube::Error) -> Self {
        if let kube::Error::Api(status) = error {
            return Self::refused(status.code, status.message);
        }
        let is_unsent =
            matches!(error, kube::Error::Auth(_)) || error.to_string().contains("(Connect)");
        let cause = root_cause(&error);
        if is_unsent { Self::Unreachable(cause) } else { Self::Broken(cause) }
    }
}

fn root_cause(error: &dyn std::error::Error) -> String {
    error.source().map_or_else(|| error.to_string(), root_cause)
}

impl From<ApiError> for EffectFailure {
    fn from(error: ApiError) -> Self {
        let message = error.to_string();
        let class = match error {
            _ if error.may_pass() => return postponed(&message),
            ApiError::Broken(_) | ApiError::Refused { code: 500.., .. } => {
                return ambiguous(&message);
            }
            // This class counts no failure against the node.
            ApiError::Unreachable(_) | ApiError::Refused { code: 429, .. } => {
                FailureClass::RateLimited { retry_after: RETRY_AFTER }
            }
            ApiError::Refused { code: 403, .. } => FailureClass::Auth,
            ApiError::NotFound(_) | ApiError::Refused { code: 404 | 409 | 410, .. } => {
                FailureClass::Unavailable
            }
            ApiError::Refused { .. } => FailureClass::Invalid,
        };
        definite(class, &message)
    }
}

pub fn definite(class: FailureClass, message: &str) -> EffectFailure {
    EffectFailure { certainty: Certainty::Definite, class, message: Redacted::new(message) }
}

/// A request that is repeated after a backoff. It counts against no node, and delays no other.
pub fn postponed(message: &str) -> EffectFailure {
    definite(FailureClass::RateLimited { retry_after: Millis::ZERO }, message)
}

pub fn invalid(why: impl std::fmt::Display) -> EffectFailure {
    definite(FailureClass::Invalid, &why.to_string())
}

pub fn ambiguous(message: &str) -> EffectFailure {
    let failure = definite(FailureClass::Unavailable, message);
    EffectFailure { certainty: Certainty::Ambiguous, ..failure }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_that_may_pass_are_postponed_with_their_message() {
        let later = (Certainty::Definite, FailureClass::RateLimited { retry_after: Millis::ZERO });
        let webhook = r#"Internal error occurred: failed calling webhook "policy.example""#;
        for (code, message, expected) in [
            (401, "Unauthorized", later),
            (403, "pods is forbidden: exceeded quota: small", later),
            (500, webhook, later),
            (500, "etcdserver: timed out", (Certainty::Ambiguous, FailureClass::Unavailable)),
            (
                403,
                "failed quota: must specify limits.cpu",
                (Certainty::Definite, FailureClass::Auth),
            ),
        ] {
            let failure = EffectFailure::from(ApiError::refused(code, message.to_owned()));
            assert_eq!((failure.certainty, failure.class), expected, "{message}");
            assert!(failure.message.as_str().contains(message), "{failure:?}");
        }
    }

    #[test]
    fn errors_about_a_namespace_point_to_its_name() {
        let forbidden = r#"User "a" cannot list resource "pods" in the namespace "nope""#;
        for (code, message) in [(403, forbidden), (404, r#"namespaces "nope" not found"#)] {
            let text = ApiError::refused(code, message.to_owned()).to_string();
            assert!(text.contains("check the name in the option `namespace`"), "{text}");
        }
    }
}
