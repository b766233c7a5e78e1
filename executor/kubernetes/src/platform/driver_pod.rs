//! Starts and removes the Pod that is the server of `[driver] host`, and runs commands in it.
//!
//! Its claim is the installation, and is never deleted once it has a disk: it has the history, and may have backups. The Pod
//! exists while the run is up or a command uses it.

use std::time::{Duration, Instant};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use executor_plugin::{
    AccessError, ExecInput, ExecIo, TerminalSize,
    platform::{Platform, PlatformCall, PodUse, Review},
};
use reconciler_model::{
    desired::ClusterShape,
    effect::ExitStatus,
    id::{Fence, RunName, Uuid},
};
use serde::{Deserialize as _, de::IgnoredAny};
use serde_json::{Value, json};
use tokio::sync::mpsc::UnboundedSender;

use super::{manifest, review::review, rights};
use crate::{
    access::exec::{self, Command},
    api::{
        client::{CLAIMS, LEASES, PODS, STATEFUL_SETS},
        error::ApiError,
        objects::{Meta, Object, Pod},
    },
    context::Cluster,
    lease::identity::Identity,
    names,
    pod::state::Run,
    resource::claims::{self, Resize},
};

const POLL: Duration = Duration::from_millis(250);

const ARCHITECTURE: &str = "kubernetes.io/arch";

/// The time for a command to end in order once its caller is gone.
const GRACE: Duration = Duration::from_secs(30);

/// Succeeds if the run in `$1` has no driver, and no command is connected.
const IS_IDLE: &str =
    r#"test ! -e "$1/state/systemd/service.json" && test -z "$(ls "$1/visits" 2>/dev/null)""#;

#[derive(Debug, thiserror::Error)]
enum PodError {
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error("{kind}/{name} exists and is not a driver's; choose another `run` or namespace")]
    Foreign { kind: &'static str, name: String },
    #[error(
        "the driver's Pod does not start: {why}; see `kubectl describe -n {namespace} sts/{name} \
         pvc/{name} pod/{name}-0`"
    )]
    NotStarted { why: String, namespace: String, name: String },
    #[error(
        "a Pod with {image} and `driver_spec` does not start, so the driver keeps its image and its Pod: {why}"
    )]
    BadImage { image: String, why: String },
    #[error(
        "the driver's claim is gone, and nothing supervises the run's Pods and volumes; \
         `levelhead journal restore BACKUP` or `levelhead up` takes them over"
    )]
    Unsupervised,
}

struct DriverPod<'a> {
    cluster: &'a Cluster,
    run: &'a RunName,
    name: String,
    pod: String,
}

impl<'a> DriverPod<'a> {
    fn of(cluster: &'a Cluster, run: &'a RunName) -> Self {
        let name = manifest::name(run);
        Self { cluster, run, pod: format!("{name}-0"), name }
    }

    async fn get(&self, kind: &'static str) -> Result<Option<Value>, PodError> {
        match self.cluster.api.get::<Value>(kind, &self.name).await? {
            Some(found) if found["metadata"]["labels"][manifest::LABEL].is_null() => {
                Err(PodError::Foreign { kind, name: self.name.clone() })
            }
            found => Ok(found),
        }
    }

