//! Compares the routes of two shapes, so that old code keeps its passwords.

use alloc::{boxed::Box, sync::Arc};

use crate::{
    desired::{ClusterShape, HttpOptions, HttpRoute, ResourceSpec, ServiceSpec, Tls},
    id::{ResourceId, ResourceName},
};

#[derive(Clone, Copy)]
struct Route<'a> {
    name: &'a ResourceName,
    service: &'a ServiceSpec,
    http: &'a HttpRoute,
}

impl Route<'_> {
    fn has_login(&self) -> bool {
        self.http.options.basic_auth.is_some()
    }

    fn shares_domain(&self, other: &Self) -> bool {
        let mut domains = self.http.domains.iter();
        domains.any(|own| other.http.domains.iter().any(|domain| overlap(own, domain)))
    }

    /// True if it would get requests of `other`, if that did not exist.
    fn covers(&self, other: &Self) -> bool {
        let rest = other.http.path.strip_prefix(&self.http.path);
        self.shares_domain(other)
            && rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    }

    /// True if `shape` has each of its addresses, with a login exactly if it has one.
    fn is_in(&self, shape: &ClusterShape) -> bool {
        self.http.domains.iter().all(|domain| {
            routes(shape).any(|other| {
                other.http.path == self.http.path
                    && other.http.domains.contains(domain)
                    && other.has_login() == self.has_login()
            })
        })
    }
}

fn overlap(first: &str, second: &str) -> bool {
    first == second
        || first.strip_prefix('*').is_some_and(|end| second.ends_with(end))
        || second.strip_prefix('*').is_some_and(|end| first.ends_with(end))
}

fn routes(shape: &ClusterShape) -> impl Iterator<Item = Route<'_>> {
    let services = shape.services();
    services
        .filter_map(|(name, service)| Some(Route { name, service, http: service.http.as_ref()? }))
}

/// A service of `old` with a login, whose pages a stranger may reach with the routes of `new`.
pub fn loosened_login<'a>(old: &'a ClusterShape, new: &ClusterShape) -> Option<&'a ResourceName> {
    for closed in routes(old).filter(Route::has_login) {
        for open in routes(new).filter(|route| !route.has_login()) {
            let has_same_nodes = open.service.group == closed.service.group;
            let was_open = open.is_in(old)
                && routes(old)
                    .any(|route| !route.has_login() && route.service.group == open.service.group);
            let is_new_way = !was_open && (has_same_nodes || open.name == closed.name);
            if is_new_way || (open.covers(&closed) && !closed.is_in(new)) {
                return Some(closed.name);
            }
        }
    }
    None
}

/// `shape` with a login at each address that has one in `other`.
pub fn with_logins_of(shape: &ClusterShape, other: &ClusterShape) -> ClusterShape {
    let mut next = shape.clone();
    for route in routes(shape) {
        let by_address = routes(other).filter(|other| other.covers(&route));
        let by_address = by_address.max_by_key(|other| {
            (has_same_address(other.service, route.service), other.http.path.len())
        });
        let counterpart =
            by_address.or_else(|| routes(other).find(|other| other.name == route.name));
        if let Some(closed) = counterpart.filter(Route::has_login) {
            let mut http = route.http.clone();
            http.options.basic_auth.clone_from(&closed.http.options.basic_auth);
            next = with_route(next, route.name, route.service, http);
        }
    }
    for closed in routes(other).filter(Route::has_login) {
        let is_known = routes(shape).any(|route| {
            route.name == closed.name || has_same_address(route.service, closed.service)
        });
        let outer = routes(shape).filter(|route| route.covers(&closed));
        let Some(outer) = outer.max_by_key(|route| route.http.path.len()) else { continue };
        if is_known || outer.has_login() {
            continue;
        }
        // The nodes that answer for this path go on doing so, behind the login.
        let mut service = closed.service.clone();
        service.group = outer.service.group.clone();
        service.port.clone_from(&outer.service.port);
        let options = HttpOptions { strip_path: false, ..(*closed.http.options).clone() };
        let tls = outer.http.tls.clone();
        let http = HttpRoute { options: Box::new(options), tls, ..closed.http.clone() };
        next = with_route(next, closed.name, &service, http);
    }
    next
}

