//! The gateways of a run and the certificates of its domains. Each driver asks the gateways and
//! reads the certificates again.
#![allow(missing_docs, reason = "internal")]

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::String,
    sync::Arc,
    vec::Vec,
};
use core::fmt;

use serde::{Deserialize, Serialize};

use super::{
    ClusterState,
    answers::{Reading, Update},
};
use crate::{
    certificate::{CertificateState, Issuer, Validity},
    desired::NodeSpec,
    id::{GroupId, ProviderName, Uuid},
    redact::Redacted,
    time::{Millis, Timestamp},
};

/// The time after an order in which the authority is not asked about its new certificate.
const INQUIRY_PAUSE: Millis = Millis::from_secs(3_600);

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

/// The result of a request for a domain's front page, at a gateway's own port.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DomainAnswer {
    Status(u16),
    NoCertificate,
    /// It has none yet, and is served over HTTP as before.
    StillPlain,
    Failed(String),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DomainCheck {
    /// The domain and the path.
    pub site: String,
    pub result: DomainAnswer,
    /// True if it served before, and no longer does.
    pub is_lost: bool,
    /// True if it has never served, and its program refuses the domain or fails.
    #[serde(default)]
    pub is_broken: bool,
    /// Empty if the gateway is of an earlier release.
    #[serde(default)]
    pub service: String,
}

impl DomainAnswer {
    /// An API may have no front page, so a 404 counts.
    pub const fn is_served(&self) -> bool {
        matches!(self, Self::Status(..500))
    }

    /// True if a new site does not work. Frameworks answer 400 for a name that they do not know.
    pub const fn is_broken(&self) -> bool {
        matches!(self, Self::Status(400 | 500..))
    }
}

impl fmt::Display for DomainAnswer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Status(508) => f.write_str("it redirects in a loop"),
            Self::StillPlain => f.write_str("it has no certificate, so it stays on HTTP"),
            Self::Status(status) => write!(f, "it answers with {status}"),
            Self::NoCertificate => f.write_str("it has no valid certificate"),
            Self::Failed(why) => f.write_str(why),
        }
    }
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
#[expect(clippy::large_enum_variant, reason = "a fact is folded at once")]
pub enum CertificateFact {
    /// The stored state of a declared domain was read.
    Loaded(CertificateState),
    /// An order, or a reading of the user's own files, has ended.
    Attempted { began: Timestamp, result: Result<Validity, Redacted> },
    /// The authority takes no order before this time.
    Deferred(Timestamp),
    /// The authority wants the certificate with this validity to be renewed at a time.
    Advised { validity: Validity, at: Timestamp },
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
    /// True if that person also asked for new certificates.
    is_renewal_requested: bool,
    /// The end of this driver's last order for each domain.
    ordered_at: BTreeMap<String, Timestamp>,
    /// The last counts of each group's latest update.
    readings: BTreeMap<GroupId, BTreeMap<Machine, Arc<Reading>>>,
    /// The counts of each group's last update that the driver has rolled back.
    rolled_back: BTreeMap<GroupId, Vec<Arc<Reading>>>,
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

    pub const fn requested_at(&self) -> Option<Timestamp> {
        self.requested_at
    }

    /// The earliest time at which to ask the authority when to renew the certificate of `domain`.
    ///
    /// One that wants every certificate renewed at once must not cause a loop of orders.
    pub fn first_inquiry(&self, domain: &str) -> Timestamp {
        match self.ordered_at.get(domain) {
            Some(at) if self.requested_at <= Some(*at) => at.after(INQUIRY_PAUSE),
            Some(_) | None => Timestamp::ZERO,
        }
    }

    /// True from a person's request for a new certificate until the first result.
    pub fn is_renewing(&self, domain: &str) -> bool {
        match self.certificates.get(domain) {
            Some(certificate) => certificate.orders.is_early() && certificate.problem.is_none(),
            None => self.is_renewal_requested && self.ingress().next().is_some(),
        }
    }

