//! Finds out whether the run can have sets, and undoes edits and deletions of them.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};

use reconciler_model::id::Uuid;
use serde_json::{Value, json};
use tokio::sync::Mutex;

use super::{form::Support, lifecycle};
use crate::{
    api::{
        client::{PODS, STATEFUL_SETS},
        error::ApiError,
        objects::{Meta, Pod, Set},
    },
    context::Cluster,
    lease::lifecycle::Lease,
    names,
    platform::rights,
};

/// The time after which a missing right is asked for again.
const REFUSAL_LASTS: Duration = Duration::from_secs(3);
/// The time that a set's controller gets to settle after an edit or a repair. The next check tries again.
const CONTROLLER_WAIT: Duration = Duration::from_secs(3);

#[derive(Default)]
pub(crate) struct Sets {
    support: Mutex<Option<(Instant, Support)>>,
    /// The generation at which each edited set was last repaired, by its UID.
    repaired: Mutex<BTreeMap<String, u64>>,
    /// The UIDs of the Pods that a set has created from another template than its present one.
    from_other_templates: Mutex<BTreeSet<String>>,
}

impl Sets {
    pub(crate) async fn support(&self, cluster: &Cluster) -> Result<Support, ApiError> {
        let mut known = self.support.lock().await;
        if let Some((at, support)) = *known
            && (support.has_sets || at.elapsed() < REFUSAL_LASTS)
        {
            return Ok(support);
        }

        // An earlier server would refuse the field, and 1.34 drops it unless its feature is on.
        let version: Value = cluster.api.read("/version").await?;
        let minor = version["minor"].as_str().unwrap_or_default().trim_end_matches('+');
        let support = Support {
            has_sets: rights::SETS.lacking(&cluster.api).await?.is_empty(),
            has_hostname_override: minor.parse().is_ok_and(|minor: u32| minor >= 34),
        };
        *known = Some((Instant::now(), support));
        Ok(support)
    }

    /// A stop deletes the Pod, calls this, and then looks for the set. So no repair can revive its node.
    pub(super) async fn await_repair(&self) {
        drop(self.repaired.lock().await);
    }

    /// Writes our fields of each set that was edited again. It keeps those that others have added.
    pub(crate) async fn repair(&self, cluster: &Cluster, run: Uuid) -> Result<(), ApiError> {
        if !cluster.pods(run).any(Pod::heals) {
            return Ok(());
        }

        let (sets, _) = cluster.api.list::<Set>(STATEFUL_SETS, &cluster.selector(run)).await?;
        let mut repaired = self.repaired.lock().await;
        repaired.retain(|uid, _| sets.iter().any(|set| set.metadata.uid == *uid));

        // A set without replicas is being stopped. If somebody else did that, its node is replaced.
        for Set { metadata, .. } in sets.iter().filter(|set| set.is_active()) {
            if metadata.generation == repaired.get(&metadata.uid).copied().unwrap_or(1) {
                continue;
            }
            let Some(lease) = Lease::of(cluster, metadata).await? else { continue };
            let Some(spec) = lifecycle::stored(cluster, &lease).await? else { continue };

            tracing::warn!(name = metadata.name, "restoring a StatefulSet that was edited");
            if let Some(Set { metadata, .. }) = write_back(cluster, metadata.clone(), &spec).await?
            {
                repaired.insert(metadata.uid, metadata.generation);
            }
        }

        for pod in cluster.pods(run).matching(lacks_controller) {
            let name = names::set_of(&pod.metadata.name).unwrap_or_default();
            if sets.iter().all(|set| set.metadata.name != name) {
                restore(cluster, &pod.metadata.name, name).await?;
            }
        }
        drop(repaired);

        *self.from_other_templates.lock().await = from_other_templates(cluster, run, &sets).await?;
        Ok(())
    }

