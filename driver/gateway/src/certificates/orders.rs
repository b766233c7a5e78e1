//! Loads each domain's certificate, orders a new one when the core says so, and reads the user's own
//! again.

use std::{future::ready, sync::Arc, time::Duration};

use driver_event_loop::context::Context;
use driver_work::{Basis, Due, Failure, Task, Work};
use executor_plugin::permit::Permit;
use reconciler_core::{
    certificate::{CertificateState, Issuer, Validity},
    desired::Acme,
    observed::gateways::CertificateFact,
    redact::Redacted,
    time::{Millis, Timestamp},
};
use tokio::time::{Instant, timeout};

use super::{
    authority::{Authority, Failures, StoredCertificate, issue_locally, read_files},
    error::CertificateError,
    source::Source,
    x509::Certificate,
};
use crate::{
    hub::Hub,
    observed::{fold_certificate, observed_gateways, report_certificate},
    progress::Challenges,
    stored::READ_MAX,
};

/// How often the user's own files are read.
const READ_PERIOD: Duration = Duration::from_secs(2);
/// The longest that an authority may take for one order.
const ORDER_MAX: Duration = Duration::from_mins(2);

type Outcome<T> = Result<T, Failure<CertificateError>>;

fn is_undeclared(cx: &Context, name: &str, source: &Source) -> bool {
    Hub::of(cx).domains.get(name).is_none_or(|domain| domain.source != *source)
}

/// Puts a certificate into the next tables. Returns true if the domain had another, or none.
fn install(cx: &mut Context, name: &str, certificate: Option<Certificate>) -> bool {
    let hub = Hub::of_mut(cx);
    hub.mark_stale();
    let Some(certificate) = certificate else { return false };
    let Some(domain) = hub.domains.get_mut(name) else { return false };
    let before = domain.certificate.replace(certificate);
    before != domain.certificate
}

/// `None` if clients would refuse it. The gateways then keep the one that they have.
fn if_current(certificate: Option<Certificate>, now: Timestamp) -> Option<Certificate> {
    certificate.filter(|certificate| certificate.check_at(now).is_ok())
}

/// The time before which the authority that gave `error` takes no order.
fn deferral(error: &CertificateError, now: Timestamp) -> Option<Timestamp> {
    let CertificateError::Deferred { pause, .. } = error else { return None };
    // Both the pause and the length of the order are counted in whole seconds.
    Some(now.after(Millis::from_secs(pause.as_secs() + 3)))
}

fn validity_of(result: &Result<Certificate, impl ToString>) -> Result<Validity, Redacted> {
    match result {
        Ok(certificate) => Ok(certificate.validity),
        Err(error) => Err(Redacted::new(&error.to_string())),
    }
}

/// Reads the stored state of each new domain.
pub(crate) struct LoadCertificates;

impl Work<Context> for LoadCertificates {
    type Key = String;
    type Item = Source;
    type Output = StoredCertificate;
    type Error = CertificateError;

    const NAME: &'static str = "load certificate";
    const BASIS: Basis = Basis::Shape;
    const RUNNING_MAX: usize = 8;
    const TIME_MAX: Option<Duration> = Some(READ_MAX);

    fn due(cx: &Context) -> Vec<Due<String, Source>> {
        let domains = Hub::of(cx).domains.iter();
        let new = domains.filter(|(name, _)| observed_gateways(cx).certificate(name).is_none());
        new.map(|(name, domain)| Due::now(name.clone(), domain.source.clone())).collect()
    }

    fn start(
        cx: &mut Context,
        name: &String,
        source: &Source,
        _: Permit,
    ) -> Option<Task<StoredCertificate, CertificateError>> {
        Some(match source {
            Source::Acme(acme) => Hub::of(cx).around.authority.load(name, acme),
            Source::Local => Box::pin(ready(Ok(StoredCertificate::default()))),
            Source::Files { cert, key } => {
                let read = read_files(cert, key, name);
                Box::pin(async move {
                    let certificate = Some(read.await?);
                    Ok(StoredCertificate { certificate, failures: Failures::default() })
                })
            }
        })
    }

    fn fold(
        cx: &mut Context,
        name: &String,
        source: &Source,
        result: Outcome<StoredCertificate>,
    ) -> Duration {
        // After a failure the domain has no certificate. The order or reading that follows reports why.
        let StoredCertificate { certificate, failures } = result.unwrap_or_default();
        let certificate = if_current(certificate, cx.now());
        let state = CertificateState {
            issuer: source.issuer(),
            validity: certificate.as_ref().map(|certificate| certificate.validity),
            orders: failures.orders,
            problem: failures.problem.as_deref().map(Redacted::new),
        };
        fold_certificate(cx, name, CertificateFact::Loaded(state));
        install(cx, name, certificate);
        Duration::ZERO
    }

    fn is_obsolete(cx: &Context, name: &String, source: &Source) -> bool {
        is_undeclared(cx, name, source)
    }
}

/// Follows the files of `tls = { cert, key }`, which another program renews.
pub(crate) struct ReadOwnFiles;

impl Work<Context> for ReadOwnFiles {
    type Key = String;
    type Item = Source;
    type Output = Certificate;
    type Error = CertificateError;

    const NAME: &'static str = "read certificate";
    const BASIS: Basis = Basis::Shape;
    const RUNNING_MAX: usize = 8;
    // Each read that was given up would keep a thread for as long as its file system hangs.
    const TIME_MAX: Option<Duration> = None;

