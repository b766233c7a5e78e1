//! Builds the views of volumes, networks and services from a snapshot.

use std::{collections::BTreeMap, sync::Arc};

use driver_protocol::{DomainView, ResourceView, ServiceNodesView};
use executor_proxy::gateway_status::{DomainStatus, GatewayStatus};
use reconciler_core::{
    desired::{HttpRoute, Ingress, ResourceSpec, ServiceSpec, Tls},
    gateways::has_gateway,
    id::{GroupId, ResourceId, ResourceKind},
    reconcile::{ready_on, resource_demand},
    resource::{ResourceAction, ResourceRecord, ResourceState, ResourceStatus},
    run_record::SupportKind,
    tree::CollectTree as _,
};

use super::published::Snapshot;

impl Snapshot {
    /// The volumes, networks and services that exist or are about to, in order of their ids.
    pub fn resources(&self) -> Vec<ResourceView> {
        let wanted = self.shape.resources().iter().filter(|_| !self.shape.origin().down);
        let uncreated = wanted.filter(|(id, _)| self.cluster.resource(id).is_none());
        let uncreated: Vec<_> =
            uncreated.map(|(id, spec)| ResourceRecord::new(id.clone(), Arc::clone(spec))).collect();
        let records = self.cluster.resources().map(AsRef::as_ref).chain(&uncreated);
        let mut views: BTreeMap<ResourceId, ResourceView> =
            records.map(|record| (record.id.clone(), self.resource(record))).collect_tree();
        if !views.is_empty() {
            for group in self.shape.groups() {
                for id in group.spec.resources() {
                    views.entry(id).and_modify(|view| view.used_by.push(group.group.clone()));
                }
            }
        }
        views.into_values().collect()
    }

    /// Like [`Self::resources`], with the problems that the proxies in `dir` have noted. Reads files.
    #[doc(hidden)]
    pub fn resources_with_warnings(&self, dir: &std::path::Path) -> Vec<ResourceView> {
        let mut views = self.resources();
        let gateways = self.gateways.clone().unwrap_or_else(|| Arc::new(GatewayStatus::read(dir)));
        for view in &mut views {
            let (name, Some(spec)) = (view.id.name.as_str(), view.spec.as_service()) else {
                continue;
            };
            let trouble = executor_proxy::Trouble::read(&dir.join(name));
            view.warning =
                trouble.map(|it| it.to_string()).or_else(|| gateways.warnings.get(name).cloned());
            if let Some(http) =
                spec.http.as_ref().filter(|_| view.declared && !self.shape.origin().down)
            {
                let is_on_cluster = self
                    .cluster
                    .resource(&view.id)
                    .is_some_and(|record| executor_proxy::service::Services::is_on_cluster(record));
                let has_gateway = has_gateway(&self.shape, &view.id.name, &|_| is_on_cluster);
                let ingress =
                    if has_gateway { self.shape.run_settings().ingress.clone() } else { None }
                        .unwrap_or_default();
                view.domains =
                    http.names().map(|name| self.domain(name, http, &ingress, &gateways)).collect();
                let kind = SupportKind::Resource { id: view.id.clone() };
                let defect =
                    self.cluster.run_record().supports.iter().find(|support| support.kind == kind);
                view.warning = defect
                    .and_then(|support| Some(support.trouble.as_ref()?.to_string()))
                    .or(view.warning.take());
            }
        }
        views
    }

    fn domain(
        &self,
        name: &str,
        http: &HttpRoute,
        ingress: &Ingress,
        gateways: &GatewayStatus,
    ) -> DomainView {
        let (scheme, port, usual) = match http.tls {
            Tls::Off => ("http", ingress.http.port(), 80),
            Tls::Automatic | Tls::Files { .. } => ("https", ingress.https.port(), 443),
        };
        // Visitors use the ports of the web server in front.
        let is_behind_proxy = http.tls == Tls::Off
            && ingress.http.ip().is_loopback()
            && !ingress.trusted_proxies.is_empty();
        let port =
            if port == usual || is_behind_proxy { String::new() } else { format!(":{port}") };
        let DomainStatus { is_served, valid_until, problem, retry_at, authority } =
            gateways.domains.get(name).cloned().unwrap_or_default();
        let (url, pending) =
            (format!("{scheme}://{name}{port}{}", http.path), !is_served && problem.is_none());
        let renewing = http.tls == Tls::Automatic && self.cluster.gateways().is_renewing(name);
        let is_redirected = http.options.redirect_from.iter().any(|other| other == name);
        let redirects_to = if is_redirected { http.main_domain().cloned() } else { None };
        DomainView {
            url,
            pending,
            renewing,
            redirects_to,
            valid_until,
            problem,
            retry_at,
            authority,
            non_exhaustive: (),
        }
    }

