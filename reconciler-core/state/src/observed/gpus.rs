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
#[derive(Clone, Debug, Default)]
#[doc(hidden)]
pub struct GpuProvider {
    /// True if its nodes run on the driver's machine.
    pub is_local: bool,
    /// The value of its `capacity.gpus`.
    pub capacity: Option<u64>,
    /// Empty until it has been asked.
    #[doc(hidden)]
    pub surveys: GpuSurveys,
    pub memory: GpuMemory,
    /// True while the memory is measured again, which new nodes wait for.
    pub is_measuring: bool,
}

/// The memory of each device, by site.
#[doc(hidden)]
pub type GpuMemory = BTreeMap<Option<String>, BTreeMap<u32, DeviceMemory>>;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct DeviceMemory {
    pub used_mib: u64,
    pub total_mib: Option<u64>,
    /// True if the file lists the machine's devices, and so allows them whoever else uses them.
    pub is_listed: bool,
}

#[doc(hidden)]
impl ClusterState {
    /// Has the nodes of `provider` assigned their GPUs. They wait for [`Self::fold_gpus`].
    pub fn expect_gpus(&mut self, provider: ProviderName, is_local: bool, capacity: Option<u64>) {
        let unknown = GpuProvider { is_local, capacity, ..GpuProvider::default() };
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
            known.is_measuring = memory.is_none();
            if let Some(memory) = memory {
                known.memory = memory;
            }
        }
    }

    /// The surveys of `provider`, or `None` if its nodes are not assigned GPUs.
    pub fn gpu_surveys(&self, provider: &ProviderName) -> Option<&GpuSurveys> {
        Some(&self.gpus.get(provider)?.surveys)
    }
}
