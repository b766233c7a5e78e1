//! Gets each certificate when it is due, one at a time, and reads the user's own again.

use std::{io, sync::Arc, time::Duration};

use executor_plugin::{documents::Documents, mutex::locked};
use reconciler_core::{desired::Acme, redact::Redacted};
use tokio::{task::spawn_blocking, time::timeout};

use super::{
    acme,
    book::{Domain, Failures, Source, failures_name, key_name},
    local,
    x509::{Certificate, own_files},
};
use crate::hub::Hub;

/// How often the domains are checked. The wall clock decides, and that may jump.
const PERIOD: Duration = Duration::from_secs(2);
/// The longest that one order may take.
const ORDER_MAX: Duration = Duration::from_mins(2);
/// The user's own certificate is reported this long before it ends, in milliseconds.
const WARN_BEFORE: u64 = 7 * 24 * 3_600_000;

/// A new certificate, or a failure to get one.
#[derive(Debug)]
pub struct CertificateEvent {
    pub domain: String,
    pub problem: Option<String>,
}

pub(crate) async fn keep(hub: Arc<Hub>) {
    loop {
        let domains = locked(&hub.state).certificates.domains.clone();
        let pause = if domains.is_empty() { Duration::MAX } else { PERIOD };
        for (name, domain) in domains {
            Box::pin(check(&hub, &name, domain)).await;
        }
        drop(timeout(pause, hub.orders.notified()).await);
    }
}

async fn check(hub: &Arc<Hub>, name: &str, before: Domain) {
    let (now, mut domain) = ((hub.around.clock)(), before.clone());
    let is_due = domain.next_order(now) <= now;
    let result = match &before.source {
        Source::Files { cert, key } => own_files(cert, key, name),
        Source::Local if is_due => {
            domain.failures.orders = domain.failures.orders.and_one_at(now);
            local::issue(name, now)
                .map_err(|error| error.to_string())
                .and_then(|pem| Certificate::new(pem, name))
        }
        Source::Acme(acme) if is_due && locked(&hub.state).is_reachable() => {
            domain.failures.orders = domain.failures.orders.and_one_at(now);
            order(hub, name, acme, &domain.failures).await
        }
        Source::Local | Source::Acme(_) => return,
    };
    let is_own = matches!(before.source, Source::Files { .. });
    match result {
        // It counts as a failure, or else the next order would follow at once.
        Ok(new) if !is_own && new.validity.renewal() <= (hub.around.clock)() => {
            let why = "its new certificate is already due for renewal; check the driver's clock";
            (domain.current, domain.failures.problem) = (Some(new), Some(why.to_owned()));
        }
        Ok(new) => {
            let is_ending = is_own && new.validity.until.since(now).get() < WARN_BEFORE;
            let problem = is_ending
                .then(|| "its certificate has less than a week left; replace the files".to_owned());
            (domain.current, domain.failures) =
                (Some(new), Failures { problem, ..Failures::default() });
        }
        Err(why) => domain.failures.problem = Some(Redacted::new(&why).to_string()),
    }
    if let Source::Acme(acme) = &before.source {
        drop(save_failures(hub, name, acme, domain.failures.clone()).await);
    }
    let problem = domain.failures.problem.clone();
    if is_own && domain.current == before.current && problem == before.failures.problem {
        return;
    }
    if let Some(known) = locked(&hub.state)
        .certificates
        .domains
        .get_mut(name)
        .filter(|it| it.source == domain.source)
    {
        *known = domain;
    }
    if problem.is_some() || before.source != Source::Local {
        (hub.around.report)(CertificateEvent { domain: name.to_owned(), problem });
    }
    hub.refresh().await;
}

pub(super) async fn store(
    hub: &Hub,
    write: impl FnOnce(Documents) -> io::Result<()> + Send + 'static,
) -> Result<(), String> {
    let documents = hub.documents.clone();
    let written = spawn_blocking(move || write(documents)).await.map_err(io::Error::from).flatten();
    written.map_err(|error| format!("cannot write the state directory: {error}"))
}

async fn save_failures(
    hub: &Hub,
    domain: &str,
    acme: &Acme,
    failures: Failures,
) -> Result<(), String> {
    let name = failures_name(domain, acme);
    store(hub, move |to| {
        if failures.problem.is_some() { to.put_json(&name, &failures) } else { to.remove(&name) }
    })
    .await
}

/// The order is journaled first, so a driver that keeps crashing stays within the rate limits too.
async fn order(
    hub: &Arc<Hub>,
    domain: &str,
    acme: &Acme,
    failures: &Failures,
) -> Result<Certificate, String> {
    let problem = Some("the driver stopped during the last order".to_owned());
    save_failures(hub, domain, acme, Failures { problem, orders: failures.orders }).await?;
    let ordered = timeout(ORDER_MAX, acme::order(hub, domain, acme)).await;
    locked(&hub.state).certificates.challenges.clear();
    let pem = ordered.map_err(|_elapsed| "the authority did not finish the order in time")??;
    let certificate = Certificate::new(pem, domain)?;
    let (name, text) = (key_name(domain, acme), certificate.to_text());
    if let Err(why) = store(hub, move |to| to.write_key(&name, text.as_bytes())).await {
        tracing::warn!(domain, "the new certificate is in use, but not stored: {why}");
    }
    Ok(certificate)
}
