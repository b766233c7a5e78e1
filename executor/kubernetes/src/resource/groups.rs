//! The objects of a whole group: a headless Service with its name, and its disruption budget.
//!
//! They are updated with the Pods, and by a supervising driver. A refusal fails no node, and the plan has warned of it.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use reconciler_model::desired::{ClusterShape, GroupKind, RunNodeGroupSpec};
use serde_json::{Value, json};
use tokio::sync::Mutex;

use crate::{
    api::{
        client::{BUDGETS, SERVICES},
        error::ApiError,
        objects::Object,
    },
    config::group::GroupTable,
    context::Cluster,
    names,
};

const ROLE: &str = "group";

/// The time after which unchanged objects are checked again.
const TRUST: Duration = Duration::from_mins(1);

/// The spec of each object, by its name.
type Specs = BTreeMap<String, Value>;

#[derive(Default, PartialEq)]
struct Wanted {
    services: Specs,
    budgets: Specs,
}

#[derive(Default)]
struct Applied {
    wanted: Wanted,
    at: Option<Instant>,
    /// The names that lead to the groups of another run.
    taken: Vec<String>,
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
        let mut selector =
            json!({names::RUN: shape.uuid, names::GROUP: label, names::ROLE: names::NODE});
        if has_name(group)
            && (is_here
                || cluster
                    .pods(shape.uuid)
                    .any(|pod| pod.metadata.labels.group == label && !pod.is_deleted()))
        {
            wanted.services.insert(
                group.group.to_string(),
                json!({"clusterIP": "None", "selector": selector}),
            );
        }
        if is_here && let Some(budget) = GroupTable::read(&group.spec).0.disruption_budget {
            if shape.services().any(|(_, service)| service.group == group.group) {
                selector[names::SERVING] = "true".into();
            }
            // Kubernetes cannot ask for the size of the group, so it cannot use `maxUnavailable`.
            let spec = json!({"minAvailable": group.count.saturating_sub(budget.get()), "selector": {"matchLabels": selector}});
            wanted.budgets.insert(names::label(&format!("{}-{}", shape.run, group.group)), spec);
        }
    }
    wanted
}

impl Groups {
    /// Returns the names of the run's groups that another run in the namespace has.
    pub(crate) async fn update(&self, cluster: &Cluster) -> Result<Vec<String>, ApiError> {
        let mut applied = self.0.lock().await;
        let Some(shape) =
            cluster.resources.get().and_then(executor_plugin::ResourceDirectory::live_shape)
        else {
            return Ok(Vec::new());
        };
        let wanted = wanted(cluster, &shape);
        if applied.wanted != wanted || applied.at.is_none_or(|at| at.elapsed() > TRUST) {
            let taken =
                unless_refused(Box::pin(apply(cluster, &shape, SERVICES, &wanted.services)).await)?;
            unless_refused(Box::pin(apply(cluster, &shape, BUDGETS, &wanted.budgets)).await)?;
            *applied = Applied { wanted, at: Some(Instant::now()), taken };
        }
        Ok(applied.taken.clone())
    }
}

fn unless_refused(result: Result<Vec<String>, ApiError>) -> Result<Vec<String>, ApiError> {
    match result {
        Err(error @ ApiError::Refused { code: 400 | 403 | 404 | 422, .. }) => {
            tracing::debug!(%error, "cannot update the objects of the groups");
            Ok(Vec::new())
        }
        other => other,
    }
}

/// Returns the names that other runs have.
async fn apply(
    cluster: &Cluster,
    shape: &ClusterShape,
    kind: &str,
    specs: &Specs,
) -> Result<Vec<String>, ApiError> {
    let api = &cluster.api;
    let (own, _) = api
        .list::<Object>(kind, &format!("{},{}={ROLE}", cluster.selector(shape.uuid), names::ROLE))
        .await?;
    for Object { metadata, .. } in &own {
        match specs.get(&metadata.name) {
            Some(spec) => api.patch(kind, "", metadata, json!({"spec": spec})).await?,
            None => api.delete(kind, metadata, None).await?,
        }
    }
    let mut labels = cluster.labels(shape.uuid);
    labels[names::ROLE] = ROLE.into();
    let mut taken = Vec::new();
    for (name, spec) in
        specs.iter().filter(|(name, _)| own.iter().all(|object| object.metadata.name != **name))
    {
        let found: Object = api
            .create_or_get(
                kind,
                &json!({"metadata": {"name": name, "labels": labels}, "spec": spec}),
            )
            .await?;
        if found.metadata.labels.role == ROLE && found.metadata.labels.run != shape.uuid.to_string()
        {
            taken.push(name.clone());
        }
    }
    Ok(taken)
}
