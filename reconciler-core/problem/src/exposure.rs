//! Finds the services that a stranger can reach without their TLS or their login.

use alloc::{format, vec::Vec};

use super::{Problem, ProblemKind, survey::Survey};
use crate::{
    desired::{ClusterShape, HttpRoute, ServiceSpec, Tls},
    id::ResourceName,
    observed::conditions::NodePort,
    redact::Redacted,
};

/// The services whose ports are checked.
pub fn guarded_services(
    desired: &ClusterShape,
) -> impl Iterator<Item = (&ResourceName, &ServiceSpec)> {
    let is_checked =
        desired.run_settings().ingress.as_ref().is_some_and(|ingress| !ingress.firewall);
    desired.services().filter(move |(_, service)| {
        let Some(http) = &service.http else { return false };
        let has_tls = http.tls != Tls::Off && !http.names().all(|name| HttpRoute::is_local(name));
        is_checked && (has_tls || http.options.basic_auth.is_some())
    })
}

/// One problem for each service that has an `open` port, or whose own address is open.
pub fn exposures(desired: &ClusterShape, open: &[NodePort]) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (name, service) in guarded_services(desired) {
        let cause = if let Some(NodePort { machine, port, .. }) =
            open.iter().find(|open| open.service == *name)
        {
            let is_container =
                desired.group(&service.group).is_some_and(|group| group.spec.shape.image.is_some());
            let fix = if is_container { "publish it" } else { "let the program listen" };
            format!(
                "a node's port {port} on {machine} is open to other machines; {fix} on 127.0.0.1 only, and restart it"
            )
        } else if service.listen.ip().is_loopback() {
            continue;
        } else {
            format!("it also listens on {}; remove its `listen`", service.listen)
        };
        problems.push(Problem {
            kind: ProblemKind::NodeExposed,
            subject: format!("service {name}"),
            group: Some(service.group.clone()),
            message: Redacted::new(&format!(
                "{cause}, or block such ports in a firewall and set `ingress.firewall = true`"
            )),
            failing_revision: None,
        });
    }
    problems
}

impl Survey<'_> {
    pub(super) fn add_exposures(&mut self) {
        let Some(open) = &self.observed.conditions().open_ports else {
            for (name, _) in guarded_services(self.desired) {
                self.keep(ProblemKind::NodeExposed, &format!("service {name}"));
            }
            return;
        };
        for problem in exposures(self.desired, open) {
            self.push(problem);
        }
    }
}
