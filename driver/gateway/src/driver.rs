//! Connects the gateways to a driver.

use std::sync::Arc;

use driver_work::{Driver, Runner};
use reconciler_core::{
    id::GroupId,
    observed::{
        answers::Reading,
        gateways::{CertificateFact, GatewayFact, Gateways, Machine},
    },
};

use crate::{
    certificates::{AskForRenewal, LoadCertificates, OrderCertificates, ReadOwnFiles},
    hub::Hub,
    logins::ReadLogins,
    stored::{LoadIdentity, LoadMachines, WriteStatus},
    tables::DeliverTables,
};

/// The driver as the work on gateways sees it.
pub trait GatewayDriver: Driver + 'static {
    fn hub(&self) -> &Hub;
    fn hub_mut(&mut self) -> &mut Hub;
    /// The gateways and certificates in the observed state.
    fn observed(&self) -> &Arc<Gateways>;
    /// True while nodes that may have traffic were adopted, and are not in the tables yet.
    fn is_adopting(&self) -> bool;
    fn fold_gateway(&mut self, machine: &Machine, fact: GatewayFact);
    fn fold_answers(&mut self, machine: &Machine, group: &GroupId, reading: Reading);
    fn fold_certificate(&mut self, domain: &str, fact: CertificateFact);
    /// Journals an event about the certificate of `domain`, which is new or has a problem.
    fn report_certificate(&mut self, domain: &str);
}

/// Registers all work on gateways and certificates.
pub fn register_work<D: GatewayDriver>(runner: &mut Runner<D>) {
    runner.register::<LoadMachines>();
    runner.register::<LoadIdentity>();
    runner.register::<LoadCertificates>();
    runner.register::<ReadLogins>();
    runner.register::<DeliverTables>();
    runner.register::<AskForRenewal>();
    runner.register::<OrderCertificates>();
    runner.register::<ReadOwnFiles>();
    runner.register::<WriteStatus>();
}
