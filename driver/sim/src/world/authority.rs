//! The certificate authority of the site, and the stored certificate.

use std::time::Duration;

use driver_gateway::{
    Advice, Authority, Certificate, CertificateError, Challenges, Failures, StoredCertificate,
};
use driver_work::Task;
use executor_gateway::protocol::Pem;
use executor_plugin::permit::Permit;
use reconciler_core::{certificate::Validity, desired::Acme, time::Millis};

use super::work::{Effect, Worker};
use crate::{Defect, invariants::registry, scenario::event::Event, simulation::Simulation};

const VALID_FOR: Millis = Millis::from_secs(90 * 24 * 3_600);

#[derive(Default)]
pub(crate) struct Certificates {
    pub(crate) stored: StoredCertificate,
    /// The times of the orders since the last certificate.
    pub(crate) orders: Vec<u64>,
    pub(crate) refusing_until: u64,
    pub(crate) deferring_until: u64,
    /// The end of a `Retry-After` whose order has its result in the journal.
    pub(crate) deferred: Option<u64>,
    /// The same until it has. A driver may die before that.
    unrecorded_deferral: Option<u64>,
    /// The chain of the revoked certificate.
    pub(crate) revoked: Option<String>,
    /// The last driver that was told of the revocation, and when it first was.
    pub(crate) advised: Option<(usize, u64)>,
}

pub(crate) fn revoke(sim: &mut Simulation) {
    let current = sim.certificates.stored.certificate.as_ref();
    sim.certificates.revoked = current.map(|certificate| certificate.pem.chain.clone());
}

fn issue(sim: &mut Simulation, token: String) -> Result<Certificate, CertificateError> {
    if let Some(left) = sim.certificates.deferring_until.checked_sub(sim.now()) {
        sim.certificates.unrecorded_deferral = Some(sim.certificates.deferring_until);
        if sim.defect == Some(Defect::DeferralDropped) {
            return Err(CertificateError::Refused);
        }
        let cause = Box::new(CertificateError::Refused);
        return Err(CertificateError::Deferred { cause, pause: Duration::from_millis(left) });
    }
    if sim.now() < sim.certificates.refusing_until {
        return Err(CertificateError::Refused);
    }
    let validity = Validity { from: sim.wall(), until: sim.wall().after(VALID_FOR) };
    let certificate = Certificate { pem: Pem { chain: token, key: String::new() }, validity };
    sim.certificates.orders.clear();
    sim.certificates.stored.certificate = Some(certificate.clone());
    sim.record_activity();
    Ok(certificate)
}

impl Authority for Worker {
    fn load(&self, _domain: &str, _acme: &Acme) -> Task<StoredCertificate, CertificateError> {
        self.at_once(|sim| {
            let mut stored = sim.certificates.stored.clone();
            if sim.defect == Some(Defect::OrdersForgotten) {
                stored.failures = Failures::default();
            }
            stored
        })
    }

    fn record(
        &self,
        permit: &Permit,
        _domain: &str,
        _acme: &Acme,
        failures: Failures,
    ) -> Task<(), CertificateError> {
        self.journal(permit, |sim| {
            let certificates = &mut sim.certificates;
            // The record that precedes an order counts one more.
            let is_result = failures.orders.count == certificates.stored.failures.orders.count;
            if let Some(until) = certificates.unrecorded_deferral.take()
                && is_result
            {
                certificates.deferred = Some(until);
            }
            certificates.stored.failures = failures;
        })
    }

    fn order(
        &self,
        permit: &Permit,
        _domain: &str,
        _acme: &Acme,
        challenges: Challenges,
    ) -> Task<Certificate, CertificateError> {
        let worker = self.clone();
        let permit = permit.clone();
        Box::pin(async move {
            worker.enter(&permit, Effect::Order).await;
            let token = worker.shared.with(|sim| {
                sim.log(&format!("driver {} orders a certificate", worker.process));
                sim.certificates.orders.push(sim.now());
                sim.certificates.advised = None;
                sim.now().to_string()
            });
            challenges.answer(&token, "answer").await;
            permit.check()?;
            let process = worker.process;
            worker
                .shared
                .with(|sim| registry::check(sim, &Event::Challenged { process, token: &token }));
            worker.delay("authority", 5_000).await;
            permit.check()?;
            worker.shared.with(|sim| issue(sim, token))
        })
    }

    fn advice(&self, _acme: &Acme, pem: &Pem) -> Task<Option<Advice>, CertificateError> {
        let chain = pem.chain.clone();
        let process = self.process;
        self.at_once(move |sim| {
            if sim.certificates.revoked != Some(chain) {
                return None;
            }
            if sim.certificates.advised.is_none_or(|(earlier, _)| earlier != process) {
                sim.certificates.advised = Some((process, sim.now()));
            }
            let advice = Advice { renew_at: sim.wall(), retry_after: None };
            (sim.defect != Some(Defect::AdviceDropped)).then_some(advice)
        })
    }
}
