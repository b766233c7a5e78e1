//! The identity of a lease, which its `ConfigMap` and its Pods carry as an annotation.

use std::{collections::BTreeMap, sync::Arc};

use executor_kit::{dns_label, fence_file::check_fence, template::port_names};
use executor_plugin::{EffectContext, INDIRECT_PORTS};
use reconciler_model::{
    desired::{GroupKind, NodeSpec},
    effect::{EffectFailure, FailureClass, LeaseRevision, NodeRequest},
    id::{AttemptOrdinal, Fence, LogicalNodeId, ResourceId, Uuid},
    observed::{Endpoint, LeaseFacts, LeaseId, ProviderMetadata},
    tree::CollectTree as _,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{
    api::{
        error::{definite, invalid},
        objects::Meta,
    },
    context::Cluster,
    names,
};

/// The first number for ports without one. Each Pod has its own address, so none is taken.
const FIRST_PORT: u16 = 20_000;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Identity {
    pub(crate) run: Uuid,
    pub(crate) slot: LogicalNodeId,
    pub(crate) attempt: Uuid,
    pub(crate) ordinal: AttemptOrdinal,
    pub(crate) fence: Fence,
    pub(crate) revision: LeaseRevision,
    pub(crate) endpoint: Endpoint,
    /// True if the kubelet runs a health check.
    is_checked: bool,
    /// True if the Pod has a name that a set can adopt. Jobs and the leases of 0.1.4 have none.
    #[serde(default)]
    pub(crate) may_heal: bool,
    /// The full name of each slot whose short name leads to another run.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) full_names: BTreeMap<String, String>,
}

impl Identity {
    pub(crate) fn new(
        cluster: &Cluster,
        request: &NodeRequest,
        fence: Fence,
    ) -> Result<Self, EffectFailure> {
        let (spec, own) = (&request.spec, request.spec.container());
        // A Pod's address changes at each start, and its name in DNS does not.
        let host = match subdomain(cluster, spec)? {
            Some(subdomain) => {
                let namespace = &cluster.api.target.namespace;
                format!("{}.{subdomain}.{namespace}.svc", hostname(request))
            }
            None => names::lease(&request.slot, request.attempt.uuid),
        };

        let group = cluster.group(&request.slot);
        Ok(Self {
            run: request.run,
            slot: request.slot.clone(),
            attempt: request.attempt.uuid,
            ordinal: request.attempt.ordinal,
            fence,
            revision: LeaseRevision::new(request.revision),
            endpoint: Endpoint { host: host.into(), ports: Arc::new(ports(spec)?) },
            is_checked: own.healthcheck.is_some_and(|it| !it.test.is_empty() && !it.is_off()),
            may_heal: group.is_some_and(|group| group.policy.kind != GroupKind::Job),
            full_names: BTreeMap::new(),
        })
    }

    /// The identity of a lease, a Pod or a set. A copy has another name, and so has none.
    pub(crate) fn of(object: &Meta) -> Option<Self> {
        let identity: Self = serde_json::from_str(&object.annotations.lease).ok()?;
        let name = identity.name();
        let pod = identity.pod();
        let is_its_own = object.name == name
            || object.name == pod
            || object.name == names::helper(&name)
            || names::set_of(&pod) == Some(&object.name);
        is_its_own.then_some(identity)
    }

    /// The identity of `object`, if the effect may act on it.
    pub(crate) fn owned(ctx: &EffectContext, object: &Meta) -> Result<Self, EffectFailure> {
        let ours =
            Self::of(object).filter(|it| it.run == ctx.run && it.attempt == ctx.attempt.uuid);
        let identity = ours.ok_or_else(|| {
            invalid(format!(
                "an object named {} exists and is not this node's; delete it",
                object.name
            ))
        })?;
        check_fence(ctx.fence, identity.fence)
            .map_err(|stale| definite(FailureClass::Fenced, &stale.to_string()))?;
        Ok(identity)
    }

    pub(crate) fn name(&self) -> String {
        names::lease(&self.slot, self.attempt)
    }

    /// The name of the node's Pod.
    pub(crate) fn pod(&self) -> String {
        if self.may_heal {
            format!("{}-0", names::set(&self.slot, self.attempt))
        } else {
            self.name()
        }
    }

    pub(crate) fn lease(&self) -> LeaseFacts {
        let mut handle = BTreeMap::from([
            ("run".to_owned(), self.run.to_string()),
            ("slot".to_owned(), names::label(&self.slot.to_string())),
            (INDIRECT_PORTS.to_owned(), "true".to_owned()),
        ]);
        if self.may_heal {
            handle.insert("pod".to_owned(), self.pod());
        }
        if self.is_checked || self.may_heal {
            handle.insert(ProviderMetadata::HEALTH_CHECKED.to_owned(), "true".to_owned());
        }
        for (slot, name) in &self.full_names {
            handle.insert(dns_label::full_name_key(slot), name.clone());
        }

        LeaseFacts {
            id: LeaseId::new(&self.name()),
            fence: self.fence,
            handle: ProviderMetadata::new(handle),
        }
    }

    /// The metadata of an object of this lease.
    pub(crate) fn metadata(&self, cluster: &Cluster, name: &str) -> Value {
        let mut labels = cluster.labels(self.run);
        labels[names::GROUP] = names::label(self.slot.group.as_str()).into();
        labels[names::SLOT] = names::label(&self.slot.to_string()).into();
        json!({"name": name, "labels": labels, "annotations": {names::LEASE: json!(self).to_string()}})
    }
}

/// The name of the Pod of `lease`.
pub(crate) fn pod_name(lease: &LeaseFacts) -> &str {
    lease.handle.get("pod").unwrap_or(lease.id.as_str())
}

/// The run of a lease, and the name, slot and UID of the Pod that is `workload`.
pub(crate) fn locate(
    lease: &LeaseFacts,
    workload: Option<&ProviderMetadata>,
) -> Option<(Uuid, Meta)> {
    let mut pod = Meta { name: pod_name(lease).to_owned(), ..Meta::default() };
    lease.handle.get("slot")?.clone_into(&mut pod.labels.slot);
    workload.and_then(|it| it.get("uid")).unwrap_or_default().clone_into(&mut pod.uid);
    Some((lease.handle.get("run")?.parse().ok()?, pod))
}

pub(crate) fn hostname(request: &NodeRequest) -> String {
    let given = request.spec.container().hostname;
    given.map_or_else(|| names::label(&request.slot.to_string()), |name| names::host(&name))
}

/// The headless Service of the node's network.
pub(crate) fn subdomain(
    cluster: &Cluster,
    spec: &NodeSpec,
) -> Result<Option<String>, EffectFailure> {
    let network = spec.network_attachments().into_iter().next();
    network.map(|it| cluster.object_of(&ResourceId::network(it.name))).transpose()
}

fn ports(spec: &NodeSpec) -> Result<BTreeMap<String, u16>, EffectFailure> {
    let names = port_names(&spec.boot).map_err(invalid)?;
    let taken: Vec<_> = names.iter().filter_map(|name| spec.port(name).port).collect();
    let mut free = (FIRST_PORT..u16::MAX).filter(|port| !taken.contains(port));
    let numbered =
        |name: String| spec.port(&name).port.or_else(|| free.next()).map(|it| (name, it));
    Ok(names.into_iter().filter_map(numbered).collect_tree())
}
