//! Marks the Pods that get traffic with the label that Services select.
//!
//! The driver sets it on a bare Pod that is ready, or that only waits for a readiness gate. A Pod that
//! heals has it from its creation, because its kubelet decides whether it is ready.

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    sync::Mutex,
    time::{Duration, Instant},
};

use executor_util::mutex::locked;
use futures_util::future::try_join_all;
use reconciler_model::{
    effect::NodeRequest,
    id::{GroupId, Uuid},
    observed::LeaseFacts,
    tree::CollectTree as _,
};
use serde_json::json;

use super::endpoints;
use crate::{
    api::{client::PODS, error::ApiError, objects::Pod},
    context::Cluster,
    lease::identity::pod_name,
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
    /// The UIDs of the Pods that were seen among the endpoints of their services.
    reached: Mutex<HashSet<String>>,
}

#[derive(Clone, Copy)]
struct Mark {
    serves: bool,
    /// True if it has the label for a readiness gate, and its node has not been ready since.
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

            // An early label stays, and becomes an ordinary one once the node is ready.
            let is_due = if mark.is_early { serves } else { mark.serves != serves };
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

    /// Labels a Pod that Kubernetes itself keeps from traffic until it is ready. Call it once the
    /// driver's probes pass.
    pub(crate) async fn offer(&self, cluster: &Cluster, pod: &Pod) -> Result<(), ApiError> {
        // A load balancer opens its gate only for a Pod that a Service selects.
        let is_guarded = pod.heals() || pod.awaits_readiness_gate();
        if !is_guarded || pod.metadata.labels.serving == "true" {
            return Ok(());
        }
        self.label(cluster, pod, true).await
    }

    /// Says which Service selects the ready `pod`, but has never had it among its ready endpoints.
    pub(crate) async fn unreached(
        &self,
        cluster: &Cluster,
        request: &NodeRequest,
        pod: &Pod,
    ) -> Result<Option<String>, ApiError> {
        let uid = &pod.metadata.uid;
        let is_selected = pod.heals() || self.mark(pod).serves;
        if !is_selected || locked(&self.reached).contains(uid) {
            return Ok(None);
        }

        let Some(shape) = cluster.shape() else { return Ok(None) };
        for (name, _) in shape.services().filter(|(_, it)| it.group == request.slot.group) {
            let ready = endpoints::ready(cluster, request.run, name).await?;
            if ready.is_some_and(|ready| !ready.contains(uid)) {
                return Ok(Some(format!("its Pod is not among the endpoints of `{name}`")));
            }
        }

        let mut reached = locked(&self.reached);
        if reached.len() == reached.capacity() {
            let live = cluster.cache.matching(|pod| reached.contains(&pod.metadata.uid));
            *reached = live.iter().map(|pod| pod.metadata.uid.clone()).collect();
        }
        reached.insert(uid.clone());
        Ok(None)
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
        let patch = json!({"metadata": {"labels": {names::SERVING: serves.to_string()}}});
        match cluster.api.patch(PODS, "", &pod.metadata, patch).await {
            Ok(()) | Err(ApiError::NotFound(_)) => {}
            Err(error) => return Err(error),
        }

        let is_early = serves && pod.awaits_readiness_gate();
        self.remember(
            pod,
            Mark { serves, is_early, written: Some(Instant::now()), ..self.mark(pod) },
        );
        Ok(())
    }
}