fn with_route(
    shape: ClusterShape,
    name: &ResourceName,
    service: &ServiceSpec,
    http: HttpRoute,
) -> ClusterShape {
    let mut service = service.clone();
    service.http = Some(http);
    shape.with_resource(name.clone(), ResourceSpec::Service(service))
}

/// `target` with the routes of `live`, and with the logins of both.
///
/// A new service exists at once, without its domains, because new nodes may need its address.
pub(super) fn held_back(live: &ClusterShape, target: &ClusterShape) -> ClusterShape {
    let mut resources = target.resources().clone();
    for spec in resources.values_mut() {
        if let ResourceSpec::Service(service) = Arc::make_mut(spec) {
            service.http = None;
        }
    }
    for (name, old) in live.services() {
        let has_group = target.group(&old.group).is_some();
        let can_stay = has_group && !is_port_taken(old, target);
        let successor = target
            .services()
            .find(|(other, _)| *other == name)
            .or_else(|| target.services().find(|(_, new)| !can_stay && has_same_address(old, new)));
        let (name, mut service) = match successor {
            Some((name, new)) => (name, new.clone()),
            None if can_stay => (name, old.clone()),
            None => continue,
        };
        service.http.clone_from(&old.http);
        if has_group && old.http.is_some() && service.group != old.group {
            service.group = old.group.clone();
            service.port.clone_from(&old.port);
        }
        resources
            .insert(ResourceId::service(name.clone()), Arc::new(ResourceSpec::Service(service)));
    }
    let shape = with_ingress_of(target.clone().with_resources(resources), live);
    with_logins_of(&shape, target)
}

/// `shape` with the addresses and trusted proxies of `other`. It keeps its hosts and its authority,
/// which may have been changed to repair the site.
pub(super) fn with_ingress_of(shape: ClusterShape, other: &ClusterShape) -> ClusterShape {
    let Some(mut ingress) = other.run_settings().ingress.clone() else { return shape };
    let mut settings = shape.run_settings().clone();
    if let Some(own) = settings.ingress {
        ingress.hosts = own.hosts;
        ingress.acme = own.acme;
    }
    settings.ingress = Some(ingress);
    shape.with_run_settings(settings)
}

/// `shape`, in which each service with certificate files has the paths of those in `other`.
///
/// The paths are absolute, and change when the driver moves to another machine. So they belong to no release.
pub(super) fn with_certificate_files_of(
    shape: &ClusterShape,
    other: &ClusterShape,
) -> ClusterShape {
    let mut result = shape.clone();
    for (name, service) in shape.services() {
        let same = other.services().find(|(other_name, _)| *other_name == name);
        let Some(present) = same.and_then(|(_, service)| service.http.as_ref()) else { continue };

        let mut service = service.clone();
        if let Some(http) = &mut service.http
            && matches!((&http.tls, &present.tls), (Tls::Files { .. }, Tls::Files { .. }))
        {
            http.tls = present.tls.clone();
            result = result.with_resource(name.clone(), ResourceSpec::Service(service));
        }
    }
    result
}

fn is_port_taken(service: &ServiceSpec, shape: &ClusterShape) -> bool {
    let of_groups = shape.groups().flat_map(|group| group.spec.fixed_ports());
    let mut ports = of_groups.chain(shape.services().map(|(_, other)| other.port_spec()));
    service.listen.port() != 0 && ports.any(|port| port.clashes_with(&service.port_spec()))
}

pub(super) fn has_same_address(old: &ServiceSpec, new: &ServiceSpec) -> bool {
    if let (Some(old), Some(new)) = (&old.http, &new.http) {
        return old.path == new.path && old.domains.iter().any(|name| new.domains.contains(name));
    }
    old.listen.port() != 0 && old.listen == new.listen
}
