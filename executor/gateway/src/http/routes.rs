//! Finds the service and the certificate for a host name.

use std::{collections::BTreeMap, net::IpAddr, sync::Arc};

use hyper::header::HeaderName;
use ipnet::IpNet;
use reconciler_model::{desired::HttpRoute, time::Timestamp, tree::CollectTree as _};
use rustls::sign::CertifiedKey;

use super::{
    access::AccessLog,
    dots::{self, Dots},
    origin::is_trusted,
};
use crate::{
    protocol::{Ingress, Options},
    share::{Service, Share},
};

pub(super) struct Target {
    pub(super) path: String,
    pub(super) service: Arc<Service>,
    /// The port for HTTPS, if the domain has a certificate or is to get one.
    pub(super) tls_port: Option<u16>,
    /// The end of the certificate of the domain, or of the one that it is redirected to.
    pub(super) certified_until: Timestamp,
    /// True if it was served over HTTP, and still is until its first certificate.
    pub(super) is_still_plain: bool,
    /// True if only clients on this machine may see it.
    pub(super) is_hidden: bool,
    pub(super) redirect_to: Option<String>,
    pub(super) options: Arc<Options>,
    /// The proxies that its run believes.
    pub(super) trusted: Arc<[IpNet]>,
    pub(super) trusted_headers: Vec<HeaderName>,
}

/// The domains of one port, of all runs.
#[derive(Default)]
pub(crate) struct Routes {
    /// The longest path comes first.
    targets: BTreeMap<String, Vec<Arc<Target>>>,
    certificates: BTreeMap<String, Arc<CertifiedKey>>,
    /// For a balancer that asks for no name, or for one of its own.
    default_certificate: Option<Arc<CertifiedKey>>,
    pub(super) challenges: BTreeMap<String, String>,
    /// The proxies that any run believes.
    pub(super) trusted: Vec<IpNet>,
    pub(super) logs: Vec<Arc<AccessLog>>,
}

impl std::fmt::Debug for Routes {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.targets.keys()).finish()
    }
}

/// The value of `host`, or else that of the wildcard for its first label, or else that for any name.
fn of_host<'a, T>(all: &'a BTreeMap<String, T>, host: &str) -> Option<&'a T> {
    let of_wildcard = || {
        let (_, rest) = host.split_once('.').filter(|(first, _)| !first.is_empty())?;
        all.get(&format!("*.{rest}"))
    };
    all.get(host).or_else(of_wildcard).or_else(|| all.get(HttpRoute::ANY))
}

impl Routes {
    pub(crate) fn add(&mut self, ingress: &Ingress, share: &Share) {
        let trusted: Arc<[IpNet]> =
            ingress.trusted_proxies.iter().filter_map(|network| network.parse().ok()).collect();
        let options: BTreeMap<_, _> = ingress
            .options
            .iter()
            .map(|(name, options)| (name, Arc::new(options.clone())))
            .collect_tree();
        for rule in ingress.all_rules() {
            let Some(service) = share.services.get(&rule.service).cloned() else { continue };
            let main = rule.redirect_to.as_ref().unwrap_or(&rule.domain);
            let target = Target {
                certified_until: ingress.certified_until(main),
                is_still_plain: ingress.still_plain.contains(main),
                is_hidden: ingress.hides_localhost && HttpRoute::is_local(&rule.domain),
                path: rule.path.clone(),
                service,
                tls_port: rule.has_tls.then_some(ingress.https.port()),
                redirect_to: rule.redirect_to.clone(),
                options: options.get(&rule.service).cloned().unwrap_or_default(),
                trusted: Arc::clone(&trusted),
                trusted_headers: ingress
                    .trusted_headers
                    .iter()
                    .filter_map(|name| name.parse().ok())
                    .collect(),
            };
            self.insert(&rule.domain, target);
        }
        for (name, (_, certificate)) in &share.certificates {
            self.certificates.insert(name.clone(), Arc::clone(certificate));
            if !trusted.is_empty() {
                self.default_certificate.get_or_insert_with(|| Arc::clone(certificate));
            }
        }
        self.challenges.extend(ingress.challenges.clone());
        self.trusted.extend(trusted.iter());
        self.logs.push(Arc::clone(&share.log));
    }

    pub(super) fn trusts(&self, ip: IpAddr) -> bool {
        is_trusted(ip, &self.trusted)
    }

    /// True if the nodes of every service are on hosts that do not answer.
    pub(super) fn is_cut_off(&self) -> bool {
        let mut services = self.targets.values().flatten().map(|target| &target.service);
        services.all(|service| service.pool.is_cut_off() && service.tunnel.is_empty())
    }

    fn insert(&mut self, domain: &str, target: Target) {
        let targets = self.targets.entry(domain.to_owned()).or_default();
        targets.push(Arc::new(target));
        targets.sort_by_key(|it| std::cmp::Reverse(it.path.len()));
    }

