//! Marks the Pods that get traffic with the label that Services select.
//!
//! A bare Pod gets it when its readiness probe passes, and its node is ready once the cluster has acted
//! on that. A Pod that heals has it from its creation, because its kubelet decides whether it is ready.

use std::{
    collections::{BTreeSet, HashMap},
    sync::Mutex,
    time::{Duration, Instant},
};

use executor_plugin::{BECOMING_READY, NOT_PASSED, ProbeCall};
use executor_util::mutex::locked;
use futures_util::future::try_join_all;
use reconciler_model::{
    desired::ServiceSpec,
    id::{GroupId, ResourceName, Uuid},
    observed::LeaseFacts,
    tree::CollectTree as _,
};
use serde_json::json;

use super::endpoints;
use crate::{
    api::{client::PODS, error::ApiError, objects::Pod},
    context::Cluster,
    lease::identity::{Identity, pod_name},
    names,
};

/// The time that the cluster's proxies get to drop a Pod before it is stopped.
pub(crate) const PROPAGATION: Duration = Duration::from_secs(2);
/// The time after which the cache is trusted to show a change.
const REMEMBER: Duration = Duration::from_mins(10);
const PATCHES_AT_ONCE: usize = 32;

#[derive(Default)]
pub(crate) struct Traffic {
    /// The latest changes, by the UID of the Pod.
    marks: Mutex<HashMap<String, Mark>>,
}

#[derive(Clone, Copy)]
struct Mark {
    serves: bool,
    /// True if a probe gave it the label, and its node has not been ready since.
    is_early: bool,
    /// When the label was last written.
    written: Option<Instant>,
    /// When this driver began to stop the Pod.
    stopped: Option<Instant>,
}

impl Traffic {
    /// Labels the bare Pods of `serving`, and no other bare Pod of `group`.
    pub(super) async fn route(
        &self,
        cluster: &Cluster,
        run: Uuid,
        group: &GroupId,
        serving: &[LeaseFacts],
    ) -> Result<(), ApiError> {
        let cache = cluster.pods(run);
        cache.listed().await?;
        let serving: BTreeSet<_> = serving.iter().map(pod_name).collect_tree();
        let group = names::label(group.as_str());
        let pods = cache.matching(|pod| {
            pod.metadata.labels.group == group && !pod.is_deleted() && !pod.heals()
        });

        let mut changes = Vec::new();
        for pod in &pods {
            let mark = self.mark(pod);
            let serves = serving.contains(pod.metadata.name.as_str());

            // The cache may lack the last change, and somebody else may have made another.
            let is_wrong =
                mark.serves != serves || (pod.metadata.labels.serving == "true") != serves;

            // An early label stays, and becomes an ordinary one once the node is ready.
            let is_due = if mark.is_early { serves } else { is_wrong };
            if is_due && mark.stopped.is_none() {
                changes.push((pod, serves));
            }
        }

        for batch in changes.chunks(PATCHES_AT_ONCE) {
            let mut patches = Vec::new();
            for (pod, serves) in batch {
                patches.push(self.label(cluster, pod, *serves));
            }
            try_join_all(patches).await?;
        }
        Ok(())
    }

    /// Acts on the result of a readiness probe, and says why `pod` gets no traffic, if it does not.
    pub(crate) async fn admit(
        &self,
        cluster: &Cluster,
        call: &ProbeCall,
        pod: &Pod,
    ) -> Result<Option<String>, ApiError> {
        let has_passed = call.workload.get(NOT_PASSED).is_none();
        let unready = pod.unready();

        let mut services = Vec::new();
        if has_passed && unready.is_none() && call.workload.get(BECOMING_READY).is_some() {
            services = services_of(cluster, &call.request.slot.group, pod);
        }

        // A load balancer opens its gate only for a Pod that a Service selects.
        let awaits_gate = has_passed && pod.awaits_readiness_gate();
        let needs_label = pod.heals() || awaits_gate || !services.is_empty();
        let mark = self.mark(pod);
        let has_label = mark.serves && pod.metadata.labels.serving == "true";
        if needs_label && !has_label && mark.stopped.is_none() {
            self.write(cluster, pod, true, !pod.heals()).await?;
        } else if mark.is_early && !has_passed {
            self.label(cluster, pod, false).await?;
        }

        // A failure would make the probe count its successes again, so the cluster gets some time.
        let (run, until) = (call.request.run, Instant::now() + call.timeout);
        for name in services {
            let has_pod = |ready: &BTreeSet<String>| ready.contains(&pod.metadata.uid);
            if !endpoints::wait(cluster, run, &name, until, has_pod).await? {
                return Ok(Some(format!("its Pod is not among the endpoints of `{name}`")));
            }
        }
        Ok(unready)
    }