    /// The Pods that differ from the file although their sets do not. Only a new Pod undoes that.
    pub(crate) async fn edited_pods(&self, cluster: &Cluster, run: Uuid) -> Vec<Arc<Pod>> {
        let uids = self.from_other_templates.lock().await;
        cluster.pods(run).matching(|pod| {
            let is_edited = pod.metadata.has_edited_image || uids.contains(&pod.metadata.uid);
            is_edited && !pod.is_deleted()
        })
    }
}

/// Writes `spec` to the active set that had `metadata`. `None` if it has been stopped since.
async fn write_back(
    cluster: &Cluster,
    mut metadata: Meta,
    spec: &Value,
) -> Result<Option<Set>, ApiError> {
    let until = Instant::now() + CONTROLLER_WAIT;
    loop {
        let unchanged = json!({"resourceVersion": metadata.resource_version});
        let patch = json!({"metadata": unchanged, "spec": spec});
        match cluster.api.patched(STATEFUL_SETS, "", &metadata, patch).await {
            // The controller writes the set's status several times after an edit.
            Err(error) if error.has_code(409) && Instant::now() < until => {}
            result => return result.map(Some),
        }

        match cluster.api.get::<Set>(STATEFUL_SETS, &metadata.name).await? {
            Some(set) if set.is_active() && set.metadata.uid == metadata.uid => {
                metadata = set.metadata;
            }
            Some(_) | None => return Ok(None),
        }
    }
}

/// A set may have replaced its Pod between an edit and the repair. `sets` are from before the repair.
async fn from_other_templates(
    cluster: &Cluster,
    run: Uuid,
    sets: &[Set],
) -> Result<BTreeSet<String>, ApiError> {
    let until = Instant::now() + CONTROLLER_WAIT;
    let edited: BTreeSet<_> = sets
        .iter()
        .filter(|set| set.metadata.generation > 1)
        .map(|set| set.metadata.name.as_str())
        .collect();

    // The driver creates a node's first Pod, which therefore names no template.
    let pods = cluster.pods(run).matching(|pod| {
        let set = names::set_of(&pod.metadata.name);
        !pod.metadata.labels.template.is_empty() && set.is_some_and(|set| edited.contains(set))
    });

    let mut uids = BTreeSet::new();
    for pod in pods {
        let template = present_template(cluster, &pod.metadata.name, until).await?;
        if template.is_some_and(|template| template != pod.metadata.labels.template) {
            uids.insert(pod.metadata.uid.clone());
        }
    }
    Ok(uids)
}

/// The template of the set of `pod`. `None` if that is gone, or if its controller still lags at `until`.
async fn present_template(
    cluster: &Cluster,
    pod: &str,
    until: Instant,
) -> Result<Option<String>, ApiError> {
    while let Some(set) = lifecycle::find(cluster, pod).await? {
        if set.status.observed_generation >= set.metadata.generation {
            return Ok(Some(set.status.update_revision));
        }
        if Instant::now() >= until {
            break;
        }
        tokio::time::sleep(lifecycle::POLL).await;
    }
    Ok(None)
}

/// True for a Pod that has outlived its set. Until its handover, the lease is its controller.
fn lacks_controller(pod: &Pod) -> bool {
    let owners = &pod.metadata.owner_references;
    pod.heals() && !pod.is_deleted() && owners.iter().all(|owner| !owner.controller)
}

/// Creates the set `name` again, if the API server still shows that `pod` needs it.
async fn restore(cluster: &Cluster, pod: &str, name: &str) -> Result<(), ApiError> {
    let pod = cluster.api.get::<Pod>(PODS, pod).await?.filter(lacks_controller);
    let Some(pod) = pod else { return Ok(()) };
    let Some(lease) = Lease::of(cluster, &pod.metadata).await? else { return Ok(()) };
    let Some(spec) = lifecycle::stored(cluster, &lease).await? else { return Ok(()) };

    tracing::warn!(name, "restoring a StatefulSet that was deleted");
    lifecycle::create(cluster, &lease, name, &spec).await
}