    /// `host` is in lower case and has no port. A path matches by whole segments.
    pub(super) fn find(&self, host: &str, path: &str) -> Option<&Arc<Target>> {
        of_host(&self.targets, host)?.iter().find(|target| {
            let rest = path.strip_prefix(&target.path);
            target.path.is_empty()
                || rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        })
    }

    /// True if a node may resolve `path`, for which `target` was found, to a path that is not its
    /// service's.
    pub(super) fn may_leave(&self, host: &str, path: &str, target: &Target) -> bool {
        let mut has_inner_service = false;
        for other in of_host(&self.targets, host).into_iter().flatten() {
            if other.path.strip_prefix(&target.path).is_some_and(|rest| rest.starts_with('/')) {
                has_inner_service = true;
                // The same nodes often serve both, and would take `//admin` for `/admin`.
                if other.options.login.is_some() && dots::may_start_with(path, &other.path) {
                    return true;
                }
            }
        }
        if target.path.is_empty() && !has_inner_service {
            return false;
        }
        match Dots::of(path.strip_prefix(&target.path).unwrap_or(path)) {
            Dots::Absent => false,
            Dots::Inside => has_inner_service,
            Dots::Outside => true,
        }
    }

    pub(super) fn certificate(&self, host: &str) -> Option<Arc<CertifiedKey>> {
        if let Some(found) = of_host(&self.certificates, host).or(self.default_certificate.as_ref())
        {
            return Some(Arc::clone(found));
        }
        let awaits_one = of_host(&self.targets, host)
            .is_some_and(|all| all.iter().any(|target| target.tls_port.is_some()));
        if awaits_one || !self.trusted.is_empty() { crate::tls::placeholder() } else { None }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use proptest::{collection, prelude::*};
    use reconciler_model::id::Uuid;

    use super::{Routes, Target};
    use crate::{http::access::AccessLog, share::Service};

    fn routes(rules: impl IntoIterator<Item = (String, String)>) -> Routes {
        let (mut routes, log) =
            (Routes::default(), Arc::new(AccessLog::new(Uuid::from_bytes([0; 16]))));
        for (domain, path) in rules {
            let service = Arc::new(Service::new(&format!("{domain}{path}"), Arc::clone(&log)));
            routes.insert(
                &domain,
                Target {
                    path,
                    service,
                    tls_port: None,
                    certified_until: super::Timestamp::ZERO,
                    is_still_plain: false,
                    is_hidden: false,
                    redirect_to: None,
                    options: Arc::default(),
                    trusted: Arc::default(),
                    trusted_headers: Vec::new(),
                },
            );
        }
        routes
    }

    fn joined(segments: &[String]) -> String {
        segments.iter().flat_map(|it| ["/", it]).collect()
    }

    #[test]
    fn dot_segments_pass_only_if_they_stay_with_their_service() {
        let rules = [("whole", ""), ("part", "/public"), ("both", ""), ("both", "/admin")];
        let table = routes(rules.map(|(domain, path)| (domain.to_owned(), path.to_owned())));
        for (host, path, leaves) in [
            ("whole", "/../a", false),
            ("part", "/public", false),
            ("part", "/public/a/../b", false),
            ("part", "/public/../internal", true),
            ("both", "/a/../admin", true),
            ("both", "/admin/%2e%2e/a", true),
            ("both", "/admin/a/../b", false),
        ] {
            let target = table.find(host, path).unwrap();
            assert_eq!(table.may_leave(host, path, target), leaves, "{host}{path}");
        }
    }

    proptest! {
        #[test]
        fn request_goes_to_the_longest_path_of_the_most_exact_domain(
            rules in collection::btree_set(("\\*|(\\*|a|b)\\.(x|a\\.x)", collection::vec("a|ab", 0..3)), 0..12),
            host in "(a\\.|b\\.|\\.){0,3}x",
            path in collection::vec("a|ab|", 0..4),
        ) {
            let labels: Vec<_> = host.split('.').collect();
            let covers = |domain: &str| {
                let wanted: Vec<_> = domain.split('.').collect();
                wanted[0] == "*" && wanted.len() > 1 && !labels[0].is_empty() && wanted[1..] == labels[1..]
            };
            let domains = || rules.iter().map(|(domain, _)| domain.as_str());
            let exact = domains().find(|domain| *domain == host);
            let nearest = exact.or(domains().find(|domain| covers(domain))).unwrap_or("*");
            let has_host = |domain: &str| domain == nearest;
            let matching = rules.iter().filter(|(domain, start)| has_host(domain) && path.starts_with(start));
            let best = matching.max_by_key(|(_, start)| start.len());
            let table = routes(rules.iter().map(|(domain, path)| (domain.clone(), joined(path))));
            let found = table.find(&host, &joined(&path)).map(|it| it.service.name.clone());
            prop_assert_eq!(found, best.map(|(domain, start)| format!("{domain}{}", joined(start))));
        }
    }
}
