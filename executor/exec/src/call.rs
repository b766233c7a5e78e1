//! Sends one request to the program and turns its response into a result.
//!
//! A failure is definite only if the program says so or never ran. A stale fence is rejected before
//! the program runs.

use std::{
    fmt::Display,
    time::{Duration, Instant},
};

use executor_plugin::EffectContext;
use executor_secret::Missing;
use executor_util::json_lines;
use reconciler_model::{
    effect::{Certainty, EffectFailure, FailureClass, NodeRequest},
    redact::Redacted,
};
use serde_json::Value;

use super::{
    fields::FieldError,
    plugin::{ExecPlugin, RESPONSE_MAX},
    program::CallError,
    request::{Call, Request, SecretVars},
    response::{self, Response},
};

impl ExecPlugin {
    /// Performs an effect. `extra` extends the timeout, for example by a grace period.
    pub(super) async fn effect<T>(
        &self,
        ctx: &EffectContext,
        request: Request<'_>,
        extra: Duration,
        read: impl FnOnce(&Value) -> Result<T, FieldError>,
    ) -> Result<T, EffectFailure> {
        let _lock = self.fences.enter(ctx.fence, ctx.deadline).await?;
        let left = ctx.deadline.saturating_duration_since(Instant::now());
        if left.is_zero() {
            let why = "the deadline passed before the program was called";
            return Err(failed(Certainty::Definite, FailureClass::TimedOut, &why));
        }
        let limit = self.timeout.saturating_add(extra).min(left);
        match self.send(&request, limit, RESPONSE_MAX).await {
            Ok(Response::Ok(ok)) => read(&ok).map_err(|error| {
                let why = response::invalid_response(&error, &self.program);
                failed(Certainty::Ambiguous, FailureClass::Unavailable, &why)
            }),
            Ok(Response::Error(failure)) => Err(failure),
            Err(error) => Err(error.into_failure(request.call)),
        }
    }

    /// Makes a read-only call. The error is the reason why nothing was observed.
    pub(super) async fn observe<T>(
        &self,
        request: Request<'_>,
        most: usize,
        read: impl FnOnce(&Value) -> Result<T, FieldError>,
    ) -> Result<T, Redacted> {
        match self.send(&request, self.timeout, most).await {
            Ok(Response::Ok(ok)) => read(&ok)
                .map_err(|error| Redacted::new(&response::invalid_response(&error, &self.program))),
            Ok(Response::Error(failure)) => Err(failure.message),
            Err(error) => Err(Redacted::new(&error.to_string())),
        }
    }

    /// Makes a read-only call about one node. Returns `None` if the program does not find it.
    pub(super) async fn find(&self, request: Request<'_>) -> Result<Option<Value>, Redacted> {
        match self.send(&request, self.timeout, RESPONSE_MAX).await {
            Ok(Response::Ok(ok)) => Ok(Some(ok)),
            Ok(Response::Error(failure)) if failure.class == FailureClass::NotFound => Ok(None),
            Ok(Response::Error(failure)) => Err(failure.message),
            Err(error) => Err(Redacted::new(&error.to_string())),
        }
    }

    /// Resolves a node's secrets. They have been read before, so this does not wait for a file.
    pub(super) fn secrets(&self, request: &NodeRequest) -> Result<SecretVars, EffectFailure> {
        let missing = |missing: Vec<Missing>| {
            failed(Certainty::Definite, FailureClass::Auth, &Missing::summary(&missing))
        };
        self.program
            .secrets()
            .of(request.revision)
            .resolve(&request.spec.boot)
            .map(SecretVars)
            .map_err(missing)
    }

    async fn send(
        &self,
        request: &Request<'_>,
        limit: Duration,
        most: usize,
    ) -> Result<Response, CallError> {
        let broken = |why: String| CallError::Broken { class: FailureClass::Unavailable, why };
        let bytes = json_lines::encode(request)
            .map_err(|error| broken(format!("cannot serialize the request: {error}")))?;
        let response = self.program.call(&bytes, limit, most).await?;
        let (response, backend_id) = Response::read(&response, &self.program).map_err(broken)?;
        let is_listing = request.call == Call::ListOwned && matches!(response, Response::Ok(_));
        self.identity.note(backend_id, is_listing);
        Ok(response)
    }
}

impl CallError {
    /// An endpoint lookup that could not run is ambiguous, so that the node does not fail because
    /// of it.
    fn into_failure(self, call: Call) -> EffectFailure {
        let (certainty, class) = match &self {
            Self::NotRun { .. } if call == Call::LookupEndpoint => {
                (Certainty::Ambiguous, FailureClass::Unavailable)
            }
            Self::NotRun { class, .. } => (Certainty::Definite, *class),
            Self::Broken { class, .. } => (Certainty::Ambiguous, *class),
        };
        failed(certainty, class, &self)
    }
}

pub(super) fn failed(
    certainty: Certainty,
    class: FailureClass,
    why: &dyn Display,
) -> EffectFailure {
    EffectFailure { certainty, class, message: Redacted::new(&why.to_string()) }
}