    async fn start(
        &self,
        purpose: PodUse,
        note: &(dyn Fn(String) + Sync),
    ) -> Result<bool, PodError> {
        let Cluster { api, options, .. } = self.cluster;
        let mut claim = self.get(CLAIMS).await?;
        if claim.is_none() {
            let known = self.known_uuid().await?;
            let has_objects =
                if let Some(uuid) = known { self.has_objects(uuid).await? } else { false };
            match (known, purpose) {
                (Some(_), PodUse::Install | PodUse::Update) if has_objects => note(
                    "warning: the driver's claim is gone; without a backup of its journal, a new \
                     one takes over the run's Pods and volumes"
                        .to_owned(),
                ),
                (_, PodUse::Install) | (Some(_), PodUse::Update) => {}
                (_, PodUse::Start) if has_objects => return Err(PodError::Unsupervised),
                (_, PodUse::Update | PodUse::Start) => {
                    note(format!("note: {} has no driver of `{}`", api.target, self.run));
                    return Ok(false);
                }
            }
        }
        if purpose != PodUse::Start
            && let Some(wrong) = claim.take_if(|claim| self.is_mistake(claim))
        {
            self.discard(&wrong).await?;
        }
        // A Role that lacks this right is refused before it leaves a claim.
        let set = self.get(STATEFUL_SETS).await?;
        let claim = if let Some(claim) = claim {
            claim
        } else {
            note(format!("note: installing the driver as {} in {}", self.name, api.target));
            api.create_or_get(CLAIMS, &manifest::claim(self.run, options)).await?
        };
        match set {
            Some(_) if is_deleted(&claim) => note(
                "warning: the driver's claim is being deleted, and goes when its Pod ends; run \
                 `levelhead journal backup` and `levelhead env export` now, and copy the backups"
                    .to_owned(),
            ),
            None => self.create(&claim).await?,
            // The namespace may have got a quota since.
            Some(set)
                if api.get::<Object>(PODS, &self.pod).await?.is_none()
                    && self.refusal(&set).await.is_some() =>
            {
                self.delete(STATEFUL_SETS, &self.name).await?;
                self.create(&claim).await?;
            }
            Some(set) if purpose != PodUse::Start => self.update(&set, &claim, note).await?,
            Some(_) => {}
        }
        if purpose != PodUse::Start
            && let Some(size) = &options.driver_size
            && let Err(error) = claims::grow(self.cluster, &claim, size, Resize::Apply).await
        {
            note(format!("warning: the driver's claim cannot grow to {size}: {error}"));
        }
        if let Some(why) = self.obstacle(&self.pod, note).await? {
            return Err(PodError::NotStarted {
                why,
                namespace: api.target.namespace.clone(),
                name: self.name.clone(),
            });
        }
        if purpose != PodUse::Start {
            self.keep_architecture().await?;
        }
        if purpose != PodUse::Start && !self.send_authorities().await? {
            note(
                "warning: cannot give the driver this machine's certificate authorities, which it \
                 needs for HTTPS"
                    .to_owned(),
            );
        }
        Ok(true)
    }

    async fn create(&self, claim: &Value) -> Result<(), ApiError> {
        let api = &self.cluster.api;
        let account = rights::account(api, &manifest::owned_by(claim)).await?;
        let set = manifest::stateful_set(self.run, &self.cluster.options, claim, &account);
        let set = self.within_quota(set).await?;
        api.create_or_get::<IgnoredAny>(STATEFUL_SETS, &set).await.map(drop)
    }

    /// `set`, with limits if a quota asks for them.
    async fn within_quota(&self, mut set: Value) -> Result<Value, ApiError> {
        if self.refusal(&set).await.is_some_and(|error| !error.is_over_quota()) {
            let limits =
                &mut set["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"];
            if limits.is_null() {
                *limits = json!({"cpu": "1", "memory": "1Gi"});
            }
            if let Some(error) = self.refusal(&set).await {
                return Err(error);
            }
        }
        Ok(set)
    }

    /// Undoes edits of `set`. Replaces the Pod if the options or this release give it another spec, and that starts.
    async fn update(
        &self,
        set: &Value,
        claim: &Value,
        note: &(dyn Fn(String) + Sync),
    ) -> Result<(), PodError> {
        let Cluster { api, options, .. } = self.cluster;
        let old = &set["spec"]["template"];
        let mut account = old["spec"]["serviceAccountName"].clone();
        match rights::account(api, &manifest::owned_by(claim)).await {
            Ok(name) if account != self.name => account = name,
            Ok(_) => {}
            Err(error) => tracing::debug!(%error, "cannot update the driver's Role"),
        }

        let object = Meta::deserialize(&set["metadata"]).unwrap_or_default();
        let wanted = manifest::stateful_set(self.run, options, claim, &account);
        let digest =
            |template: &Value| template["metadata"]["annotations"][manifest::OPTIONS].clone();
        if digest(old) == digest(&wanted["spec"]["template"]) {
            return Ok(api
                .patch(STATEFUL_SETS, "", &object, json!({"spec": wanted["spec"]}))
                .await?);
        }

        let mut spec = self.within_quota(wanted).await?["spec"].take();
        let pod = &mut spec["template"]["spec"];
        if let Some(architecture) = old["spec"]["nodeSelector"].get(ARCHITECTURE)
            && pod["nodeSelector"].get(ARCHITECTURE).is_none()
        {
            pod["nodeSelector"][ARCHITECTURE] = architecture.clone();
        }
        self.try_out(pod.clone(), claim, note).await?;

        note(
            "note: restarting the driver's Pod with its new settings; the nodes keep running"
                .to_owned(),
        );
        pod["$patch"] = "replace".into();
        api.patch(STATEFUL_SETS, "", &object, json!({"spec": spec})).await?;
        Ok(self.delete(PODS, &self.pod).await?)
    }

