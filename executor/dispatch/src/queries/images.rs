//! Resolves images through providers. This takes no permit, so a slow pull delays no effect.

use std::{
    collections::BTreeSet,
    sync::{Arc, Weak},
};

use executor_plugin::{ImageRequest, ImageResponse, PullProgress};
use executor_util::{mutex::locked, task};
use reconciler_model::id::RevisionDigest;

use crate::{dispatcher::Dispatcher, shared::Shared};

/// Reads the progress of a dispatcher's pulls from any task.
#[derive(Clone, Debug, Default)]
pub struct Pulls(Weak<Shared>);

impl Pulls {
    /// The pulls and the preparations of machines that are in progress.
    pub fn progress(&self) -> Vec<PullProgress> {
        let Some(shared) = self.0.upgrade() else { return Vec::new() };
        let preparing = locked(&shared.preparing);
        let preparing = preparing.iter().filter_map(Weak::upgrade).map(|state| PullProgress {
            image: String::new(),
            layers: 0,
            layers_done: 0,
            bytes: 0,
            bytes_done: 0,
            preparing: Some(locked(&state).clone()),
            non_exhaustive: (),
        });
        let pulls = shared.providers.values().flat_map(|throttled| throttled.provider.pulls());
        pulls.chain(preparing).collect()
    }
}

impl Dispatcher {
    /// A reader of the pulls in progress.
    pub fn pulls(&self) -> Pulls {
        Pulls(Arc::downgrade(&self.shared))
    }

    /// Tells every provider which revisions still need their locked images.
    pub fn retain_images(&self, in_use: &BTreeSet<RevisionDigest>) {
        for throttled in self.shared.providers.values() {
            throttled.provider.retain_images(self.shared.run, in_use);
        }
    }

    /// Calls `then` with one response per request, in order. With no requests, it is called
    /// immediately.
    pub fn images(
        &self,
        requests: Vec<ImageRequest>,
        then: impl FnOnce(Vec<ImageResponse>) + Send + 'static,
    ) {
        if requests.is_empty() {
            return then(Vec::new());
        }
        let shared = Arc::clone(&self.shared);
        task::spawn(async move {
            let mut responses = Vec::with_capacity(requests.len());
            for request in &requests {
                responses.push(match shared.providers.get(&request.provider) {
                    Some(throttled) => throttled.provider.image(request).await,
                    None => Ok(None),
                });
            }
            then(responses);
        });
    }
}
