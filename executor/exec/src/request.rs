//! The requests of the `exec` protocol: one JSON object per call.

#![expect(clippy::ref_option_ref, reason = "serde passes a field by reference")]

use executor_kit::template::{TemplateError, Values, filled};
use executor_plugin::EffectContext;
use executor_secret::{Secret, SecretEnv};
use executor_util::placeholder;
use reconciler_model::{
    desired::NodeSpec,
    effect::LeaseRevision,
    id::{AttemptId, Fence, IdempotencyKey, LogicalNodeId, SessionId, Uuid},
    observed::{Endpoint, LeaseFacts, ProviderMetadata},
    tree::CollectTree as _,
};
use serde::{Serialize, Serializer};
use serde_json::{Value, json};

/// The protocol version. Raise it if an old program would misread a request.
pub(super) const VERSION: u32 = 1;

/// The calls of the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Call {
    /// Allocates a machine without starting anything.
    CreateLease,
    /// Looks up the machine's address.
    LookupEndpoint,
    /// Lists the leases of a run.
    ListOwned,
    /// Inspects one attempt.
    Inspect,
    /// Destroys a lease.
    DestroyLease,
    /// Stops a machine, which keeps its disk.
    StopLease,
    /// Starts a stopped machine.
    StartLease,
    /// Runs the verify commands and starts the workload.
    StartBootstrap,
    /// Stops the workload.
    CancelBootstrap,
    /// Reports that the node has joined.
    CompleteBootstrap,
    /// Runs a hook to completion.
    RunHook,
    /// Returns a page of the workload's output.
    Logs,
}

/// One request, without the fields that its call does not need. It may hold secrets, so it is never
/// printed.
#[derive(Serialize)]
pub(crate) struct Request<'a> {
    pub(super) version: u32,
    pub(super) call: Call,
    pub(super) run: Uuid,
    #[serde(flatten, skip_serializing_if = "Option::is_none")]
    pub(super) node: Option<Node<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) fence: Option<Fence>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) key: Option<IdempotencyKey>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) spec: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) revision: Option<LeaseRevision>,
    #[serde(
        skip_serializing_if = "Option::is_none",
        serialize_with = "super::fields::without_price"
    )]
    pub(super) lease: Option<&'a LeaseFacts>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) endpoint: Option<&'a Endpoint>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) session: Option<SessionId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) workload: Option<&'a ProviderMetadata>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) grace_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) timeout_ms: Option<u64>,
    #[serde(skip_serializing_if = "SecretVars::is_empty")]
    pub(super) secrets: SecretVars,
    #[serde(flatten, skip_serializing_if = "Option::is_none")]
    pub(super) hook: Option<HookCall<'a>>,
    #[serde(flatten, skip_serializing_if = "Option::is_none")]
    pub(super) logs: Option<super::logs::Wanted>,
}

/// The secret variables of a workload or hook. They are written only to the program's standard
/// input.
#[derive(Default)]
pub(crate) struct SecretVars(pub(super) SecretEnv);

impl SecretVars {
    fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// Fills the placeholders of `spec`. A variable that contains a secret moves to the secret ones.
pub(super) fn with_secret_vars(
    spec: &NodeSpec,
    values: &Values<'_>,
) -> Result<(NodeSpec, SecretVars), TemplateError> {
    let (mut result, mut secrets) = (filled(spec, values)?, values.secrets.clone());
    for (name, template) in &spec.boot.env {
        if placeholder::find(template).any(|found| found.secret_name().is_some() && !found.doubled)
        {
            secrets.extend(result.boot.env.remove(name).map(|it| (name.clone(), Secret::new(it))));
        }
    }
    Ok((result, SecretVars(secrets)))
}

impl Serialize for SecretVars {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(name, value)| (name, value.expose())))
    }
}

/// The hook that a call is about.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct HookCall<'a> {
    pub(super) hook: &'a str,
    pub(super) argv: Vec<String>,
}

/// The attempt that a call is about.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Node<'a> {
    slot: &'a LogicalNodeId,
    group: &'a str,
    index: u32,
    attempt: Uuid,
    ordinal: u64,
}

impl<'a> Request<'a> {
    /// The request of an effect.
    pub(super) fn effect(call: Call, ctx: &'a EffectContext) -> Self {
        let of_attempt = Self::of_attempt(call, ctx.run, &ctx.slot, ctx.attempt);
        Self { fence: Some(ctx.fence), key: Some(ctx.key), ..of_attempt }
    }

    /// A request about one attempt, without a fence or a key.
    pub(super) fn of_attempt(
        call: Call,
        run: Uuid,
        slot: &'a LogicalNodeId,
        attempt: AttemptId,
    ) -> Self {
        let node = Node {
            slot,
            group: slot.group.as_str(),
            index: slot.index,
            attempt: attempt.uuid,
            ordinal: attempt.ordinal.get(),
        };
        Self { node: Some(node), ..Self::of_run(call, run) }
    }

    /// A request that names only the run.
    pub(super) fn of_run(call: Call, run: Uuid) -> Self {
        Self {
            version: VERSION,
            call,
            run,
            node: None,
            fence: None,
            key: None,
            spec: None,
            revision: None,
            lease: None,
            endpoint: None,
            session: None,
            workload: None,
            grace_ms: None,
            timeout_ms: None,
            secrets: SecretVars::default(),
            hook: None,
            logs: None,
        }
    }
}

/// The node spec in the protocol's format.
pub(super) fn spec_value(spec: &NodeSpec) -> Value {
    let verify = spec.boot.verify.iter();
    let verify: Vec<Value> = verify
        .map(|command| json!({ "argv": command.argv, "timeout_ms": command.timeout.get() }))
        .collect();
    let mut value = json!({
        "role": spec.role,
        "shape": {
            "image": spec.shape.image,
            "cpu_millis": spec.shape.cpu_millis,
            "memory_mib": spec.shape.memory_mib,
            "disk_gib": spec.shape.disk_gib,
            "gpus": spec.shape.gpus,
            "labels": spec.declared_labels().collect_tree::<std::collections::BTreeMap<_, _>>(),
        },
        "boot": {
            "command": spec.boot.command,
            "env": spec.boot.env,
            "workdir": spec.boot.workdir,
            "ports": spec.boot.ports,
            "verify": verify,
        },
    });
    // A setting at its default is left out, so the request is what older programs know.
    let settings = spec.settings();
    let optional = [
        ("stop_signal", settings.stop_signal.map(|signal| json!(signal.to_string()))),
        ("stop_target", settings.stop_target.map(|target| json!(target.as_str()))),
        ("stdin", settings.open_stdin.then(|| json!("open"))),
        ("user", settings.user.map(Value::String)),
    ];
    for (key, setting) in optional {
        if let Some(setting) = setting {
            value["boot"][key] = setting;
        }
    }
    value
}
