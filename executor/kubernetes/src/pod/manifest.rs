//! Builds the Pods of a lease, and the Secret that they refer to.

use std::collections::BTreeMap;

use executor_agent_api::workload_env::settings_env;
use executor_kit::template::{DATA_VAR, Values, mount_paths};
use executor_secret::{Missing, Secret};
use reconciler_model::{
    desired::{Entrypoint, HookPoint, JoinMode},
    effect::{EffectFailure, FailureClass, NodeRequest},
    tree::CollectTree as _,
};
use serde_json::{Value, json};

use super::{
    merge,
    settings::{self, DATA_DIR, Mounts},
};
use crate::{
    api::{
        client::SECRETS,
        error::{definite, invalid},
    },
    config::group::GroupTable,
    context::Cluster,
    lease::{
        identity::{hostname, subdomain},
        lifecycle::Lease,
    },
    names,
};

/// Encloses the name of a secret's variable in a filled text. No setting can contain it.
pub(crate) const SECRET_MARK: char = '\0';

/// The values of a node's placeholders. A secret's is the marked name of its variable, so that the
/// value itself is in no Pod and no URL.
pub(crate) fn values<'a>(request: &'a NodeRequest, ports: &'a BTreeMap<String, u16>) -> Values<'a> {
    let boot = &request.spec.boot;
    let marked =
        |name: &String| (name.clone(), Secret::new(format!("{SECRET_MARK}{name}{SECRET_MARK}")));
    Values::new(&request.slot, request.attempt.uuid, boot, ports)
        .with_data(boot.uses_data().then_some(DATA_DIR))
        .with_volumes(mount_paths(&request.spec))
        .with_secrets(boot.secret_env.keys().map(marked).collect_tree())
}

/// Writes a filled text so that the kubelet expands its secrets and nothing else.
pub(crate) fn escaped(filled: &str) -> String {
    let part = |(index, part): (usize, &str)| {
        if index % 2 == 0 { part.replace('$', "$$") } else { format!("$({part})") }
    };
    filled.split(SECRET_MARK).enumerate().map(part).collect()
}

pub(crate) struct Manifest<'a> {
    cluster: &'a Cluster,
    lease: &'a Lease,
    request: &'a NodeRequest,
    pub(crate) values: Values<'a>,
    table: GroupTable,
    mounts: Mounts,
    /// The variables of the agent. They include its token, so they are kept in the Secret.
    agent_env: BTreeMap<String, String>,
}

impl<'a> Manifest<'a> {
    pub(crate) fn new(
        cluster: &'a Cluster,
        lease: &'a Lease,
        request: &'a NodeRequest,
    ) -> Result<Self, EffectFailure> {
        let (spec, ports) = (&request.spec, &*lease.identity.endpoint.ports);
        let mut agent_env = BTreeMap::new();
        if spec.join == JoinMode::Agent {
            let grants =
                cluster.env.secrets.grants().ok_or_else(|| invalid("no driver accepts agents"))?;
            let own = grants.env(
                &request.slot,
                request.attempt.uuid,
                lease.identity.fence,
                (&spec.boot, ports),
            );
            let all = own.into_iter().chain(settings_env(spec, &mount_paths(spec)));
            agent_env.extend(all.map(|(name, value)| (name.to_owned(), value)));
        }
        let mounts = Mounts::of(cluster, request, &lease.object.name)?;
        let (values, table) = (values(request, ports), GroupTable::read(spec).0);
        Ok(Self { cluster, lease, request, values, table, mounts, agent_env })
    }

