//! The gateways of a run and the certificates of its domains. Each driver asks the gateways and
//! reads the certificates again.
#![allow(missing_docs, reason = "internal")]

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::String,
    sync::Arc,
};
use core::fmt;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use crate::{
    certificate::{CertificateState, Issuer, Validity},
    desired::NodeSpec,
    id::{ProviderName, Uuid},
    redact::Redacted,
    time::Timestamp,
};

/// A machine that can have a gateway.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Machine {
    Driver,
    Host(ProviderName, String),
}

/// The result of the last exchange with a gateway. A text is for `status`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Health {
    #[default]
    Unknown,
    Serving,
    /// It has its table, but cannot serve the domains, as when a port is taken.
    Blocked(String),
    /// It did not get its table.
    Failing(String),
}

/// One gateway. Its tables are numbered, and a later one has a higher number.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GatewayState {
    /// The table that it should have.
    pub wanted: u64,
    /// The table of the last delivery, which may have failed.
    pub tried: u64,
    /// The last table that it took from this driver, or zero.
    pub delivered: u64,
    /// True if the last delivery failed, and its host still accepted connections for it.
    pub is_stranded: bool,
    pub health: Health,
    /// The attempts that get traffic by the last table that it took.
    pub routes: BTreeSet<Uuid>,
    /// True if it is to serve the run's domains.
    pub is_ingress: bool,
}

#[derive(Clone, Debug)]
pub enum GatewayFact {
    /// It needs a new table, or the removal of its table.
    Wanted {
        table: u64,
        is_ingress: bool,
    },
    Delivered {
        table: u64,
        routes: BTreeSet<Uuid>,
        obstacle: Option<String>,
    },
    Failed {
        table: u64,
        why: String,
        is_stranded: bool,
    },
    /// It has nothing of the run any more.
    Removed,
}

#[derive(Clone, Debug)]
pub enum CertificateFact {
    /// The stored state of a declared domain was read.
    Loaded(CertificateState),
    /// An order, or a reading of the user's own files, has ended.
    Attempted { began: Timestamp, result: Result<Validity, Redacted> },
    /// The domain is not declared with that issuer any more.
    Dropped,
}

/// All gateways and certificates of a run.
#[derive(Clone, Debug, Default)]
pub struct Gateways {
    machines: BTreeMap<Machine, GatewayState>,
    certificates: BTreeMap<String, CertificateState>,
    /// When a person last applied the file. An order that failed before then is repeated.
    requested_at: Option<Timestamp>,
}

impl GatewayState {
    /// True if it may send traffic by a table that the driver has not replaced yet, or cannot.
    pub const fn may_serve_old_table(&self) -> bool {
        self.is_stranded || !self.has_settled(self.wanted)
    }

    /// True if it has `table` or a later one. A failing gateway also counts, so that a host that is
    /// down delays no start or stop on the others.
    pub const fn has_settled(&self, table: u64) -> bool {
        self.tried >= table || matches!(self.health, Health::Failing(_))
    }
}

impl Gateways {
    pub const fn all(&self) -> &BTreeMap<Machine, GatewayState> {
        &self.machines
    }

    /// The gateways that are to serve the run's domains.
    pub fn ingress(&self) -> impl Iterator<Item = &GatewayState> {
        self.machines.values().filter(|gateway| gateway.is_ingress)
    }

    /// The gateway on the host of a node.
    pub fn of_node(&self, spec: &NodeSpec) -> Option<&GatewayState> {
        self.machines.get(&Machine::Host(spec.provider.clone(), spec.site()?.into()))
    }

    pub fn certificate(&self, domain: &str) -> Option<&CertificateState> {
        self.certificates.get(domain)
    }

    /// The domains whose certificates can be ordered, each with the time of its next order.
    ///
    /// An authority counts failed validations, so its orders wait for a gateway that can answer.
    pub fn next_orders(&self, now: Timestamp) -> impl Iterator<Item = (&str, Timestamp)> {
        let can_answer = self.ingress().any(|gateway| gateway.health == Health::Serving);
        self.certificates.iter().filter_map(move |(domain, certificate)| {
            let can_order = match certificate.issuer {
                Issuer::Acme => can_answer,
                Issuer::Local => true,
                Issuer::User => false,
            };
            can_order.then(|| (domain.as_str(), certificate.next_order(now)))
        })
    }
}

