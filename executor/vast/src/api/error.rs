//! Classifies failed requests. The status alone says little: a bad key can be a 404, and a failure
//! can be a 200.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use reconciler_model::{
    effect::{Certainty, EffectFailure, FailureClass},
    redact::Redacted,
    time::Millis,
};
use reqwest::{StatusCode, header::HeaderMap};
use serde_json::Value;

const DAY: u64 = 86_400;
/// The longest wait that a response can ask for, apart from the search quota.
const WAIT_MAX: Duration = Duration::from_hours(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// The key is missing or was refused.
    Auth,
    /// The request was too frequent, and had no effect.
    TooFrequent { interval: Option<Duration>, wait: Duration },
    /// No more searches are allowed for this long.
    SearchQuota(Duration),
    /// The account has no credit, or is above its limit on spending, which rises by itself.
    NoCredit,
    /// Somebody else has rented the offer.
    OfferTaken,
    /// No offer is left.
    NoOffer,
    /// The create failed, but left this instance behind.
    LeftInstance(u64),
    /// The service says that the instance does not exist.
    Gone,
    /// The request can never succeed.
    Invalid,
    /// A newer driver has taken over.
    Fenced,
    /// The request was not sent.
    Unsent,
    /// The request may have had an effect.
    Unclear,
}

#[derive(Clone, Debug, thiserror::Error)]
#[error("{message}")]
pub(crate) struct ApiError {
    pub(crate) kind: Kind,
    pub(crate) message: Redacted,
}

impl ApiError {
    pub(crate) fn new(kind: Kind, message: impl AsRef<str>) -> Self {
        Self { kind, message: Redacted::new(message.as_ref()) }
    }

    /// The same error, for a request that was needed before an effect could be sent.
    pub(crate) fn before_sending(self) -> Self {
        let is_about_effect = matches!(self.kind, Kind::Unclear | Kind::Gone | Kind::OfferTaken);
        Self { kind: if is_about_effect { Kind::Unsent } else { self.kind }, ..self }
    }

    /// Reads a response. `text` is its body without secrets, and `body` is that text as JSON.
    pub(super) fn of(status: StatusCode, headers: &HeaderMap, text: &str, body: &Value) -> Self {
        let fields = ["error", "msg", "detail"].map(|name| body[name].as_str().map(str::trim));
        let said = fields.into_iter().flatten().collect::<Vec<_>>().join(": ");
        // Other fields of a JSON body may hold a key, so only plain text is quoted.
        let said = if body.is_null() { text.trim().chars().take(200).collect() } else { said };
        let kind = kind(status, headers, &said, body);
        let status = status.as_u16();
        let said = if said.is_empty() {
            format!("HTTP {status}")
        } else {
            format!("HTTP {status}, {said}")
        };
        Self::new(
            kind,
            if kind == Kind::Auth && asks_for_second_factor(&said) {
                format!(
                    "Vast.ai wants a session with two-factor authentication ({said}); log in with \
                     `vastai tfa login`, and give the key of that session as `api_key`"
                )
            } else if kind == Kind::Auth {
                format!(
                    "Vast.ai refused the API key ({said}); check the option `api_key`, and that the \
                     key has the permissions misc, user_read, instance_read and instance_write"
                )
            } else if let Kind::SearchQuota(wait) = kind {
                let minutes = wait.as_secs().div_ceil(60);
                format!(
                    "the daily search quota at Vast.ai is used up; it resets in {minutes} minutes"
                )
            } else {
                format!("Vast.ai responded with {said}")
            },
        )
    }
}

fn asks_for_second_factor(said: &str) -> bool {
    let said = said.to_ascii_lowercase();
    ["two factor", "two-factor", "2fa", "tfa_"].iter().any(|word| said.contains(word))
}

fn kind(status: StatusCode, headers: &HeaderMap, said: &str, body: &Value) -> Kind {
    // tidy: reads the messages of Vast.ai
    let header = |name| headers.get(name)?.to_str().ok();
    let code = body["error"].as_str().unwrap_or_default().trim();
    if let Some(id) = body["new_contract"].as_u64() {
        Kind::LeftInstance(id)
    } else if status.is_server_error() {
        Kind::Unclear
    } else if said.contains("insufficient_credit") || said.contains("spend_rate_limit") {
        Kind::NoCredit
    } else if status == StatusCode::FORBIDDEN
        && said.contains("Offer")
        && said.contains("not your own")
    {
        Kind::OfferTaken
    } else if code == "auth_error" || matches!(status.as_u16(), 401 | 403) {
        Kind::Auth
    } else if said.contains("search_quota_exceeded") {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
        let reset = header("x-ratelimit-reset").and_then(|at| at.parse::<u64>().ok());
        let wait = reset.and_then(|at| at.checked_sub(now)).unwrap_or(DAY - now % DAY);
        Kind::SearchQuota(Duration::from_secs(wait.min(DAY)))
    } else if status == StatusCode::TOO_MANY_REQUESTS {
        let interval = said.split_once("threshold=").and_then(|(_, rest)| seconds(rest));
        Kind::TooFrequent {
            interval,
            wait: header("retry-after").and_then(seconds).unwrap_or_default(),
        }
    } else if said.contains("no_such_ask") {
        Kind::OfferTaken
    } else if matches!(code, "no_such_instance" | "not_found") {
        Kind::Gone
    } else if status == StatusCode::BAD_REQUEST {
        Kind::Invalid
    } else {
        Kind::Unclear
    }
}

