//! What a driver knows of the certificate of each domain, and where that is stored.

use std::{collections::BTreeMap, sync::Arc};

use executor_gateway::protocol::Ingress;
use executor_proxy::gateway_status::DomainStatus;
use reconciler_core::{
    certificate::Orders,
    desired::{Acme, ClusterShape, HttpRoute, Tls},
    id::PlanHash,
    time::Timestamp,
};
use serde::{Deserialize, Serialize};

use super::{
    local,
    x509::{Certificate, own_files},
};
use crate::{hub::Hub, layout::routed};

#[derive(Clone, PartialEq)]
pub(super) enum Source {
    Acme(Acme),
    Local,
    Files { cert: String, key: String },
}

/// The orders since the last certificate, as they are in the journal.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Failures {
    pub(super) orders: Orders,
    pub(super) problem: Option<String>,
}

#[derive(Clone)]
pub(super) struct Domain {
    pub(super) source: Source,
    pub(super) current: Option<Certificate>,
    pub(super) failures: Failures,
}

/// The domains that have TLS.
#[derive(Default)]
pub(crate) struct Certificates {
    /// The shape that they are from.
    shape: Option<Arc<ClusterShape>>,
    pub(super) domains: BTreeMap<String, Domain>,
    pub(super) challenges: BTreeMap<String, String>,
    /// When a person last applied the file. An order that failed before then is repeated.
    requested_at: Option<Timestamp>,
}

/// A short name for an authority, so that a switch from a staging one gets new certificates.
pub(super) fn authority_name(acme: &Acme) -> String {
    PlanHash::of(acme.directory.as_deref().unwrap_or_default().as_bytes()).short()
}

/// The file of a domain's certificate and key.
pub(super) fn key_name(domain: &str, acme: &Acme) -> String {
    format!("{domain:.200}.{}.pem", authority_name(acme))
}

/// The document of its failures. Any change of the settings allows a new order at once.
pub(super) fn failures_name(domain: &str, acme: &Acme) -> String {
    format!(
        "{domain:.200}.{}.json",
        PlanHash::of(&serde_json::to_vec(acme).unwrap_or_default()).short()
    )
}

impl Hub {
    /// The content of a file that `Documents::write_key` has written.
    pub(super) fn read_key(&self, name: &str) -> Option<String> {
        std::fs::read_to_string(self.around.state_dir.join("gateways").join(name)).ok()
    }
}

impl Domain {
    fn load(hub: &Hub, domain: &str, source: Source) -> Self {
        let mut failures = Failures::default();
        let current = match &source {
            Source::Acme(acme) => {
                failures = hub
                    .documents
                    .get_json(&failures_name(domain, acme))
                    .ok()
                    .flatten()
                    .unwrap_or_default();
                hub.read_key(&key_name(domain, acme))
                    .and_then(|text| Certificate::from_text(&text, domain))
            }
            Source::Local => None,
            Source::Files { cert, key } => own_files(cert, key, domain).ok(),
        };
        Self { source, current, failures }
    }

    pub(super) fn next_order(&self, now: Timestamp) -> Timestamp {
        self.failures.orders.next(self.current.as_ref().map(|it| it.validity), now)
    }
}

impl Certificates {
    /// Takes the domains of `shape`, with what is stored of the new ones. True if the shape is new.
    pub(crate) fn follow(&mut self, hub: &Hub, shape: Option<&Arc<ClusterShape>>) -> bool {
        if self.shape.as_ref().map(Arc::as_ptr) == shape.map(Arc::as_ptr) {
            return false;
        }
        self.shape = shape.cloned();
        let mut known = std::mem::take(&mut self.domains);
        let Some(shape) = shape else { return true };
        let acme =
            shape.run_settings().ingress.as_ref().map(|it| it.acme.clone()).unwrap_or_default();
        for (.., http) in routed(shape, &hub.around.providers) {
            for domain in &http.domains {
                let source = match http.tls.clone() {
                    Tls::Off => continue,
                    Tls::Automatic if HttpRoute::is_local(domain) => Source::Local,
                    Tls::Automatic => Source::Acme(acme.clone()),
                    Tls::Files { cert, key } => Source::Files { cert, key },
                };
                self.domains.entry(domain.clone()).or_insert_with(|| {
                    let same = known.remove(domain).filter(|it| it.source == source);
                    same.unwrap_or_else(|| Domain::load(hub, domain, source))
                });
            }
        }
        self.hasten((hub.around.clock)());
        true
    }

    /// Lets the failed orders be repeated as soon as the authority's limits allow.
    pub(crate) fn request(&mut self, now: Timestamp) {
        self.requested_at = Some(now);
        self.hasten(now);
    }

    fn hasten(&mut self, now: Timestamp) {
        for domain in self.domains.values_mut() {
            let orders = domain.failures.orders;
            if orders.last.zip(self.requested_at).is_some_and(|(last, asked)| last < asked) {
                domain.failures.orders = orders.requested();
                // The domain is pending again, so that `up` waits for the new result.
                if domain.next_order(now) <= now {
                    domain.failures.problem = None;
                }
            }
        }
    }

    /// Adds the certificates and the open challenges.
    pub(crate) fn complete(&self, ingress: Ingress) -> Ingress {
        let current = |(name, domain): (&String, &Domain)| {
            Some((name.clone(), domain.current.as_ref()?.pem.clone()))
        };
        let certificates = self.domains.iter().filter_map(current).collect();
        Ingress { certificates, challenges: self.challenges.clone(), ..ingress }
    }

    /// The state of a domain as far as its certificate decides that.
    pub(crate) fn status(&self, name: &str, now: Timestamp) -> DomainStatus {
        let Some(domain) = self.domains.get(name) else {
            return DomainStatus { is_served: true, ..DomainStatus::default() };
        };
        let (Failures { orders, problem }, valid_until) =
            (&domain.failures, domain.current.as_ref().map(|it| it.validity.until));
        let authority =
            (domain.source == Source::Local).then(local::authority_path).and_then(Result::ok);
        DomainStatus {
            is_served: valid_until.is_some_and(|until| until > now),
            valid_until,
            problem: problem.clone(),
            retry_at: orders.last.filter(|_| problem.is_some()).map(|last| orders.next(None, last)),
            authority: authority.map(|path| path.to_string_lossy().into_owned()),
        }
    }
}
