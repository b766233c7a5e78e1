//! Finds the service and the certificate for a host name.

use std::{collections::BTreeMap, sync::Arc};

use rustls::sign::CertifiedKey;

use super::dots::Dots;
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

    /// True if a node may resolve `path`, for which `target` was found, to a path that is not its
    /// service's.
    pub(super) fn may_leave(&self, host: &str, path: &str, target: &Target) -> bool {
        let has_inner_service = of_host(&self.targets, host).into_iter().flatten().any(|other| {
            other.path.strip_prefix(&target.path).is_some_and(|rest| rest.starts_with('/'))
        });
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
