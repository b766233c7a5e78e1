//! Prepares machines for a release. This takes no permit, so a slow setup delays no effect.

use std::sync::Arc;

use executor_plugin::{Preparation, Preparing, Stage, StageSink, mutex::locked};
use reconciler_core::effect::EffectFailure;
use tokio::task::JoinSet;

use crate::{dispatcher::Dispatcher, shared::Shared};

/// Prepares machines from any task.
#[doc(hidden)]
pub struct Preparer(Arc<Shared>);

impl Dispatcher {
    #[doc(hidden)]
    pub fn preparer(&self) -> Preparer {
        Preparer(Arc::clone(&self.shared))
    }
}

impl Preparer {
    /// Prepares all machines at once, and each for one request at a time. Calls `then` with the
    /// failures; a machine gets no request after its first. With no requests, it is called immediately.
    pub fn prepare(
        &self,
        mut requests: Vec<Preparation>,
        then: impl FnOnce(Vec<(Preparation, EffectFailure)>) + Send + 'static,
    ) {
        if requests.is_empty() {
            return then(Vec::new());
        }
        let mut machines = JoinSet::new();
        requests.sort_by_key(|it| it.spec.location());
        for of_machine in requests.chunk_by(|a, b| a.spec.location() == b.spec.location()) {
            let (shared, requests) = (Arc::clone(&self.0), of_machine.to_vec());
            machines.spawn(async move {
                for request in requests {
                    if let Err(failure) = prepare(&shared, &request).await {
                        return Some((request, failure));
                    }
                }
                None
            });
        }
        tokio::spawn(
            async move { then(machines.join_all().await.into_iter().flatten().collect()) },
        );
    }
}

async fn prepare(shared: &Shared, request: &Preparation) -> Result<(), EffectFailure> {
    let provider = shared.providers.get(&request.spec.provider);
    let Some(able) = provider.and_then(|it| it.provider.abilities().prepare) else { return Ok(()) };
    let host = request.spec.location().and_then(|at| at.site);
    let state = Preparing { group: request.group.clone(), host, stage: Stage::Unpacking };
    let state = Arc::new(std::sync::Mutex::new(state));
    // The entry lasts as long as `report`.
    locked(&shared.preparing).retain(|state| state.strong_count() > 0);
    locked(&shared.preparing).push(Arc::downgrade(&state));
    let report: StageSink = Arc::new(move |stage| locked(&state).stage = stage);
    able.prepare(request, &report).await
}
