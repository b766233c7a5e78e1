//! The objects of a whole group: headless Services with its name and those of its slots, and its budget.
//!
//! They are updated with the Pods, after each change of the shape, and every few seconds. A refusal is
//! reported, and fails no node.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};

use futures_util::future::join_all;
use reconciler_model::{
    desired::{ClusterShape, GroupKind, RunNodeGroupSpec},
    id::{GroupId, LogicalNodeId},
};
use serde::Deserialize as _;
use serde_json::{Value, json};
use tokio::sync::Mutex;

use super::drift;
use crate::{
    api::{
        client::{BUDGETS, PODS, SERVICES},
        error::ApiError,
        objects::{Meta, Object, Pod},
    },
    context::Cluster,
    names,
};

const ROLE: &str = "group";

/// The time after which unchanged objects are checked again.
pub(super) const TRUST: Duration = Duration::from_secs(10);
const CREATES_AT_ONCE: usize = 16;

/// The spec of each object, by its name.
type Specs = BTreeMap<String, Value>;

#[derive(Default, PartialEq)]
struct Wanted {
    services: Specs,
    /// The size of each group whose slots need Services, because a set gives its Pods other host names.
    slots: BTreeMap<GroupId, u32>,
    budgets: Specs,
    /// With budgets: the names of the bare Pods that get traffic.
    serving: BTreeSet<String>,
}

/// The names and objects that the run's Pods cannot rely on.
#[derive(Default)]
pub(crate) struct Conflicts {
    /// The names of groups that lead to another run.
    pub(crate) groups: Vec<String>,
    /// The same for slots.
    pub(crate) slots: Vec<String>,
    /// The wanted objects that the run does not have.
    pub(crate) unavailable: BTreeSet<String>,
    /// The first write that the cluster refused, as a quota or a policy may.
    pub(crate) refusal: Option<ApiError>,
}

#[derive(Default)]
struct Applied {
    wanted: Wanted,
    at: Option<Instant>,
    conflicts: Arc<Conflicts>,
}

#[derive(Default)]
pub(crate) struct Groups(Mutex<Applied>);

/// True if the name of `group` is to resolve.
pub(crate) fn has_name(group: &RunNodeGroupSpec) -> bool {
    group.policy.kind == GroupKind::Service
        && !group.spec.network_attachments().is_empty()
        && names::service(group.group.as_str()) == group.group.as_str()
}

fn wanted(cluster: &Cluster, shape: &ClusterShape) -> Wanted {
    let mut wanted = Wanted::default();
    for group in shape.groups() {
        let label = names::label(group.group.as_str());
        let is_here =
            group.count > 0 && cluster.groups_of(shape).any(|own| own.group == group.group);
        let is_member = |pod: &Pod| pod.metadata.labels.group == label && !pod.is_deleted();
        let pods = cluster.pods(shape.uuid);
        let mut selector =
            json!({names::RUN: shape.uuid, names::GROUP: label, names::ROLE: names::NODE});

        if has_name(group) && (is_here || pods.any(is_member)) {
            let spec = json!({"clusterIP": "None", "selector": selector});
            wanted.services.insert(group.group.to_string(), spec);
        }

        let gets_sets = is_here && shape.needs_driver(group).is_none();
        if !group.spec.network_attachments().is_empty()
            && (gets_sets || pods.any(|pod| pod.heals() && is_member(pod)))
        {
            wanted.slots.insert(group.group.clone(), group.count);
        }

        if is_here && let Some(budget) = shape.disruption_budget(group) {
            if shape.services().any(|(_, service)| service.group == group.group) {
                selector[names::SERVING] = "true".into();
            }
            // Kubernetes cannot ask for the size of the group, so it cannot use `maxUnavailable`.
            let least = group.count.saturating_sub(budget);
            let spec = json!({"minAvailable": least, "selector": {"matchLabels": selector}});
            wanted.budgets.insert(names::label(&format!("{}-{}", shape.run, group.group)), spec);
        }
    }

    if !wanted.budgets.is_empty() {
        let serves = |pod: &Pod| !pod.heals() && pod.metadata.labels.serving == "true";
        let pods = cluster.pods(shape.uuid).matching(serves);
        wanted.serving = pods.iter().map(|pod| pod.metadata.name.clone()).collect();
    }
    wanted
}

