//! The only place where intents become [`Durable`]. Stores call it after their sync.

use reconciler_core::{durable::Durable, effect::Intent};

/// Marks `intents` as written to disk.
pub(crate) fn seal(intents: Vec<Intent>) -> Vec<Durable<Intent>> {
    let seal_one = |intent: Intent| {
        let (operation, step, fence) = (intent.operation, intent.step, intent.fence);
        Durable::seal(intent, operation, step, fence)
    };
    intents.into_iter().map(seal_one).collect()
}
