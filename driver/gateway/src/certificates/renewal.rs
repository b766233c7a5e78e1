//! Asks an ACME authority when a certificate should be renewed (RFC 9773). That is how it announces a
//! revocation.

use std::time::Duration;

use driver_event_loop::context::Context;
use driver_work::{Basis, Due, Failure, Task, Work};
use executor_plugin::permit::Permit;
use reconciler_core::{
    certificate::Validity, desired::Acme, id::PlanHash, observed::gateways::CertificateFact,
    time::Timestamp,
};
use serde::Deserialize;

use super::{
    acme::{client, directory_url, retry_after},
    error::CertificateError,
    source::Source,
};
use crate::{
    hub::Hub,
    observed::{fold_certificate, observed_gateways},
    storage::blocking,
};

/// The pause if the authority names none, or does not answer.
const PERIOD: Duration = Duration::from_hours(6);
const PERIOD_MIN: Duration = Duration::from_mins(1);
const PERIOD_MAX: Duration = Duration::from_hours(24);
/// The first pause after a temporary error. It doubles with each further try.
const BACKOFF: Duration = Duration::from_secs(5);
const TRIES_MAX: u32 = 8;

/// The renewal information of one certificate.
pub struct Advice {
    pub renew_at: Timestamp,
    /// When to ask again.
    pub retry_after: Option<Duration>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Directory {
    renewal_info: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct RenewalInfo {
    suggested_window: Window,
}

#[derive(Deserialize)]
struct Window {
    start: String,
    end: String,
}

impl Window {
    /// A time within it. Certificates get different ones, and each gets the same from every driver.
    fn time_for(&self, id: &str) -> Option<Timestamp> {
        let millis =
            |text: &str| u64::try_from(text.parse::<jiff::Timestamp>().ok()?.as_millisecond()).ok();
        let start = millis(&self.start)?;
        let length = millis(&self.end)?.checked_sub(start)?;
        let chance = u64::from_str_radix(&PlanHash::of(id.as_bytes()).short(), 16).ok()?;
        Some(Timestamp::from_millis(start + chance.checked_rem(length)?))
    }
}

/// `None` if the authority has no such information. `id` is that of [`super::x509`].
pub(super) async fn ask(acme: Acme, id: String) -> Result<Option<Advice>, CertificateError> {
    let url = directory_url(&acme);
    let client = blocking(move || client(&acme)).await?;
    let directory: Directory = get(&client, url).await?.json().await?;
    let Some(base) = directory.renewal_info else { return Ok(None) };
    let url = format!("{}/{id}", base.trim_end_matches('/'));
    let response = get(&client, url).await?;
    let retry_after = retry_after(response.headers());
    let info: RenewalInfo = response.json().await?;
    Ok(info.suggested_window.time_for(&id).map(|renew_at| Advice { renew_at, retry_after }))
}

async fn get(client: &reqwest::Client, url: String) -> Result<reqwest::Response, CertificateError> {
    let response = client.get(url).send().await?;
    let pause = retry_after(response.headers());
    response.error_for_status().map_err(|error| match pause {
        Some(pause) => CertificateError::Deferred { cause: Box::new(error.into()), pause },
        None => error.into(),
    })
}

/// The pause after `error`, which follows `failures` others. Timeouts and 5xx statuses are temporary.
fn pause_after(error: &CertificateError, failures: u32) -> Duration {
    if let CertificateError::Deferred { cause, pause } = error {
        return pause_after(cause, failures).max(*pause).min(PERIOD_MAX);
    }
    let CertificateError::Http(error) = error else { return PERIOD };
    let is_temporary =
        error.is_timeout() || error.status().is_some_and(|status| status.is_server_error());
    if is_temporary && failures < TRIES_MAX { BACKOFF * (1 << failures) } else { PERIOD }
}

pub(crate) struct AskForRenewal;

/// The reason to ask at once, whenever it changes.
#[derive(Clone, PartialEq)]
pub(crate) struct Occasion {
    validity: Validity,
    /// When a person last applied the file.
    requested_at: Option<Timestamp>,
}

impl Work<Context> for AskForRenewal {
    type Key = String;
    type Item = Occasion;
    type Output = Option<Advice>;
    type Error = CertificateError;

    const NAME: &'static str = "ask for renewal";
    const BASIS: Basis = Basis::Shape;
    const RUNNING_MAX: usize = 2;
    const TIME_MAX: Option<Duration> = Some(Duration::from_mins(2));

    fn due(cx: &Context) -> Vec<Due<String, Occasion>> {
        let observed = observed_gateways(cx);
        let requested_at = observed.requested_at();
        let mut due = Vec::new();
        for (name, domain) in &Hub::of(cx).domains {
            if let Source::Acme(_) = domain.source
                && let Some(validity) = observed.certificate(name).and_then(|state| state.validity)
            {
                let at = observed.first_inquiry(name);
                due.push(Due { key: name.clone(), item: Occasion { validity, requested_at }, at });
            }
        }
        due
    }

    fn start(
        cx: &mut Context,
        name: &String,
        _: &Occasion,
        _: Permit,
    ) -> Option<Task<Option<Advice>, CertificateError>> {
        let domain = Hub::of(cx).domains.get(name)?;
        let Source::Acme(acme) = &domain.source else { return None };
        Some(Hub::of(cx).around.authority.advice(acme, &domain.certificate.as_ref()?.pem))
    }

    fn fold(
        cx: &mut Context,
        name: &String,
        occasion: &Occasion,
        result: Result<Option<Advice>, Failure<CertificateError>>,
    ) -> Duration {
        let Some(domain) = Hub::of_mut(cx).domains.get_mut(name) else { return PERIOD };
        let failures = domain.failed_inquiries;
        domain.failed_inquiries =
            if result.is_err() && failures < TRIES_MAX { failures + 1 } else { 0 };
        match result {
            Ok(Some(Advice { renew_at, retry_after })) => {
                let fact = CertificateFact::Advised { validity: occasion.validity, at: renew_at };
                fold_certificate(cx, name, fact);
                retry_after.unwrap_or(PERIOD).clamp(PERIOD_MIN, PERIOD_MAX)
            }
            Ok(None) => PERIOD,
            Err(error) => {
                tracing::warn!(domain = name, "cannot get the renewal information: {error}");
                if let Failure::Failed(error) = error {
                    pause_after(&error, failures)
                } else {
                    PERIOD
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_temporary_error_is_retried_soon_and_only_a_few_times() {
        let error = |status| {
            let response = hyper::Response::builder().status(status).body("").unwrap();
            CertificateError::from(
                reqwest::Response::from(response).error_for_status().unwrap_err(),
            )
        };
        assert_eq!(
            [0, 2, 8].map(|tries| pause_after(&error(503), tries)),
            [BACKOFF, BACKOFF * 4, PERIOD]
        );
        assert_eq!(pause_after(&error(404), 0), PERIOD);
        let deferred =
            CertificateError::Deferred { cause: Box::new(error(503)), pause: PERIOD_MIN };
        assert_eq!(pause_after(&deferred, 0), PERIOD_MIN);
    }

    #[test]
    fn time_lies_within_the_window_and_an_empty_window_gives_none() {
        let window = |start: &str, end: &str| Window { start: start.into(), end: end.into() };
        let hour = window("1970-01-01T01:00:00Z", "1970-01-01T03:00:00.000+01:00");
        let [first, second] = ["a.b", "a.c"].map(|id| hour.time_for(id).unwrap().as_millis());
        assert!([first, second].iter().all(|at| (3_600_000..7_200_000).contains(at)));
        assert_ne!(first, second);
        assert_eq!(window(&hour.end, &hour.start).time_for("a.b"), None);
        assert_eq!(window(&hour.end, &hour.end).time_for("a.b"), None);
    }
}
