//! Identifies the backend that a provider points to, such as a Docker Engine or a cloud account.

use std::time::Instant;

use reconciler_model::{effect::EffectFailure, id::Uuid};

use super::BoxFuture;

/// The backend of a provider whose configuration or environment can point it elsewhere.
///
/// The driver records the backend with each lease, and believes a "not found" only from that
/// backend. Two backends are the same if their ids are equal. If either has no id, their addresses
/// are compared.
pub trait Backend: Send + Sync {
    /// The options that select the backend, in a stable form. Only a digest of it is stored.
    fn address(&self) -> String;

    /// Describes the backend for error messages. It is stored, so it must not contain a secret.
    fn description(&self) -> String;

    /// True if every backend of this kind has an id. Otherwise [`id`](Self::id) is called only
    /// after one was reported.
    fn always_has_id(&self) -> bool;

    /// Asks the backend for its id. `None` means that it has none.
    fn id(&self, run: Uuid) -> BoxFuture<'_, Result<Option<String>, EffectFailure>>;

    /// The ids that came with the provider's responses since `since`. If there is one,
    /// [`id`](Self::id) is not called.
    fn reported_ids(&self, _since: Instant) -> Vec<String> {
        Vec::new()
    }
}