    /// Fails unless a Pod with `spec` starts. It gets no volumes, because the driver has the claim.
    async fn try_out(
        &self,
        mut spec: Value,
        claim: &Value,
        note: &(dyn Fn(String) + Sync),
    ) -> Result<(), PodError> {
        let Cluster { api, options, .. } = self.cluster;
        let mut container = spec["containers"][0].take();
        container["volumeMounts"] = Value::Null;
        container["command"] = json!(["sh", "-c", "sleep 60"]);
        spec["containers"] = json!([container]);
        spec["initContainers"] = Value::Null;
        spec["volumes"] = Value::Null;
        spec["restartPolicy"] = "Never".into();
        spec["terminationGracePeriodSeconds"] = 1.into();

        let owners = &manifest::owned_by(claim)["ownerReferences"];
        let metadata =
            json!({"generateName": format!("{}-trial-", self.name), "ownerReferences": owners});
        let trial: Object = api.create(PODS, &json!({"metadata": metadata, "spec": spec})).await?;
        let obstacle = self.obstacle(&trial.metadata.name, note).await;
        api.delete(PODS, &trial.metadata, None).await?;

        match obstacle? {
            Some(why) => {
                Err(PodError::BadImage { image: manifest::image(options).to_owned(), why })
            }
            None => Ok(()),
        }
    }

    /// Keeps later Pods on machines like this one, because the claim gets a binary for it.
    async fn keep_architecture(&self) -> Result<(), PodError> {
        let Some(set) = self.get(STATEFUL_SETS).await? else { return Ok(()) };
        if set["spec"]["template"]["spec"]["nodeSelector"].get(ARCHITECTURE).is_some() {
            return Ok(());
        }

        for (machine, architecture) in [("x86_64", "amd64"), ("aarch64", "arm64")] {
            if self.succeeds(r#"test "$(uname -m)" = "$1""#, machine, Vec::new()).await? {
                let object = Meta::deserialize(&set["metadata"]).unwrap_or_default();
                let pod = json!({"nodeSelector": {ARCHITECTURE: architecture}});
                let patch = json!({"spec": {"template": {"spec": pod}}});
                return Ok(self.cluster.api.patch(STATEFUL_SETS, "", &object, patch).await?);
            }
        }
        Ok(())
    }

    async fn delete(&self, kind: &str, name: &str) -> Result<(), ApiError> {
        let Some(found) = self.cluster.api.get::<Object>(kind, name).await? else { return Ok(()) };
        self.cluster.api.delete(kind, &found.metadata, None).await
    }

