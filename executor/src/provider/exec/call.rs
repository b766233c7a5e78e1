//! Sends one request to the program and turns its answer into a result.
//!
//! A failure is definite only if the program says so or never ran. A stale fence is refused before the program runs.

use std::{
    fmt::Display,
    time::{Duration, Instant},
};

use reconciler_core::{
    desired::BootSpec,
    effect::{Certainty, EffectFailure, FailureClass},
    redact::Redacted,
};
use serde_json::Value;

use super::{
    fields::FieldError,
    plugin::{ANSWER_MAX, ExecPlugin},
    program::CallError,
    request::{Call, Handed, Request},
    response,
    response::Answer,
};
use crate::{plugin::EffectContext, secret::Missing};

impl ExecPlugin {
    /// Performs an effect; `extra` is the time that the call itself is told to take.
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
            let why = "its time was up before it was begun";
            return Err(failed(Certainty::Definite, FailureClass::TimedOut, &why));
        }
        let limit = self.timeout.saturating_add(extra).min(left);
        match self.ask(&request, limit, ANSWER_MAX).await {
            Ok(Answer::Ok(ok)) => read(&ok).map_err(|error| {
                let why = response::not_understood(&error, &self.program);
                failed(Certainty::Ambiguous, FailureClass::Unavailable, &why)
            }),
            Ok(Answer::Error(failure)) => Err(failure),
            Err(error) => Err(error.into_failure(request.call)),
        }
    }

    /// Asks what changes nothing; any failure is the reason why nothing was seen.
    pub(super) async fn observe<T>(
        &self,
        request: Request<'_>,
        most: usize,
        read: impl FnOnce(&Value) -> Result<T, FieldError>,
    ) -> Result<T, Redacted> {
        match self.ask(&request, self.timeout, most).await {
            Ok(Answer::Ok(ok)) => read(&ok)
                .map_err(|error| Redacted::new(&response::not_understood(&error, &self.program))),
            Ok(Answer::Error(failure)) => Err(failure.message),
            Err(error) => Err(Redacted::new(&error.to_string())),
        }
    }

    /// What the program gets of a node's secrets; it was read once before, so a file is not waited for here.
    pub(super) fn secrets(&self, boot: &BootSpec) -> Result<Handed, EffectFailure> {
        let missing = |missing: Vec<Missing>| {
            failed(Certainty::Definite, FailureClass::Auth, &Missing::told(&missing))
        };
        self.program.secrets().resolve(boot).map(Handed).map_err(missing)
    }

    async fn ask(
        &self,
        request: &Request<'_>,
        limit: Duration,
        most: usize,
    ) -> Result<Answer, CallError> {
        let broken = |why: String| CallError::Broken { class: FailureClass::Unavailable, why };
        let mut bytes = serde_json::to_vec(request)
            .map_err(|error| broken(format!("the request cannot be written: {error}")))?;
        bytes.push(b'\n');
        let answer = self.program.call(&bytes, limit, most).await?;
        let (answer, backend_id) = Answer::read(&answer, &self.program).map_err(broken)?;
        let is_listing = request.call == Call::ListOwned && matches!(answer, Answer::Ok(_));
        self.identity.note(backend_id, is_listing);
        Ok(answer)
    }
}

impl CallError {
    /// A question that could not be asked is doubt: a node must not fail for it.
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
