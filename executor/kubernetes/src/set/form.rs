//! Decides whether a node's Pod gets a set, and builds what that needs.

use std::sync::Arc;

use executor_kit::template::Values;

use reconciler_model::{
    desired::{ClusterShape, Probe, ProbeCheck, ProbeKind, ProbeOptions, RunNodeGroupSpec},
    effect::{EffectFailure, NodeRequest},
};
use serde_json::{Value, json};

use crate::{
    api::error::{ApiError, invalid},
    context::Cluster,
    lease::identity::Identity,
    names,
    pod::{manifest, settings::seconds},
    resource::traffic::PROPAGATION,
};

/// The kubelet gives up this many seconds after a driver does, which can say why the probe fails.
const DRIVER_FIRST: u64 = 10;

/// A set creates a second Pod only once its first has been ready for `minReadySeconds`. With this
/// many, `kubectl scale` cannot give a volume a second writer.
const NEVER: u32 = 1_000_000_000;

const POD_NAME: &str = "statefulset.kubernetes.io/pod-name";

/// The form of a Pod that Kubernetes heals.
pub(crate) struct Form {
    shape: Arc<ClusterShape>,
    group: Arc<RunNodeGroupSpec>,
    support: Support,
}

/// What a cluster and the credentials allow.
#[derive(Clone, Copy)]
pub(crate) struct Support {
    pub(crate) has_sets: bool,
    pub(crate) has_hostname_override: bool,
}

impl Form {
    /// `None` if the node of `request` must be a bare Pod.
    pub(crate) async fn of(
        cluster: &Cluster,
        identity: &Identity,
        request: &NodeRequest,
    ) -> Result<Option<Self>, ApiError> {
        let Some(shape) = cluster.shape() else { return Ok(None) };
        let Some(group) = shape.group(&request.slot.group) else { return Ok(None) };

        // The shape lacks the probes of a revision that is being replaced.
        let is_outdated = group.revision != request.revision;
        if is_outdated || !identity.may_heal || shape.needs_driver(group).is_some() {
            return Ok(None);
        }

        let support = cluster.sets.support(cluster).await?;
        let slot = names::label(&request.slot.to_string());
        if !support.has_sets || cluster.groups.update(cluster).await?.unavailable.contains(&slot) {
            tracing::info!(slot, "creating a bare Pod, for lack of a right or of the slot's name");
            return Ok(None);
        }

        let group = Arc::clone(group);
        Ok(Some(Self { shape, group, support }))
    }

    /// True if only a driver can run the startup probe. The first Pod then gets no traffic until that passes.
    pub(crate) fn is_screened(&self) -> bool {
        !self.shape.kubelet_can_run(&self.group, ProbeKind::Startup)
    }

    /// Turns a bare `pod` into one that a set can adopt. What `kubernetes.spec` has set stays.
    pub(crate) fn apply(&self, pod: &mut Value, values: &Values<'_>) -> Result<(), EffectFailure> {
        // A set would otherwise rewrite the Pod to add its name.
        pod["metadata"]["labels"][POD_NAME] = pod["metadata"]["name"].clone();
        pod["metadata"]["labels"][names::SERVING] = "true".into();
        pod["metadata"]["annotations"][names::HEALING] = "true".into();

        let spec = &mut pod["spec"];
        spec["restartPolicy"] = "Always".into();

        // An eviction signals the program while the cluster's proxies still send it connections.
        let container = &mut spec["containers"][0];
        let delays_stop = !values.ports.is_empty() && container["lifecycle"]["preStop"].is_null();
        if delays_stop {
            container["lifecycle"]["preStop"] =
                json!({"sleep": {"seconds": PROPAGATION.as_secs()}});
        }

        for kind in ProbeKind::ALL {
            let field = &mut container[format!("{}Probe", kind.as_str())];
            if field.is_null() {
                *field = self.probe(kind, values)?;
            }
        }

        if delays_stop && let Some(grace) = spec["terminationGracePeriodSeconds"].as_u64() {
            spec["terminationGracePeriodSeconds"] = (grace + PROPAGATION.as_secs()).into();
        }
        Ok(())
    }

