//! The built-in preflight checks: provider capabilities, readable secrets, and capacity admission.

use std::{collections::BTreeSet, future::ready, sync::Arc};

use executor_plugin::{BoxFuture, Preflight, Provider};
use executor_secret::{Missing, Secrets};
use executor_util::task::spawn_blocking;
use reconciler_model::{
    desired::{BootSpec, DesiredNodeShape},
    effect::{
        Action, CommandKind, EffectFailure, FailureClass, Intent, NodeManagerCommand, NodeRequest,
    },
    id::{LogicalNodeId, ProviderName},
    time::Timestamp,
};

use super::{
    inspect::INSPECT_TIMEOUT,
    perform::definite,
    throttle::deadline::{Finish, within},
};

/// Returns the current time, on the clock that the journal uses.
pub type Now = Arc<dyn Fn() -> Timestamp + Send + Sync>;

/// The built-in preflights, in the order in which they run.
pub(super) fn built_in(
    secrets: Secrets,
    metered: BTreeSet<ProviderName>,
    now: Now,
) -> Vec<Arc<dyn Preflight>> {
    vec![Arc::new(Capable), Arc::new(SecretsReadable(secrets)), Arc::new(Admitted { metered, now })]
}

/// The node request of `intent`, if it creates a lease, starts a workload or runs a hook.
fn node_request(intent: &Intent) -> Option<&NodeRequest> {
    match &intent.action {
        Action::Command(NodeManagerCommand::CreateLease(request)) => Some(request),
        Action::Command(NodeManagerCommand::StartBootstrap { request, .. }) => Some(request),
        Action::Hook(run) => Some(&run.request),
        Action::Command(
            NodeManagerCommand::LookupEndpoint(_)
            | NodeManagerCommand::BootstrapConvergenceObserved { .. }
            | NodeManagerCommand::CancelBootstrap { .. }
            | NodeManagerCommand::DestroyLease(_),
        ) => None,
    }
}

/// Checks that the provider supports what the node needs. It may have changed since the file was
/// validated.
struct Capable;

impl Preflight for Capable {
    fn name(&self) -> &'static str {
        "capabilities"
    }

    fn check<'a>(
        &'a self,
        intent: &'a Intent,
        provider: &'a dyn Provider,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        let gap = node_request(intent).and_then(|request| gap(intent, request, provider));
        Box::pin(ready(gap.map_or(Ok(()), |gap| {
            Err(definite(FailureClass::Invalid, &format!("the provider cannot {gap}")))
        })))
    }
}

fn gap(intent: &Intent, request: &NodeRequest, provider: &dyn Provider) -> Option<&'static str> {
    let can = provider.capabilities();
    let DesiredNodeShape { image, cpu_millis, memory_mib, disk_gib, gpus, labels: _ } =
        &request.spec.shape;
    let wants = [cpu_millis, memory_mib, disk_gib, gpus].into_iter().any(Option::is_some);
    let hook = matches!(intent.action, Action::Hook(_));
    let secret = !request.spec.boot.secret_env.is_empty();
    let gaps = [
        (image.is_some() && !can.images, "run images"),
        (wants && !can.resources, "reserve CPU, memory, disk or GPUs"),
        (hook && !can.hooks, "run hooks"),
        (secret && !can.secrets, "pass secrets to nodes"),
    ];
    gaps.into_iter().find(|(lacks, _)| *lacks).map(|(_, what)| what)
}

/// Checks that the node's secrets are readable, so that no lease is created for a node that cannot
/// start.
struct SecretsReadable(Secrets);