fn slot_names(group: &GroupId, count: u32) -> impl Iterator<Item = String> {
    (0..count).map(|index| names::label(&LogicalNodeId::new(group.clone(), index).to_string()))
}

impl Groups {
    /// Makes the objects match the shape, unless they did a moment ago.
    pub(crate) async fn update(&self, cluster: &Cluster) -> Result<Arc<Conflicts>, ApiError> {
        let mut applied = self.0.lock().await;
        let Some(shape) = cluster.shape() else { return Ok(Arc::default()) };

        let wanted = wanted(cluster, &shape);
        if applied.wanted != wanted || applied.at.is_none_or(|at| at.elapsed() > TRUST) {
            let mut conflicts = Box::pin(apply_names(cluster, &shape, &wanted)).await?;

            let budgets = list(cluster, BUDGETS).await?;
            let written =
                Box::pin(apply(cluster, &shape, BUDGETS, &wanted.budgets, &budgets)).await?;
            conflicts.refusal = conflicts.refusal.or(written.refusal);
            recount(cluster, &wanted, &budgets).await?;
            *applied = Applied { wanted, at: Some(Instant::now()), conflicts: Arc::new(conflicts) };
        }
        Ok(Arc::clone(&applied.conflicts))
    }
}

/// Keeps a name such as `db` from leading to the database of another run.
pub(crate) async fn hide_other_runs(cluster: &Cluster, pod: &mut Value) -> Result<(), ApiError> {
    let conflicts = cluster.groups.update(cluster).await?;
    let taken: Vec<_> = conflicts.groups.iter().chain(&conflicts.slots).collect();
    if !taken.is_empty()
        && let Some(aliases) = pod["spec"]["hostAliases"].as_array_mut()
    {
        aliases.push(json!({"ip": "0.0.0.0", "hostnames": taken}));
    }
    Ok(())
}

/// Kubernetes goes on counting a Pod that has lost its label, until something changes the budget.
async fn recount(cluster: &Cluster, wanted: &Wanted, budgets: &Found) -> Result<(), ApiError> {
    let serving = names::digest(&json!(wanted.serving).to_string());
    for (metadata, _) in wanted.budgets.keys().filter_map(|name| budgets.get(name)) {
        if metadata.annotations.serving != serving {
            let patch = json!({"metadata": {"annotations": {names::SERVING: serving}}});
            unless_refused(cluster.api.patch(BUDGETS, "", metadata, patch).await)?;
        }
    }
    Ok(())
}

async fn apply_names(
    cluster: &Cluster,
    shape: &ClusterShape,
    wanted: &Wanted,
) -> Result<Conflicts, ApiError> {
    let run = shape.uuid.to_string();
    let found = list(cluster, SERVICES).await?;
    let mut specs = wanted.services.clone();
    let mut conflicts = Conflicts::default();

    let mut missing = BTreeSet::new();
    for slot in wanted.slots.iter().flat_map(|(group, count)| slot_names(group, *count)) {
        let selector = json!({names::RUN: run, names::SLOT: slot, names::ROLE: names::NODE});
        let spec =
            json!({"clusterIP": "None", "selector": selector, "publishNotReadyAddresses": true});
        missing.extend((!found.contains_key(&slot)).then(|| slot.clone()));
        specs.insert(slot, spec);
    }

    // A Service comes first in a Pod's search list, so it would take the name from another run's slot.
    if !missing.is_empty() {
        let others = format!("{}={},{}!={run}", names::ROLE, names::NODE, names::RUN);
        for Object { metadata, .. } in cluster.api.list(PODS, &others).await?.0 {
            if missing.contains(&metadata.labels.slot) {
                specs.remove(&metadata.labels.slot);
                conflicts.unavailable.insert(metadata.labels.slot);
            }
        }
    }

    let written = apply(cluster, shape, SERVICES, &specs, &found).await?;
    conflicts.unavailable.extend(written.unavailable);
    conflicts.refusal = written.refusal;

    let is_of_another_run =
        |name: &String| found.get(name).is_some_and(|(it, _)| it.labels.run != run);
    let slots = cluster.groups_of(shape).flat_map(|group| slot_names(&group.group, group.count));
    conflicts.slots = slots.filter(is_of_another_run).collect();
    conflicts.groups =
        wanted.services.keys().filter(|name| is_of_another_run(name)).cloned().collect();
    Ok(conflicts)
}

