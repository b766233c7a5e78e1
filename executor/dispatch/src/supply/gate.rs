//! The preflight that checks a node's images before the node is created or started.

use std::{
    collections::BTreeMap,
    future::ready,
    sync::{Arc, Mutex},
    time::Duration,
};

use executor_plugin::{BoxFuture, ImageRequest, ImageWant, Preflight, Provider, ResourceDirectory};
use executor_util::mutex::locked;
use reconciler_model::{
    desired::{ClusterShape, HookPoint},
    effect::{
        Action, Certainty, EffectFailure, FailureClass, Intent, NodeManagerCommand, NodeRequest,
    },
    id::{Generation, OperationId, ProviderName, RevisionDigest},
    observed::ProviderMetadata,
    supply::ImageVerdict,
};
use tokio::time::Instant;

use super::{subject::Subject, verifier::Verifier};

/// The further effects of an operation rely on an authorization for this long.
const VALIDITY: Duration = Duration::from_mins(5);

type Scope = (OperationId, Generation, ProviderName, RevisionDigest);
/// The last result and its time. It is locked during a check.
type Outcome = Arc<tokio::sync::Mutex<Option<(Instant, Result<(), EffectFailure>)>>>;

/// Enforces the policy of the live shape. It never rejects an effect that stops or removes a node.
pub struct SupplyGate {
    verifier: Verifier,
    directory: ResourceDirectory,
    report: Box<dyn Fn(Vec<ImageVerdict>) + Send + Sync>,
    outcomes: Mutex<BTreeMap<Scope, Outcome>>,
}

impl SupplyGate {
    /// A gate for the shape in `directory`. It passes the verdicts of each check to `report`.
    pub fn new(
        verifier: Verifier,
        directory: ResourceDirectory,
        report: impl Fn(Vec<ImageVerdict>) + Send + Sync + 'static,
    ) -> Self {
        Self { verifier, directory, report: Box::new(report), outcomes: Mutex::default() }
    }

    fn outcome(&self, scope: Scope) -> Outcome {
        let mut all = locked(&self.outcomes);
        all.retain(|_, outcome| {
            let is_valid = || {
                let last = outcome.try_lock().ok().and_then(|last| Some(last.as_ref()?.0));
                last.is_some_and(|at| at.elapsed() < VALIDITY)
            };
            Arc::strong_count(outcome) > 1 || is_valid()
        });
        Arc::clone(all.entry(scope).or_default())
    }

    async fn authorize(
        &self,
        shape: Arc<ClusterShape>,
        intent: &Intent,
        node: &NodeRequest,
        provider: &dyn Provider,
    ) -> Result<(), EffectFailure> {
        let asked = Instant::now();
        let scope = (intent.operation, shape.generation, intent.provider.clone(), node.revision);
        let outcome = self.outcome(scope);
        let mut last = outcome.lock().await;
        // A refusal is shared only with the effects that waited for it, so a retry checks again.
        if let Some((at, result)) = &*last
            && (*at > asked || (result.is_ok() && at.elapsed() < VALIDITY))
        {
            return result.clone();
        }
        let mut subjects = Subject::of_node(&node.slot.group, node.revision, &node.spec);
        for subject in &mut subjects {
            lock(subject, provider).await;
        }
        let verdicts = self.verifier.verify_all(shape.supply(), &subjects).await;
        let result =
            verdicts.iter().find(|it| !it.is_allowed()).map_or(Ok(()), |it| Err(refusal(it)));
        if !verdicts.is_empty() {
            (self.report)(verdicts);
        }
        *last = Some((Instant::now(), result.clone()));
        result
    }
}

/// Locks a tag now if no plan has. Otherwise the node would resolve it again after the check.
async fn lock(subject: &mut Subject, provider: &dyn Provider) {
    if subject.pinned().is_some() || subject.needs_digest.is_some() {
        return;
    }
    subject.found = Some(match provider.image(&subject.request).await {
        Ok(id) => {
            let want = id.map_or(ImageWant::Fetch, ImageWant::Lock);
            provider.image(&ImageRequest { want, ..subject.request.clone() }).await
        }
        Err(failure) => Err(failure),
    });
}

fn refusal(verdict: &ImageVerdict) -> EffectFailure {
    let class =
        if verdict.is_transient { FailureClass::Unavailable } else { FailureClass::Invalid };
    EffectFailure { certainty: Certainty::Definite, class, message: verdict.summary().into() }
}

/// The node that `intent` creates, starts or prepares, if that puts its image to use.
fn starting_node(intent: &Intent) -> Option<&NodeRequest> {
    // A rented machine already runs its image, and a refused start would destroy it with its files.
    let lease = intent.action.lease();
    if lease.is_some_and(|it| it.handle.get(ProviderMetadata::RESTARTS_IN_PLACE).is_some()) {
        return None;
    }
    match &intent.action {
        Action::Command(NodeManagerCommand::CreateLease(request)) => Some(request),
        Action::Command(NodeManagerCommand::StartBootstrap { request, .. }) => Some(request),
        Action::Hook(run) if run.point == HookPoint::PreStart => Some(&run.request),
        Action::Hook(_)
        | Action::Command(
            NodeManagerCommand::LookupEndpoint(_)
            | NodeManagerCommand::BootstrapConvergenceObserved { .. }
            | NodeManagerCommand::CancelBootstrap { .. }
            | NodeManagerCommand::DestroyLease(_),
        ) => None,
    }
}

impl Preflight for SupplyGate {
    fn name(&self) -> &'static str {
        "supply"
    }

    fn check<'a>(
        &'a self,
        intent: &'a Intent,
        provider: &'a dyn Provider,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        let shape = self.directory.live_shape().filter(|shape| shape.supply().is_on());
        match shape.zip(starting_node(intent)) {
            Some((shape, node)) => Box::pin(self.authorize(shape, intent, node, provider)),
            None => Box::pin(ready(Ok(()))),
        }
    }
}