    /// Creates a Secret with the values that the secrets have now.
    pub(crate) async fn prepare(&self) -> Result<(), EffectFailure> {
        let (cluster, spec, name) = (self.cluster, &self.request.spec, &self.lease.object.name);

        let missing = |all: Vec<Missing>| definite(FailureClass::Invalid, &Missing::summary(&all));
        let variables =
            cluster.env.secrets.of(self.request.revision).resolve(&spec.boot).map_err(missing)?;
        let files = cluster
            .env
            .secrets
            .of(self.request.revision)
            .resolve_files(spec.container().secret_files)
            .map_err(missing)?;
        let mut data: BTreeMap<_, _> =
            self.agent_env.iter().map(|(k, v)| (k.clone(), v.as_str())).collect_tree();
        data.extend(variables.iter().map(|(name, value)| (name.clone(), value.expose())));
        data.extend(
            files.values().enumerate().map(|(at, it)| (settings::file_key(at), it.expose())),
        );
        if data.is_empty() {
            return Ok(());
        }
        let secret = json!({"metadata": self.lease.metadata(cluster, name), "stringData": data});
        cluster.api.delete_secret(name).await?;
        Ok(cluster.api.create::<serde::de::IgnoredAny>(SECRETS, &secret).await.map(drop)?)
    }

    /// The Pod of the workload.
    pub(crate) fn node(&self, session: &str) -> Result<Value, EffectFailure> {
        let (spec, own) = (&self.request.spec, self.request.spec.container());
        let declared = self.fill(&spec.boot.command)?;
        let (mut command, args) = match &own.entrypoint {
            Some(Entrypoint::Command(words)) => (self.fill(words)?, declared),
            Some(Entrypoint::Image) => (Vec::new(), declared),
            Some(_) | None => (declared, Vec::new()),
        };
        if let Some(path) =
            self.cluster.options.agent_path.as_ref().filter(|_| spec.join == JoinMode::Agent)
        {
            command.splice(..0, [escaped(path), "agent".to_owned(), "--".to_owned()]);
        }
        let mut container = self.container(names::NODE, &command, None)?;
        container["args"] = args.into();
        container["ports"] = settings::ports(spec, &self.lease.identity.endpoint.ports);
        container["readinessProbe"] = settings::health(&own, &self.values);
        container["stdin"] = spec.settings().open_stdin.into();
        container["tty"] = own.tty.into();

        let name = self.lease.identity.pod();
        let mut pod = self.pod(&name, names::NODE, container)?;
        if let Some(set) = names::set_of(&name) {
            pod["metadata"]["labels"][names::SET] = set.into();
        }
        pod["metadata"]["annotations"][names::SESSION] = session.into();
        settings::spread(self.request, &mut pod);
        if own.network_mode.is_none() {
            pod["spec"]["hostname"] = hostname(self.request).into();
        }
        if let Some(subdomain) = subdomain(self.cluster, spec)? {
            pod["metadata"]["labels"][names::NETWORK] = subdomain.as_str().into();
            pod["spec"]["subdomain"] = subdomain.into();
        }
        Ok(pod)
    }

    /// A Pod that runs one command in place of the workload.
    pub(crate) fn helper(
        &self,
        argv: &[String],
        hook: Option<HookPoint>,
    ) -> Result<Value, EffectFailure> {
        let container = self.container(names::NODE, &self.fill(argv)?, hook)?;
        self.pod(&names::helper(&self.lease.object.name), "helper", container)
    }

    /// An ephemeral container that runs a hook beside the workload.
    pub(crate) fn beside(
        &self,
        name: &str,
        argv: &[String],
        hook: HookPoint,
    ) -> Result<Value, EffectFailure> {
        let mut container = self.container(name, &self.fill(argv)?, Some(hook))?;
        if self.request.spec.container().init != Some(true) {
            container["targetContainerName"] = names::NODE.into();
        }

        let given =
            self.table.spec.get("containers").and_then(Value::as_array).into_iter().flatten();
        for given in given.filter(|given| given["name"] == names::NODE) {
            let shared = ["env", "envFrom", "volumeMounts"].into_iter();
            let shared = shared.filter_map(|field| Some((field, given.get(field)?.clone())));
            merge::into_container(&mut container, &shared.collect());
        }

        // Such a container cannot mount single files.
        if let Some(mounts) = container["volumeMounts"].as_array_mut() {
            mounts.retain(|mount| mount.get("subPath").is_none());
        }
        Ok(container)
    }

    fn fill(&self, words: &[String]) -> Result<Vec<String>, EffectFailure> {
        words.iter().map(|word| Ok(escaped(&self.values.fill(word).map_err(invalid)?))).collect()
    }

