//! Asks the cluster about a file before its plan.

use std::time::Duration;

use executor_plugin::platform::Review;
use reconciler_model::desired::{ClusterShape, GroupKind};
use serde_json::Value;

use super::rights::RULES;
use crate::{
    api::{
        client::{BUDGETS, CLAIMS, INGRESSES, SECRETS, SERVICES, SLICES, STATEFUL_SETS},
        error::ApiError,
        objects::Object,
    },
    context::Cluster,
    resource::{defects, groups},
};

/// The longest that a silent cluster delays a command. The plan then reports it.
const PATIENCE: Duration = Duration::from_secs(15);

pub(super) async fn review(cluster: &Cluster, shape: &ClusterShape) -> Result<Review, ApiError> {
    // A person may take longer to sign in.
    cluster.api.client().await?;
    let review = tokio::time::timeout(PATIENCE, ask(cluster, shape)).await;
    review.unwrap_or_else(|late| Err(ApiError::Broken(late.to_string())))
}

async fn ask(cluster: &Cluster, shape: &ClusterShape) -> Result<Review, ApiError> {
    let mut review = architectures(cluster).await?;
    for rule in &RULES {
        let Some(feature) = need(cluster, shape, rule.resource) else { continue };
        let verbs = rule.lacking(&cluster.api).await?.join(", ");
        if !verbs.is_empty() {
            let grant = rule.grant(&cluster.api.target.namespace, &cluster.api.user().await?);
            review.warnings.push(format!(
                "the Role lacks `{verbs}` on {}, for {feature}; as an administrator, run `{grant}`",
                rule.resource
            ));
        }
    }
    if let Err(error) = add_conflicts(cluster, shape, &mut review.warnings).await {
        tracing::debug!(%error, "cannot review the namespace");
    }
    Ok(review)
}

async fn add_conflicts(
    cluster: &Cluster,
    shape: &ClusterShape,
    warnings: &mut Vec<String>,
) -> Result<(), ApiError> {
    let all: Vec<_> = cluster.groups_of(shape).collect();
    for group in all {
        let name = &group.group;
        if groups::has_name(group) {
            if cluster
                .api
                .get::<Object>(SERVICES, name.as_str())
                .await?
                .is_some_and(|found| found.metadata.labels.run != shape.uuid.to_string())
            {
                warnings.push(format!(
                    "the namespace has another Service `{name}`, so that name does not lead to \
                     this group; use `{{service:NAME}}` or another namespace"
                ));
            }
        } else if group.policy.kind == GroupKind::Service
            && !group.spec.network_attachments().is_empty()
            && !group.spec.boot.ports.is_empty()
        {
            warnings.push(format!(
                "the name `{name}` does not resolve in a cluster; use lower-case letters, digits \
                 and hyphens"
            ));
        }
    }
    let deleted = defects::of_deleted_claims(cluster, shape).await?;
    warnings.extend(deleted.iter().map(|defect| defect.why.to_string()));
    let small = defects::of_claims(cluster, shape).await?;
    warnings.extend(small.iter().filter(|claim| claim.refusal.is_some()).map(ToString::to_string));
    Ok(())
}

/// The feature of `shape` that needs an optional right.
fn need(cluster: &Cluster, shape: &ClusterShape, resource: &str) -> Option<&'static str> {
    cluster.groups_of(shape).find_map(|group| {
        let spec = &group.spec;
        let has_domains = || {
            shape
                .services()
                .any(|(_, service)| service.group == group.group && service.http.is_some())
        };
        match resource {
            CLAIMS if !spec.volume_mounts().is_empty() => {
                Some("the sizes and permissions of volumes")
            }
            BUDGETS if shape.disruption_budget(group).is_some() => Some("`disruption_budget`"),
            STATEFUL_SETS if shape.needs_driver(group).is_none() => {
                Some("Pods that heal without a driver")
            }
            SLICES if shape.services().any(|(_, service)| service.group == group.group) => {
                Some("checking that a Service reaches its Pods")
            }
            SECRETS if !spec.all_secrets().secret_env.is_empty() => Some("secrets"),
            INGRESSES if has_domains() => Some("`domains`"),
            _ => None,
        }
    })
}

/// A Role cannot list the nodes. The API server's own architecture is then the best guess.
async fn architectures(cluster: &Cluster) -> Result<Review, ApiError> {
    let mut review = Review::default();
    for architecture in ["amd64", "arm64"] {
        let path = format!("/api/v1/nodes?limit=1&labelSelector=kubernetes.io/arch={architecture}");
        match cluster.api.read::<Value>(&path).await {
            Ok(list) => {
                review.architectures.extend(list["items"].get(0).map(|_| architecture.to_owned()));
            }
            Err(error) if error.has_code(403) => break,
            Err(error) => return Err(error),
        }
    }
    if review.architectures.is_empty() {
        let version: Value = cluster.api.read("/version").await?;
        review.architectures.extend(
            version["platform"].as_str().and_then(|text| Some(text.split_once('/')?.1.to_owned())),
        );
        review.is_guess = true;
    }
    Ok(review)
}