    async fn has_objects(&self, run: Uuid) -> Result<bool, ApiError> {
        for kind in [PODS, CLAIMS] {
            let selector = format!("{}={run}", names::RUN);
            let (objects, _) = self.cluster.api.list::<IgnoredAny>(kind, &selector).await?;
            if !objects.is_empty() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The reason that the namespace refuses the Pod of `set`.
    async fn refusal(&self, set: &Value) -> Option<ApiError> {
        let trial = json!({"metadata": {"generateName": self.name}, "spec": set["spec"]["template"]["spec"]});
        self.cluster
            .api
            .dry_run(PODS, &trial)
            .await
            .err()
            .filter(|error| error.has_code(403) && (error.is_over_quota() || !error.may_pass()))
    }

    async fn known_uuid(&self) -> Result<Option<Uuid>, PodError> {
        Ok(self.get(LEASES).await?.and_then(|found| found["data"]["uuid"].as_str()?.parse().ok()))
    }

    async fn remember_uuid(&self, uuid: Uuid) -> Result<(), PodError> {
        if self.known_uuid().await? == Some(uuid) {
            return Ok(());
        }
        let wanted = json!({"metadata": {"name": self.name, "labels": {manifest::LABEL: self.name}}, "data": {"uuid": uuid}});
        let found: Object = self.cluster.api.create_or_get(LEASES, &wanted).await?;
        Ok(self.cluster.api.patch(LEASES, "", &found.metadata, wanted).await?)
    }

    /// True for a claim that never got a disk, and was made with other options.
    fn is_mistake(&self, claim: &Value) -> bool {
        let wanted = manifest::claim(self.run, &self.cluster.options);
        let options = |claim: &Value| claim["metadata"]["annotations"][manifest::OPTIONS].clone();
        claim["status"]["phase"] == "Pending"
            && claim["spec"]["volumeName"].is_null()
            && !options(claim).is_null()
            && options(claim) != options(&wanted)
    }

    async fn discard(&self, claim: &Value) -> Result<(), PodError> {
        self.delete(STATEFUL_SETS, &self.name).await?;
        self.delete(PODS, &self.pod).await?;
        self.cluster
            .api
            .delete(CLAIMS, &Meta::deserialize(&claim["metadata"]).unwrap_or_default(), None)
            .await?;
        let begun = Instant::now();
        // The account that it may own goes a moment later.
        while begun.elapsed() < GRACE
            && (self.get(CLAIMS).await?.is_some()
                || matches!(self.get("serviceaccounts").await, Ok(Some(_))))
        {
            tokio::time::sleep(POLL).await;
        }
        Ok(())
    }

    /// Waits until the Pod `name` runs. Returns the reason if it does not.
    async fn obstacle(
        &self,
        name: &str,
        note: &(dyn Fn(String) + Sync),
    ) -> Result<Option<String>, ApiError> {
        let begun = Instant::now();
        let mut reported = None;
        loop {
            let pod = self
                .cluster
                .api
                .get::<Pod>(PODS, name)
                .await?
                .filter(|pod| !pod.is_deleted())
                .unwrap_or_default();
            let trouble = pod.trouble();
            if pod.run(names::NODE) == Run::Running && trouble.is_none() {
                return Ok(None);
            }
            let is_hopeless = pod.blocked(names::NODE).is_some_and(|(_, is_hopeless)| is_hopeless);
            if is_hopeless
                || begun.elapsed()
                    > self.cluster.options.schedule_timeout.max(Duration::from_mins(1))
            {
                return Ok(Some(trouble.unwrap_or_else(|| "it timed out".to_owned())));
            }
            if begun.elapsed() > Duration::from_secs(5) && reported.as_ref() != Some(&trouble) {
                note(format!(
                    "waiting for the driver's Pod: {}",
                    trouble.as_deref().unwrap_or("it is starting")
                ));
                reported = Some(trouble);
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// The default image has none, and the driver calls registries and the receivers of notifications.
    async fn send_authorities(&self) -> Result<bool, ApiError> {
        let mut lines = Vec::new();
        for certificate in rustls_native_certs::load_native_certs().certs {
            lines.push("-----BEGIN CERTIFICATE-----".to_owned());
            lines.extend(certificate.chunks(48).map(|bytes| STANDARD.encode(bytes)));
            lines.push("-----END CERTIFICATE-----\n".to_owned());
        }
        let text = lines.join("\n");
        let script = r#"f=$SSL_CERT_FILE; cat >"$f.$$" && test "$(wc -c <"$f.$$")" -eq "$1" && mv "$f.$$" "$f""#;
        Ok(!text.is_empty()
            && self.succeeds(script, &text.len().to_string(), text.into_bytes()).await?)
    }

    async fn succeeds(
        &self,
        script: &str,
        argument: &str,
        stdin: Vec<u8>,
    ) -> Result<bool, ApiError> {
        let argv = ["sh", "-c", script, "sh", argument].map(str::to_owned);
        let (io, input, mut output) = ExecIo::channels();
        let feed = async move {
            drop(input.send(ExecInput::Stdin(stdin)).await);
            drop(input);
            while output.recv().await.is_some() {}
        };
        Ok(tokio::join!(self.exec(&argv, None, io), feed).0? == ExitStatus::Code(0))
    }

    async fn exec(
        &self,
        argv: &[String],
        terminal: Option<TerminalSize>,
        io: ExecIo,
    ) -> Result<ExitStatus, ApiError> {
        let env = Vec::from_iter(
            terminal.and(std::env::var("TERM").ok()).map(|kind| ("TERM".to_owned(), kind)),
        );
        Box::pin(exec::run(
            self.cluster,
            &Command { pod: &self.pod, argv, env: &env, terminal, grace: GRACE },
            io,
        ))
        .await
    }

    async fn remove_if_idle(&self) -> Result<Option<String>, PodError> {
        if !self.succeeds(IS_IDLE, &manifest::home(self.run), Vec::new()).await? {
            return Ok(None);
        }
        if self.get(CLAIMS).await?.is_some_and(|claim| is_deleted(&claim)) {
            return Ok(Some(format!(
                "the driver's Pod stays, because its claim would go with it; `kubectl delete sts \
                 {}` ends both",
                self.name
            )));
        }
        self.delete(STATEFUL_SETS, &self.name).await?;
        self.delete(PODS, &self.pod).await?;

        // Without the UUID, a later run would not find the volumes that are left.
        let kinds = match self.known_uuid().await? {
            Some(uuid) if !self.has_objects(uuid).await? => "configmap,pvc",
            Some(_) | None => "pvc",
        };
        Ok(Some(format!(
            "the driver's Pod is removed. Its claim keeps the run's history, secrets and backups; \
             once you need none of them, run `kubectl delete -n {} {kinds} {}`",
            self.cluster.api.target.namespace, self.name
        )))
    }
}

impl Platform for Cluster {
    fn review<'a>(&'a self, shape: &'a ClusterShape) -> PlatformCall<'a, Review> {
        Box::pin(async move { review(self, shape).await.map_err(AccessError::failed) })
    }

    fn start_pod<'a>(
        &'a self,
        run: &'a RunName,
        purpose: PodUse,
        notes: UnboundedSender<String>,
    ) -> PlatformCall<'a, bool> {
        Box::pin(async move {
            DriverPod::of(self, run)
                .start(purpose, &|line| drop(notes.send(line)))
                .await
                .map_err(AccessError::failed)
        })
    }

    fn known_uuid<'a>(&'a self, run: &'a RunName) -> PlatformCall<'a, Option<Uuid>> {
        Box::pin(
            async move { DriverPod::of(self, run).known_uuid().await.map_err(AccessError::failed) },
        )
    }

    fn remember_uuid<'a>(&'a self, run: &'a RunName, uuid: Uuid) -> PlatformCall<'a, ()> {
        Box::pin(async move {
            DriverPod::of(self, run).remember_uuid(uuid).await.map_err(AccessError::failed)
        })
    }

    fn highest_fence(&self, uuid: Uuid) -> PlatformCall<'_, Option<Fence>> {
        Box::pin(async move {
            let selector = format!("{}={uuid}", names::RUN);
            let listed = self.api.list::<Object>(LEASES, &selector).await;
            let (leases, _) = listed.map_err(AccessError::failed)?;
            let identities = leases.iter().filter_map(|lease| Identity::of(&lease.metadata));
            Ok(identities.map(|identity| identity.fence).max())
        })
    }

    fn remove_idle_pod<'a>(&'a self, run: &'a RunName) -> PlatformCall<'a, Option<String>> {
        Box::pin(async move {
            DriverPod::of(self, run).remove_if_idle().await.map_err(AccessError::failed)
        })
    }

    fn exec<'a>(
        &'a self,
        run: &'a RunName,
        argv: &'a [String],
        terminal: Option<TerminalSize>,
        io: ExecIo,
    ) -> PlatformCall<'a, ExitStatus> {
        Box::pin(async move {
            DriverPod::of(self, run).exec(argv, terminal, io).await.map_err(AccessError::failed)
        })
    }
}

fn is_deleted(object: &Value) -> bool {
    !object["metadata"]["deletionTimestamp"].is_null()
}