    fn pod(&self, name: &str, role: &str, mut container: Value) -> Result<Value, EffectFailure> {
        let (cluster, spec) = (self.cluster, &self.request.spec);
        let mut metadata = self.lease.metadata(cluster, name);
        metadata["labels"][names::ROLE] = role.into();
        let labels = spec.declared_labels().map(|entry| ("labels", entry));
        let annotations = self.table.annotations.iter().map(|entry| ("annotations", entry));
        for (field, (key, value)) in labels.chain(annotations) {
            if metadata[field].get(key).is_none() {
                metadata[field][key] = value.as_str().into();
            }
        }
        container["resources"] = settings::resources(&spec.shape, &self.table);
        let grace =
            cluster.resources.get().and_then(|all| all.stop_grace(&self.request.slot.group));
        let pull_secrets = cluster.options.pull_secrets.iter().map(|name| json!({"name": name}));
        let mut pod = json!({
            "containers": [container],
            "volumes": self.mounts.volumes,
            "restartPolicy": "Never",
            "terminationGracePeriodSeconds": grace.map(settings::seconds),
            "enableServiceLinks": false,
            "imagePullSecrets": pull_secrets.collect::<Value>(),
        });
        settings::apply(spec, &self.table, &mut pod);
        if let Some(subdomain) = subdomain(cluster, spec)? {
            // The other nodes of the network are then found by the names of their slots.
            let (namespace, domain) =
                (&cluster.api.target.namespace, &cluster.options.cluster_domain);
            pod["dnsConfig"]["searches"] = json!([format!("{subdomain}.{namespace}.svc.{domain}")]);
        }
        merge::into_pod(&mut pod, &self.table.spec);

        let mut pod = json!({"metadata": metadata, "spec": pod});
        settings::mark_for_autoscaler(
            &mut pod,
            role == names::NODE && self.lease.identity.may_heal,
        );
        Ok(pod)
    }

    fn container(
        &self,
        name: &str,
        command: &[String],
        hook: Option<HookPoint>,
    ) -> Result<Value, EffectFailure> {
        let spec = &self.request.spec;
        let workdir = spec.boot.workdir.as_deref().map(|dir| self.values.workdir(dir));
        Ok(json!({
            "name": name,
            "image": spec.shape.image,
            "imagePullPolicy": self.table.pull,
            "command": command,
            "workingDir": workdir.transpose().map_err(invalid)?,
            "env": self.env(hook)?,
            "volumeMounts": self.mounts.mounts,
            "securityContext": settings::security(spec),
        }))
    }

    /// The secrets come first, because a variable can refer only to earlier ones.
    fn env(&self, hook: Option<HookPoint>) -> Result<Value, EffectFailure> {
        let (request, spec) = (self.request, &self.request.spec);
        let mut plain = BTreeMap::new();
        let mut ports = self.values.ports.iter();
        // A program with a numbered port already knows it, and its image may use `PORT` for another.
        if let (Some((name, port)), None) = (ports.next(), ports.next())
            && spec.port(name).port.is_none()
        {
            plain.insert("PORT", port.to_string());
        }
        for (name, value) in &spec.boot.env {
            plain.insert(name, self.values.fill(value).map_err(invalid)?);
        }
        plain.extend([
            ("LEVELHEAD_RUN", request.run.to_string()),
            ("LEVELHEAD_SLOT", request.slot.to_string()),
            ("LEVELHEAD_ATTEMPT", request.attempt.uuid.to_string()),
            ("LEVELHEAD_ORDINAL", request.attempt.ordinal.to_string()),
        ]);
        plain.extend(self.values.data.clone().map(|dir| (DATA_VAR, dir)));
        plain.extend(hook.map(|point| ("LEVELHEAD_HOOK", point.as_str().to_owned())));
        let secrets = || spec.boot.secret_env.keys().chain(self.agent_env.keys());
        plain.retain(|name, _| secrets().all(|secret| secret != name));
        let from = |key| json!({"secretKeyRef": {"name": self.lease.object.name, "key": key}});
        let secrets = secrets().map(|name| json!({"name": name, "valueFrom": from(name)}));
        let plain =
            plain.iter().map(|(name, value)| json!({"name": name, "value": escaped(value)}));
        Ok(secrets.chain(plain).collect())
    }
}