/// Reads the positive number of seconds at the start of `text`.
fn seconds(text: &str) -> Option<Duration> {
    let number = text.split(|c: char| !c.is_ascii_digit() && c != '.').next()?;
    let length = Duration::try_from_secs_f64(number.trim_end_matches('.').parse().ok()?).ok()?;
    (!length.is_zero()).then(|| length.min(WAIT_MAX))
}

impl From<ApiError> for EffectFailure {
    fn from(ApiError { kind, message }: ApiError) -> Self {
        let class = match kind {
            Kind::Auth => FailureClass::Auth,
            // The pause applies to all calls of the provider, so the pacer does the waiting.
            Kind::TooFrequent { .. } => FailureClass::RateLimited { retry_after: Millis::new(500) },
            Kind::SearchQuota(_) | Kind::NoCredit => FailureClass::Quota,
            Kind::OfferTaken | Kind::NoOffer => FailureClass::Capacity,
            Kind::Gone => FailureClass::NotFound,
            Kind::Invalid => FailureClass::Invalid,
            Kind::Fenced => FailureClass::Fenced,
            Kind::LeftInstance(_) | Kind::Unsent | Kind::Unclear => FailureClass::Unavailable,
        };
        let is_unclear = matches!(kind, Kind::Unclear | Kind::LeftInstance(_));
        let certainty = if is_unclear { Certainty::Ambiguous } else { Certainty::Definite };
        Self { certainty, class, message }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error(status: u16, headers: &[(&'static str, &str)], text: &str) -> ApiError {
        let headers =
            headers.iter().map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap()));
        let body = serde_json::from_str(text).unwrap_or_default();
        ApiError::of(StatusCode::from_u16(status).unwrap(), &headers.collect(), text, &body)
    }

    #[test]
    fn the_body_decides_what_a_status_means() {
        use {
            Certainty::{Ambiguous, Definite},
            FailureClass as Class,
        };
        for (status, text, certainty, class) in [
            (404, r#"{"error": "auth_error"}"#, Definite, Class::Auth),
            (403, "", Definite, Class::Auth),
            (404, r#"{"error": "no_such_instance"}"#, Definite, Class::NotFound),
            (404, "<html>not_found</html>", Ambiguous, Class::Unavailable),
            (502, r#"{"error": "no_such_instance"}"#, Ambiguous, Class::Unavailable),
            (400, r#"{"msg": "error 404/3603: no_such_ask"}"#, Definite, Class::Capacity),
            (400, r#"{"error": "insufficient_credit"}"#, Definite, Class::Quota),
            (400, r#"{"error": "invalid_args"}"#, Definite, Class::Invalid),
            (400, r#"{"error": "invalid_args", "new_contract": 9}"#, Ambiguous, Class::Unavailable),
            (200, r#"{"success": false}"#, Ambiguous, Class::Unavailable),
        ] {
            let failure = EffectFailure::from(error(status, &[], text));
            assert_eq!((failure.certainty, failure.class), (certainty, class), "{status} {text}");
        }
    }

    #[test]
    fn waits_are_read_from_the_response_and_are_bounded() {
        let text = "API requests too frequent: endpoint threshold=4.5.";
        let interval = Some(Duration::from_millis(4_500));
        for (header, wait) in
            [("2", Duration::from_secs(2)), ("999999", WAIT_MAX), ("soon", Duration::ZERO)]
        {
            assert_eq!(
                error(429, &[("retry-after", header)], text).kind,
                Kind::TooFrequent { interval, wait }
            );
        }
        let quota = error(429, &[("x-ratelimit-reset", "99999999999")], "search_quota_exceeded");
        assert_eq!(quota.kind, Kind::SearchQuota(Duration::from_secs(DAY)));
    }

    #[test]
    fn a_message_quotes_only_the_known_fields() {
        let found =
            error(400, &[], r#"{"error": "bad", "msg": "no disk", "instance_api_key": "k"}"#);
        assert_eq!(found.message.as_str(), "Vast.ai responded with HTTP 400, bad: no disk");
    }

    #[test]
    fn a_failure_before_an_effect_is_definite_and_proves_no_absence() {
        for kind in [Kind::Unclear, Kind::Gone, Kind::OfferTaken] {
            let failure = EffectFailure::from(ApiError::new(kind, "").before_sending());
            assert_eq!(
                (failure.certainty, failure.class),
                (Certainty::Definite, FailureClass::Unavailable)
            );
        }
        assert_eq!(ApiError::new(Kind::Auth, "").before_sending().kind, Kind::Auth);
    }
}