#[doc(hidden)]
impl ClusterState {
    pub const fn gateways(&self) -> &Arc<Gateways> {
        &self.gateways
    }

    pub fn fold_gateway(&mut self, machine: &Machine, fact: GatewayFact) {
        let gateways = &mut Arc::make_mut(&mut self.gateways).machines;
        let gateway = gateways.entry(machine.clone()).or_default();
        match fact {
            GatewayFact::Wanted { table, is_ingress } => {
                // A gateway that only connected hosts has not tried to open the ports yet.
                if is_ingress && !gateway.is_ingress && gateway.health == Health::Serving {
                    gateway.health = Health::Unknown;
                }
                gateway.wanted = table;
                gateway.is_ingress = is_ingress;
            }
            GatewayFact::Delivered { table, routes, obstacle } => {
                gateway.tried = table;
                gateway.routes = routes;
                gateway.delivered = table;
                gateway.is_stranded = false;
                gateway.health = obstacle.map_or(Health::Serving, Health::Blocked);
            }
            GatewayFact::Failed { table, why, is_stranded } => {
                gateway.is_stranded = is_stranded;
                gateway.tried = table;
                gateway.health = Health::Failing(why);
            }
            GatewayFact::Removed => {
                gateways.remove(machine);
            }
        }
    }

    pub fn fold_certificate(&mut self, domain: &str, fact: CertificateFact, now: Timestamp) {
        let Gateways { certificates, requested_at, .. } = Arc::make_mut(&mut self.gateways);
        match fact {
            CertificateFact::Loaded(mut certificate) => {
                if let Some(requested_at) = *requested_at {
                    certificate.hasten(requested_at, now);
                }
                certificates.insert(domain.into(), certificate);
            }
            CertificateFact::Attempted { began, result } => {
                if let Some(certificate) = certificates.get_mut(domain) {
                    *certificate = certificate.after_attempt(began, result, now);
                }
            }
            CertificateFact::Dropped => {
                certificates.remove(domain);
            }
        }
    }

    /// Lets the failed orders be repeated as soon as the authority's limits allow.
    pub fn fold_order_request(&mut self, now: Timestamp) {
        let gateways = Arc::make_mut(&mut self.gateways);
        gateways.requested_at = Some(now);
        for certificate in gateways.certificates.values_mut() {
            certificate.hasten(now, now);
        }
    }
}

impl fmt::Display for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Driver => f.write_str("the driver's machine"),
            Self::Host(_, site) => write!(f, "host {site}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Timestamp = Timestamp::from_millis(1_000_000);

    fn with_domain() -> ClusterState {
        let mut state = ClusterState::default();
        let loaded = CertificateFact::Loaded(CertificateState::new(Issuer::Acme));
        state.fold_certificate("a.test", loaded, NOW);
        state.fold_gateway(&Machine::Driver, GatewayFact::Wanted { table: 1, is_ingress: true });
        state
    }

    fn deliver(state: &mut ClusterState, obstacle: Option<String>) {
        let fact = GatewayFact::Delivered { table: 1, routes: BTreeSet::new(), obstacle };
        state.fold_gateway(&Machine::Driver, fact);
    }

    fn next_order(state: &ClusterState) -> Option<Timestamp> {
        state.gateways().next_orders(NOW).map(|(_, at)| at).next()
    }

    #[test]
    fn order_waits_for_a_gateway_that_can_answer() {
        let mut state = with_domain();
        assert_eq!(next_order(&state), None);
        deliver(&mut state, Some("port 80 is in use".into()));
        assert_eq!(next_order(&state), None);
        deliver(&mut state, None);
        assert_eq!(next_order(&state), Some(NOW));
        state.fold_gateway(
            &Machine::Driver,
            GatewayFact::Failed { table: 1, why: "down".into(), is_stranded: false },
        );
        assert_eq!(next_order(&state), None);
    }

    #[test]
    fn failed_order_pauses_until_a_person_asks_again() {
        let mut state = with_domain();
        deliver(&mut state, None);
        let began = Timestamp::from_millis(999_000);
        let result = Err(Redacted::new("refused"));
        state.fold_certificate("a.test", CertificateFact::Attempted { began, result }, NOW);
        assert!(next_order(&state) > Some(NOW));
        state.fold_order_request(NOW);
        assert_eq!(next_order(&state), Some(NOW));
        assert_eq!(state.gateways().certificate("a.test").unwrap().problem, None);
    }
}