    fn due(cx: &Context) -> Vec<Due<String, Source>> {
        let own = Hub::of(cx).domains.iter().filter(|(name, _)| {
            observed_gateways(cx)
                .certificate(name)
                .is_some_and(|state| state.issuer == Issuer::User)
        });
        own.map(|(name, domain)| Due::now(name.clone(), domain.source.clone())).collect()
    }

    fn start(
        _: &mut Context,
        name: &String,
        source: &Source,
        _: Permit,
    ) -> Option<Task<Certificate, CertificateError>> {
        let Source::Files { cert, key } = source else { return None };
        Some(read_files(cert, key, name))
    }

    fn fold(cx: &mut Context, name: &String, _: &Source, result: Outcome<Certificate>) -> Duration {
        let before = observed_gateways(cx).certificate(name).cloned();
        let fact = CertificateFact::Attempted { began: cx.now(), result: validity_of(&result) };
        fold_certificate(cx, name, fact);
        let certificate = if_current(result.ok(), cx.now());
        let is_new = install(cx, name, certificate);
        if is_new || observed_gateways(cx).certificate(name) != before.as_ref() {
            report_certificate(cx, name);
        }
        READ_PERIOD
    }

    fn is_obsolete(cx: &Context, name: &String, source: &Source) -> bool {
        is_undeclared(cx, name, source)
    }
}

pub(crate) struct OrderCertificates;

impl Work<Context> for OrderCertificates {
    type Key = String;
    type Item = Source;
    type Output = Certificate;
    type Error = CertificateError;

    const NAME: &'static str = "order certificate";
    const BASIS: Basis = Basis::Shape;
    // The first order creates the run's account, which the others use.
    const RUNNING_MAX: usize = 1;
    const TIME_MAX: Option<Duration> = Some(ORDER_MAX.saturating_mul(2));

    fn due(cx: &Context) -> Vec<Due<String, Source>> {
        let orders = observed_gateways(cx).next_orders(cx.now());
        let due = orders.filter_map(|(name, at)| {
            let source = Hub::of(cx).domains.get(name)?.source.clone();
            Some(Due { key: name.to_owned(), item: source, at })
        });
        due.collect()
    }

    fn start(
        cx: &mut Context,
        name: &String,
        source: &Source,
        permit: Permit,
    ) -> Option<Task<Certificate, CertificateError>> {
        let began = cx.now();
        Hub::of_mut(cx).order_began = began;
        let Source::Acme(acme) = source else {
            return Some(issue_locally(&permit, name.clone(), began));
        };
        let order = Order {
            authority: Arc::clone(&Hub::of(cx).around.authority),
            domain: name.clone(),
            acme: acme.clone(),
            before: observed_gateways(cx).certificate(name)?.clone(),
            began,
            permit,
        };
        Some(Box::pin(order.run(Hub::of(cx).challenges())))
    }

    fn fold(cx: &mut Context, name: &String, _: &Source, result: Outcome<Certificate>) -> Duration {
        let began = Hub::of(cx).order_began;
        fold_certificate(
            cx,
            name,
            CertificateFact::Attempted { began, result: validity_of(&result) },
        );
        if let Err(Failure::Failed(error)) = &result
            && let Some(until) = deferral(error, cx.now())
        {
            fold_certificate(cx, name, CertificateFact::Deferred(until));
        }
        install(cx, name, result.ok());
        report_certificate(cx, name);
        // The core has the pause, because it must outlast this driver.
        Duration::ZERO
    }

    fn is_obsolete(cx: &Context, name: &String, source: &Source) -> bool {
        is_undeclared(cx, name, source)
    }
}

/// One order from an ACME authority.
struct Order {
    authority: Arc<dyn Authority>,
    domain: String,
    acme: Acme,
    before: CertificateState,
    began: Timestamp,
    permit: Permit,
}

impl Order {
    async fn run(mut self, challenges: Challenges) -> Result<Certificate, CertificateError> {
        let started = Instant::now();
        // It is journaled as a failure first, so that a driver which keeps crashing also stays within
        // the authority's rate limits.
        let interrupted = Redacted::new("the driver stopped during the last order");
        self.record(Err(interrupted), self.began).await?;
        self.permit.check()?;
        let order = self.authority.order(&self.permit, &self.domain, &self.acme, challenges);
        let result = timeout(ORDER_MAX, order).await.unwrap_or(Err(CertificateError::TimedOut));
        let ended = self.began.after(Millis::from_secs(started.elapsed().as_secs()));
        if let Some(until) = result.as_ref().err().and_then(|error| deferral(error, ended)) {
            self.before.orders = self.before.orders.deferred(until, ended);
        }
        if let Err(error) = self.record(validity_of(&result), ended).await {
            tracing::warn!(domain = self.domain, "cannot journal the result of an order: {error}");
        }
        result
    }

    fn record(
        &self,
        result: Result<Validity, Redacted>,
        now: Timestamp,
    ) -> Task<(), CertificateError> {
        let state = self.before.after_attempt(self.began, result, now);
        let problem = state.problem.map(|problem| problem.to_string());
        let failures = Failures { orders: state.orders, problem };
        self.authority.record(&self.permit, &self.domain, &self.acme, failures)
    }
}