    /// The spec of the set whose Pods are like `pod`.
    pub(crate) fn set_spec(&self, pod: &Value) -> Value {
        let metadata = &pod["metadata"];
        let mut spec = pod["spec"].clone();

        // A set names the host after the Pod. Before Kubernetes 1.35, only the variable keeps the slot.
        let hostname = spec["hostname"].take();
        if self.support.has_hostname_override && spec["setHostnameAsFQDN"] != true {
            spec["hostnameOverride"] = hostname.clone();
        }
        if hostname.is_string()
            && let Some(env) = spec["containers"][0]["env"].as_array_mut()
            && env.iter().all(|variable| variable["name"] != "HOSTNAME")
        {
            env.push(json!({"name": "HOSTNAME", "value": hostname}));
        }

        let mut volumes = pod["spec"]["volumes"].as_array().into_iter().flatten();
        let has_data = volumes.any(|volume| {
            volume["persistentVolumeClaim"].is_object() || volume["hostPath"].is_object()
        });

        without_blanks(json!({
            "replicas": 1,
            "minReadySeconds": has_data.then_some(NEVER),
            "serviceName": spec["subdomain"].take(),
            "selector": {"matchLabels": {names::SET: metadata["labels"][names::SET]}},
            // The order of an update is the driver's.
            "updateStrategy": {"type": "OnDelete"},
            "template": {
                "metadata": {"labels": metadata["labels"], "annotations": metadata["annotations"]},
                "spec": spec,
            },
        }))
    }

    /// The kubelet's probe of `kind`, or null.
    fn probe(&self, kind: ProbeKind, values: &Values<'_>) -> Result<Value, EffectFailure> {
        let Self { shape, group, .. } = self;
        let probes = &group.policy.probes;
        let Some(probe) = probes.of(kind) else { return Ok(Value::Null) };
        let never_restarts = kind == ProbeKind::Liveness && probes.budget.restarts == 0;
        if probe.is_engine_health() || never_restarts || !shape.kubelet_can_run(group, kind) {
            return Ok(Value::Null);
        }

        let options = shape.probe_options(&group.group, group.revision, kind).cloned();
        let mut result = handler(probe, &options.unwrap_or_default(), values)?;
        // A kubelet does not probe a starting Pod sooner than its period, as a driver does.
        let (period, mut delay) = if probe.is_of_served_port() {
            (1, 0)
        } else {
            (seconds(probe.interval), probe.initial_delay.get().div_ceil(1_000))
        };
        let mut failures = u64::from(probe.failures);

        if kind == ProbeKind::Readiness {
            result["successThreshold"] = probe.successes.into();
        } else {
            failures += DRIVER_FIRST.div_ceil(period);
        }

        // The kubelet would otherwise kill a program that is still starting.
        if kind == ProbeKind::Liveness
            && self.is_screened()
            && let Some(startup) = &probes.startup
        {
            delay += seconds(startup.initial_delay)
                + seconds(startup.interval) * u64::from(startup.failures);
        }

        result["initialDelaySeconds"] = delay.into();
        result["periodSeconds"] = period.into();
        result["timeoutSeconds"] = seconds(probe.timeout).into();
        result["failureThreshold"] = failures.into();
        Ok(result)
    }
}

fn handler(
    probe: &Probe,
    options: &ProbeOptions,
    values: &Values<'_>,
) -> Result<Value, EffectFailure> {
    let number = |port: &String| port.parse().ok().or_else(|| values.ports.get(port).copied());

    Ok(match &probe.check {
        ProbeCheck::Exec { argv } => {
            let fill = |word: &String| values.fill(word).map(|word| manifest::escaped(&word));
            let command: Vec<_> =
                argv.iter().map(fill).collect::<Result<_, _>>().map_err(invalid)?;
            json!({"exec": {"command": command}})
        }
        ProbeCheck::Tcp { port } => json!({"tcpSocket": {"port": number(port)}}),
        ProbeCheck::Http { port, path } => {
            let mut headers = options.headers.clone();
            if let Some(host) = &options.host
                && !headers.keys().any(|name| name.eq_ignore_ascii_case("host"))
            {
                headers.insert("Host".to_owned(), host.clone());
            }

            let headers = headers.iter().map(|(name, value)| json!({"name": name, "value": value}));
            json!({"httpGet": {
                "path": path,
                "port": number(port),
                "scheme": if options.https { "HTTPS" } else { "HTTP" },
                "httpHeaders": headers.collect::<Value>(),
            }})
        }
    })
}

/// In a patch, a null or an empty list would erase a field that somebody else has set.
fn without_blanks(value: Value) -> Value {
    match value {
        Value::Object(fields) => {
            let is_blank =
                |value: &Value| value.is_null() || value.as_array().is_some_and(Vec::is_empty);
            let kept = fields.into_iter().filter(|(_, value)| !is_blank(value));
            kept.map(|(name, value)| (name, without_blanks(value))).collect()
        }
        Value::Array(items) => items.into_iter().map(without_blanks).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => value,
    }
}
