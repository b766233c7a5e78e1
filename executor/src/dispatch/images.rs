//! Resolves images through providers. This takes no permit, so a slow pull delays no effect.

use std::{collections::BTreeSet, sync::Arc};

use reconciler_core::id::RevisionDigest;

use super::dispatcher::Dispatcher;
use crate::plugin::{ImageRequest, ImageResponse};

impl Dispatcher {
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
        tokio::spawn(async move {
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
