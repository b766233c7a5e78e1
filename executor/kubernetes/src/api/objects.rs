//! The fields that the provider reads from objects. A whole Pod takes about ten times the memory.

pub(crate) use executor_kubernetes_api::meta::Meta;
use serde::Deserialize;

/// An object other than a Pod.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Object {
    pub(crate) metadata: Meta,
    pub(crate) spec: Spec,
    pub(crate) data: LeaseData,
}

#[derive(Clone, Debug, Default, Deserialize)]
pub(crate) struct LeaseData {
    /// The spec of its set, which a start stores before it creates anything.
    pub(crate) statefulset: Option<String>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Spec {
    #[serde(rename = "nodeName")]
    pub(crate) node_name: String,
    #[serde(rename = "clusterIP")]
    pub(crate) cluster_ip: String,
    #[serde(rename = "ephemeralContainers")]
    pub(crate) ephemeral_containers: Box<[Named]>,
    #[serde(rename = "schedulingGates")]
    pub(crate) scheduling_gates: Box<[Named]>,
    #[serde(rename = "terminationGracePeriodSeconds")]
    pub(crate) grace_seconds: u64,
    pub(crate) volumes: Box<[PodVolume]>,
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct PodVolume {
    #[serde(rename = "persistentVolumeClaim")]
    pub(crate) claim: Option<ClaimName>,
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct ClaimName {
    #[serde(rename = "claimName")]
    pub(crate) name: String,
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Named {
    pub(crate) name: String,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Pod {
    pub(crate) metadata: Meta,
    pub(crate) spec: Spec,
    pub(crate) status: PodStatus,
    /// In the cache: the restarts of the node's container from before this driver watched it.
    #[serde(skip)]
    pub(crate) earlier_restarts: u32,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Set {
    pub(crate) metadata: Meta,
    pub(crate) spec: SetSpec,
    pub(crate) status: SetStatus,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct SetSpec {
    pub(crate) replicas: u32,
    pub(crate) template: Object,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct SetStatus {
    pub(crate) observed_generation: u64,
    /// The name of its present template.
    pub(crate) update_revision: String,
}

impl Set {
    /// True if it replaces a Pod that is gone.
    pub(crate) const fn is_active(&self) -> bool {
        self.spec.replicas > 0 && self.metadata.deletion_timestamp.is_none()
    }
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct PodStatus {
    pub(crate) phase: String,
    pub(crate) reason: String,
    pub(crate) message: String,
    #[serde(rename = "podIP")]
    pub(crate) pod_ip: String,
    pub(crate) conditions: Box<[Condition]>,
    pub(crate) container_statuses: Box<[ContainerStatus]>,
    pub(crate) ephemeral_container_statuses: Box<[ContainerStatus]>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Condition {
    pub(crate) r#type: String,
    pub(crate) status: String,
    pub(crate) reason: String,
    pub(crate) message: String,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct ContainerStatus {
    pub(crate) name: String,
    pub(crate) ready: bool,
    /// True once its startup probe has passed.
    pub(crate) started: Option<bool>,
    pub(crate) restart_count: u32,
    pub(crate) state: ContainerState,
    pub(crate) last_state: ContainerState,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct ContainerState {
    pub(crate) waiting: Option<Box<StateDetail>>,
    pub(crate) running: Option<Box<StateDetail>>,
    pub(crate) terminated: Option<Box<StateDetail>>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct StateDetail {
    pub(crate) reason: String,
    pub(crate) message: String,
    pub(crate) exit_code: i32,
    pub(crate) started_at: Option<String>,
}
