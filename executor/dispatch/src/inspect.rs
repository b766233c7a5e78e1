//! Runs one listing or inspection and reports it. A timeout or a panic gives an unknown result.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use reconciler_model::{
    effect::{Inspection, Listing},
    id::{AttemptId, LogicalNodeId, SessionId},
    observed::LeaseFacts,
    redact::Redacted,
};

use super::{
    report::Report,
    shared::Shared,
    throttle::{
        deadline::{Finish, within},
        provider::ThrottledProvider,
    },
};

/// Timeout for a listing. A slower one would be out of date.
const LISTING_TIMEOUT: Duration = Duration::from_mins(1);

/// Timeout for an inspection.
pub(super) const INSPECT_TIMEOUT: Duration = Duration::from_secs(30);

/// Lists a provider's leases.
pub(super) async fn list(shared: &Shared, throttled: &ThrottledProvider) {
    let (run, provider) = (shared.run, Arc::clone(&throttled.provider));
    let why = match within(LISTING_TIMEOUT, async move { provider.list_owned(run).await }).await {
        Finish::Done(listing) => Ok(listing),
        Finish::TimedOut(_) => Err("the listing timed out".to_owned()),
        Finish::Crashed(message) => Err(format!("the listing crashed: {message}")),
    };
    let listing = why.unwrap_or_else(|why| Listing::Unknown(Redacted::new(&why)));
    let visibility = throttled.provider.capabilities().visibility;
    throttled.listing.store(false, Ordering::SeqCst);
    (shared.report)(Report::Listed { provider: throttled.name.clone(), listing, visibility });
}

/// Inspects one attempt.
pub(super) async fn attempt(
    shared: &Shared,
    throttled: &ThrottledProvider,
    slot: LogicalNodeId,
    attempt: AttemptId,
    lease: Option<LeaseFacts>,
) {
    let (run, provider, of) = (shared.run, Arc::clone(&throttled.provider), slot.clone());
    let work = async move { provider.inspect(run, &of, attempt, lease.as_ref()).await };
    let look = or_unknown(within(INSPECT_TIMEOUT, work).await);
    (shared.report)(Report::Looked { provider: throttled.name.clone(), slot, attempt, look });
}

/// Fetches the last output lines of a session. Reports nothing if there are none.
pub(super) async fn last_lines(
    shared: &Shared,
    throttled: &ThrottledProvider,
    slot: LogicalNodeId,
    attempt: AttemptId,
    session: SessionId,
    lease: LeaseFacts,
) {
    let provider = Arc::clone(&throttled.provider);
    let work = async move { provider.last_lines(&lease).await };
    match within(INSPECT_TIMEOUT, work).await {
        Finish::Done(tail) if !tail.as_str().trim().is_empty() => {
            (shared.report)(Report::Said { slot, attempt, session, tail });
        }
        Finish::Done(_) | Finish::TimedOut(_) => {}
        Finish::Crashed(message) => {
            tracing::warn!(%slot, "fetching the last output lines crashed: {message}");
        }
    }
}

/// Turns a timeout or a panic into [`Inspection::Unknown`].
pub(super) fn or_unknown(finish: Finish<Inspection>) -> Inspection {
    let why = match finish {
        Finish::Done(look) => return look,
        // An inspection changes nothing, so it is safe to abandon.
        Finish::TimedOut(_) => Redacted::new("the inspection timed out"),
        Finish::Crashed(message) => Redacted::new(&format!("the inspection crashed: {message}")),
    };
    Inspection::Unknown { why }
}