/// The metadata and the spec of each object, by its name.
type Found = BTreeMap<String, (Meta, Value)>;

/// Lists the objects of the groups of all runs.
async fn list(cluster: &Cluster, kind: &str) -> Result<Found, ApiError> {
    let listed = cluster.api.list::<Value>(kind, &format!("{}={ROLE}", names::ROLE)).await;
    let mut found = Found::new();
    for mut object in unless_refused(listed)?.into_iter().flat_map(|(objects, _)| objects) {
        let metadata = Meta::deserialize(&object["metadata"]).unwrap_or_default();
        found.insert(metadata.name.clone(), (metadata, object["spec"].take()));
    }
    Ok(found)
}

fn unless_refused<T>(result: Result<T, ApiError>) -> Result<Option<T>, ApiError> {
    match result {
        Err(error @ ApiError::Refused { code: 400 | 403 | 404 | 422, .. }) => {
            tracing::debug!(%error, "cannot update the objects of the groups");
            Ok(None)
        }
        other => other.map(Some),
    }
}

/// The part of an update that did not succeed.
#[derive(Default)]
struct Written {
    /// The names that the run could not get.
    unavailable: Vec<String>,
    refusal: Option<ApiError>,
}

impl Written {
    fn unless_refused<T>(&mut self, result: Result<T, ApiError>) -> Result<Option<T>, ApiError> {
        if let Err(error) = &result {
            self.refusal.get_or_insert_with(|| error.clone());
        }
        unless_refused(result)
    }
}

async fn apply(
    cluster: &Cluster,
    shape: &ClusterShape,
    kind: &str,
    specs: &Specs,
    found: &Found,
) -> Result<Written, ApiError> {
    let (api, run) = (&cluster.api, shape.uuid.to_string());
    let mut written = Written::default();

    for (name, (metadata, spec)) in found {
        let is_own = metadata.labels.run == run && metadata.labels.provider == cluster.name;
        match specs.get(name) {
            Some(_) if metadata.labels.run != run => written.unavailable.push(name.clone()),
            Some(wanted) if is_own && !drift::is_intact(wanted, spec) => {
                written.unless_refused(
                    api.patch(kind, "", metadata, drift::patch(wanted.clone())).await,
                )?;
            }
            None if is_own => drop(written.unless_refused(api.delete(kind, metadata, None).await)?),
            Some(_) | None => {}
        }
    }

    let mut labels = cluster.labels(shape.uuid);
    labels[names::ROLE] = ROLE.into();
    let mut missing = Vec::new();
    for (name, spec) in specs.iter().filter(|(name, _)| !found.contains_key(*name)) {
        missing.push(json!({"metadata": {"name": name, "labels": labels}, "spec": spec}));
    }

    for batch in missing.chunks(CREATES_AT_ONCE) {
        let creates = batch.iter().map(|object| api.create_or_get::<Object>(kind, object));
        for (object, made) in batch.iter().zip(join_all(creates).await) {
            if written.unless_refused(made)?.is_none_or(|made| made.metadata.labels.run != run) {
                written.unavailable.extend(object["metadata"]["name"].as_str().map(str::to_owned));
            }
        }
    }
    Ok(written)
}