    fn resource(&self, record: &ResourceRecord) -> ResourceView {
        let declared = self.shape.resources().get(&record.id);
        let wanted = resource_demand(&self.cluster, &self.shape, &record.id).wanted;
        let status = record.status(wanted.map(AsRef::as_ref));
        let spec = Arc::clone(declared.unwrap_or(&record.spec));
        let delete = || format!("levelhead volume delete {}", record.id.name);
        // The list shows the snapshots from which lost data can be restored.
        let list = (status == ResourceStatus::Lost).then(|| "levelhead volume list".to_owned());
        let location = record.location().filter(|_| record.state != ResourceState::Absent);
        let nodes = spec.as_service().map(|service| self.nodes_behind(service));
        let copy_of = record.spec.as_volume().and_then(|volume| volume.copy_of.as_ref());
        let failed_move =
            spec.as_volume().and(self.cluster.run_record().failed_moves.get(&record.id.name));
        let moving = self.shape.move_of(&record.id);
        let silent_host = record.spec.as_volume().and_then(|volume| {
            let host = volume.site.as_deref().filter(|_host| status == ResourceStatus::Ready)?;
            self.cluster.outages().contains_key(&(&volume.provider, host)).then_some(host)
        });
        ResourceView {
            id: record.id.clone(),
            status,
            declared: declared.is_some(),
            location: location.map(str::to_owned),
            used_by: Vec::new(),
            nodes,
            reason: match status {
                _ if let Some(open) = moving => {
                    format!("moving from host {} to {}", open.from, open.to)
                }
                ResourceStatus::Kept if let Some(volume) = copy_of => {
                    format!("a copy of volume `{volume}` that a move has left")
                }
                _ if let Some(host) = silent_host => format!("its host {host} is unreachable"),
                ResourceStatus::Ready => summary(&spec, nodes),
                ResourceStatus::Kept if declared.is_some() => "the run is down".to_owned(),
                ResourceStatus::Kept => "no longer declared".to_owned(),
                ResourceStatus::Lost => "its data is gone; restore or delete it".to_owned(),
                ResourceStatus::Pending
                | ResourceStatus::Failing
                | ResourceStatus::Terminating
                | _ => progress(record, wanted.is_some()),
            },
            next: (status == ResourceStatus::Kept).then(delete).or(list),
            spec,
            warning: self
                .open_request(&record.id)
                .or(failed_move.map(|why| format!("was not moved: {why}"))),
            unreachable: silent_host.is_some(),
            domains: Vec::new(),
            non_exhaustive: (),
        }
    }

    /// Describes a person's snapshot, backup or restore that has not ended.
    fn open_request(&self, id: &ResourceId) -> Option<String> {
        if id.kind != ResourceKind::Volume {
            return None;
        }
        let mut tasks = self.cluster.run_record().open_tasks_of(&id.name);
        let task = tasks.find(|task| task.who.is_some())?;
        let verb = task.action.on_volume()?.action.verb();
        let who = task.who.as_ref()?;
        let slots: Vec<_> = task.stopped().iter().map(ToString::to_string).collect();
        let stops = if slots.is_empty() {
            String::new()
        } else {
            format!(", which stops {}", slots.join(", "))
        };
        let state = if self.driver.is_some() { "in progress" } else { "waiting for a driver" };
        let cancel = format!("levelhead volume {verb} {} --cancel", id.name);
        Some(format!("has a {verb} by {who} {state}{stops}; to cancel it, run `{cancel}`"))
    }

    fn nodes_behind(&self, service: &ServiceSpec) -> ServiceNodesView {
        let spec = self.shape.group(&service.group);
        let ready_in = |name: &GroupId| {
            let spec = self
                .shape
                .group(name)
                .or(self.shape.retiring(name).map(|retiring| &retiring.group))?;
            Some(ready_on(self.cluster.group(name)?, spec))
        };
        ServiceNodesView {
            ready: self.shape.groups_behind(&service.group).iter().filter_map(ready_in).sum(),
            want: spec.map_or(0, |it| it.count.saturating_sub(it.power.off_count(it.count))),
            non_exhaustive: (),
        }
    }
}

/// Describes a resource that is ready.
fn summary(spec: &ResourceSpec, nodes: Option<ServiceNodesView>) -> String {
    if let Some((service, ServiceNodesView { ready, want, .. })) = spec.as_service().zip(nodes) {
        return format!("{ready} of {want} nodes of {} ready", service.group);
    }
    if let Some(dns) = spec.as_dns() {
        return format!("domain {}", dns.domain);
    }
    let access = spec.as_volume().map(|volume| format!("access {}", volume.access.as_str()));
    let external = spec.keys().contains_key("external").then(|| "external".to_owned());
    let provider = spec.provider().map(|provider| format!("provider {provider}"));
    [provider, access, external].into_iter().flatten().collect::<Vec<_>>().join(", ")
}

/// Describes the step that a resource is in, with its error if it failed.
fn progress(record: &ResourceRecord, is_wanted: bool) -> String {
    let (verb, doing) = match record.deletion {
        Some(ResourceAction::BackUpAndRemove) => ("back up and delete", "backed up and deleted"),
        Some(_) => ("delete", "deleted"),
        None if !is_wanted => ("remove", "removed"),
        None if record.is_gone() => ("create", "created"),
        None => ("update", "updated"),
    };
    let is_leaving = record.deletion.is_some() || !is_wanted;
    match (&record.failure, &record.pending) {
        (Some(failure), _) => format!("cannot {verb} it: {}", failure.message),
        (None, Some(_)) => format!("being {doing}"),
        (None, None) if is_leaving => format!("to be {doing} once no node uses it"),
        (None, None) if record.state == ResourceState::Lost => {
            "no longer exists; a driver creates it again".to_owned()
        }
        (None, None) => format!("to be {doing}"),
    }
}
