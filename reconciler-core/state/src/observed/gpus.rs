//! The GPUs of the machines that several nodes share. Each driver asks for them again.
#![allow(missing_docs, reason = "internal")]

use alloc::{collections::BTreeMap, string::String, sync::Arc, vec::Vec};

use serde::{Deserialize, Serialize};

use super::ClusterState;
use crate::{id::ProviderName, redact::Redacted};

/// The result of looking for the GPUs of one machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum GpuSurvey {
    /// Their indices. A device appears once for each node that may use it.
    Found(Vec<u32>),
    /// There is no way to ask, so the machine may have GPUs of another kind.
    Unsupported,
    Failed(Redacted),
}

/// The survey of each site of a provider, or of its only machine.
pub type GpuSurveys = BTreeMap<Option<String>, GpuSurvey>;

/// A provider whose nodes are assigned GPUs.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct GpuProvider {
    /// True if its nodes run on the driver's machine.
    pub is_local: bool,
    /// The value of its `capacity.gpus`.
    pub capacity: Option<u64>,
    /// Empty until it has been asked.
    #[doc(hidden)]
    pub surveys: GpuSurveys,
    /// `None` while it is measured again, which new nodes wait for.
    pub memory: Option<GpuMemory>,
}

/// The MiB in use on each device, by site.
#[doc(hidden)]
pub type GpuMemory = BTreeMap<Option<String>, BTreeMap<u32, u64>>;

#[doc(hidden)]
impl ClusterState {
    /// Has the nodes of `provider` assigned their GPUs. They wait for [`Self::fold_gpus`].
    pub fn expect_gpus(&mut self, provider: ProviderName, is_local: bool, capacity: Option<u64>) {
        let memory = Some(GpuMemory::new());
        let unknown = GpuProvider { is_local, capacity, surveys: GpuSurveys::new(), memory };
        Arc::make_mut(&mut self.gpus).insert(provider, unknown);
    }

    /// Records surveys. Devices that were found stay known if a later survey fails.
    pub fn fold_gpus(&mut self, provider: &ProviderName, surveys: GpuSurveys) {
        let Some(known) = Arc::make_mut(&mut self.gpus).get_mut(provider) else { return };
        for (site, survey) in surveys {
            if !matches!(
                (known.surveys.get(&site), &survey),
                (Some(GpuSurvey::Found(_)), GpuSurvey::Failed(_))
            ) {
                known.surveys.insert(site, survey);
            }
        }
    }

    /// Records the memory in use. `None` makes the nodes that need a GPU wait for the next reading.
    pub fn fold_gpu_memory(&mut self, provider: &ProviderName, memory: Option<GpuMemory>) {
        if let Some(known) = Arc::make_mut(&mut self.gpus).get_mut(provider) {
            known.memory = memory;
        }
    }

    /// The surveys of `provider`, or `None` if its nodes are not assigned GPUs.
    pub fn gpu_surveys(&self, provider: &ProviderName) -> Option<&GpuSurveys> {
        Some(&self.gpus.get(provider)?.surveys)
    }
}
