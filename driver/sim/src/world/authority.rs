//! The certificate authority of the site, and the stored certificate.

use driver_gateway::{
    Authority, Certificate, CertificateError, Challenges, Failures, StoredCertificate,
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
}

fn issue(sim: &mut Simulation, token: String) -> Result<Certificate, CertificateError> {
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
        self.journal(permit, |sim| sim.certificates.stored.failures = failures)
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
}