    /// True if the Service of `spec` should lead to a Pod.
    pub(super) fn has_target(&self, cluster: &Cluster, run: Uuid, spec: &ServiceSpec) -> bool {
        let group = names::label(spec.group.as_str());
        let ready = cluster.pods(run).matching(|pod| {
            pod.metadata.labels.group == group && pod.unready().is_none() && has_port(pod, spec)
        });
        ready.iter().any(|pod| self.mark(pod).serves)
    }

    /// Takes a Pod that is about to be stopped out of its Services, and waits until that applies.
    pub(crate) async fn withdraw(&self, cluster: &Cluster, pod: &Pod) -> Result<(), ApiError> {
        // Its `preStop` does that.
        if pod.heals() {
            self.remember(pod, Mark { stopped: Some(Instant::now()), ..self.mark(pod) });
            return Ok(());
        }

        if self.mark(pod).serves {
            self.label(cluster, pod, false).await?;
        }
        let mark = Mark { stopped: Some(Instant::now()), ..self.mark(pod) };
        self.remember(pod, mark);
        if let Some(written) = mark.written {
            tokio::time::sleep(PROPAGATION.saturating_sub(written.elapsed())).await;
        }
        Ok(())
    }

    /// True if this driver is stopping the Pod.
    pub(crate) fn is_stopping(&self, uid: &str) -> bool {
        locked(&self.marks).get(uid).is_some_and(|mark| mark.stopped.is_some())
    }

    fn mark(&self, pod: &Pod) -> Mark {
        let serves = pod.metadata.labels.serving == "true";
        let shown = Mark { serves, is_early: false, written: None, stopped: None };
        locked(&self.marks).get(&pod.metadata.uid).copied().unwrap_or(shown)
    }

    fn remember(&self, pod: &Pod, mark: Mark) {
        let mut marks = locked(&self.marks);
        if marks.len() == marks.capacity() {
            marks.retain(|_, it| {
                it.written.max(it.stopped).is_some_and(|at| at.elapsed() < REMEMBER)
            });
        }
        marks.insert(pod.metadata.uid.clone(), mark);
    }

    pub(crate) async fn label(
        &self,
        cluster: &Cluster,
        pod: &Pod,
        serves: bool,
    ) -> Result<(), ApiError> {
        self.write(cluster, pod, serves, false).await
    }

    async fn write(
        &self,
        cluster: &Cluster,
        pod: &Pod,
        serves: bool,
        is_early: bool,
    ) -> Result<(), ApiError> {
        let patch = json!({"metadata": {"labels": {names::SERVING: serves.to_string()}}});
        match cluster.api.patch(PODS, "", &pod.metadata, patch).await {
            Ok(()) | Err(ApiError::NotFound(_)) => {}
            Err(error) => return Err(error),
        }

        self.remember(
            pod,
            Mark { serves, is_early, written: Some(Instant::now()), ..self.mark(pod) },
        );
        Ok(())
    }
}

/// The services that can lead to `pod`.
fn services_of(cluster: &Cluster, group: &GroupId, pod: &Pod) -> Vec<ResourceName> {
    let Some(shape) = cluster.shape() else { return Vec::new() };
    let own = shape.services().filter(|(_, spec)| spec.group == *group && has_port(pod, spec));
    own.map(|(name, _)| name.clone()).collect()
}

/// A Pod of an earlier release may lack the port of a new service.
fn has_port(pod: &Pod, spec: &ServiceSpec) -> bool {
    Identity::of(&pod.metadata).is_some_and(|it| it.endpoint.ports.contains_key(&spec.port))
}
