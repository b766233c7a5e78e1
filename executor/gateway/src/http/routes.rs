//! Finds the service and the certificate for a host name.

use std::{collections::BTreeMap, sync::Arc};

use rustls::sign::CertifiedKey;

use crate::{
    protocol::Ingress,
    share::{Service, Share},
};

pub(super) struct Target {
    path: String,
    pub(super) service: Arc<Service>,
    /// The port for HTTPS, if the domain has a certificate or is to get one.
    pub(super) tls_port: Option<u16>,
}

/// The domains of one port, of all runs.
#[derive(Default)]
pub(crate) struct Routes {
    /// The longest path comes first.
    targets: BTreeMap<String, Vec<Target>>,
    certificates: BTreeMap<String, Arc<CertifiedKey>>,
    pub(super) challenges: BTreeMap<String, String>,
}

impl std::fmt::Debug for Routes {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.targets.keys()).finish()
    }
}

/// The value of `host`, or else that of the wildcard for its first label.
fn of_host<'a, T>(all: &'a BTreeMap<String, T>, host: &str) -> Option<&'a T> {
    all.get(host).or_else(|| {
        let (_, rest) = host.split_once('.').filter(|(first, _)| !first.is_empty())?;
        all.get(&format!("*.{rest}"))
    })
}

impl Routes {
    pub(crate) fn add(&mut self, ingress: &Ingress, share: &Share) {
        for rule in &ingress.rules {
            let Some(service) = share.services.get(&rule.service).cloned() else { continue };
            let tls_port = rule.has_tls.then_some(ingress.https.port());
            self.insert(&rule.domain, Target { path: rule.path.clone(), service, tls_port });
        }
        self.certificates
            .extend(share.certificates.iter().map(|(name, it)| (name.clone(), Arc::clone(&it.1))));
        self.challenges.extend(ingress.challenges.clone());
    }

    fn insert(&mut self, domain: &str, target: Target) {
        let targets = self.targets.entry(domain.to_owned()).or_default();
        targets.push(target);
        targets.sort_by_key(|it| std::cmp::Reverse(it.path.len()));
    }

    /// `host` is in lower case and has no port. A path matches by whole segments.
    pub(super) fn find(&self, host: &str, path: &str) -> Option<&Target> {
        of_host(&self.targets, host)?.iter().find(|target| {
            let rest = path.strip_prefix(&target.path);
            target.path.is_empty()
                || rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        })
    }

    pub(super) fn certificate(&self, host: &str) -> Option<Arc<CertifiedKey>> {
        of_host(&self.certificates, host).cloned()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use proptest::{collection, prelude::*};
    use reconciler_core::id::Uuid;

    use super::{Routes, Target};
    use crate::{http::access::AccessLog, share::Service};

    fn routes(rules: impl IntoIterator<Item = (String, String)>) -> Routes {
        let (mut routes, log) =
            (Routes::default(), Arc::new(AccessLog::new(Uuid::from_bytes([0; 16]))));
        for (domain, path) in rules {
            let service = Arc::new(Service::new(&format!("{domain}{path}"), Arc::clone(&log)));
            routes.insert(&domain, Target { path, service, tls_port: None });
        }
        routes
    }

    fn joined(segments: &[String]) -> String {
        segments.iter().flat_map(|it| ["/", it]).collect()
    }

    proptest! {
        #[test]
        fn request_goes_to_the_longest_path_of_the_most_exact_domain(
            rules in collection::btree_set(("(\\*|a|b)\\.(x|a\\.x)", collection::vec("a|ab", 0..3)), 0..12),
            host in "(a\\.|b\\.|\\.){0,3}x",
            path in collection::vec("a|ab|", 0..4),
        ) {
            let labels: Vec<_> = host.split('.').collect();
            let has_exact = rules.iter().any(|(domain, _)| *domain == host);
            let has_host = |domain: &str| {
                let wanted: Vec<_> = domain.split('.').collect();
                let is_covered = wanted[0] == "*" && !labels[0].is_empty() && wanted[1..] == labels[1..];
                if has_exact { domain == host } else { is_covered }
            };
            let matching = rules.iter().filter(|(domain, start)| has_host(domain) && path.starts_with(start));
            let best = matching.max_by_key(|(_, start)| start.len());
            let table = routes(rules.iter().map(|(domain, path)| (domain.clone(), joined(path))));
            let found = table.find(&host, &joined(&path)).map(|it| it.service.name.clone());
            prop_assert_eq!(found, best.map(|(domain, start)| format!("{domain}{}", joined(start))));
        }
    }
}
