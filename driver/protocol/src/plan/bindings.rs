//! The inputs of a plan's hash that come from outside the decider.

use std::collections::BTreeMap;

use reconciler_core::{
    id::{GroupId, PlanHash, ProviderName, ResourceId},
    resource::ResourceAction,
};

/// The facts that a confirmation covers in addition to the desired and the observed state.
#[derive(Clone, Debug, Default)]
pub struct Bindings {
    pub evidence: Vec<EvidenceBinding>,
    pub images: Vec<ImageBinding>,
    pub deletions: Vec<DeletionBinding>,
}

/// The result of checking a group's image against the supply policy.
#[derive(Clone, Debug)]
pub struct EvidenceBinding {
    pub provider: ProviderName,
    pub group: GroupId,
    /// The digest of the verdict.
    pub verdict: PlanHash,
}

/// The image that a group's new nodes run.
#[derive(Clone, Debug)]
pub struct ImageBinding {
    pub provider: ProviderName,
    pub group: GroupId,
    pub id: String,
}

/// A volume whose deletion is confirmed, or withdrawn if `action` is `None`.
#[derive(Clone, Debug)]
pub struct DeletionBinding {
    pub provider: ProviderName,
    pub volume: ResourceId,
    pub action: Option<ResourceAction>,
}

impl Bindings {
    /// The canonical text of each provider that the hash is computed from: its `capabilities`, then
    /// its bindings. Nothing reads this text. Any change to it changes the hashes of saved plans.
    pub fn hashed_with(
        &self,
        capabilities: &BTreeMap<ProviderName, String>,
    ) -> BTreeMap<ProviderName, String> {
        let mut texts = capabilities.clone();
        let mut append = |provider: &ProviderName, text: String| {
            texts.entry(provider.clone()).or_default().push_str(&text);
        };
        for EvidenceBinding { provider, group, verdict } in &self.evidence {
            append(provider, format!(" supply.{group}={verdict}"));
        }
        for ImageBinding { provider, group, id } in &self.images {
            append(provider, format!(" image.{group}={id}"));
        }
        for DeletionBinding { provider, volume, action } in &self.deletions {
            append(provider, serde_json::json!(["deletion", volume, action]).to_string());
        }
        texts
    }
}