impl Preflight for SecretsReadable {
    fn name(&self) -> &'static str {
        "secrets"
    }

    fn check<'a>(
        &'a self,
        intent: &'a Intent,
        _provider: &'a dyn Provider,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        let Some(request) = node_request(intent) else { return Box::pin(ready(Ok(()))) };
        if request.spec.lacks_env_value() {
            return Box::pin(ready(Err(definite(FailureClass::Auth, Missing::ENV_VALUE))));
        }

        let boot = request.spec.all_secrets();
        if boot.secret_env.is_empty() {
            return Box::pin(ready(Ok(())));
        }
        let is_start = intent.action.kind() == CommandKind::StartBootstrap;
        let starting = (is_start && !request.spec.is_one_off()).then(|| request.slot.clone());
        Box::pin(check_secrets(self.0.of(request.revision), boot.into_owned(), starting))
    }
}

/// Reads the secrets on a blocking thread. A missing one needs an operator, so it is reported as an
/// `Auth` failure. The values are recorded for the slot that is `starting` with them, if any.
async fn check_secrets(
    secrets: Secrets,
    boot: BootSpec,
    starting: Option<LogicalNodeId>,
) -> Result<(), EffectFailure> {
    let reading = spawn_blocking(move || secrets.refresh(&boot, starting.as_ref()).map(drop));
    match within(INSPECT_TIMEOUT, reading).await {
        Finish::Done(Ok(Ok(()))) => Ok(()),
        Finish::Done(Ok(Err(missing))) => {
            Err(definite(FailureClass::Auth, &Missing::summary(&missing)))
        }
        Finish::Done(Err(_)) | Finish::Crashed(_) | Finish::TimedOut(_) => {
            Err(definite(FailureClass::Unavailable, "cannot read the node's secrets"))
        }
    }
}

/// Checks that a lease at a provider with a declared capacity has an unexpired admission.
struct Admitted {
    metered: BTreeSet<ProviderName>,
    now: Now,
}

impl Preflight for Admitted {
    fn name(&self) -> &'static str {
        "capacity"
    }

    fn check<'a>(
        &'a self,
        intent: &'a Intent,
        _provider: &'a dyn Provider,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        let creates = intent.action.kind() == CommandKind::CreateLease;
        if !creates || !self.metered.contains(&intent.provider) {
            return Box::pin(ready(Ok(())));
        }
        let refusal = match &intent.admission {
            None => Some("the provider has a declared capacity, but the lease was not admitted"),
            Some(evidence) if (self.now)() > evidence.until => {
                Some("the lease's capacity admission has expired")
            }
            Some(_counts) => None,
        };
        let refusal = refusal.map(|why| definite(FailureClass::Capacity, why));
        Box::pin(ready(refusal.map_or(Ok(()), Err)))
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, os::unix::fs::PermissionsExt as _, sync::mpsc::channel};

    use super::*;

    /// A secret may be on a file system that hangs, so reading it must not block the event loop.
    #[test]
    fn reading_secrets_does_not_block_the_event_loop() {
        let dir = tempfile::tempdir().unwrap();
        let key = dir.path().join("key");
        fs::write(&key, "kept-to-itself").unwrap();
        fs::set_permissions(&key, fs::Permissions::from_mode(0o600)).unwrap();
        let secrets = Secrets::new(dir.path().to_owned());
        let secret_env = [("KEY".to_owned(), "file:key".parse().unwrap())].into();
        let boot = BootSpec { secret_env, ..BootSpec::default() };
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .max_blocking_threads(1)
            .build()
            .unwrap();
        runtime.block_on(async {
            // Occupy the only blocking thread, as a hanging read would.
            let (end, ended) = channel::<()>();
            let hangs = tokio::task::spawn_blocking(move || ended.recv());
            let reading = tokio::spawn(check_secrets(secrets.clone(), boot, None));
            for _turn in 0..100 {
                tokio::task::yield_now().await;
            }
            assert!(!reading.is_finished());
            assert_eq!(
                secrets.cleaned("kept-to-itself"),
                "kept-to-itself",
                "it has not been read yet"
            );
            end.send(()).unwrap();
            hangs.await.unwrap().unwrap();
            assert_eq!(reading.await.unwrap(), Ok(()));
            assert_ne!(secrets.cleaned("kept-to-itself"), "kept-to-itself");
        });
    }
}
