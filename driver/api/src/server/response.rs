//! Converts refusals and invalid request bodies into HTTP responses.

use axum::{
    Json,
    extract::rejection::JsonRejection,
    http::{StatusCode, header},
    response::{IntoResponse, Response},
};
use driver_protocol::{Refusal, RefusalKind, refusal::refuse, released};
use reconciler_core::redact::excerpt;

/// The `Retry-After` value of a busy driver, in seconds.
const RETRY_AFTER: &str = "1";

/// An error response, with the refusal as its JSON body.
#[derive(Debug)]
pub(crate) struct Refused {
    refusal: Refusal,
    status: StatusCode,
}

impl Refused {
    /// Uses `status` instead of the default status for the refusal's kind.
    pub(crate) fn with(status: StatusCode, refusal: Refusal) -> Self {
        Self { refusal, status }
    }
}

impl IntoResponse for Refused {
    fn into_response(mut self) -> Response {
        self.refusal.message = excerpt(&self.refusal.message).into_owned();
        let mut response = (self.status, Json(&self.refusal)).into_response();
        if self.refusal.kind == RefusalKind::Busy {
            let after = header::HeaderValue::from_static(RETRY_AFTER);
            response.headers_mut().insert(header::RETRY_AFTER, after);
        }
        if self.status == StatusCode::UNAUTHORIZED {
            let scheme = header::HeaderValue::from_static("Bearer");
            response.headers_mut().insert(header::WWW_AUTHENTICATE, scheme);
        }
        response
    }
}

impl From<Refusal> for Refused {
    fn from(refusal: Refusal) -> Self {
        let status = match refusal.kind {
            RefusalKind::Invalid => StatusCode::BAD_REQUEST,
            RefusalKind::Stale => StatusCode::CONFLICT,
            RefusalKind::Forbidden => StatusCode::FORBIDDEN,
            RefusalKind::Journal => StatusCode::INTERNAL_SERVER_ERROR,
            RefusalKind::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
            RefusalKind::Busy => StatusCode::TOO_MANY_REQUESTS,
        };
        Self { refusal, status }
    }
}

impl From<released::Refusal> for Refused {
    fn from(refusal: released::Refusal) -> Self {
        Refusal::from(refusal).into()
    }
}

/// A JSON request body that may have failed to parse.
pub(crate) type Body<T> = Result<Json<T>, JsonRejection>;

/// Unwraps a request body. The error status is 413 if it is too large, and 400 otherwise.
pub(crate) fn body<T>(body: Body<T>) -> Result<T, Refused> {
    let Json(value) = body.map_err(|bad| {
        let status = match bad.status() {
            StatusCode::PAYLOAD_TOO_LARGE => StatusCode::PAYLOAD_TOO_LARGE,
            _ => StatusCode::BAD_REQUEST,
        };
        Refused::with(status, refuse(RefusalKind::Invalid, bad.body_text()))
    })?;
    Ok(value)
}