    pub fn readings<'a>(
        &'a self,
        group: &GroupId,
    ) -> impl Iterator<Item = (&'a Machine, &'a Reading)> + Clone + use<'a> {
        let readings = self.readings.get(group).into_iter().flatten();
        readings.map(|(machine, reading)| (machine, reading.as_ref()))
    }

    pub fn rolled_back(&self, group: &GroupId) -> &[Arc<Reading>] {
        self.rolled_back.get(group).map_or(&[], Vec::as_slice)
    }

    /// The domains whose certificates can be ordered, each with the time of its next order.
    ///
    /// An authority counts failed validations, so its orders wait for a gateway that can answer.
    pub fn next_orders(&self, now: Timestamp) -> impl Iterator<Item = (&str, Timestamp)> {
        let can_answer = self.ingress().any(|gateway| gateway.health == Health::Serving);
        let deferral = self.deferral(now).unwrap_or(now);
        self.certificates.iter().filter_map(move |(domain, certificate)| {
            let earliest = match certificate.issuer {
                Issuer::Acme if can_answer => deferral,
                Issuer::Local => now,
                Issuer::Acme | Issuer::User => return None,
            };
            Some((domain.as_str(), certificate.next_order(now).max(earliest)))
        })
    }

    /// The end of a `Retry-After` during which no domain is ordered.
    pub fn deferral(&self, now: Timestamp) -> Option<Timestamp> {
        let all = self.certificates.values().filter_map(|state| state.orders.shared_deferral(now));
        all.max().filter(|until| *until > now)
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

    fn judged_update(&self, group: &GroupId) -> Option<Update> {
        let ended = self.run_record().probations.get(group).map(|probation| probation.update);
        self.update_of(group).or(ended)
    }

    /// Call it before the driver rolls `group` back. The counts of the restored release soon replace
    /// the present ones, and `status` still has to name the pages that failed.
    pub fn keep_answers(&mut self, group: &GroupId) {
        let update = self.judged_update(group);
        let gateways = Arc::make_mut(&mut self.gateways);
        let readings = gateways.readings.get(group).into_iter().flat_map(BTreeMap::values);
        let current = readings.filter(|reading| Some(reading.update) == update);
        gateways.rolled_back.insert(group.clone(), current.cloned().collect());
    }

    pub fn fold_answers(&mut self, machine: &Machine, group: &GroupId, reading: Reading) {
        // A late reading of an earlier update must not displace those of this one.
        if self.judged_update(group) != Some(reading.update) {
            return;
        }
        let readings = Arc::make_mut(&mut self.gateways).readings.entry(group.clone()).or_default();
        readings.retain(|_, known| known.update == reading.update);
        readings.insert(machine.clone(), Arc::new(reading));
    }

    pub fn fold_certificate(&mut self, domain: &str, fact: CertificateFact, now: Timestamp) {
        let Gateways { certificates, requested_at, is_renewal_requested, ordered_at, .. } =
            Arc::make_mut(&mut self.gateways);
        match fact {
            CertificateFact::Loaded(mut certificate) => {
                if *is_renewal_requested {
                    certificate.renew_early(now);
                }
                if let Some(requested_at) = *requested_at {
                    certificate.hasten(requested_at, now);
                }
                certificates.insert(domain.into(), certificate);
            }
            CertificateFact::Attempted { began, result } => {
                if let Some(certificate) = certificates.get_mut(domain) {
                    *certificate = certificate.after_attempt(began, result, now);
                    ordered_at.insert(domain.into(), now);
                }
            }
            CertificateFact::Deferred(until) => {
                if let Some(certificate) = certificates.get_mut(domain) {
                    certificate.orders = certificate.orders.deferred(until, now);
                }
            }
            CertificateFact::Advised { validity, at } => {
                if let Some(certificate) = certificates.get_mut(domain)
                    && certificate.validity == Some(validity)
                {
                    certificate.orders = certificate.orders.advised(at);
                }
            }
            CertificateFact::Dropped => {
                certificates.remove(domain);
                ordered_at.remove(domain);
            }
        }
    }

    /// Lets the failed orders be repeated as soon as the authority's limits allow. With `renews`, good
    /// certificates are ordered again too.
    pub fn fold_order_request(&mut self, renews: bool, now: Timestamp) {
        let gateways = Arc::make_mut(&mut self.gateways);
        gateways.requested_at = Some(now);
        gateways.is_renewal_requested = renews;
        for certificate in gateways.certificates.values_mut() {
            if renews {
                certificate.renew_early(now);
            }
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
    fn good_certificate_is_ordered_again_on_advice_or_on_request() {
        let later = |millis| Timestamp::from_millis(NOW.as_millis().saturating_add(millis));
        let validity = Validity { from: NOW, until: later(9_000_000) };
        let issued = || CertificateFact::Attempted { began: NOW, result: Ok(validity) };
        let mut state = with_domain();
        deliver(&mut state, None);
        state.fold_certificate("a.test", issued(), NOW);
        state.fold_order_request(false, NOW);
        assert_eq!(next_order(&state), Some(later(4_500_000)));

        let other = Validity { from: Timestamp::ZERO, ..validity };
        state.fold_certificate(
            "a.test",
            CertificateFact::Advised { validity: other, at: NOW },
            NOW,
        );
        assert_eq!(next_order(&state), Some(later(4_500_000)));
        state.fold_certificate("a.test", CertificateFact::Advised { validity, at: later(5) }, NOW);
        assert_eq!(next_order(&state), Some(later(5)));

        state.fold_order_request(true, NOW);
        assert_eq!(next_order(&state), Some(NOW));
        assert!(state.gateways().is_renewing("a.test"));
        state.fold_certificate("a.test", issued(), NOW);
        assert_eq!(next_order(&state), Some(later(4_500_000)));
        assert!(!state.gateways().is_renewing("a.test"));

        state.fold_certificate("a.test", CertificateFact::Deferred(later(70)), NOW);
        state.fold_order_request(true, NOW);
        assert_eq!(next_order(&state), Some(later(70)));
    }

    #[test]
    fn retry_after_for_one_name_delays_the_others_for_up_to_an_hour() {
        let mut state = with_domain();
        deliver(&mut state, None);
        for fact in [
            CertificateFact::Loaded(CertificateState::new(Issuer::Acme)),
            CertificateFact::Attempted { began: NOW, result: Err(Redacted::new("limited")) },
            CertificateFact::Deferred(NOW.after(Millis::from_secs(90_000))),
        ] {
            state.fold_certificate("b.test", fact, NOW);
        }
        assert_eq!(next_order(&state), Some(NOW.after(Millis::from_secs(3_600))));
    }

    #[test]
    fn failed_order_pauses_until_a_person_asks_again() {
        let mut state = with_domain();
        deliver(&mut state, None);
        let began = Timestamp::from_millis(999_000);
        let result = Err(Redacted::new("refused"));
        state.fold_certificate("a.test", CertificateFact::Attempted { began, result }, NOW);
        assert!(next_order(&state) > Some(NOW));
        state.fold_order_request(false, NOW);
        assert_eq!(next_order(&state), Some(NOW));
        assert_eq!(state.gateways().certificate("a.test").unwrap().problem, None);
    }
}
