//! Asks providers about images, beside the effects: a pull that takes long keeps none of them waiting.

use std::{collections::BTreeSet, sync::Arc};

use reconciler_core::id::RevisionDigest;

use super::dispatcher::Dispatcher;
use crate::plugin::{ImageRequest, ImageResponse};

impl Dispatcher {
    /// Tells every provider which revisions still need their locked images.
    pub fn retain_images(&self, in_use: &BTreeSet<RevisionDigest>) {
        for ground in self.shared.grounds.values() {
            ground.provider.retain_images(self.shared.run, in_use);
        }
    }

    /// Hands `then` an answer to each of `asks`, in their order; at once if there are none.
    pub fn images(
        &self,
        asks: Vec<ImageRequest>,
        then: impl FnOnce(Vec<ImageResponse>) + Send + 'static,
    ) {
        if asks.is_empty() {
            return then(Vec::new());
        }
        let shared = Arc::clone(&self.shared);
        tokio::spawn(async move {
            let mut answers = Vec::with_capacity(asks.len());
            for ask in &asks {
                answers.push(match shared.grounds.get(&ask.provider) {
                    Some(ground) => ground.provider.image(ask).await,
                    None => Ok(None),
                });
            }
            then(answers);
        });
    }
}
