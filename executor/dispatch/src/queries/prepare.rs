//! Prepares machines for a release. This does not count as an effect in flight, so a slow setup delays
//! no step.

use std::sync::{Arc, Mutex};

use executor_plugin::{Preparation, Preparing, Stage, StageSink, permit::Permit};
use executor_util::{mutex::locked, task::SpawnBoxed as _};
use reconciler_model::effect::EffectFailure;
use tokio::task::JoinSet;

use crate::{dispatcher::Dispatcher, shared::Shared};

impl Dispatcher {
    /// Prepares all machines at once, and each for one request at a time. Returns the failures; a
    /// machine gets no request after its first.
    #[doc(hidden)]
    pub fn prepare(
        &self,
        permit: Permit,
        mut requests: Vec<Preparation>,
    ) -> impl Future<Output = Vec<(Preparation, EffectFailure)>> + use<> {
        let shared = Arc::clone(&self.shared);
        requests.sort_by_key(|request| request.spec.location());
        async move {
            let mut machines = JoinSet::new();
            for of_machine in requests.chunk_by(|a, b| a.spec.location() == b.spec.location()) {
                machines.spawn_boxed(first_failure(
                    Arc::clone(&shared),
                    permit.clone(),
                    of_machine.to_vec(),
                ));
            }
            machines.join_all().await.into_iter().flatten().collect()
        }
    }
}

async fn first_failure(
    shared: Arc<Shared>,
    permit: Permit,
    requests: Vec<Preparation>,
) -> Option<(Preparation, EffectFailure)> {
    for request in requests {
        if let Err(failure) = prepare(&shared, &permit, &request).await {
            return Some((request, failure));
        }
    }
    None
}

async fn prepare(
    shared: &Shared,
    permit: &Permit,
    request: &Preparation,
) -> Result<(), EffectFailure> {
    let Some(throttled) = shared.providers.get(&request.spec.provider) else { return Ok(()) };
    let Some(provider) = throttled.provider.abilities().prepare else { return Ok(()) };
    permit.check()?;
    let host = request.spec.location().and_then(|location| location.site);
    let state = Preparing { group: request.group.clone(), host, stage: Stage::Unpacking };
    let state = Arc::new(Mutex::new(state));
    // The entry lasts as long as `report`.
    locked(&shared.preparing).retain(|state| state.strong_count() > 0);
    locked(&shared.preparing).push(Arc::downgrade(&state));
    let report: StageSink = Arc::new(move |stage| locked(&state).stage = stage);
    provider.prepare(permit, request, &report).await
}
